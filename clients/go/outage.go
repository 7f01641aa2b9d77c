package ticketing

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// outageWatch logs a warning if no server is queueing a long wait, because the outage would otherwise look like
// normal waiting. The watch needs no mutex: only the session uses it while the request is in stateQueued or
// stateSent, and only the acquire's goroutine uses it at other times.
type outageWatch struct {
	broker   *Broker
	key      string
	deadline time.Time // The call's deadline. No warning is needed after it, because the call returns an error.
	since    time.Time // When a server last had the request in its queue, or else when the call began.
	wasBusy  bool      // Whether the last reply was Busy.
}

// answered records a reply after which the long wait will retry.
func (w *outageWatch) answered(r *request, now time.Time) {
	w.wasBusy = r.reply.Op == wire.Busy
	w.ended(r, now)
}

// ended records that a sent request was answered or lost. Servers don't confirm that they have queued a request,
// so it counts as queued if it timed out or stayed unanswered for timing.taken.
func (w *outageWatch) ended(r *request, now time.Time) {
	if r.reply.Op == wire.TimedOut || now.Sub(r.sentAt) >= w.broker.settings.timing.taken {
		w.since = now
	}
	w.check(now)
}

// check logs a warning if the outage has lasted long enough and the broker hasn't warned recently. Don't call it
// while a server has the request in its queue.
func (w *outageWatch) check(now time.Time) {
	timing := &w.broker.settings.timing
	length := now.Sub(w.since)
	if length >= timing.outage && now.Before(w.deadline) && w.broker.warnings.enter(now, timing.warningPause) {
		go w.warn(length, w.wasBusy)
	}
}

// warn logs the outage and its cause. It runs on its own goroutine, because the program's log handler may block
// or panic.
func (w *outageWatch) warn(length time.Duration, wasBusy bool) {
	defer w.broker.warnings.exit()

	router := w.broker.router
	refusal := ErrNoLeader
	if wasBusy {
		refusal = ErrBusy
	}
	cause := router.whyUnserved(uint8(router.namedLeader.Load()), refusal)

	defer func() { _ = recover() }() // If the logger panics, there is nowhere to report that.
	slog.Warn(fmt.Sprintf("ticketing: still waiting for %q, but no server has taken the request for %d s: %s",
		w.key, length/time.Second, strings.TrimPrefix(cause.Error(), "ticketing: ")))
}

// warningGate limits the rate of a broker's outage warnings, and allows only one to be written at a time.
type warningGate struct {
	mu        sync.Mutex
	opensAt   time.Time
	isWriting bool
}

// enter reports whether a warning may be written now. If so, the caller must call exit after writing it.
func (g *warningGate) enter(now time.Time, pause time.Duration) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.isWriting || now.Before(g.opensAt) {
		return false
	}

	g.isWriting = true
	g.opensAt = now.Add(pause)
	return true
}

func (g *warningGate) exit() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isWriting = false
}
