package ticketing

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// longHold returns a long hold whose first renewal is confirmed, and the requests that follow.
func longHold(t *testing.T, terms AcquireOptions, options ...Option) (*Ticket, <-chan arrival) {
	t.Helper()
	_, broker, peers := pair(t, options...)
	requests := arrivals(peers[:]...)
	done := acquire(background, broker, "a", terms)
	request := next(t, requests)
	request.from.reply(wire.Reply{Op: wire.Granted, ID: request.ID, Token: 7})
	renewal := next(t, requests)
	renewal.from.reply(wire.Reply{Op: wire.ReleasedSet, ID: renewal.ID})
	result := await(t, done)
	expect(t, result.err, nil)
	return result.ticket, requests
}

// holdSince returns a long hold with a lease of a minute, which sends no renewals.
func holdSince(start time.Time, broker *Broker) *hold {
	return &hold{
		broker: broker,
		active: background,
		lease:  lease{from: start, length: time.Minute},
		bound:  lease{from: start, length: time.Hour},
	}
}

func TestContextOfALongHoldHasNoDeadlineAndEndsWithItsLoss(t *testing.T) {
	ticket, requests := longHold(t, AcquireOptions{Lease: 3 * time.Second, HoldMax: time.Hour})
	work, cancel := ticket.Context(background)
	defer cancel()
	if deadline, ok := work.Deadline(); ok {
		t.Errorf("it has the deadline %v", deadline)
	}
	end := ticket.ValidBefore()
	renewal := next(t, requests)
	renewal.from.reply(wire.Reply{Op: wire.NotHeld, ID: renewal.ID})
	await(t, work.Done())
	expect(t, context.Cause(work), ErrLeaseEnded)
	if !ticket.ValidBefore().Before(end) {
		t.Error("the end has not moved earlier")
	}
}

func TestRenewalDoesNotReviveAHoldThatASuspensionEnded(t *testing.T) {
	var ahead atomic.Int64
	ticket, _ := longHold(t, AcquireOptions{Lease: time.Minute, HoldMax: time.Hour}, withWallClockAhead(&ahead))
	ahead.Store(int64(time.Minute))
	if left := ticket.Remaining(); left > 0 {
		t.Fatalf("%v are left after the suspension", left)
	}
	ahead.Store(0)
	if ticket.hold.confirm(time.Now(), nil) || ticket.hold.needsRenewal() || ticket.Remaining() > 0 {
		t.Error("the hold goes on")
	}
}

func TestSuspensionDuringARenewalCounts(t *testing.T) {
	for name, c := range map[string]struct{ began, suspended, end time.Duration }{
		"it shortens the new lease": {began: 20 * time.Second, suspended: 10 * time.Second, end: 70 * time.Second},
		"it has ended the hold":     {began: 20 * time.Second, suspended: 40 * time.Second, end: 20 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			var ahead atomic.Int64
			start := time.Now().Add(-30 * time.Second)
			h := holdSince(start, open(t, listen(t), withWallClockAhead(&ahead)))

			// Don't read the end before the confirmation, because a lease remembers a suspension that it has seen.
			ahead.Store(int64(c.suspended))
			h.confirm(start.Add(c.began), nil)

			if end, _ := h.read(); end.Sub(start).Round(time.Second) != c.end {
				t.Errorf("the hold ends after %v, want %v", end.Sub(start), c.end)
			}
		})
	}
}

func TestForgottenLongHoldIsReleased(t *testing.T) {
	_, requests := longHold(t, AcquireOptions{Lease: 250 * time.Second, HoldMax: time.Hour})
	for deadline := time.Now().Add(testTimeout); len(requests) == 0 && time.Now().Before(deadline); {
		runtime.GC()
		time.Sleep(10 * time.Millisecond)
	}
	if request := next(t, requests); request.Kind != wire.Release || request.Token != 7 {
		t.Errorf("sent %+v, want the release", request.Request)
	}
}

func TestCloseTellsTheWorkOfALongHoldWhenItsLeaseEnds(t *testing.T) {
	ticket, _ := longHold(t, AcquireOptions{Lease: 3 * time.Second, HoldMax: time.Hour})
	work, cancel := ticket.Context(background)
	defer cancel()
	ticket.broker.Close()
	end := ticket.ValidBefore()
	await(t, work.Done())
	expect(t, context.Cause(work), ErrLeaseEnded)
	expect(t, work.Err(), context.Canceled)
	if !ticket.ValidBefore().Equal(end) || ticket.Remaining() > 0 {
		t.Errorf("the end has moved from %v to %v", end, ticket.ValidBefore())
	}
}
