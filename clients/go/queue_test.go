package ticketing

import (
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
	"ticketing.example/ticketing-client/internal/wire/wiretest"
)

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); !condition(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("never happened: %s", what)
		}
	}
}

func (p *peer) read() wiretest.Request {
	p.t.Helper()
	request, err := wiretest.ReadRequest(p)
	if err != nil {
		p.t.Fatal(err)
	}
	return request
}

func TestHintHasTheBytesOfTheProtocol(t *testing.T) {
	hint := wire.Hint(1_000_000, 4_500_000)
	frame := hint.Append(nil, 1)
	if got := fmt.Sprintf("%x", frame); got != "520019"+"0000000000000001"+"00000000000f4240"+"20"+"000000000044aa20" || len(frame) != wire.HintSizeBytes {
		t.Error(got)
	}
}

func TestHintClock(t *testing.T) {
	now := time.Now()
	clock, later := hintClock{origin: now}, now.Add(time.Millisecond)
	if got := fmt.Sprint(clock.take(now), clock.take(now), clock.read(now), clock.read(later), clock.take(later)); got != "1 2 2 1000 1000" {
		t.Error(got)
	}
}

func TestAcquireIsSentAgainBehindAHint(t *testing.T) {
	broker, peer := leader(t)
	done := acquire(background, broker, "k", terms10)
	request := peer.read()
	var first uint64
	// If these answers counted, the client would follow another leader, or stop suspecting this one.
	for _, answer := range []wire.Reply{{Op: wire.Moved, Slot: 2}, {Op: wire.NotHeld}, {Op: wire.Indeterminate}} {
		peer.reply(wire.Reply{Op: wire.Moved, ID: request.ID, Slot: 1})
		hint := peer.read()
		request = peer.read()
		if first == 0 {
			first = hint.Token
		}
		if !isHint(hint) || hint.ID+1 != request.ID || hint.Token != first || first == 0 || binary.BigEndian.Uint64([]byte(hint.Keys[0][1:])) < first {
			t.Fatalf("sent %+v and %+v", hint, request)
		}
		answer.ID = hint.ID
		peer.reply(answer)
	}
	peer.reply(wire.Reply{Op: wire.TimedOut, ID: request.ID})
	expect(t, await(t, done).err, ErrTimeout)
}

func TestImmediateTryHasNoHint(t *testing.T) {
	broker, peer := leader(t)
	acquire(background, broker, "k", AcquireOptions{Lease: time.Second})
	peer.reply(wire.Reply{Op: wire.Moved, ID: peer.read().ID, Slot: 1})
	if request := peer.read(); request.Kind != wire.Acquire {
		t.Fatalf("sent %+v", request)
	}
}

func TestCallsThatWaitForAConnectionKeepTheirOrder(t *testing.T) {
	const count = 50
	s := listen(t)
	broker := open(t, s)
	for i := range int32(count) {
		acquire(background, broker, fmt.Sprint(i), terms10)
		eventually(t, "the call waits", func() bool { return broker.router.waiting.length.Load() == i+1 })
	}
	peer := s.accept()
	for i := range count {
		if key := peer.read().Keys[0]; key != fmt.Sprint(i) {
			t.Fatalf("call %s was sent as number %d", key, i)
		}
	}
}

func TestWaitQueueIsOrderedByBeginning(t *testing.T) {
	var q waitQueue
	now := time.Now()
	third, first, second := q.join(now.Add(2)), q.join(now), q.join(now.Add(1))
	q.leave(second)
	if !q.isFirst(first) {
		t.Fatal("the earliest call is not the first")
	}
	q.leave(first)
	await(t, third.woken)
	if q.leave(third); !q.isEmpty() {
		t.Fatal("the queue is not empty")
	}
}
