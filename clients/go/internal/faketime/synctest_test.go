package faketime

import (
	"context"
	"errors"
	"log"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ticketing.example/ticketing-client"
	"ticketing.example/ticketing-client/ticketingtest"
)

var options = ticketing.AcquireOptions{Wait: 20 * time.Second, Lease: 30 * time.Second}

func TestAFakeTicketEndsInFakeTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		work, cancel := ticketing.FakeTicket(ticketing.FakeGrant{Lease: time.Hour}).Context(t.Context())
		defer cancel()
		<-work.Done()
		if cause := context.Cause(work); cause != ticketing.ErrLeaseEnded || time.Since(began) != time.Hour {
			t.Errorf("it ended after %v with %v", time.Since(began), cause)
		}
	})
}

func TestABrokerOfTheBubbleLocksAndWarnsThatTimeStandsStill(t *testing.T) {
	var logged strings.Builder
	log.SetOutput(&logged)
	defer log.SetOutput(os.Stderr)
	server := ticketingtest.Start(t)
	server.Broker(t)
	if logged.Len() > 0 {
		t.Fatalf("in real time, it logged %q", logged.String())
	}
	synctest.Test(t, func(t *testing.T) {
		broker := server.Broker(t)
		ticket, err := broker.Acquire(t.Context(), "k", options)
		if err != nil {
			t.Fatal(err)
		}
		if err := ticket.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
	if !strings.Contains(logged.String(), "WARN ticketing: a broker stops the clock of its testing/synctest") ||
		!strings.Contains(logged.String(), "FakeTicket") {
		t.Errorf("it logged %q", logged.String())
	}
}

func TestABrokerFromOutsideRefusesACallInTheBubble(t *testing.T) {
	broker := ticketingtest.Start(t).Broker(t)
	synctest.Test(t, func(t *testing.T) {
		_, err := broker.Acquire(t.Context(), "k", options)
		if !errors.Is(err, ticketing.ErrInvalidInput) || !strings.Contains(err.Error(), "FakeTicket") {
			t.Errorf("got %v", err)
		}
	})
}
