package ticketing

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
	"ticketing.example/ticketing-client/internal/wire/wiretest"
)

// testTimeout limits how long tests wait for events that must happen. No test expects it to pass.
const testTimeout = 20 * time.Second

// script is a test server. Each test accepts connections and sends replies itself.
type script struct {
	t        *testing.T
	listener net.Listener
	mode     byte
	slot     byte
	verdict  byte
	tls      *tls.Config
	accepted byte // Connections so far.
}

// peer is the server's end of a connection.
type peer struct {
	t *testing.T
	net.Conn
	nonce wire.Nonce
}

func listen(t *testing.T) *script {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return &script{t: t, listener: listener, slot: wire.NoSlot, verdict: 1}
}

func (s *script) address() string { return s.listener.Addr().String() }

// accept accepts the next connection and performs the handshake.
func (s *script) accept() *peer {
	s.t.Helper()
	if err := s.listener.(*net.TCPListener).SetDeadline(time.Now().Add(testTimeout)); err != nil {
		s.t.Fatal(err)
	}
	conn, err := s.listener.Accept()
	if err != nil {
		s.t.Fatalf("accepting: %v", err)
	}
	s.t.Cleanup(func() { conn.Close() })
	if s.tls != nil {
		conn = tls.Server(conn, s.tls)
	}
	s.accepted++
	p := &peer{s.t, conn, wire.Nonce{s.accepted, s.slot}}
	if err := conn.SetDeadline(time.Now().Add(testTimeout)); err != nil {
		s.t.Fatal(err)
	}
	p.write(wiretest.Hello(s.mode, s.slot, p.nonce))
	var proof [wire.ProofSizeBytes]byte
	if _, err := io.ReadFull(conn, proof[:]); err != nil {
		s.t.Fatalf("reading the proof: %v", err)
	}
	p.write([]byte{s.verdict})
	return p
}

func (p *peer) write(data []byte) {
	p.t.Helper()
	if _, err := p.Write(data); err != nil {
		p.t.Fatalf("writing: %v", err)
	}
}

func (p *peer) reply(reply wire.Reply) {
	p.t.Helper()
	p.write(wiretest.AppendReply(nil, reply))
}

// expectClosed checks that the client closes the connection without sending more requests.
func (p *peer) expectClosed() {
	p.t.Helper()
	if request, err := wiretest.ReadRequest(p); err == nil {
		p.t.Fatalf("unexpected request %+v", request)
	} else if errors.Is(err, os.ErrDeadlineExceeded) {
		p.t.Fatal("the client keeps the connection open")
	}
}

// fast is the timing for tests. They depend on the order of events, not on durations.
var fast = timing{
	lookup: testTimeout, nextAddress: testTimeout, connect: testTimeout, handshake: testTimeout, firstAttempt: time.Hour,
	backoffMin: time.Millisecond, backoffMax: 8 * time.Millisecond, sessionLong: time.Hour,
	immediateFind: testTimeout, answerGrace: testTimeout, tokenCheck: testTimeout, probe: testTimeout,
	releaseWindow: testTimeout, releaseAttempt: testTimeout,
	backgroundWindow: testTimeout, backgroundPause: testTimeout, silence: testTimeout, livenessCheck: testTimeout, stallGrace: testTimeout,
	taken: testTimeout, outage: testTimeout, warningPause: testTimeout,
	retryMin: time.Millisecond, retryMax: time.Millisecond,
	closeDrain: 0, // Some tests leave calls pending.
}

func withTiming(t timing) Option {
	return func(s *settings) error {
		s.timing = t
		return nil
	}
}

