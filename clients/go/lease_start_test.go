package ticketing

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
	"ticketing.example/ticketing-client/internal/wire/wiretest"
)

// leader returns a broker that sends all requests over one connection.
func leader(t *testing.T, options ...Option) (*Broker, *peer) {
	t.Helper()
	broker, _, peers := cluster(t, 3, options...)
	setLeader(t, broker, peers[1], 1)
	return broker, peers[1]
}

// A request that was sent and answered while an acquire waited proves that the lock was granted later.
func TestLeaseCountsFromALaterRequest(t *testing.T) {
	for _, c := range []struct {
		reply      wire.Reply
		keepsOrder bool
		counts     bool
	}{
		{wire.Reply{Op: wire.Granted, Token: 1}, true, true},
		{wire.Reply{Op: wire.TimedOut}, true, true},
		{wire.Reply{Op: wire.TimedOut}, false, false},
		{wire.Reply{Op: wire.Busy}, true, false},
		{wire.Reply{Op: wire.Refused, Code: wire.BadKey}, true, false},
	} {
		broker, peer := leader(t)
		requests := arrivals(peer)
		if c.keepsOrder {
			acquire, withdrawal := cancelOne(t, broker, requests)
			peer.reply(wire.Reply{Op: wire.TimedOut, ID: acquire.ID})
			peer.reply(wire.Reply{Op: wire.Released, ID: withdrawal.ID})
		}
		done := acquire(background, broker, "k", terms10)
		request := next(t, requests)
		between := time.Now()
		later := acquire(background, broker, "later", terms10)
		c.reply.ID = next(t, requests).ID
		peer.reply(c.reply)
		await(t, later)
		peer.reply(wire.Reply{Op: wire.Granted, ID: request.ID, Token: 2})
		ticket := await(t, done).ticket
		if since := ticket.ValidBefore().Add(-terms10.Lease); since.After(between) != c.counts {
			t.Errorf("%+v: the lease counts from %v after the later request", c, since.Sub(between))
		}
	}
}

func nextProbe(t *testing.T, from *peer) wiretest.Request {
	t.Helper()
	request, err := wiretest.ReadRequest(from)
	if err != nil || !from.isProbe(request) {
		t.Fatalf("got %+v, %v, want a probe", request, err)
	}
	return request
}

func TestProbesWhileACallWaits(t *testing.T) {
	short := fast
	short.probe = time.Millisecond
	broker, peer := leader(t, withTiming(short))
	done := acquire(background, broker, "k", terms10)
	request, err := wiretest.ReadRequest(peer)
	if err != nil {
		t.Fatal(err)
	}
	probe := nextProbe(t, peer)
	between := time.Now()
	peer.reply(wire.Reply{Op: wire.Released, ID: probe.ID})
	probe = nextProbe(t, peer)
	peer.reply(wire.Reply{Op: wire.Released, ID: probe.ID})
	peer.reply(wire.Reply{Op: wire.Granted, ID: request.ID, Token: 2})
	ticket := await(t, done).ticket
	if since := ticket.ValidBefore().Add(-terms10.Lease); !since.After(between) {
		t.Errorf("the lease counts from %v before the last probe", between.Sub(since))
	}
}

// A call does not spend its whole wait on a server that stands still.
func TestAcquireLeavesASilentConnection(t *testing.T) {
	short := suspicious()
	short.probe = time.Millisecond
	s, broker, peers := pair(t, withTiming(short))
	acquire(background, broker, "k", AcquireOptions{Wait: waitMax, Lease: time.Second})
	request := next(t, arrivals(peers[:]...))
	nextWithdrawal(t, arrivals(s.accept(), s.accept()), request)
}

// Otherwise the queue could grow for the whole wait.
func TestConnectionThatAcceptsNoBytesIsClosed(t *testing.T) {
	s, broker, _ := stuck(t)
	timing := &broker.settings.timing
	timing.silence, timing.livenessCheck, timing.probe = time.Millisecond, time.Millisecond, time.Millisecond
	acquire(background, broker, "k", AcquireOptions{Wait: waitMax, Lease: time.Second})
	await(t, s.done)
}

func TestNoMoreProbesAfterNotHeld(t *testing.T) {
	short := fast
	short.probe = time.Millisecond
	broker, peer := leader(t, withTiming(short))
	acquire(background, broker, "k", terms10)
	if _, err := wiretest.ReadRequest(peer); err != nil {
		t.Fatal(err)
	}
	probe := nextProbe(t, peer)
	peer.reply(wire.Reply{Op: wire.NotHeld, ID: probe.ID})
	setLeader(t, broker, peer, wire.NoSlot) // Now the client has read the answer.
	setLeader(t, broker, peer, 1)
	time.Sleep(2 * short.probe) // Another probe would be due now.
	broker.router.connections[1].current.Load().watch()
	acquire(background, broker, "next", terms10)
	if request, err := wiretest.ReadRequest(peer); err != nil || request.Kind != wire.Acquire {
		t.Fatalf("got %+v, %v", request, err)
	}
}

func TestContextEndsWithTheLease(t *testing.T) {
	ticket, _ := held(t)
	ticket.lease.from, ticket.lease.length = time.Now(), time.Millisecond
	ctx, cancel := ticket.Context(background)
	defer cancel()
	await(t, ctx.Done())
	expect(t, context.Cause(ctx), ErrLeaseEnded)
	expect(t, ctx.Err(), context.DeadlineExceeded)
}

// Otherwise another client could get the lock while the context says that it is held.
func TestContextKeepsTheLock(t *testing.T) {
	ticket, _ := held(t)
	broker := ticket.broker
	ctx, cancel := ticket.Context(background)
	defer cancel()
	collectGarbage(t)
	broker.mu.Lock()
	defer broker.mu.Unlock()
	if broker.pending != 0 {
		t.Error("the garbage collector has released the lock")
	}
	expect(t, ctx.Err(), nil)
}

// collectGarbage returns when the finalizers of all garbage have run.
func collectGarbage(t *testing.T) {
	t.Helper()
	for range []int{0, 1} { // The first one may run before others of the same collection.
		finalized := make(chan struct{})
		runtime.SetFinalizer(&Ticket{}, func(*Ticket) { close(finalized) })
		runtime.GC()
		await(t, finalized)
	}
}

func TestContextEndsWithTheCallers(t *testing.T) {
	ticket, _ := held(t)
	cause := errors.New("the user disconnected")
	parent, stop := context.WithCancelCause(background)
	ctx, cancel := ticket.Context(parent)
	defer cancel()
	stop(cause)
	await(t, ctx.Done())
	expect(t, context.Cause(ctx), cause)
}
