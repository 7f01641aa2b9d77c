package ticketing

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
	"ticketing.example/ticketing-client/internal/wire/wiretest"
)

func expectCause(t *testing.T, err error, parts ...string) {
	t.Helper()
	expect(t, err, ErrNotConnected)
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Fatalf("%q is not in: %v", part, err)
		}
	}
}

func waitCause(t *testing.T, broker *Broker, part string) {
	t.Helper()
	eventually(t, part, func() bool { return strings.Contains(broker.router.unreachable().Error(), part) })
}

func TestNextAddressIsTriedWhileTheFirstIsSilent(t *testing.T) {
	s := listen(t)
	short := fast
	short.nextAddress, short.connect = time.Millisecond, time.Hour
	d := dialer{host: "locks.test", settings: &settings{timing: short, network: network{
		lookUp: func(context.Context, string) ([]string, error) { return []string{"silent", "refusing", "good"}, nil },
		dial: func(ctx context.Context, _, address string) (net.Conn, error) {
			switch address {
			case "silent:":
				<-ctx.Done()
			case "good:":
				return net.Dial("tcp", s.address())
			}
			return nil, errors.New("refused")
		},
	}}}
	conn, err := d.dial(background)
	expect(t, err, nil)
	conn.Close()
}

func TestOnlyTheFirstAddressesAreTried(t *testing.T) {
	var count atomic.Int32
	refused := errors.New("refused")
	d := dialer{host: "locks.test", settings: &settings{timing: fast, network: network{
		lookUp: func(context.Context, string) ([]string, error) { return make([]string, 100), nil },
		dial:   func(context.Context, string, string) (net.Conn, error) { count.Add(1); return nil, refused },
	}}}
	_, err := d.dial(background)
	if expect(t, err, refused); count.Load() != addressCountMax {
		t.Errorf("%d addresses were tried", count.Load())
	}
}

func TestSlowLookup(t *testing.T) {
	short := fast
	short.connect, short.lookup = time.Nanosecond, 5*time.Millisecond
	var count atomic.Int32
	blocked := make(chan struct{})
	defer close(blocked)
	broker, err := Open("localhost:1", withTiming(short), func(s *settings) error {
		s.network.lookUp = func(context.Context, string) ([]string, error) { count.Add(1); <-blocked; return nil, nil }
		return nil
	})
	expect(t, err, nil)
	waitCause(t, broker, "localhost is still being looked up (before: no answer to the lookup")
	await(t, closeInBackground(broker))
	if count.Load() > connectionsSingle {
		t.Errorf("%d lookups are under way", count.Load())
	}
}

// nodes returns a broker for test servers with these slots. None has accepted a connection yet.
func nodes(t *testing.T, slots ...byte) (*Broker, []*script) {
	t.Helper()
	var scripts []*script
	var addresses []string
	for _, slot := range slots {
		s := listen(t)
		s.mode, s.slot = 1, slot
		scripts, addresses = append(scripts, s), append(addresses, s.address())
	}
	broker, err := OpenCluster(Fingerprint{7}, addresses, withTiming(fast))
	expect(t, err, nil)
	t.Cleanup(func() { broker.Close() })
	return broker, scripts
}

// sendOn makes a call that is always sent on to the slot, and returns its error.
func sendOn(t *testing.T, broker *Broker, slot uint8, peers ...*peer) error {
	t.Helper()
	requests, done := arrivals(peers...), acquire(background, broker, "k", AcquireOptions{Wait: 1, Lease: time.Second})
	for {
		select {
		case request := <-requests:
			request.from.reply(wire.Reply{Op: wire.Moved, ID: request.ID, Slot: slot})
		case got := <-done:
			return got.err
		}
	}
}

func TestUnreachableLeaderIsNamed(t *testing.T) {
	t.Parallel()
	broker, scripts := nodes(t, 0, 1, 2)
	err := sendOn(t, broker, 1, scripts[0].accept(), scripts[2].accept())
	expectCause(t, err, fmt.Sprintf("the leader (slot 1) at %s cannot be reached: the server accepted", scripts[1].address()))
}

func TestSlotThatTwoAddressesClaimIsRefused(t *testing.T) {
	t.Parallel()
	broker, scripts := nodes(t, 0, 0, 2)
	first := scripts[0].accept()
	waitUsable(t, broker, 1)
	conn, err := scripts[1].listener.Accept()
	expect(t, err, nil)
	twin := &peer{t: t, Conn: conn}
	twin.write(wiretest.Hello(1, 0, wire.Nonce{}))
	twin.expectClosedOrCut()
	err = sendOn(t, broker, 1, first, scripts[2].accept())
	expectCause(t, err, "the leader (slot 1) at "+scripts[1].address(), scripts[0].address()+" and "+scripts[1].address()+" both answer as slot 0")
}
