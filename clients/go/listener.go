package ticketing

import (
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"
)

// Listener gets the events of a broker, for metrics and logs. A function that is nil is not called.
//
// The functions run on the goroutines of the client and of its callers, often at the same time. They
// must return soon, must not change keys, and must not call Broker.Close. A panic is logged and disturbs
// no call.
type Listener struct {
	// Connected: a connection is usable.
	Connected func(address string)
	// Disconnected: a connection has ended, or an attempt to connect has failed.
	Disconnected func(address string, reason error)
	// Acquired: a call has its lock, after this time. It still fails if this function uses up the lease.
	Acquired func(keys []string, waited time.Duration)
	// AcquireFailed: a call failed or was cancelled, after this time. Invalid input is not reported.
	AcquireFailed func(keys []string, err error, waited time.Duration)
	// Released: a release has ended, in the background too. err is what Release returns for it. held is
	// the time since the grant.
	Released func(keys []string, err error, held time.Duration)
}

// WithListener sets the listener of the broker's events.
func WithListener(listener Listener) Option {
	return func(s *settings) error {
		s.listener = &listener
		return nil
	}
}

// The client calls these methods without a listener too: then l is nil.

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
