package ticketing

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// outageWatch warns if no server takes a long wait, which would otherwise look like a healthy standby. While
// the call's request is queued or sent, only its session uses the watch, and otherwise only the caller does.
type outageWatch struct {
	broker   *Broker
	key      string
	deadline time.Time // Of the call. From then on, its error tells the cause.
	since    time.Time // When the call began, or its last taken request ended.
	wasBusy  bool      // The last answer was B.
}

// answered notes an answer after which the call goes on.
func (w *outageWatch) answered(r *request, now time.Time) {
	w.wasBusy = r.reply.Op == wire.Busy
	w.ended(r, now)
}

// ended notes that a sent request was answered or lost. A server does not confirm that it has queued a
// request, so one that was not refused soon counts as taken.
func (w *outageWatch) ended(r *request, now time.Time) {
	if r.reply.Op == wire.TimedOut || now.Sub(r.sentAt) >= w.broker.settings.timing.taken {
		w.since = now
	}
	w.check(now)
}

// check warns if it is time to. Call it only while the call waits in no server's queue.
func (w *outageWatch) check(now time.Time) {
	timing, length := &w.broker.settings.timing, now.Sub(w.since)
	if length >= timing.outage && now.Before(w.deadline) && w.broker.warnings.enter(now, timing.warningPause) {
		go w.warn(length, w.wasBusy)
	}
}

// warn has a goroutine of its own, because the log's writer is the program's code, which may block or panic.
func (w *outageWatch) warn(length time.Duration, wasBusy bool) {
	defer w.broker.warnings.exit()
	router, refusal := w.broker.router, ErrNoLeader
	if wasBusy {
		refusal = ErrBusy
	}
	cause := router.whyUnserved(uint8(router.namedLeader.Load()), refusal)
	defer func() { _ = recover() }() // Only the log could report it.
	slog.Warn(fmt.Sprintf("ticketing: still waiting for %q, but no server has taken the request for %d s: %s",
		w.key, length/time.Second, strings.TrimPrefix(cause.Error(), "ticketing: ")))
}

// warningGate lets the warnings of a broker pass one at a time, with a pause between their beginnings.
type warningGate struct {
	mu        sync.Mutex
	opensAt   time.Time
	isWriting bool
}

// enter returns whether a warning may be written now. If so, exit must follow.
func (g *warningGate) enter(now time.Time, pause time.Duration) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isWriting || now.Before(g.opensAt) {
		return false
	}
	g.isWriting, g.opensAt = true, now.Add(pause)
	return true
}

func (g *warningGate) exit() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.isWriting = false
}
