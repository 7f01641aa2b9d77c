package ticketing

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
	"ticketing.example/ticketing-client/internal/wire/wiretest"
)

const noHelloText = "the server accepted the connection but sent nothing; use ticketings:// if the server has TLS, " +
	"or else check the port, and any proxy or service mesh that waits for the client's first byte; " +
	"if this address is a proxy, the server behind it may be down"

func expectMessage(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || err.Error() != want {
		t.Errorf("got the message\n%v\nwant\n%s", err, want)
	}
}

// withFirstReason returns an option that makes a broker report why its first connection failed, and the channel
// that gets the report.
func withFirstReason() (Option, <-chan error) {
	reasons := make(chan error, 1)
	return WithListener(Listener{Disconnected: func(_ string, reason error) {
		select {
		case reasons <- reason:
		default:
		}
	}}), reasons
}

// openAs returns a broker that expects a cluster or a single server at the script's address.
func openAs(t *testing.T, s *script, isCluster bool, options ...Option) *Broker {
	t.Helper()
	if !isCluster {
		return open(t, s, options...)
	}

	addresses := []string{s.address(), listen(t).address(), listen(t).address()}
	broker, err := OpenCluster(Fingerprint{7}, addresses, append(options, withTiming(fast))...)
	expect(t, err, nil)
	t.Cleanup(func() { broker.Close() })
	return broker
}

func TestMissingHelloIsTheOnlyCauseAfterATimeout(t *testing.T) {
	short := fast
	short.handshake = time.Millisecond
	s := listen(t)
	listener, reasons := withFirstReason()
	open(t, s, withTiming(short), listener)
	expectMessage(t, await(t, reasons), noHelloText)
}

func TestMissingHelloIsTheOnlyCauseAfterTheServerHangsUp(t *testing.T) {
	s := listen(t)
	listener, reasons := withFirstReason()
	broker := open(t, s, listener) // With the tests' timing, no close counts as prompt.
	conn, err := s.listener.Accept()
	expect(t, err, nil)
	conn.Close()

	reason := await(t, reasons)
	expect(t, reason, io.EOF)
	expectMessage(t, reason, noHelloText)

	eventually(t, "the next attempt", func() bool {
		connections := broker.router.connections
		return connections[0].awaitsFirstByte.Load() && connections[1].awaitsFirstByte.Load()
	})
	retrying, first := broker.router.connections[0], broker.router.connections[1]
	if retrying.lastFailure.Load() == nil {
		retrying, first = first, retrying
	}
	expectMessage(t, troubles([]*connection{retrying, first}), s.address()+": "+noHelloText)
}

func TestPromptCloseIsNotAMissingHello(t *testing.T) {
	patient := fast
	patient.promptClose = testTimeout
	s := listen(t)
	listener, reasons := withFirstReason()
	open(t, s, withTiming(patient), listener)
	conn, err := s.listener.Accept()
	expect(t, err, nil)
	conn.Close()

	reason := await(t, reasons)
	expect(t, reason, io.EOF)
	if !strings.HasPrefix(reason.Error(), "handshake: reading the hello: EOF; ") {
		t.Errorf("got the reason %q", reason)
	}
}

func TestOnlyARefusalAtTheDefaultAddressBlamesTheMissingURL(t *testing.T) {
	const defaultText = "nothing is listening on this address, which is the default because no URL was given; " +
		"set TICKETING_URL to your server's URL"

	for _, c := range []struct {
		variables map[string]string
		cause     error
		isBlamed  bool
	}{
		{nil, syscall.ECONNREFUSED, true},
		{nil, errnoRefusedWindows, true},
		{nil, syscall.EMFILE, false},
		{map[string]string{"TICKETING_URL": "ticketing://127.0.0.1"}, syscall.ECONNREFUSED, false},
		{map[string]string{"TICKETING_ADDRESSES": "127.0.0.1"}, syscall.ECONNREFUSED, false},
	} {
		cause, variables := c.cause, c.variables
		failingDial := func(s *settings) error {
			s.network.dial = func(context.Context, string, string) (net.Conn, error) { return nil, cause }
			return nil
		}
		target, err := environment(func(name string) (string, bool) { text, ok := variables[name]; return text, ok }).target()
		expect(t, err, nil)
		listener, reasons := withFirstReason()
		broker, err := target.open([]Option{failingDial, listener})
		expect(t, err, nil)

		reason := await(t, reasons)
		broker.Close()
		if !errors.Is(reason, cause) || (reason.Error() == defaultText) != c.isBlamed {
			t.Errorf("%v, %v: %v", variables, cause, reason)
		}
	}
}

func TestWrongModeSaysWhatTheServerIs(t *testing.T) {
	for _, c := range []struct {
		expectsCluster bool
		mode, slot     byte
		want           string
	}{
		{false, 1, 0, "the server is a node of a cluster; use the cluster's URL, with all its nodes and its fingerprint"},
		{true, 0, wire.NoSlot, "this is a single server; use its address alone, without a fingerprint"},
		{true, 2, 0, wire.ErrVersion.Error() + " (unknown mode 2)"},
	} {
		s := listen(t)
		listener, reasons := withFirstReason()
		openAs(t, s, c.expectsCluster, listener)
		conn, err := s.listener.Accept()
		expect(t, err, nil)

		(&peer{t: t, Conn: conn}).write(wiretest.Hello(c.mode, c.slot, wire.Nonce{}))
		expectMessage(t, await(t, reasons), c.want)
		conn.Close()
	}
}

func TestRefusalIsDetailedForTheListenerAndASentinelForCalls(t *testing.T) {
	for _, c := range []struct {
		isCluster, hasToken bool
		want                string
	}{
		{false, false, "the server needs a token, and none was given; put it in the URL, as in ticketing://TOKEN@HOST"},
		{false, true, "the server refused the token; check that it is this server's client token"},
		{true, false, "the cluster needs a token, and none was given, or it has a different fingerprint; use the cluster's complete URL"},
		{true, true, "the cluster refused the token, or has a different fingerprint; check both"},
	} {
		s := listen(t)
		s.verdict = 0
		if c.isCluster {
			s.mode, s.slot = 1, 0
		}
		listener, reasons := withFirstReason()
		options := []Option{listener}
		if c.hasToken {
			options = append(options, WithToken([]byte(strings.Repeat("s", wire.TokenSizeBytesMin))))
		}
		broker := openAs(t, s, c.isCluster, options...)

		s.accept()
		expectMessage(t, await(t, reasons), c.want)
		if _, err := broker.Acquire(background, "k", AcquireOptions{Wait: time.Second, Lease: time.Second}); err != ErrUnauthorized {
			t.Errorf("%v is not ErrUnauthorized itself", err)
		}
	}
}
