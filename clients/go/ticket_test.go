package ticketing

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"ticketing.example/ticketing-client/internal/wire"
)

func TestTicketKeepsItsKeysWhenTheirBytesAreReused(t *testing.T) {
	for name, call := range map[string]func(*Broker, string) (*Ticket, error){
		"Acquire":    func(b *Broker, key string) (*Ticket, error) { return b.Acquire(background, key, terms10) },
		"AcquireSet": func(b *Broker, key string) (*Ticket, error) { return b.AcquireSet(background, []string{key}, terms10) },
	} {
		t.Run(name, func(t *testing.T) {
			broker, peer := leader(t)
			buffer := []byte("seat-1")
			done := make(chan outcome, 1)
			go func() {
				ticket, err := call(broker, unsafe.String(&buffer[0], len(buffer)))
				done <- outcome{ticket: ticket, err: err}
			}()
			peer.reply(wire.Reply{Op: wire.Granted, ID: peer.read().ID, Token: 1})
			result := await(t, done)
			expect(t, result.err, nil)

			copy(buffer, "seat-2")
			result.ticket.Abandon()
			release := peer.read()
			peer.reply(wire.Reply{Op: wire.Released, ID: release.ID})

			if key := result.ticket.Key(); key != "seat-1" || !slices.Equal(release.Keys, []string{"seat-1"}) {
				t.Errorf("the ticket has the key %q, and released %q", key, release.Keys)
			}
		})
	}
}

// pooledContext counts the reads that end after it has gone back to its pool. Reads are slow, so that one that
// is in progress during cancel is counted too.
type pooledContext struct {
	context.Context
	isReturned atomic.Bool
	lateReads  atomic.Int32
}

const pooledReadTime = 20 * time.Millisecond

func (c *pooledContext) Done() <-chan struct{} {
	time.Sleep(pooledReadTime)
	if c.isReturned.Load() {
		c.lateReads.Add(1)
	}
	return nil
}

func TestContextDoesNotReadItsParentAfterCancel(t *testing.T) {
	for _, name := range []string{"a lease", "a lease that has ended", "a long hold that was lost"} {
		t.Run(name, func(t *testing.T) {
			parent := &pooledContext{Context: background}
			var work context.Context
			var cancel context.CancelFunc

			switch name {
			case "a lease":
				_, cancel = FakeTicket(FakeGrant{}).Context(parent)
			case "a lease that has ended":
				work, cancel = FakeTicket(FakeGrant{Lease: 3 * pooledReadTime}).Context(parent)
				await(t, work.Done())
			default:
				ticket, requests := longHold(t, AcquireOptions{Lease: 3 * time.Second, HoldMax: time.Hour})
				work, cancel = ticket.Context(parent)
				renewal := next(t, requests)
				renewal.from.reply(wire.Reply{Op: wire.NotHeld, ID: renewal.ID})
				await(t, work.Done())
			}
			cancel()
			parent.isReturned.Store(true)

			time.Sleep(5 * pooledReadTime)
			if count := parent.lateReads.Load(); count > 0 {
				t.Errorf("the parent was read %d times after cancel had returned", count)
			}
		})
	}
}

func TestNilTicketHoldsNoLock(t *testing.T) {
	var ticket *Ticket
	ticket.Abandon()
	expect(t, ticket.Release(background), ErrNotHeld)
}
