package ticketing

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// held returns a ticket and a channel with the requests that its broker sends afterwards.
func held(t *testing.T, options ...Option) (*Ticket, <-chan arrival) {
	t.Helper()
	_, broker, peers := pair(t, options...)
	requests := arrivals(peers[:]...)
	return grantOne(t, broker, requests, 41), requests
}

func grantOne(t *testing.T, broker *Broker, requests <-chan arrival, token uint64) *Ticket {
	t.Helper()
	done := acquire(background, broker, "k", terms10)
	request := next(t, requests)
	request.from.reply(wire.Reply{Op: wire.Granted, ID: request.ID, Token: token})
	got := await(t, done)
	if got.err != nil {
		t.Fatal(got.err)
	}
	return got.ticket
}

func release(ctx context.Context, ticket *Ticket) <-chan error {
	done := make(chan error, 1)
	go func() { done <- ticket.Release(ctx) }()
	return done
}

func TestOnlyAnAttemptWithAnUnknownOutcomeMayHaveReleased(t *testing.T) {
	for _, first := range []wire.Reply{{Op: wire.Indeterminate}, {Op: wire.Refused, Code: wire.NotActive}} {
		ticket, requests := held(t)
		done := release(background, ticket)
		for _, reply := range []wire.Reply{first, {Op: wire.NotHeld}} {
			request := next(t, requests)
			reply.ID = request.ID
			request.from.reply(reply)
		}
		expect(t, await(t, done), ErrNotHeld)
		if got := ticket.mayHaveReleased(); got != (first.Op == wire.Indeterminate) {
			t.Errorf("after %c, an earlier attempt may have released the lock: %v", first.Op, got)
		}
	}
}

// Concurrent releases of one ticket send one request, and all of them get its result.
func TestConcurrentReleasesSendOneRequest(t *testing.T) {
	ticket, requests := held(t)
	const callers = 64
	var ready, done sync.WaitGroup
	ready.Add(callers)
	done.Add(callers)
	start := make(chan struct{})
	errs := make(chan error, callers)
	for range callers {
		go func() {
			defer done.Done()
			ready.Done()
			<-start
			errs <- ticket.Release(background)
		}()
	}
	ready.Wait()
	close(start)
	request := next(t, requests)
	request.from.reply(wire.Reply{Op: wire.NotHeld, ID: request.ID})
	done.Wait()
	close(errs)
	for err := range errs {
		expect(t, err, ErrNotHeld)
	}
	ticket.Abandon()
	expect(t, ticket.Release(background), ErrNotHeld)
	select {
	case request := <-requests:
		t.Fatalf("sent again: %+v", request.Request)
	default:
	}
}

// A cancelled release continues with the request that it has sent. A second request could only be
// answered with NotHeld.
func TestCancelledReleaseContinues(t *testing.T) {
	ticket, requests := held(t)
	ctx, cancel := context.WithCancel(background)
	cancel()
	expect(t, ticket.Release(ctx), ErrCancelled)
	request := next(t, requests)
	done := release(background, ticket) // Waits for the result.
	request.from.reply(wire.Reply{Op: wire.Released, ID: request.ID})
	expect(t, await(t, done), nil)
	// No other request was sent on either connection.
	for range []int{0, 1} {
		acquire(background, ticket.broker, "next", terms10)
		if request := next(t, requests); request.Kind != wire.Acquire {
			t.Fatalf("sent again: %+v", request.Request)
		}
	}
}

// In the background, a release is retried by the usual rules.
func TestCancelledReleaseIsSentAgain(t *testing.T) {
	ticket, requests := held(t)
	ctx, cancel := context.WithCancel(background)
	done := release(ctx, ticket)
	request := next(t, requests)
	cancel()
	expect(t, await(t, done), ErrCancelled)
	request.from.Close()
	request = next(t, requests)
	request.from.reply(wire.Reply{Op: wire.Released, ID: request.ID})
	expect(t, ticket.Release(background), nil)
}

func TestGarbageCollectedTicketIsReleased(t *testing.T) {
	_, broker, peers := pair(t)
	requests := arrivals(peers[:]...)
	grantOne(t, broker, requests, 41)
	deadline := time.After(testTimeout)
	for {
		runtime.GC()
		select {
		case request := <-requests:
			if request.Kind != wire.Release || request.Token != 41 {
				t.Fatalf("sent %+v", request.Request)
			}
			request.from.reply(wire.Reply{Op: wire.Released, ID: request.ID})
			return
		case <-deadline:
			t.Fatal("the ticket was not released")
		case <-time.After(time.Millisecond):
		}
	}
}

func TestCloseWaitsForALimitedTime(t *testing.T) {
	ticket, requests := held(t)
	done := release(background, ticket)
	next(t, requests)
	ticket.broker.Close()
	expect(t, await(t, done), ErrReleaseUnconfirmed)
	expect(t, ticket.Release(background), ErrClosed)
}

func TestBackgroundReleaseIsSentBeforeTheNextAcquire(t *testing.T) {
	const roundCount = 20 // A release that races with the acquire wins now and then.
	for name, budget := range map[string]time.Duration{"abandoned": 0, "insufficient lease": terms10.Lease - 1} {
		options := AcquireOptions{Lease: terms10.Lease, Budget: budget}
		t.Run(name, func(t *testing.T) {
			_, broker, peers := pair(t)
			requests := arrivals(peers[:]...)
			go func() {
				for range roundCount {
					if ticket, err := broker.Acquire(background, "k", options); err == nil {
						ticket.Abandon()
					}
				}
			}()
			for token := uint64(1); token <= roundCount; token++ {
				request := next(t, requests)
				request.from.reply(wire.Reply{Op: wire.Granted, ID: request.ID, Token: token})
				if request = next(t, requests); request.Kind != wire.Release || request.Token != token {
					t.Fatalf("sent %+v, want the release of %d", request.Request, token)
				}
				request.from.reply(wire.Reply{Op: wire.Released, ID: request.ID})
			}
		})
	}
}
