package ticketing

import (
	"context"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// cancelOne sends an acquire and cancels it. It returns the acquire and its withdrawal.
func cancelOne(t *testing.T, broker *Broker, requests <-chan arrival) (request, withdrawal arrival) {
	t.Helper()
	ctx, cancel := context.WithCancel(background)
	done := acquire(ctx, broker, "k", terms10)
	request = next(t, requests)
	cancel()
	expect(t, await(t, done).err, ErrCancelled)
	withdrawal = nextWithdrawal(t, requests, request)
	if withdrawal.from != request.from {
		t.Fatal("withdrawn over another connection")
	}
	return request, withdrawal
}

// settle sends acquires and answers them. Then the client has processed all
// earlier replies.
func settle(t *testing.T, broker *Broker, requests <-chan arrival) {
	t.Helper()
	for range broker.router.connections {
		done := acquire(background, broker, "k", terms10)
		request := next(t, requests)
		if request.Kind != wire.Acquire {
			t.Fatalf("sent %+v", request.Request)
		}
		request.from.reply(wire.Reply{Op: wire.Busy, ID: request.ID})
		expect(t, await(t, done).err, ErrBusy)
	}
}

func TestCancelledAcquireIsWithdrawnOnceAndTakesNoRoom(t *testing.T) {
	_, broker, peers := pair(t, WithPendingLimit(1))
	requests := arrivals(peers[:]...)
	for range []int{0, 1, 2, 3} {
		cancelOne(t, broker, requests)
	}
	settle(t, broker, requests)
}

func TestGrantOfAWithdrawnAcquireIsReleased(t *testing.T) {
	_, broker, peers := pair(t)
	requests := arrivals(peers[:]...)
	request, withdrawal := cancelOne(t, broker, requests)
	request.from.reply(wire.Reply{Op: wire.Granted, ID: request.ID, Token: 5})
	withdrawal.from.reply(wire.Reply{Op: wire.Released, ID: withdrawal.ID})
	release := next(t, requests)
	if release.Kind != wire.Release || release.Token != 5 || release.Keys[0] != "k" {
		t.Fatalf("sent %+v", release.Request)
	}
	release.from.reply(wire.Reply{Op: wire.NotHeld, ID: release.ID})
	settle(t, broker, requests)
}

func TestLostAcquireIsSentAgainOnceItIsWithdrawn(t *testing.T) {
	for name, lose := range map[string]func(arrival){
		"connection lost": func(request arrival) { request.from.Close() },
		"leader changed": func(request arrival) {
			request.from.reply(wire.Reply{Op: wire.Indeterminate, ID: request.ID})
		},
	} {
		t.Log(name)
		_, broker, peers := pair(t)
		requests := arrivals(peers[:]...)
		done := acquire(background, broker, "k", terms10)
		first := next(t, requests)
		lose(first)
		for _, reply := range []wire.Reply{
			{Op: wire.Indeterminate},
			{Op: wire.Refused, Code: wire.NoLeader},
			{Op: wire.Released},
		} {
			withdrawal := nextWithdrawal(t, requests, first)
			reply.ID = withdrawal.ID
			withdrawal.from.reply(reply)
		}
		again := next(t, requests)
		if again.Kind != wire.Acquire || again.from == first.from {
			t.Fatalf("sent %+v", again.Request)
		}
		again.from.reply(wire.Reply{Op: wire.Granted, ID: again.ID, Token: 9})
		if got := await(t, done); got.err != nil || got.ticket.Token() != 9 {
			t.Fatalf("got %+v", got)
		}
	}
}

func TestLostAcquireIsIndeterminateIfItsWithdrawalIsRefused(t *testing.T) {
	_, broker, peers := pair(t)
	requests := arrivals(peers[:]...)
	done := acquire(background, broker, "k", terms10)
	request := next(t, requests)
	request.from.Close()
	withdrawal := nextWithdrawal(t, requests, request)
	withdrawal.from.reply(wire.Reply{Op: wire.NotHeld, ID: withdrawal.ID})
	expect(t, await(t, done).err, ErrIndeterminate)
	done = acquire(background, broker, "other", terms10)
	request = next(t, requests)
	if request.Keys[0] != "other" {
		t.Fatalf("sent again: %+v", request.Request)
	}
	request.from.reply(wire.Reply{Op: wire.Busy, ID: request.ID})
	expect(t, await(t, done).err, ErrBusy)
}

// After a pause, the reader can find the connection lost before the caller has handled its timer. So the test
// submits the request without a caller.
func TestCloseWaitsForAWithdrawalThatBeginsAfterTheGrace(t *testing.T) {
	for _, isLongWait := range []bool{false, true} {
		patient := fast
		patient.closeDrain = testTimeout
		s, broker, peers := pair(t, withTiming(patient))
		answers := make(chan *request, 1)
		r := &request{
			Request:  wire.Request{Kind: wire.Acquire, Lease: 30, Keys: []string{"k"}},
			deadline: time.Now().Add(testTimeout),
			answers:  answers,
		}
		if isLongWait {
			r.deadline = time.Now().Add(time.Hour)
			r.outage = &outageWatch{broker: broker, key: "k", deadline: r.deadline, since: time.Now()}
		}

		session := broker.router.find(nil)
		session.submit(r)
		sent := next(t, arrivals(peers[:]...))

		const pause = 2 * time.Hour
		session.mu.Lock()
		r.sentAt = r.sentAt.Add(-pause)
		r.deadline = r.deadline.Add(-pause)
		session.mu.Unlock()

		for _, p := range peers {
			p.Close()
		}
		eventually(t, "the loss", func() bool { return session.isLost(r) })
		session.giveUp(r)
		closed := make(chan error, 1)
		go func() { closed <- broker.Close() }()

		withdrawal := nextWithdrawal(t, arrivals(s.accept()), sent)
		withdrawal.from.reply(wire.Reply{Op: wire.Released, ID: withdrawal.ID})
		if await(t, answers).end != lostUnsent {
			t.Errorf("long wait %v: the withdrawal ended before its answer", isLongWait)
		}
		expect(t, await(t, closed), nil)
	}
}
