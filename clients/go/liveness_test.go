package ticketing

import (
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

func TestFrozenLeaderIsLeftWhenAnotherNamesItself(t *testing.T) {
	short := fast
	short.livenessCheck = 10 * time.Millisecond
	broker, _, peers := cluster(t, 3, withTiming(short))
	setLeader(t, broker, peers[0], 0)
	idle := broker.router.connections[2].current.Load()
	acquire(background, broker, "k", terms10)
	request := arrival{peers[0].read(), peers[0]}
	setLeader(t, broker, peers[1], 1)
	nextWithdrawal(t, arrivals(peers[1]), request)
	if idle.hasEnded() {
		t.Error("an idle connection was closed")
	}
}

func TestAnswerEndsASuspicion(t *testing.T) {
	for _, op := range []wire.Op{wire.Released, wire.Moved, wire.NotHeld} {
		broker, _, peers := cluster(t, 3)
		setLeader(t, broker, peers[0], 0)
		acquire(background, broker, "k", terms10)
		peers[0].read()
		setLeader(t, broker, peers[1], 1)
		probe := nextProbe(t, peers[0])
		s := broker.router.connections[0].current.Load()
		s.mu.Lock()
		check := livenessCheck{readCount: s.readCount, due: time.Now().Add(-time.Hour)}
		s.mu.Unlock()
		if s.isConfirmed(check) {
			t.Fatal("a late timer has failed the liveness check")
		}
		if check.isExtended = true; !s.isConfirmed(check) {
			t.Fatal("silence has not failed the liveness check")
		}
		peers[0].reply(wire.Reply{Op: op, ID: probe.ID, Slot: 1})
		eventually(t, "the liveness check ends", func() bool { return !s.isConfirmed(check) })
		if s.closeIfSilent(time.Now()); !s.closedAsSilent.Load() {
			t.Errorf("after %c, not closed with another silent connection", op)
		}
	}
}

// impatient is a timing in which a release is soon reported as unconfirmed, and soon sent again.
func impatient() timing {
	short := fast
	short.releaseWindow, short.backgroundPause = time.Millisecond, time.Millisecond
	return short
}

func TestBackgroundRetriesAreLimited(t *testing.T) {
	ticket, _ := held(t, withTiming(impatient()))
	backgroundRetries := &ticket.broker.backgroundRetries
	for range []int{1, 2, 3} { // Each call replaces the background retry of the one before.
		expect(t, ticket.Release(background), ErrReleaseUnconfirmed)
		eventually(t, "one background retry", func() bool { return backgroundRetries.Load() == 1 })
	}
	backgroundRetries.Add(backgroundRetryCountMax)
	expect(t, ticket.Release(background), ErrReleaseUnconfirmed)
	if ticket.release.stopBackground != nil {
		t.Error("a release goes on beyond the limit")
	}
	short := impatient()
	short.backgroundWindow = 5 * time.Millisecond
	brief, _ := held(t, withTiming(short))
	expect(t, brief.Release(background), ErrReleaseUnconfirmed)
	eventually(t, "the background retry ends", func() bool { return brief.broker.backgroundRetries.Load() == 0 })
}

func closeInBackground(broker *Broker) <-chan error {
	done := make(chan error, 1)
	go func() { done <- broker.Close() }()
	return done
}

func TestBlockedListenerHoldsUpNoCaller(t *testing.T) {
	short := impatient()
	short.stallGrace = time.Millisecond
	blocked := make(chan struct{})
	defer close(blocked)
	ticket, _ := held(t, withTiming(short), WithListener(Listener{Released: func([]string, error, time.Duration) { <-blocked }}))
	ticket.Abandon()
	expect(t, await(t, release(background, ticket)), ErrReleaseUnconfirmed)
	await(t, closeInBackground(ticket.broker))
}
