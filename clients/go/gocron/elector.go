package ticketingcron

import (
	"context"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"ticketing.example/ticketing-client"
)

const (
	// guardSuffix is appended to the election key to form the guard key. The leader holds the guard while it
	// releases and reacquires the election key, which tells rivals not to take over. A rival that took over at
	// that moment would not run the jobs that it had just skipped.
	guardSuffix = "#new"
	// retakeWait is how long the leader waits to reacquire the election key. A rival that got the key in between
	// needs this time to see the guard and release the key.
	retakeWait = 3 * time.Second
	// freshMax is how long the leader keeps a new lock without reacquiring it, so that jobs that are due
	// together share one acquire.
	freshMax = 100 * time.Millisecond
)

// Elector chooses one of several schedulers as the leader, which runs all jobs. The leader is the scheduler that
// holds the election's lock. Pass the Elector to gocron.WithDistributedElector.
type Elector struct {
	holds holds
	key   string

	mu       sync.Mutex // Held during an election, so that jobs that are due together share its result.
	lock     *held      // The latest hold on the election key, which may have ended. Nil if there is none.
	takenAt  time.Time
	runs     int // How many tasks are running.
	isClosed bool
}

var _ gocron.Elector = (*Elector)(nil)

// NewElector returns an Elector. Schedulers that use the same name and prefix take part in the same election. If
// an argument is invalid, the error matches [ticketing.ErrInvalidInput].
func NewElector(broker *ticketing.Broker, name string, options Options) (*Elector, error) {
	holds, err := newHolds(broker, options)
	if err != nil {
		return nil, err
	}
	key, err := Key(options.Prefix, name)
	if err != nil {
		return nil, err
	}
	return &Elector{holds: holds, key: key}, nil
}

// IsLeader implements gocron.Elector. It returns nil if this scheduler is the leader or has just become it, and
// [ErrTaken] if another scheduler leads. Other errors are those of [ticketing.Broker.Acquire]. If no
// [Elector.Task] is running, the leader reacquires its lock, so that the next run gets the whole of HoldMax.
func (e *Elector) IsLeader(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()

	if e.isClosed {
		return ticketing.ErrClosed
	}

	err := e.lead(ctx)
	if err == nil && !e.leads() {
		// The hold ended while the guard key was being acquired or released.
		return ticketing.ErrInsufficientLease
	}
	return err
}

func (e *Elector) lead(ctx context.Context) error {
	if e.leads() && (e.runs > 0 || time.Since(e.takenAt) < freshMax) {
		return nil
	}

	// The server may keep our key for one more lease after the hold has ended. Rivals skip their jobs during
	// that time, so this scheduler still has to reacquire the key as the leader.
	if e.lock != nil && e.lock.ticket.Remaining() > -e.holds.Lease {
		guard, err := e.holds.broker.Acquire(ctx, e.key+guardSuffix, ticketing.AcquireOptions{Lease: e.holds.Lease})
		if err == nil {
			defer guard.Release(context.WithoutCancel(ctx))
			return e.take(ctx, retakeWait)
		}
		if e.leads() {
			return nil
		}
	}

	return e.elect(ctx)
}

func (e *Elector) leads() bool { return e.lock != nil && e.lock.ticket.Remaining() > 0 }

// elect tries to become the leader. It gives the key back if the guard shows that the current leader is
// reacquiring it.
func (e *Elector) elect(ctx context.Context) error {
	if err := e.take(ctx, 0); err != nil {
		return err
	}

	guard, err := e.holds.acquire(ctx, e.key+guardSuffix, ticketing.AcquireOptions{Lease: e.holds.Lease})
	if err != nil {
		_ = e.resign(ctx) // A failed release is already logged.
		return err
	}

	_ = guard.Release(context.WithoutCancel(ctx)) // The broker retries an unconfirmed release.
	return nil
}

// take releases the election key if this scheduler has it, and then acquires the key as a new long hold.
func (e *Elector) take(ctx context.Context, wait time.Duration) error {
	_ = e.resign(ctx) // A failed release is already logged.

	options := ticketing.AcquireOptions{Wait: wait, Lease: e.holds.Lease, HoldMax: e.holds.HoldMax}
	ticket, err := e.holds.acquire(ctx, e.key, options)
	if err == nil {
		e.lock = e.holds.watch(ticket)
		e.takenAt = time.Now()
	}
	return err
}

func (e *Elector) resign(ctx context.Context) error {
	lock := e.lock
	if lock == nil {
		return nil
	}
	e.lock = nil
	return e.holds.release(ctx, lock)
}

// Task wraps work in a gocron task whose context is cancelled if this scheduler loses the leadership. If that
// happens before work returns, the task fails with [ticketing.ErrLeaseEnded].
func (e *Elector) Task(work Work) gocron.Task {
	return gocron.NewTask(func(ctx context.Context) error {
		lock := e.beginRun()
		defer e.endRun()
		if lock == nil {
			e.holds.Logger.Error("ticketing: the job is skipped", "key", e.key, "error", ErrNoLock)
		}
		return run(ctx, lock, work)
	})
}

func (e *Elector) beginRun() *held {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.runs++
	return e.lock
}

func (e *Elector) endRun() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.runs--
}

// Close gives up the leadership for good, so that another scheduler can lead at once. Call it after the
// scheduler has shut down, and give that scheduler a gocron.WithStopTimeout that covers its longest run.
func (e *Elector) Close() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.isClosed = true
	return e.resign(context.Background())
}
