//go:build unix

package ticketingtest_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ticketing.example/ticketing-client"
	"ticketing.example/ticketing-client/ticketingtest"
)

// expectLostHold takes a long hold, calls lose, and checks that the hold's context ends with the given cause.
func expectLostHold(t *testing.T, server *ticketingtest.Server, lose func(*ticketing.Ticket), cause string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	// The server's own brokers close with it, so open a separate one.
	broker, err := ticketing.FromURL(server.URL())
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()

	ticket, err := broker.Acquire(ctx, "k", ticketing.AcquireOptions{Lease: 3 * time.Second, HoldMax: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	work, stop := ticket.Context(ctx)
	defer stop()

	lose(ticket)
	<-work.Done()
	if err := context.Cause(work); !errors.Is(err, ticketing.ErrLeaseEnded) || !strings.Contains(err.Error(), cause) {
		t.Errorf("the error %q doesn't say %q", err, cause)
	}

	broker.Close()
	ticket.Abandon() // Otherwise the garbage collector would warn about the ticket.
}

func TestALongHoldThatAnOperatorFreedNamesThatCause(t *testing.T) {
	directory, err := os.MkdirTemp("", "hold") // The path of the admin socket must be short.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(directory) })
	t.Setenv("TMPDIR", directory)
	server := ticketingtest.Start(t, ticketingtest.WithLongHolds())

	var socket string
	err = filepath.WalkDir(directory, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type() == fs.ModeSocket {
			socket = path
		}
		return err
	})
	if err != nil || socket == "" {
		t.Fatalf("found no admin socket: %v", err)
	}

	expectLostHold(t, server, func(ticket *ticketing.Ticket) {
		release := exec.Command("ticketing-server", "release", ticket.Key(), "--token", fmt.Sprint(ticket.Token()), "--admin-socket", socket)
		if output, err := release.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
	}, "an operator freed it")
}

func TestALongHoldWhoseRenewalsFailedNamesThatCause(t *testing.T) {
	server := ticketingtest.Start(t, ticketingtest.WithLongHolds())
	expectLostHold(t, server, func(*ticketing.Ticket) { server.Close() }, "a renewal failed")
}
