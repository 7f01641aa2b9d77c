package ticketing

import (
	"bytes"
	"errors"
	"fmt"
	"log"
	"strings"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// record returns a listener that writes each event as a text.
func record() (Listener, <-chan string) {
	events := make(chan string, 100)
	return Listener{
		Connected: func(address string) { events <- "connected " + address },
		Disconnected: func(address string, reason error) {
			events <- fmt.Sprintf("disconnected %s %v", address, reason != nil)
		},
		Acquired: func(keys []string, waited time.Duration) { events <- fmt.Sprintf("acquired %q %v", keys, waited > 0) },
		AcquireFailed: func(keys []string, err error, waited time.Duration) {
			events <- fmt.Sprintf("acquire failed %q %v %v", keys, errors.Is(err, ErrTimeout), waited > 0)
		},
		Released: func(keys []string, err error, held time.Duration) {
			events <- fmt.Sprintf("released %q %v %v", keys, err, held > 0)
		},
	}, events
}

func TestListener(t *testing.T) {
	listener, events := record()
	expectEvents := func(want ...string) {
		t.Helper()
		for _, event := range want {
			if got := await(t, events); got != event {
				t.Fatalf("event %q, want %q", got, event)
			}
		}
	}
	s, broker, peers := pair(t, WithListener(listener))
	connected, disconnected := "connected "+s.address(), "disconnected "+s.address()+" true"
	expectEvents(connected, connected)

	requests := arrivals(peers[:]...)
	ticket := grantOne(t, broker, requests, 1)
	expectEvents(`acquired ["k"] true`)
	for _, c := range []struct {
		reply wire.Reply
		event string
	}{
		{wire.Reply{Op: wire.Refused, Code: wire.GroupMismatch}, `released ["k"] ` + (&RejectedError{Code: CodeGroupMismatch}).Error() + " true"},
		{wire.Reply{Op: wire.Released}, `released ["k"] <nil> true`},
	} {
		done := release(background, ticket)
		request := next(t, requests)
		c.reply.ID = request.ID
		request.from.reply(c.reply)
		await(t, done)
		expectEvents(c.event)
	}
	expect(t, ticket.Release(background), nil) // It sends nothing and causes no event.

	_, err := broker.Acquire(background, "k", AcquireOptions{})
	expect(t, err, ErrInvalidInput) // It causes no event.
	done := acquire(background, broker, "k", terms10)
	request := next(t, requests)
	request.from.reply(wire.Reply{Op: wire.TimedOut, ID: request.ID})
	expect(t, await(t, done).err, ErrTimeout)
	expectEvents(`acquire failed ["k"] true true`)

	peers[0].Close()
	expectEvents(disconnected)
	s.accept()
	expectEvents(connected)
	broker.Close()
	expectEvents(disconnected, disconnected)
}

func TestListenerThatUsesUpTheLeaseFailsTheAcquire(t *testing.T) {
	const delay = time.Second
	_, broker, peers := pair(t, WithListener(Listener{Acquired: func([]string, time.Duration) { time.Sleep(delay) }}))
	requests := arrivals(peers[:]...)
	for _, options := range []AcquireOptions{{Lease: delay}, {Lease: time.Minute, Budget: time.Minute - delay}} {
		done := acquire(background, broker, "k", options)
		request := next(t, requests)
		request.from.reply(wire.Reply{Op: wire.Granted, ID: request.ID, Token: 8})
		expect(t, await(t, done).err, ErrInsufficientLease)
		if request = next(t, requests); request.Kind != wire.Release || request.Token != 8 {
			t.Fatalf("sent %+v", request.Request)
		}
		request.from.reply(wire.Reply{Op: wire.Released, ID: request.ID})
	}
}

func TestPanicOfTheListenerDisturbsNoCall(t *testing.T) {
	var output bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&output)
	ticket, requests := held(t, WithListener(Listener{
		Acquired: func([]string, time.Duration) { panic("a fault of the listener") },
		Released: func([]string, error, time.Duration) { panic("a fault of the listener") },
	}))
	done := release(background, ticket)
	request := next(t, requests)
	request.from.reply(wire.Reply{Op: wire.Released, ID: request.ID})
	expect(t, await(t, done), nil)
	if count := strings.Count(output.String(), "WARN ticketing: the listener panicked: a fault of the listener"); count != 2 {
		t.Errorf("%d panics logged:\n%s", count, &output)
	}
}
