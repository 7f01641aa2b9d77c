package ticketing

import (
	"context"
	"errors"
	"sync"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// hold renews the lease of a long hold. It does not refer to its ticket, so a forgotten ticket is
// still collected.
type hold struct {
	broker  *Broker
	request wire.Request
	active  context.Context // Ends when the renewals stop for good.
	stop    context.CancelFunc
	lost    chan struct{} // Closed when the server has said that the token holds nothing.

	// The clock is read under the mutex too, so an end that was seen never moves.
	mu     sync.Mutex
	lease  lease // From the beginning of the last confirmed renewal.
	bound  lease // From the beginning of the first one.
	lostAt time.Time
}

// beginHold sends the first renewal of a grant. After an error, the caller releases the grant.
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
	h.lease.from, h.lease.length = call.began, terms.lease
	h.bound.from, h.bound.length = call.began, terms.holdMax
	return h, nil
}

// send makes the attempts of one renewal. Unlike a release, it never continues after its deadline.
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
	// Only this goroutine changes the lease's beginning.
	for wait(h.active, time.Until(h.lease.from.Add(h.lease.length/renewalsPerLeaseCount)), nil) && h.needsRenewal() {
		call := newRepeatedCall(h.broker, h.request)
		call.hold = h
		call.deadline, _ = h.read()
		if !h.confirm(call.began, h.send(call)) {
			return
		}
	}
}

// needsRenewal returns whether a renewal could still move the end.
func (h *hold) needsRenewal() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	now, wall := h.broker.settings.clocks()
	end := h.end(now, wall)
	return h.active.Err() == nil && now.Before(end) && end.Before(h.bound.end(now, wall))
}

// confirm applies the result of a renewal and returns whether the hold goes on.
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

// read returns the end of the hold, and the time at which that was true.
func (h *hold) read() (end, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now, wall := h.broker.settings.clocks()
	return h.end(now, wall), now
}

// end returns the end on the monotonic clock. The caller holds the mutex.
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
