package ticketing

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// Acquirer is what code needs of a Broker to take locks. A test can give such code a fake, which makes
// its tickets with FakeTicket. The package ticketingtest starts a real server instead.
type Acquirer interface {
	Acquire(ctx context.Context, key string, options AcquireOptions) (*Ticket, error)
	AcquireSet(ctx context.Context, keys []string, options AcquireOptions) (*Ticket, error)
}

var _ Acquirer = (*Broker)(nil)

// fakeLeaseDefault outlasts a test.
const fakeLeaseDefault = time.Hour

// FakeGrant describes a ticket that no server has granted.
type FakeGrant struct {
	// Keys are the keys, in any order.
	Keys []string
	// Token is the fencing token.
	Token uint64
	// Cluster is the fingerprint of the token's domain. Nil is a single server.
	Cluster *Fingerprint
	// Lease is the time from now until ValidBefore. 0 means an hour. A negative lease has ended.
	Lease time.Duration
	// Release gives the result of Ticket.Release, and Ticket.Abandon calls it too. It is not called again
	// after it has returned nil or ErrNotHeld. Without it, a release succeeds.
	Release func(ctx context.Context) error
}

// FakeTicket returns a ticket for a fake Acquirer in a test. It holds no lock.
func FakeTicket(grant FakeGrant) *Ticket {
	t := &Ticket{keys: slices.Compact(sorted(grant.Keys)), token: grant.Token, fake: &fake{onRelease: grant.Release}}
	t.lease.from, t.lease.length = time.Now(), either(grant.Lease, fakeLeaseDefault)
	if grant.Cluster != nil {
		t.fake.domain = Domain{true, *grant.Cluster}
	}
	return t
}

// fake takes the place of a ticket's broker. That of the zero Ticket is nil.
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