// open returns a broker for the script. It is closed when the test ends.
func open(t *testing.T, s *script, options ...Option) *Broker {
	t.Helper()
	broker, err := Open(s.address(), append([]Option{withTiming(fast)}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { broker.Close() })
	return broker
}

// unconnected returns a broker that has not started to connect.
func unconnected(t *testing.T) *Broker {
	t.Helper()
	settings, err := newSettings([]string{"127.0.0.1:1"}, Domain{}, []Option{withTiming(fast)})
	if err != nil {
		t.Fatal(err)
	}
	broker := newBroker(settings)
	broker.addConnection(settings.addresses[0], wire.Single())
	return broker
}

// pair returns a broker with two usable connections.
func pair(t *testing.T, options ...Option) (*script, *Broker, [2]*peer) {
	t.Helper()
	s := listen(t)
	broker := open(t, s, options...)
	peers := [2]*peer{s.accept(), s.accept()}
	waitUsable(t, broker, 2)
	return s, broker, peers
}

func waitUsable(t *testing.T, b *Broker, count int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	for {
		usable, signal := 0, b.router.usableSignal()
		for _, c := range b.router.connections {
			if c.current.Load() != nil {
				usable++
			}
		}
		if usable >= count {
			return
		}
		select {
		case <-signal:
		case <-ctx.Done():
			t.Fatalf("%d of %d connections became usable", usable, count)
		}
	}
}

// arrival is a received request with its connection.
type arrival struct {
	wiretest.Request
	from *peer
}

// isProbe returns whether a request from this peer withdraws itself.
func (p *peer) isProbe(request wiretest.Request) bool {
	return request.Kind == wire.Release && request.Token == request.ID && request.Keys[0] == wire.WithdrawalKey(p.nonce)
}

func isHint(request wiretest.Request) bool {
	return request.Kind == wire.Release && strings.HasPrefix(request.Keys[0], " ")
}

// arrivals receives requests from several peers until they are closed. It leaves out probes and hints.
func arrivals(peers ...*peer) <-chan arrival {
	all := make(chan arrival, 1024)
	for _, p := range peers {
		go func(p *peer) {
			for {
				request, err := wiretest.ReadRequest(p)
				if err != nil {
					return
				}
				if !p.isProbe(request) && !isHint(request) {
					all <- arrival{request, p}
				}
			}
		}(p)
	}
	return all
}

func next(t *testing.T, requests <-chan arrival) arrival {
	t.Helper()
	select {
	case request := <-requests:
		return request
	case <-time.After(testTimeout):
		t.Fatal("no request came")
		panic("unreachable")
	}
}

// nextWithdrawal returns the next request, which must withdraw the acquire.
func nextWithdrawal(t *testing.T, requests <-chan arrival, acquire arrival) arrival {
	t.Helper()
	request := next(t, requests)
	key := fmt.Sprintf("\x00%x", acquire.from.nonce)
	if request.Kind != wire.Release || request.Token != acquire.ID || request.Keys[0] != key {
		t.Fatalf("sent %+v, want the withdrawal of %d", request.Request, acquire.ID)
	}
	return request
}

var terms10 = AcquireOptions{Wait: 10 * time.Second, Lease: 30 * time.Second}

type outcome struct {
	ticket *Ticket
	err    error
}

// acquire runs Acquire in the background.
func acquire(ctx context.Context, b *Broker, key string, options AcquireOptions) <-chan outcome {
	done := make(chan outcome, 1)
	go func() {
		ticket, err := b.Acquire(ctx, key, options)
		done <- outcome{ticket, err}
	}()
	return done
}

func await[T any](t *testing.T, done <-chan T) T {
	t.Helper()
	select {
	case value := <-done:
		return value
	case <-time.After(testTimeout):
		t.Fatal("the call did not return")
		panic("unreachable")
	}
}

func expect(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got error %v, want %v", err, want)
	}
}

// TestMain fails if a goroutine of the client is still running after all tests.
func TestMain(m *testing.M) {
	// A script reads every frame itself, so only the tests of the client name send one.
	os.Setenv(string(variableClientName), clientNameOff)
	code := m.Run()
	if code == 0 {
		if left := leaked(); left != "" {
			println("goroutines are still running:\n" + left)
			code = 1
		}
	}
	os.Exit(code)
}

// leaked returns the stacks of the client's goroutines that do not end in time.
func leaked() string {
	for deadline := time.Now().Add(testTimeout); ; time.Sleep(time.Millisecond) {
		stacks := make([]byte, 1<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		var left []string
		for _, stack := range strings.Split(string(stacks), "\n\n")[1:] {
			if strings.Contains(stack, reflect.TypeFor[Broker]().PkgPath()+".(*") {
				left = append(left, stack)
			}
		}
		if len(left) == 0 || time.Now().After(deadline) {
			return strings.Join(left, "\n\n")
		}
	}
}
