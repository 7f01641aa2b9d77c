package ticketingtest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"ticketing.example/ticketing-client"
	"ticketing.example/ticketing-client/ticketingtest"
)

func TestAnOrderHasOneHolder(t *testing.T) {
	server := ticketingtest.Start(t)
	ctx, options := context.Background(), ticketing.AcquireOptions{Lease: 30 * time.Second}
	ticket, err := server.Broker(t).Acquire(ctx, "order-1234", options)
	if err != nil {
		t.Fatal(err)
	}
	defer ticket.Release(ctx)
	if _, err := server.Broker(t).Acquire(ctx, "order-1234", options); !errors.Is(err, ticketing.ErrTimeout) {
		t.Fatalf("the second acquire: %v", err)
	}
}

type fakeLocks struct{ ticketing.Acquirer }

func (fakeLocks) Acquire(_ context.Context, key string, _ ticketing.AcquireOptions) (*ticketing.Ticket, error) {
	return ticketing.FakeTicket(ticketing.FakeGrant{Keys: []string{key}, Token: 7}), nil
}

func TestAFakeGrantsTheOrder(t *testing.T) {
	var locks ticketing.Acquirer = fakeLocks{}
	ticket, err := locks.Acquire(context.Background(), "order-1234", ticketing.AcquireOptions{})
	if err != nil || ticket.Token() != 7 || ticket.Remaining() <= 0 {
		t.Fatal(ticket, err)
	}
}
