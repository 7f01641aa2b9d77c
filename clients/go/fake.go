package ticketing

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// Acquirer contains the methods of [Broker] that acquire locks. If your code accepts an Acquirer, a test can
// pass it a fake that returns tickets from [FakeTicket]. To test with a real server, use package ticketingtest.
type Acquirer interface {
	Acquire(ctx context.Context, key string, options AcquireOptions) (*Ticket, error)
	AcquireSet(ctx context.Context, keys []string, options AcquireOptions) (*Ticket, error)
}

var _ Acquirer = (*Broker)(nil)

// fakeLeaseDefault is long enough that a fake ticket won't expire during a test.
const fakeLeaseDefault = time.Hour

// FakeGrant describes the ticket that [FakeTicket] returns. All fields are optional.
type FakeGrant struct {
	// Keys are the ticket's keys, in any order.
	Keys []string
	// Token is the fencing token.
	Token uint64
	// Cluster is the fingerprint that the ticket's Domain reports. Leave it nil to imitate a single server.
	Cluster *Fingerprint
	// Lease is how long the ticket is valid, starting now. The default, 0, means an hour. Use a negative value
	// for a lease that has already ended.
	Lease time.Duration
	// Release is called by [Ticket.Release], which returns its result, and by [Ticket.Abandon]. It is not called
	// again once it has returned nil or [ErrNotHeld]. If you leave the field nil, releases succeed.
	Release func(ctx context.Context) error
}

// FakeTicket returns a ticket for a fake Acquirer in a test. It holds no lock.
func FakeTicket(grant FakeGrant) *Ticket {
	t := &Ticket{keys: slices.Compact(sorted(grant.Keys)), token: grant.Token, fake: &fake{onRelease: grant.Release}}
	t.lease.from = time.Now()
	t.lease.length = either(grant.Lease, fakeLeaseDefault)
	if grant.Cluster != nil {
		t.fake.domain = Domain{true, *grant.Cluster}
	}
	return t
}

// fake stands in for the broker of a FakeTicket. The zero Ticket has neither a broker nor a fake.
type fake struct {
	domain    Domain
	onRelease func(context.Context) error

	mu       sync.Mutex
	hasEnded bool
	result   error
}

func (f *fake) release(ctx context.Context) error {
	if f == nil {
		return ErrNotHeld
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	if !f.hasEnded && f.onRelease != nil {
		f.result = f.onRelease(ctx)
		f.hasEnded = f.result == nil || errors.Is(f.result, ErrNotHeld)
	}
	return f.result
}
