package ticketingcron

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"ticketing.example/ticketing-client"
)

// Locker locks each run of a job under the job's name. Pass it to gocron.WithDistributedLocker.
type Locker struct {
	holds   holds
	holdMin time.Duration

	mu      sync.Mutex
	running map[string]*held // The locks of running jobs, by name. An entry is nil while its lock is being acquired.
}

var _ gocron.Locker = (*Locker)(nil)

// NewLocker returns a Locker, or [ticketing.ErrInvalidInput] if an argument is invalid.
//
// holdMin is the minimum hold: for this long after a run starts, no host starts the same job again, even if the
// run has finished. It must be whole seconds, from 1 s to 30 days. For a job that runs at an interval, such as a
// DurationJob, choose about 80 % of the interval, because each host counts from its own start. For fixed times,
// choose more than the difference between your hosts' clocks, and at most 80 % of the shortest time between runs.
// With gocron's WithLimitConcurrentJobs and LimitModeWait, a run that is queued for longer than holdMin is repeated.
func NewLocker(broker *ticketing.Broker, holdMin time.Duration, options Options) (*Locker, error) {
	holds, err := newHolds(broker, options)
	if err := errors.Join(err, checkTime("holdMin", holdMin, time.Second, holdMaxMax)); err != nil {
		return nil, err
	}
	return &Locker{holds: holds, holdMin: holdMin, running: make(map[string]*held)}, nil
}

// Lock implements gocron.Locker. Instead of waiting for the lock, it returns [ErrTaken] if the job is running
// somewhere or started less than holdMin ago. Other errors are those of [ticketing.Broker.Acquire], such as
// [ticketing.ErrHoldRefused].
func (l *Locker) Lock(ctx context.Context, name string) (gocron.Lock, error) {
	key, err := Key(l.holds.Prefix, name)
	if err != nil {
		l.holds.Logger.Error("ticketing: the job is skipped", "error", err)
		return nil, err
	}

	// Check this process first, because an earlier run may still be working after losing its lock.
	if !l.enter(name) {
		return nil, ErrTaken
	}
	lock, err := l.acquire(ctx, key)
	if err != nil {
		l.leave(name)
		return nil, err
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.running[name] = lock
	return &jobLock{locker: l, name: name, lock: lock}, nil
}

// Task wraps work in a gocron task that runs under the job's lock. Give the job the same name with
// gocron.WithName, or the task fails with [ErrNoLock]. If the lock is lost or HoldMax is reached before work
// returns, the task fails with [ticketing.ErrLeaseEnded].
func (l *Locker) Task(name string, work Work) gocron.Task {
	return gocron.NewTask(func(ctx context.Context) error {
		l.mu.Lock()
		lock := l.running[name]
		l.mu.Unlock()

		if lock == nil {
			l.holds.Logger.Error("ticketing: the job is skipped", "name", name, "error", ErrNoLock)
		}
		return run(ctx, lock, work)
	})
}

func (l *Locker) acquire(ctx context.Context, key string) (*held, error) {
	ticket, err := l.holds.acquire(ctx, key, ticketing.AcquireOptions{Lease: l.holds.Lease, HoldMax: l.holds.HoldMax})
	if err != nil {
		return nil, err
	}

	lock := l.holds.watch(ticket)
	if err = l.mark(ctx, key); err == nil && ticket.Remaining() <= 0 {
		err = ticketing.ErrInsufficientLease
	}
	if err != nil {
		_ = l.holds.release(ctx, lock) // A failed release is already logged.
		return nil, err
	}

	return lock, nil
}

// mark locks a second key, the marker, for holdMin, so that the job cannot start again in that time. If the
// process exits earlier, the marker stays locked until its lease expires.
func (l *Locker) mark(ctx context.Context, key string) error {
	lease := l.holdMin
	holdMax := time.Duration(0)
	if lease > leaseMax {
		// Let HoldMax outlast the planned release, so that the watcher doesn't log a normal end as an error.
		lease = leaseMax
		holdMax = min(l.holdMin+leaseMax, holdMaxMax)
	}

	marker, err := l.holds.acquire(ctx, key+markerSuffix, ticketing.AcquireOptions{Lease: lease, HoldMax: holdMax})
	if err != nil {
		return err
	}

	if holdMax == 0 {
		time.AfterFunc(l.holdMin, marker.Abandon)
		return nil
	}

	lock := l.holds.watch(marker)
	time.AfterFunc(l.holdMin, func() { _ = l.holds.release(ctx, lock) })
	return nil
}

func (l *Locker) enter(name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, isRunning := l.running[name]
	if !isRunning {
		l.running[name] = nil
	}
	return !isRunning
}

func (l *Locker) leave(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.running, name)
}

type jobLock struct {
	locker *Locker
	name   string
	lock   *held
	left   sync.Once
}

// Unlock implements gocron.Lock.
func (j *jobLock) Unlock(ctx context.Context) error {
	defer j.left.Do(func() { j.locker.leave(j.name) })
	return j.locker.holds.release(ctx, j.lock)
}
