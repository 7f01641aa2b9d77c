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
	running map[string]*held // By name. Nil while the lock is being acquired.
}

var _ gocron.Locker = (*Locker)(nil)

// NewLocker returns a Locker. For holdMin after a run has begun, no host begins the same job again, even if
// that run has ended. It must exceed the difference between the hosts' clocks, and should be at most 0.8 of
// the shortest period of a job: whole seconds, from 1 s to 30 days.
func NewLocker(broker *ticketing.Broker, holdMin time.Duration, options Options) (*Locker, error) {
	holds, err := newHolds(broker, options)
	if err := errors.Join(err, checkTime("holdMin", holdMin, time.Second, holdMaxMax)); err != nil {
		return nil, err
	}
	return &Locker{holds: holds, holdMin: holdMin, running: make(map[string]*held)}, nil
}

// Lock implements gocron.Locker. It does not wait: the error is ErrTaken if the job runs somewhere, or began
// within the minimum hold. Any other error is the client's, such as ticketing.ErrHoldRefused.
func (l *Locker) Lock(ctx context.Context, name string) (gocron.Lock, error) {
	key, err := Key(l.holds.Prefix, name)
	if err != nil {
		l.holds.Logger.Error("ticketing: the job is skipped", "error", err)
		return nil, err
	}
	// A run that has lost its hold may still go on in this process.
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

// Task returns a task that runs work under the lock of the job with this name. The task fails with
// ticketing.ErrLeaseEnded if the hold ends before the work.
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
		_ = l.holds.release(ctx, lock) // It logs its error.
		return nil, err
	}
	return lock, nil
}

// mark holds a second key for the minimum hold. If the process ends before, the marker ends with its lease.
func (l *Locker) mark(ctx context.Context, key string) error {
	lease, holdMax := l.holdMin, time.Duration(0)
	if lease > leaseMax {
		// The bound lies beyond the release, so only a loss is logged.
		lease, holdMax = leaseMax, min(l.holdMin+leaseMax, holdMaxMax)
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
