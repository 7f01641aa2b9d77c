package ticketing

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// expectName checks that the next bytes are the frame of that name.
func (p *peer) expectName(name string) {
	p.t.Helper()
	const one = "\x00\x00\x00\x00\x00\x00\x00\x01"
	want := fmt.Sprintf("R\x00%c%s%s\n%s", 17+len(name), one, one, name)
	got := make([]byte, len(want))
	if _, err := io.ReadFull(p, got); err != nil || string(got) != want {
		p.t.Fatalf("read %q (%v), want %q", got, err, want)
	}
}

func TestClientNameVariableIsCheckedUnlessAnOptionOverridesIt(t *testing.T) {
	t.Setenv("TICKETING_CLIENT_NAME", " 'OFF' ")
	if s, err := newSettings(nil, Domain{}, nil); err != nil || s.clientName != clientNameOff {
		t.Errorf("the name is not off: %v", err)
	}

	for _, value := range []string{"", "a\xff", "ticketing://" + secretToken + "@a.test"} {
		t.Setenv("TICKETING_CLIENT_NAME", value)
		_, err := newSettings(nil, Domain{}, nil)
		expectInvalid(t, value, err, "TICKETING_CLIENT_NAME", "UTF-8", "off")
		_, err = newSettings(nil, Domain{}, []Option{WithClientName("billing")})
		expect(t, err, nil)
	}
}

func TestEveryConstructorSendsTheClientName(t *testing.T) {
	t.Setenv("TICKETING_CLIENT_NAME", "variable")
	fromURL := func(address string, options ...Option) (*Broker, error) {
		return FromURL("ticketing://"+address, options...)
	}
	fromEnv := func(address string, options ...Option) (*Broker, error) {
		t.Setenv("TICKETING_URL", "ticketing://"+address)
		return FromEnv(options...)
	}
	for name, options := range map[string][]Option{"variable": nil, "option": {WithClientName("option")}} {
		for _, construct := range []func(string, ...Option) (*Broker, error){Open, fromURL, fromEnv} {
			s := listen(t)
			broker, err := construct(s.address(), options...)
			expect(t, err, nil)
			t.Cleanup(func() { broker.Close() })
			s.accept().expectName(name)
		}
		_, _, peers := cluster(t, 3, options...)
		for _, p := range peers {
			p.expectName(name)
		}
	}
}

func TestDefaultClientName(t *testing.T) {
	t.Setenv("TICKETING_CLIENT_NAME", "") // So that it is restored.
	expect(t, os.Unsetenv("TICKETING_CLIENT_NAME"), nil)
	host, err := os.Hostname()
	expect(t, err, nil)
	_, _, peers := pair(t)
	peers[0].expectName(defaultClientName(host, os.Getpid(), filepath.Base(os.Args[0])))

	euros := func(count int) string { return strings.Repeat("€", count) }
	for _, c := range []struct{ host, path, want string }{
		{"web-1", "/opt/shop/billing", "web-1/42/billing"},
		{"", "", "-/42/-"},
		{"a\xff", "b\xff", "a\uFFFD/42/b\uFFFD"},
		{euros(30), euros(30), euros(21) + "/42/" + euros(9)},
		{"h" + euros(30), "p" + euros(30), "h" + euros(21) + "/42/p" + euros(9)},
	} {
		if got := defaultClientName(c.host, 42, c.path); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestUnansweredClientNameDelaysNothing(t *testing.T) {
	patient := fast
	patient.closeDrain = time.Hour
	_, broker, peers := pair(t, withTiming(patient), WithClientName("billing"))
	for i, p := range peers {
		p.expectName("billing")
		s := broker.router.connections[i].current.Load()
		s.suspectIfAsked()
		s.mu.Lock()
		if s.probe != nil || !s.owedSince.IsZero() {
			t.Error("the liveness check waits for the answer to the name")
		}
		s.mu.Unlock()
	}
	requests := arrivals(peers[:]...)
	done := release(background, grantOne(t, broker, requests, 41))
	request := next(t, requests)
	request.from.reply(wire.Reply{Op: wire.Released, ID: 3})
	expect(t, await(t, done), nil)
	await(t, closeInBackground(broker))
}
