package ticketing

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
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
