package ticketing

import (
	"context"
	"errors"
	"sync"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// hold renews the lease of a long hold. It does not refer to its ticket, so a forgotten ticket can still be
// garbage-collected.
type hold struct {
	broker  *Broker
	request wire.Request
	active  context.Context // Ends when the renewals stop for good.
	stop    context.CancelFunc
	lost    chan struct{} // Closed when the server answers a renewal with NotHeld.

	// mu guards the fields below. The clock is read under it too, so that a late renewal cannot revive a hold
	// that a caller has already seen end.
	mu     sync.Mutex
	lease  lease // The current lease, counted from when the last confirmed renewal began.
	bound  lease // The HoldMax limit, counted from when the first renewal began.
	lostAt time.Time
}

// beginHold turns a grant into a long hold by renewing it once. If that fails, the caller must release the
// grant.
func beginHold(ctx context.Context, b *Broker, key string, token uint64, terms terms) (*hold, error) {
	h := &hold{broker: b, request: wire.Renewal(token, key), lost: make(chan struct{})}
	h.active, h.stop = context.WithCancel(b.open)

	call := newRepeatedCall(b, h.request)
	unwatch := context.AfterFunc(ctx, h.stop)
	result := h.send(call)

	switch {
	case !unwatch():
		result = cancelled(ctx)
	case h.active.Err() != nil || result == ErrReleaseUnconfirmed:
		result = ErrIndeterminate
	case result == ErrNotHeld:
		result = ErrInsufficientLease
	case errors.Is(result, ErrRejected):
		result = ErrHoldRefused
	}
	if result != nil {
		h.stop()
		return nil, result
	}

	h.lease.from = call.began
	h.lease.length = terms.lease
	h.bound.from = call.began
	h.bound.length = terms.holdMax
	return h, nil
}

// send performs one renewal, with retries until the call's deadline. Renewals get no background retries.
func (h *hold) send(call *releaseCall) error {
	result, finished := call.run(h.active)
	call.timer.Stop()
	if call.current != nil {
		call.session.endWait(call.current)
	}

	if !finished {
		return ErrReleaseUnconfirmed
	}
	return result
}

// keep renews the lease until the hold stops.
func (h *hold) keep() {
	defer h.stop()

	// Reading h.lease.from without the mutex is safe, because only this goroutine changes it.
	for wait(h.active, time.Until(h.lease.from.Add(h.lease.length/renewalsPerLeaseCount)), nil) && h.needsRenewal() {
		call := newRepeatedCall(h.broker, h.request)
		call.hold = h
		call.deadline, _ = h.read()
		if !h.confirm(call.began, h.send(call)) {
			return
		}
	}
}

// needsRenewal reports whether the hold is still active and valid, and its lease ends before HoldMax does.
func (h *hold) needsRenewal() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	now, wall := h.broker.settings.clocks()
	end := h.end(now, wall)
	return h.active.Err() == nil && now.Before(end) && end.Before(h.bound.end(now, wall))
}

// confirm applies the result of a renewal, and reports whether to keep renewing.
func (h *hold) confirm(began time.Time, result error) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	now, wall := h.broker.settings.clocks()
	if h.active.Err() != nil || !now.Before(h.end(now, wall)) {
		return false
	}

	switch result {
	case nil:
		h.lease.from = began
		h.lease.lost.Store(0)
	case ErrNotHeld:
		h.lostAt = now
		close(h.lost)
	}
	return result == nil
}

// read returns when the hold will end unless it is renewed, together with the current time.
func (h *hold) read() (end, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now, wall := h.broker.settings.clocks()
	return h.end(now, wall), now
}

// end returns the earliest of the lease's end, the HoldMax limit and the time when the lock was found to be
// lost. The caller holds the mutex.
func (h *hold) end(now, wall time.Time) time.Time {
	end := h.lease.end(now, wall)
	if bound := h.bound.end(now, wall); bound.Before(end) {
		end = bound
	}
	if !h.lostAt.IsZero() && h.lostAt.Before(end) {
		end = h.lostAt
	}
	return end
}
