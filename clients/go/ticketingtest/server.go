// Package ticketingtest runs a real Ticketing server for tests. It needs the program ticketing-server,
// by default on the PATH.
//
//	server := ticketingtest.Start(t)
//	broker := server.Broker(t)
package ticketingtest

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"ticketing.example/ticketing-client"
)

// Option is a setting of a Server.
type Option func(*settings)

type settings struct {
	program        string
	nodes          int
	tls, longHolds bool
	// How long the server may take to start and to stop. Tests shorten these timeouts.
	startMax, stopMax time.Duration
}

// WithNodes starts a cluster of 3 or 5 nodes. The default, 1, is a single server.
func WithNodes(count int) Option { return func(s *settings) { s.nodes = count } }

// WithTLS makes the server use TLS with a temporary CA, and require a client token. [Server.URL] includes the
// token and the CA's path.
func WithTLS() Option { return func(s *settings) { s.tls = true } }

// WithLongHolds makes the server allow long holds, which you need to acquire with HoldMax.
func WithLongHolds() Option { return func(s *settings) { s.longHolds = true } }

// WithProgram sets the path of the ticketing-server executable. By default, it is looked up on the PATH.
func WithProgram(path string) Option { return func(s *settings) { s.program = path } }

// Server is a running server or cluster on free loopback ports. It is safe for concurrent use.
type Server struct {
	url  func() string // A function, so that printing a Server doesn't reveal the token in the URL.
	stop func()

	mu       sync.Mutex
	isClosed bool
	brokers  []*ticketing.Broker
}

// Start starts a server, and stops it when the test ends. The test fails if the server does not start.
func Start(t testing.TB, options ...Option) *Server {
	t.Helper()
	s, err := New(options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// New starts a server that many tests can share, for example in TestMain, and waits until it can grant locks. If
// the server exits or isn't ready within 30 s, the error includes what it wrote to standard error. The server
// runs until you call [Server.Close] or this process exits.
func New(options ...Option) (*Server, error) {
	s := settings{program: "ticketing-server", nodes: 1, startMax: startMax, stopMax: stopMax}
	for _, option := range options {
		option(&s)
	}

	arguments := []string{"dev", "--stop-with-input"}
	switch s.nodes {
	case 1:
	case 3, 5:
		arguments = append(arguments, "--nodes", strconv.Itoa(s.nodes))
	default:
		return nil, fmt.Errorf("%w: %d nodes: expected 1 for a single server, or 3 or 5 for a cluster",
			ticketing.ErrInvalidInput, s.nodes)
	}
	if s.tls {
		arguments = append(arguments, "--tls")
	}
	if s.longHolds {
		arguments = append(arguments, "--long-holds")
	}

	url, stop, err := run(s, arguments)
	if err != nil {
		return nil, fmt.Errorf("ticketingtest: %w", err)
	}
	return &Server{url: func() string { return url }, stop: stop}, nil
}

// URL returns the server's URL, for TICKETING_URL or [ticketing.FromURL]. With TLS, it contains the client
// token.
func (s *Server) URL() string { return s.url() }

// Broker returns a new broker for this server. The broker is closed when the test ends or the server is closed.
func (s *Server) Broker(t testing.TB, options ...ticketing.Option) *ticketing.Broker {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.isClosed {
		t.Fatal("ticketingtest: the server is closed; start a new one")
	}
	broker, err := ticketing.FromURL(s.URL(), options...)
	if err != nil {
		t.Fatal(err)
	}

	s.brokers = append(s.brokers, broker)
	t.Cleanup(func() { s.closeBroker(broker) })
	return broker
}

// closeBroker closes the broker and removes it from the list. Server.Close must not close it again, because a
// broker from a testing/synctest bubble cannot be used outside that bubble.
func (s *Server) closeBroker(broker *ticketing.Broker) {
	broker.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.brokers = slices.DeleteFunc(s.brokers, func(other *ticketing.Broker) bool { return other == broker })
}

// Close closes the brokers that Broker has returned, and waits until the server has ended. It can be
// called more than once.
func (s *Server) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, broker := range s.brokers {
		broker.Close()
	}

	s.isClosed = true
	s.brokers = nil
	s.stop()
}
