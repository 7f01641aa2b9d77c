package ticketingcron

import (
	"context"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"ticketing.example/ticketing-client"
)

const (
	// guardSuffix ends the key that a leader holds while it takes its own anew. A rival that led from then on
	// would not run the jobs that it has just skipped.
	guardSuffix = "#new"
	// retakeWait is the time for a rival that got the key in between to see the guard and give way.
	retakeWait = 3 * time.Second
	// freshMax is the age up to which a hold serves a further run, so that jobs that are due together share it.
	freshMax = 100 * time.Millisecond
)

// Elector makes the scheduler that holds one key the leader. Pass it to gocron.WithDistributedElector.
type Elector struct {
	holds holds
	key   string

	mu       sync.Mutex // Jobs that are due together share one election.
	lock     *held      // The last leadership. Nil if there is none.
	takenAt  time.Time
	runs     int // Tasks that run now.
	isClosed bool
}

var _ gocron.Elector = (*Elector)(nil)

// NewElector returns an Elector for the schedulers that use the same name.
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

// IsLeader implements gocron.Elector. It checks the hold at every call, and tries to become the leader if it
// has none. A leader that runs no Task takes its hold anew, so that the run has the whole of HoldMax. The
// error is ErrTaken if another scheduler leads. Any other error is the client's.
func (e *Elector) IsLeader(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.isClosed {
		return ticketing.ErrClosed
	}
	err := e.lead(ctx)
	if err == nil && !e.leads() {
		// The hold has ended while the guard was acquired or released.
		return ticketing.ErrInsufficientLease
	}
	return err
}

func (e *Elector) lead(ctx context.Context) error {
	if e.leads() && (e.runs > 0 || time.Since(e.takenAt) < freshMax) {
		return nil
	}
	// The server may keep the key for one lease beyond the hold's end, and refuse the others meanwhile.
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

// elect takes a free key, unless it is free only because its leader is taking it anew.
func (e *Elector) elect(ctx context.Context) error {
	if err := e.take(ctx, 0); err != nil {
		return err
	}
	guard, err := e.holds.acquire(ctx, e.key+guardSuffix, ticketing.AcquireOptions{Lease: e.holds.Lease})
	if err != nil {
		_ = e.resign(ctx) // It logs its error.
		return err
	}
	_ = guard.Release(context.WithoutCancel(ctx)) // After an error, the broker goes on trying.
	return nil
}

// take replaces the last hold, if there is one, with a new one.
func (e *Elector) take(ctx context.Context, wait time.Duration) error {
	_ = e.resign(ctx) // It logs its error.
	options := ticketing.AcquireOptions{Wait: wait, Lease: e.holds.Lease, HoldMax: e.holds.HoldMax}
	ticket, err := e.holds.acquire(ctx, e.key, options)
	if err == nil {
		e.lock, e.takenAt = e.holds.watch(ticket), time.Now()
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

// Task returns a task that runs work under the leadership. The task fails with ticketing.ErrLeaseEnded if
// that ends before the work.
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
