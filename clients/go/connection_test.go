package ticketing

import (
	"context"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

func TestBackoff(t *testing.T) {
	b := newBackoff(&timingDefault)
	expectPause := func(want time.Duration) {
		t.Helper()
		if got := b.next(); got < want/2 || got > want {
			t.Fatalf("pause %v, want %v to %v", got, want/2, want)
		}
	}
	for _, want := range []time.Duration{100, 200, 400, 800, 1600, 3200, 3200} {
		expectPause(want * time.Millisecond)
	}
	b.sessionLasted(timingDefault.sessionLong - 1)
	expectPause(timingDefault.backoffMax)
	b.sessionLasted(timingDefault.sessionLong)
	expectPause(timingDefault.backoffMin)
}

func TestBackoffIsRandom(t *testing.T) {
	seen := make(map[time.Duration]bool)
	for range 100 {
		b := newBackoff(&timingDefault)
		seen[b.next()] = true
	}
	if len(seen) < 50 {
		t.Fatalf("%d different pauses of 100", len(seen))
	}
}

func TestLeaderHintEndsThePause(t *testing.T) {
	broker := unconnected(t)
	rested := make(chan bool, 1)
	go func() { rested <- broker.router.connections[0].rest(background, time.Hour) }()
	for deadline := time.After(testTimeout); ; {
		broker.router.setLeader(0) // A hint from before the pause does not count.
		select {
		case <-rested:
			return
		case <-time.After(time.Millisecond):
		case <-deadline:
			t.Fatal("the pause goes on")
		}
	}
}

// cluster starts a broker for a cluster of test servers. It returns them and their connections in
// slot order.
func cluster(t *testing.T, voters int, options ...Option) (*Broker, []*script, []*peer) {
	t.Helper()
	var scripts []*script
	var addresses []string
	for slot := range voters {
		s := listen(t)
		s.mode, s.slot = 1, byte(slot)
		scripts, addresses = append(scripts, s), append(addresses, s.address())
	}
	broker, err := OpenCluster(Fingerprint{7}, addresses, append([]Option{withTiming(fast)}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { broker.Close() })
	var peers []*peer
	for _, s := range scripts {
		peers = append(peers, s.accept())
	}
	waitUsable(t, broker, voters)
	return broker, scripts, peers
}

func TestFollowsTheLeader(t *testing.T) {
	broker, scripts, peers := cluster(t, 3)
	requests := arrivals(peers...)
	// After M has named slot 2, the retry and all later requests go there.
	done := acquire(background, broker, "k", terms10)
	request := next(t, requests)
	for request.from == peers[2] {
		request.from.reply(wire.Reply{Op: wire.Moved, ID: request.ID, Slot: wire.NoSlot})
		request = next(t, requests)
	}
	request.from.reply(wire.Reply{Op: wire.Moved, ID: request.ID, Slot: 2})
	for range 4 {
		request = next(t, requests)
		if request.from != peers[2] {
			t.Fatal("not sent to the leader")
		}
		request.from.reply(wire.Reply{Op: wire.TimedOut, ID: request.ID})
		expect(t, await(t, done).err, ErrTimeout)
		done = acquire(background, broker, "k", terms10)
	}
	// The leader is forgotten when its connection is lost.
	request = next(t, requests)
	request.from.Close()
	withdrawal := nextWithdrawal(t, requests, request)
	withdrawal.from.reply(wire.Reply{Op: wire.NotHeld, ID: withdrawal.ID})
	expect(t, await(t, done).err, ErrIndeterminate)
	if broker.router.leader.Load() != noLeader {
		t.Fatal("the leader is still known after its connection was lost")
	}
	peers[2] = scripts[2].accept()
	waitUsable(t, broker, 3)
	requests = arrivals(peers[2])
	// The leader is forgotten when it refuses a request as a non-leader.
	for _, code := range []uint8{wire.NoLeader, wire.NotActive} {
		setLeader(t, broker, peers[1], 2)
		ctx, cancel := context.WithCancel(background)
		done = acquire(ctx, broker, "k", terms10)
		request = next(t, requests)
		request.from.reply(wire.Reply{Op: wire.Refused, ID: request.ID, Code: code})
		waitLeader(t, broker, noLeader)
		cancel()
		expect(t, await(t, done).err, ErrCancelled)
	}
	// L replies set and clear the leader.
	for _, slot := range []uint8{1, wire.NoSlot, 0} {
		setLeader(t, broker, peers[1], slot)
	}
}

// setLeader sends an L reply and waits until the broker has processed it.
func setLeader(t *testing.T, broker *Broker, from *peer, slot uint8) {
	t.Helper()
	from.reply(wire.Reply{Op: wire.Leader, Slot: slot})
	if slot == wire.NoSlot {
		waitLeader(t, broker, noLeader)
	} else {
		waitLeader(t, broker, int32(slot))
	}
}

func waitLeader(t *testing.T, broker *Broker, want int32) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); broker.router.leader.Load() != want; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("leader %d, want %d", broker.router.leader.Load(), want)
		}
	}
}
