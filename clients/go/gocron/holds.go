// Package ticketingcron lets gocron schedulers on several hosts share their jobs through a Ticketing
// server that allows long holds. A Locker locks each run of a job, and an Elector lets one scheduler run
// all jobs.
package ticketingcron

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"ticketing.example/ticketing-client"
	"ticketing.example/ticketing-client/internal/adapter"
)

const (
	leaseDefault = 30 * time.Second
	leaseMax     = 250 * time.Second
	holdMaxMax   = 30 * 24 * time.Hour

	// turnWaitMax is how long a job waits while the broker is at its pending limit. The wait is short because
	// another host may be running the job. If the wait outlasted that run and its holdMin, this host would get
	// the lock and run the job again.
	turnWaitMax = 5 * time.Second
	// turnPause is the delay between a job's attempts while the broker is at its pending limit.
	turnPause = 10 * time.Millisecond
	// retryingCountMax is how many jobs may retry at once while the broker is at its pending limit. The others
	// queue, so that polling doesn't take CPU time from the pending calls. Half of the default pending limit is
	// enough to keep the broker busy.
	retryingCountMax = 512
)

var (
	// ErrTaken means that a job is skipped because another run or scheduler has the lock, or because the job's
	// last run began too recently. See holdMin in [NewLocker].
	ErrTaken = errors.New("ticketingcron: the lock is taken")
	// ErrNoLock means that gocron started a task without its lock, so the work was skipped. Check that the
	// scheduler has the Locker or Elector, and that a Locker's job has the same name as its task.
	ErrNoLock = errors.New("ticketingcron: the task has no lock; give the scheduler its Locker or Elector, " +
		"and give a Locker's job the name of its task with gocron.WithName")
)

// Options are the settings of a Locker or an Elector. HoldMax is required. Times are whole seconds.
type Options struct {
	// HoldMax is how long one run may hold its lock, from Lease to 30 days. It is required. With an Elector,
	// runs that overlap share this time.
	HoldMax time.Duration
	// Lease is how long the lock lasts between renewals: 1 to 250 s, by default 30 s. If the process dies, its
	// lock is freed within the lease plus an eighth.
	Lease time.Duration
	// Prefix is prepended to the name of a job or election to form its key. It is empty by default.
	Prefix string
	// Logger reports lost locks and failed calls, because gocron discards those errors. The default is
	// slog.Default().
	Logger *slog.Logger
}

// Work is the function that a job runs under its lock. If the lock is lost or HoldMax is reached, ctx is
// cancelled with the cause [ticketing.ErrLeaseEnded]. Send ticket.Token() with every write.
type Work func(ctx context.Context, ticket *ticketing.Ticket) error

// holds acquires and releases locks for a Locker or an Elector, and logs failures.
type holds struct {
	Options
	broker   *ticketing.Broker
	retrying chan struct{} // A semaphore for the jobs that are retrying at the broker's pending limit.
}

func newHolds(broker *ticketing.Broker, options Options) (holds, error) {
	if options.Lease == 0 {
		options.Lease = leaseDefault
	}
	if options.Logger == nil {
		options.Logger = slog.Default()
	}

	if broker == nil {
		return holds{}, fmt.Errorf("%w: the broker is nil; get one from ticketing.Open", ticketing.ErrInvalidInput)
	}
	return holds{options, broker, make(chan struct{}, retryingCountMax)}, errors.Join(
		checkTime("Lease", options.Lease, time.Second, leaseMax),
		checkTime("HoldMax", options.HoldMax, options.Lease, holdMaxMax),
	)
}

func checkTime(name string, value, least, most time.Duration) error {
	if value < least || value > most || value%time.Second != 0 {
		return fmt.Errorf("%w: %s %v: it must be a whole number of seconds, from %v to %v", ticketing.ErrInvalidInput, name, value, least, most)
	}
	return nil
}

// acquire acquires a lock, and retries for a while if the broker is at its pending limit. It turns a timeout
// into ErrTaken, and logs all other errors except cancellation.
func (h holds) acquire(ctx context.Context, key string, options ticketing.AcquireOptions) (*ticketing.Ticket, error) {
	ticket, err := h.broker.Acquire(ctx, key, options)
	if errors.Is(err, ticketing.ErrClientCapacity) {
		ticket, err = h.acquireInTurn(ctx, key, options)
	}

	if errors.Is(err, ticketing.ErrTimeout) {
		return nil, ErrTaken
	}
	if err != nil && !errors.Is(err, ticketing.ErrCancelled) {
		h.Logger.Error("ticketing: the lock cannot be acquired, so the job is skipped", "key", key, "error", err)
	}
	return ticket, err
}

// acquireInTurn retries an acquire for up to turnWaitMax while it fails with ErrClientCapacity.
func (h holds) acquireInTurn(ctx context.Context, key string, options ticketing.AcquireOptions) (*ticketing.Ticket, error) {
	// Keep retrying even if ctx ends. A full broker returns ErrClientCapacity for a cancelled call too, so
	// stopping early would log a shutdown as an overload.
	turn, cancel := context.WithTimeout(context.Background(), turnWaitMax)
	defer cancel()

	select {
	case h.retrying <- struct{}{}:
		defer func() { <-h.retrying }()
	case <-turn.Done(): // Time is up, but the loop below still makes one attempt.
	}

	for {
		ticket, err := h.broker.Acquire(ctx, key, options)
		if !errors.Is(err, ticketing.ErrClientCapacity) || turn.Err() != nil {
			return ticket, err
		}
		time.Sleep(turnPause)
	}
}

// held is a long hold with a watcher that logs an error if the hold ends before it is released.
type held struct {
	ticket  *ticketing.Ticket
	unwatch context.CancelFunc
	watched chan struct{} // Closed when the watcher has finished, including any logging.
}

func (h holds) watch(ticket *ticketing.Ticket) *held {
	ctx, unwatch := ticket.Context(context.Background())
	watched := make(chan struct{})
	context.AfterFunc(ctx, func() {
		defer close(watched)
		if ticket.Remaining() <= 0 {
			h.Logger.Error("ticketing: the hold is lost or has reached its bound, so another host may run the job",
				"key", ticket.Key(), "token", ticket.Token())
		}
	})

	return &held{ticket, unwatch, watched}
}

// release releases the lock and waits for the result. It ignores the cancellation of ctx, because gocron cancels
// that context when the scheduler stops.
func (h holds) release(ctx context.Context, lock *held) error {
	lock.unwatch()
	<-lock.watched

	wasValid := lock.ticket.Remaining() > 0
	err := lock.ticket.Release(context.WithoutCancel(ctx))
	if wasValid && errors.Is(err, ticketing.ErrNotHeld) && adapter.MayHaveReleased(lock.ticket) {
		return nil // An earlier attempt probably released the lock, and its reply was lost.
	}

	if err != nil && wasValid {
		h.Logger.Error("ticketing: the release has failed", "key", lock.ticket.Key(), "token", lock.ticket.Token(), "error", err)
	}
	return err
}

// run calls work under the lock. It returns ticketing.ErrLeaseEnded if the hold ends before work returns.
func run(ctx context.Context, lock *held, work Work) error {
	if lock == nil {
		return ErrNoLock
	}
	if lock.ticket.Remaining() <= 0 {
		return ticketing.ErrLeaseEnded
	}

	ctx, cancel := lock.ticket.Context(ctx)
	defer cancel()

	err := work(ctx, lock.ticket)
	if lock.ticket.Remaining() <= 0 {
		return errors.Join(ticketing.ErrLeaseEnded, err)
	}
	return err
}
