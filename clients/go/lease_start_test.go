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

func nextProbe(t *testing.T, from *peer) wiretest.Request {
	t.Helper()
	request, err := wiretest.ReadRequest(from)
	if err != nil || !from.isProbe(request) {
		t.Fatalf("got %+v, %v, want a probe", request, err)
	}
	return request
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
