package ticketing

import (
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"
)

// Listener receives a broker's events, for metrics and logs. Set the functions that you need, and pass it to
// [WithListener].
//
// The functions run on the broker's goroutines and on yours, often concurrently. They must return quickly, and
// must not modify the keys slice or call [Broker.Close]. If one panics, the broker logs the panic and continues.
type Listener struct {
	// Connected is called when a connection to a server has been established and authenticated.
	Connected func(address string)
	// Disconnected is called when a connection ends or an attempt to connect fails.
	Disconnected func(address string, reason error)
	// Acquired is called when an acquire gets its lock, with the time that the acquire took. If this function is
	// slow enough to use up the lease, the acquire still fails with [ErrInsufficientLease].
	Acquired func(keys []string, waited time.Duration)
	// AcquireFailed is called when an acquire fails or is cancelled, with the time that the acquire took. It is
	// not called for [ErrInvalidInput].
	AcquireFailed func(keys []string, err error, waited time.Duration)
	// Released is called when a release is answered or fails, even if no caller waits for it. err is nil if the
	// server confirmed the release, and otherwise an error of [Ticket.Release]. held is the time since the grant.
	// The background retries that follow [ErrReleaseUnconfirmed] are not reported.
	Released func(keys []string, err error, held time.Duration)
}

// WithListener makes the broker report its connections, acquires and releases to listener.
func WithListener(listener Listener) Option {
	return func(s *settings) error {
		s.listener = &listener
		return nil
	}
}

// The following methods accept a nil receiver, which means that the broker has no listener.

func (l *Listener) connected(address string) {
	if l != nil && l.Connected != nil {
		defer logPanic()
		l.Connected(address)
	}
}

func (l *Listener) disconnected(address string, reason error) {
	if l != nil && l.Disconnected != nil {
		defer logPanic()
		l.Disconnected(address, reason)
	}
}

func (l *Listener) acquireEnded(keys []string, err error, began time.Time) {
	if l == nil {
		return
	}

	defer logPanic()
	switch waited := time.Since(began); {
	case err == nil && l.Acquired != nil:
		l.Acquired(keys, waited)
	case err != nil && l.AcquireFailed != nil:
		l.AcquireFailed(keys, err, waited)
	}
}

func (l *Listener) released(keys []string, err error, grantedAt time.Time) {
	if l != nil && l.Released != nil {
		defer logPanic()
		l.Released(keys, err, time.Since(grantedAt))
	}
}

func logPanic() {
	if reason := recover(); reason != nil {
		slog.Warn(fmt.Sprintf("ticketing: the listener panicked: %v\n%s", reason, debug.Stack()))
	}
}
