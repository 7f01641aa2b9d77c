package ticketing

import (
	"context"
	"log"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// withWallClockAhead lets the wall clock jump, as it does when a suspended machine goes on.
func withWallClockAhead(nanoseconds *atomic.Int64) Option {
	return func(s *settings) error {
		s.clocks = func() (time.Time, time.Time) {
			monotonic, wall := readClocks()
			return monotonic, wall.Add(time.Duration(nanoseconds.Load()))
		}
		return nil
	}
}

func TestSuspensionMovesTheEndEarlier(t *testing.T) {
	var ahead atomic.Int64
	ticket, _ := held(t, withWallClockAhead(&ahead))
	work, cancel := ticket.Context(background)
	defer cancel()
	end := ticket.ValidBefore()
	for _, c := range []struct{ ahead, lost time.Duration }{
		{40 * time.Millisecond, 0}, {-time.Minute, 0}, {10 * time.Second, 10 * time.Second}, {0, 10 * time.Second},
	} {
		ahead.Store(int64(c.ahead))
		if lost := end.Sub(ticket.ValidBefore()); lost.Round(time.Second) != c.lost || c.lost == 0 && lost != 0 {
			t.Errorf("%v ahead: the end is %v earlier", c.ahead, lost)
		}
	}
	if text := ticket.ValidBefore().String(); !strings.Contains(text, "m=") {
		t.Errorf("%s is not on the monotonic clock", text)
	}
	ahead.Store(int64(terms10.Lease))
	await(t, work.Done())
	expect(t, context.Cause(work), ErrLeaseEnded)
}

// Each comparison wakes a goroutine, which adds up in a program with thousands of idle locks.
func TestContextComparesTheClocksOnceASecond(t *testing.T) {
	for _, name := range []string{"a lease", "a long hold"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var reads atomic.Int32
				broker := &Broker{settings: &settings{clocks: func() (time.Time, time.Time) {
					reads.Add(1)
					return readClocks()
				}}}
				ticket := &Ticket{broker: broker, lease: lease{from: time.Now(), length: time.Minute}}
				if name == "a long hold" {
					ticket.hold = holdSince(time.Now(), broker)
				}

				_, cancel := ticket.Context(t.Context())
				defer cancel()
				synctest.Wait()
				reads.Store(0)

				time.Sleep(10 * time.Second)
				synctest.Wait()
				if count := reads.Load(); count != 10 {
					t.Errorf("it compared the clocks %d times in 10 s", count)
				}
			})
		})
	}
}

func TestSuspensionBeforeTheGrantIsInsufficientLease(t *testing.T) {
	var ahead atomic.Int64
	broker, peer := leader(t, withWallClockAhead(&ahead))
	done := acquire(background, broker, "k", terms10)
	request := peer.read()
	ahead.Store(int64(terms10.Lease + time.Second))
	peer.reply(wire.Reply{Op: wire.Granted, ID: request.ID, Token: 1})
	expect(t, await(t, done).err, ErrInsufficientLease)
}

type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestCollectedTicketWarnsUnlessItsLeaseHasEnded(t *testing.T) {
	collectGarbage(t)
	lines := make(logLines, 10)
	log.SetOutput(lines)
	defer log.SetOutput(os.Stderr)
	broker, peer := leader(t)
	for _, key := range []string{"ended", "held\x1b\u009b\u202e"} {
		done := acquire(background, broker, key, terms10)
		peer.reply(wire.Reply{Op: wire.Granted, ID: peer.read().ID, Token: 1})
		if ticket := await(t, done).ticket; key == "ended" {
			ticket.lease.length = 0
		}
		eventually(t, "the release", func() bool {
			collectGarbage(t)
			broker.mu.Lock()
			defer broker.mu.Unlock()
			return broker.pending > 0
		})
		peer.reply(wire.Reply{Op: wire.Released, ID: peer.read().ID})
		eventually(t, "its end", func() bool {
			broker.mu.Lock()
			defer broker.mu.Unlock()
			return broker.pending == 0
		})
	}
	if line := await(t, lines); !strings.Contains(line, `WARN ticketing: the ticket for ["held\x1b\u009b\u202e"] was garbage-collected`) || len(lines) > 0 {
		t.Errorf("%s, and %d more lines", line, len(lines))
	}
}
