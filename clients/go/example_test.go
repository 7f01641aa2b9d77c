package ticketing_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"ticketing.example/ticketing-client"
)

func ExampleOpen() {
	broker, err := ticketing.Open("127.0.0.1:5225")
	if err != nil {
		log.Fatal(err)
	}
	defer broker.Close()

	ctx := context.Background()
	ticket, err := broker.Acquire(ctx, "order-1234", ticketing.AcquireOptions{
		Wait:  5 * time.Second,
		Lease: 30 * time.Second,
	})
	switch {
	case ticketing.IsRetryable(err):
		log.Print("not held, try again later: ", err)
	case err != nil:
		log.Fatal(err)
	default:
		defer ticket.Release(ctx)
		fmt.Println("fencing token", ticket.Token())
		if ticket.Remaining() <= 0 {
			log.Panic(ticketing.ErrLeaseEnded)
		}
	}
}

func ExampleTicket_Context() {
	var ticket *ticketing.Ticket // From Broker.Acquire.
	work := func(ctx context.Context, fence uint64) error { return nil }

	ctx, cancel := ticket.Context(context.Background())
	defer cancel()
	if err := work(ctx, ticket.Token()); ticket.Remaining() <= 0 {
		log.Panic("the work took longer than the lease: ", err)
	} else if err != nil {
		log.Panic("the work failed: ", err)
	}
}
