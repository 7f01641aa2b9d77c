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
