package ticketing

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"time"

	"ticketing.example/ticketing-client/internal/adapter"
)

// Ticket is a held lock. It is safe for concurrent use. If the garbage collector finds a ticket
// that was not released, it releases the lock and logs a warning. So while the work runs, keep the
// ticket or its Context, or defer its Release.
//
// The zero Ticket holds no lock, and its lease has ended. FakeTicket makes others for tests.
type Ticket struct {
	broker    *Broker // Nil if no server has granted the ticket.
	fake      *fake
	keys      []string
	token     uint64
	grantedAt time.Time
	lease     lease
	hold      *hold // Nil for a plain lock. It replaces lease.

	mu      sync.Mutex
	release *releaseCall // The last release. Nil until there is one.
}

// collected is the finalizer of a ticket that was not released.
func (t *Ticket) collected() {
	if t.Remaining() > 0 && t.broker.ended.Err() == nil {
		slog.Warn(fmt.Sprintf("ticketing: the ticket for %q was garbage-collected, so its lock is released; "+
			"keep the ticket while the work runs, for example with defer ticket.Release(ctx)", t.keys))
	}
	t.Abandon()
}

// String returns the keys and the token, for logs.
func (t *Ticket) String() string {
	return fmt.Sprintf("ticket %q token %d domain %s", t.keys, t.token, t.Domain())
}

// Key returns the key, or the first one of a set.
func (t *Ticket) Key() string {
	if len(t.keys) == 0 {
		return ""
	}
	return t.keys[0]
}

// Keys returns all keys in ascending byte order.
func (t *Ticket) Keys() []string { return append([]string(nil), t.keys...) }

// Token returns the fencing token. It is larger than every token granted before in the same domain.
// The protected resource must refuse any token below the highest it has seen, in the same
// transaction as the write.
func (t *Ticket) Token() uint64 { return t.token }

// Domain returns the fencing domain of the token.
func (t *Ticket) Domain() Domain {
	switch {
	case t.broker != nil:
		return t.broker.settings.domain
	case t.fake != nil:
		return t.fake.domain
	}
	return Domain{}
}

// ValidBefore returns the time, on the monotonic clock, after which the holder must not use the lock.
// It counts the lease from up to about 2 s before the grant, and the server keeps the lock for an extra
// eighth of the lease, so the lock never expires before this time. The time moves earlier if the machine
// was suspended, so call it again instead of keeping it. See Context.
//
// That of a long hold moves later with each renewal of the lease, but never once it has passed.
func (t *Ticket) ValidBefore() time.Time {
	end, _ := t.read()
	return end
}

func (t *Ticket) read() (validBefore, now time.Time) {
	if t.hold != nil {
		return t.hold.read()
	}
	clocks := readClocks
	if t.broker != nil {
		clocks = t.broker.settings.clocks
	}
	now, wall := clocks()
	return t.lease.end(now, wall), now
}

// Remaining returns the time until ValidBefore. It is negative afterwards.
func (t *Ticket) Remaining() time.Duration {
	end, now := t.read()
	return end.Sub(now)
}

// Context returns a context for the work under the lock. It ends with ctx, and at ValidBefore at the
// latest: then context.Cause returns ErrLeaseEnded. Until it ends, the garbage collector does not
// release the lock. Call the function when the work has ended.
//
// If the machine is suspended, the context is cancelled before its deadline, with the same cause.
// The context of a long hold gets no deadline, because that could not move.
func (t *Ticket) Context(ctx context.Context) (context.Context, context.CancelFunc) {
	if t.hold != nil {
		work, end := context.WithCancelCause(ctx)
		if t.Remaining() <= 0 {
			end(ErrLeaseEnded)
		}
		go t.watchHold(work, end)
		return work, func() { end(nil) }
	}
	deadline := t.ValidBefore()
	parent, end := context.WithCancelCause(ctx)
	work, cancel := context.WithDeadlineCause(parent, deadline, ErrLeaseEnded)
	go t.watch(work, deadline, end)
	return work, cancel
}

// watch ends the work if a suspension ends the lease before the deadline. It also keeps the ticket, even
// if the work holds only the Done channel.
func (t *Ticket) watch(work context.Context, deadline time.Time, end context.CancelCauseFunc) {
	defer runtime.KeepAlive(t)
	defer end(ErrLeaseEnded)
	for {
		pause := leaseCheckInterval
		if validBefore := t.ValidBefore(); validBefore.Before(deadline) {
			pause = min(pause, time.Until(validBefore))
		}
		if pause <= 0 || !wait(work, pause, nil) {
			return
		}
	}
}

// watchHold ends the work with the long hold, and keeps the ticket until then.
func (t *Ticket) watchHold(work context.Context, end context.CancelCauseFunc) {
	for left := t.Remaining(); left > 0 && work.Err() == nil; left = t.Remaining() {
		wait(work, min(left, leaseCheckInterval), t.hold.lost)
	}
	end(ErrLeaseEnded)
}

func (t *Ticket) stopRenewals() {
	if t.hold != nil {
		t.hold.stop()
	}
}

// Release releases the lock and returns nil if the server has confirmed it. It is retried for up to
// 5 s. ErrNotHeld means that the lock had ended before, ErrReleaseUnconfirmed that the outcome is
// unknown and the broker goes on trying, ErrClosed that the broker is closed, and a *RejectedError
// that the server refused the request.
//
// If ctx has ended or ends first, the release continues in the background and the error is
// ErrCancelled. A call during another one waits for its result. Once the lock has ended, further calls
// return the same result. After any other error, a further call tries again for up to 5 s.
func (t *Ticket) Release(ctx context.Context) error {
	if t.broker == nil {
		return t.fake.release(ctx)
	}
	call, isNew, err := t.beginRelease()
	if err != nil {
		t.broker.settings.listener.released(t.keys, err, t.grantedAt)
		return err
	}
	if isNew {
		return call.runOrDetach(ctx)
	}
	timing := &t.broker.settings.timing
	limit := time.NewTimer(timing.releaseWindow + timing.stallGrace)
	defer limit.Stop()
	select {
	case <-call.done:
		return call.result
	case <-limit.C: // A listener blocks the other call.
		return ErrReleaseUnconfirmed
	case <-ctx.Done():
		return cancelled(ctx)
	}
}

// Abandon releases the lock in the background. It does not block. While the broker is connected, the
// release is sent before any later acquire. If the program ends without Broker.Close, it may be lost.
func (t *Ticket) Abandon() {
	if t.broker == nil {
		t.fake.release(context.Background())
	} else if call, isNew, err := t.beginRelease(); err == nil && isNew {
		call.start()
	}
}

// beginRelease returns the release that is under way or has ended the lock, otherwise a new one.
func (t *Ticket) beginRelease() (call *releaseCall, isNew bool, err error) {
	t.stopRenewals()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.release != nil && !t.release.mayRepeat() {
		return t.release, false, nil
	}
	if !t.broker.enterRelease() {
		return nil, false, ErrClosed
	}
	if t.release != nil && t.release.stopBackground != nil {
		t.release.stopBackground()
	}
	runtime.SetFinalizer(t, nil)
	call = newReleaseCall(t.broker, t.keys, t.token, t.grantedAt)
	if t.release != nil {
		call.uncertain = 1 // The release before it has failed without a definite answer.
	}
	t.release = call
	return call, true, nil
}

func init() {
	adapter.MayHaveReleased = func(ticket any) bool { return ticket.(*Ticket).mayHaveReleased() }
}

// mayHaveReleased is asked after Release has returned ErrNotHeld. That release is the ticket's last.
func (t *Ticket) mayHaveReleased() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.release.uncertain > 0
}
