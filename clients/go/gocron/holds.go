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

	// turnWaitMax is how long a job waits while the broker is at its pending limit. It is short, because a job
	// that gets its lock after the minimum hold of another host's run would run twice.
	turnWaitMax = 5 * time.Second
	// turnPause is the time between its attempts.
	turnPause = 10 * time.Millisecond
	// retryingCountMax is how many jobs make such attempts at once. The others queue, because their attempts
	// would take the processor from the pending calls. Half of the default limit keeps the broker busy.
	retryingCountMax = 512
)

var (
	// ErrTaken means that another run or another scheduler has the lock, or had it within the minimum hold.
	ErrTaken = errors.New("ticketingcron: the lock is taken")
	// ErrNoLock means that a task ran without its lock.
	ErrNoLock = errors.New("ticketingcron: the task has no lock; give the scheduler its Locker or Elector, " +
		"and give a Locker's job the name of its task with gocron.WithName")
)

// Options are the settings of a Locker or an Elector. HoldMax is required. Times are whole seconds.
type Options struct {
	// HoldMax is the longest time of one run, or of an Elector's runs that overlap: from Lease to 30 days.
	HoldMax time.Duration
	// Lease is 1 to 250 s, 30 s by default. The lock of a dead process is free within Lease plus an eighth.
	Lease time.Duration
	// Prefix stands before each name in its key.
	Prefix string
	// Logger gets lost holds and failed calls, because gocron discards them. The default is slog.Default().
	Logger *slog.Logger
}

// Work is a job. Its context ends with the hold, with ticketing.ErrLeaseEnded as its cause. The ticket has
// the fencing token.
type Work func(ctx context.Context, ticket *ticketing.Ticket) error

// holds takes long holds and reports their faults.
type holds struct {
	Options
	broker   *ticketing.Broker
	retrying chan struct{} // Has an element for each job that retries at the pending limit.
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
		return fmt.Errorf("%w: %s %v: it must be whole seconds, from %v to %v", ticketing.ErrInvalidInput, name, value, least, most)
	}
	return nil
}

// acquire waits its turn if many jobs are due at once. It returns ErrTaken if the wait ends, and logs other errors.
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

// acquireInTurn repeats an acquire that has met the pending limit, for up to turnWaitMax.
func (h holds) acquireInTurn(ctx context.Context, key string, options ticketing.AcquireOptions) (*ticketing.Ticket, error) {
	// A full broker refuses even a cancelled call, so giving up with ctx would log a shutdown as an overload.
	turn, cancel := context.WithTimeout(context.Background(), turnWaitMax)
	defer cancel()
	select {
	case h.retrying <- struct{}{}:
		defer func() { <-h.retrying }()
	case <-turn.Done(): // A last attempt gives the error.
	}
	for {
		ticket, err := h.broker.Acquire(ctx, key, options)
		if !errors.Is(err, ticketing.ErrClientCapacity) || turn.Err() != nil {
			return ticket, err
		}
		time.Sleep(turnPause)
	}
}

// held is a long hold whose end is logged, unless its release comes first.
type held struct {
	ticket  *ticketing.Ticket
	unwatch context.CancelFunc
	watched chan struct{} // Closed when an end has been logged, or will not be.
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

// release waits for the release even if ctx has ended, because a scheduler that stops cancels it.
func (h holds) release(ctx context.Context, lock *held) error {
	lock.unwatch()
	<-lock.watched
	wasValid := lock.ticket.Remaining() > 0
	err := lock.ticket.Release(context.WithoutCancel(ctx))
	if wasValid && errors.Is(err, ticketing.ErrNotHeld) && adapter.MayHaveReleased(lock.ticket) {
		return nil // Only the answer to the release was lost.
	}
	if err != nil && wasValid {
		h.Logger.Error("ticketing: the release has failed", "key", lock.ticket.Key(), "token", lock.ticket.Token(), "error", err)
	}
	return err
}

// run runs work under the hold. It fails with ticketing.ErrLeaseEnded if the hold has ended first.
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
