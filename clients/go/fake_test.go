package ticketing

import (
	"context"
	"slices"
	"testing"
	"time"
)

func TestTheZeroTicketHoldsNoLock(t *testing.T) {
	ticket := &Ticket{}
	if ticket.Key() != "" || ticket.Remaining() > 0 || ticket.String() != "ticket [] token 0 domain single" {
		t.Errorf("%v until %v", ticket, ticket.ValidBefore())
	}
	work, cancel := ticket.Context(background)
	defer cancel()
	expect(t, context.Cause(work), ErrLeaseEnded)
	expect(t, ticket.Release(background), ErrNotHeld)
	ticket.Abandon()
}

// granting is a fake as users write it.
type granting struct{ grant FakeGrant }

func (g granting) Acquire(ctx context.Context, key string, options AcquireOptions) (*Ticket, error) {
	return g.AcquireSet(ctx, []string{key}, options)
}

func (g granting) AcquireSet(_ context.Context, keys []string, options AcquireOptions) (*Ticket, error) {
	g.grant.Keys, g.grant.Lease = keys, options.Lease
	return FakeTicket(g.grant), nil
}

func TestAFakeTicketActsAsItsGrantSays(t *testing.T) {
	results := []error{ErrReleaseUnconfirmed, ErrClosed, nil}
	release := func(context.Context) (result error) {
		result, results = results[0], results[1:]
		return result
	}
	var locks Acquirer = granting{FakeGrant{Token: 7, Cluster: &Fingerprint{1}, Release: release}}
	ticket, _ := locks.AcquireSet(background, []string{"b", "a", "b"}, AcquireOptions{Lease: time.Hour})
	work, cancel := ticket.Context(background)
	defer cancel()
	if !slices.Equal(ticket.Keys(), []string{"a", "b"}) || ticket.Token() != 7 || ticket.Domain() != (Domain{true, Fingerprint{1}}) ||
		ticket.Remaining() < 50*time.Minute || work.Err() != nil {
		t.Errorf("%v for %v: %v", ticket, ticket.Remaining(), work.Err())
	}
	expect(t, ticket.Release(background), ErrReleaseUnconfirmed)
	ticket.Abandon()
	expect(t, ticket.Release(background), nil)
	expect(t, ticket.Release(background), nil)
}

func TestTheLeaseOfAFakeTicketEnds(t *testing.T) {
	ticket := FakeTicket(FakeGrant{Lease: time.Millisecond})
	work, cancel := ticket.Context(background)
	defer cancel()
	await(t, work.Done())
	expect(t, context.Cause(work), ErrLeaseEnded)
	expect(t, ticket.Release(background), nil)
}

func TestAFakeTicketIsValidUnlessItsLeaseIsNegative(t *testing.T) {
	for lease, want := range map[time.Duration]error{0: nil, -time.Second: ErrLeaseEnded} {
		ticket := FakeTicket(FakeGrant{Token: 7, Lease: lease})
		work, cancel := ticket.Context(background)
		expect(t, context.Cause(work), want)
		cancel()
		if isValid := ticket.Remaining() > 0; isValid != (want == nil) {
			t.Errorf("a lease of %v leaves %v", lease, ticket.Remaining())
		}
	}
}
