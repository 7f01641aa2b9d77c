package ticketing

import (
	"bytes"
	"crypto/tls"
	"net"
	"slices"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
	"ticketing.example/ticketing-client/internal/wire/wiretest"
)

// failingConn is a connection whose second write fails after some bytes.
type failingConn struct {
	net.Conn
	accepted int
	writes   int
}

func (c *failingConn) Write(data []byte) (int, error) {
	if c.writes++; c.writes == 1 {
		return c.Conn.Write(data)
	}
	c.Conn.Close()
	return c.accepted, net.ErrClosed
}

// After a failed write, a request is unsent if the socket has not accepted its first byte.
func TestFailedWriteLeavesLaterRequestsUnsent(t *testing.T) {
	frame := len((&wire.Request{Kind: wire.Release, Keys: []string{"k1"}}).Append(nil, 1))
	for accepted, lost := range map[int]int{0: 0, 1: 1, frame: 1, frame + 1: 2, 2 * frame: 2} {
		s, theirs := brokenSession(t, &failingConn{accepted: accepted})
		answers := make(chan *request, 3)
		submit := func(key string) {
			s.submit(&request{
				Request: wire.Request{Kind: wire.Release, Token: 1, Keys: []string{key}},
				answers: answers,
			})
		}
		submit("k0")
		waitState(t, s, 1, 0) // The writer is writing the first request. The next two share a write.
		submit("k1")
		submit("k2")
		go func() {
			buffer := make([]byte, frame)
			_, _ = theirs.Read(buffer)
		}()
		sent := 0
		for range 3 {
			if await(t, answers).end == lostSent {
				sent++
			}
		}
		if sent != 1+lost {
			t.Errorf("%d bytes accepted: %d of 2 requests are marked as sent", accepted, sent-1)
		}
	}
}

// A TLS write can fail after some of its bytes have been sent, and still report that it has written none.
func TestAcquireCountsAsSentAfterAFailedTLSWrite(t *testing.T) {
	broker := unconnected(t)
	defer broker.Close()
	ours, _ := net.Pipe()
	ours.Close()
	s := newSession(broker.router.connections[0], tls.Client(ours, &tls.Config{ServerName: "localhost"}), wire.Nonce{})
	defer s.stop()

	r := &request{Request: wire.Request{Kind: wire.Acquire, Lease: 30, Keys: []string{"k"}}}
	s.submit(r) // The session is idle, so the caller writes.

	if s.writeErr == nil || r.state != stateSent {
		t.Errorf("write with %v: the request's state is %d, want %d", s.writeErr, r.state, stateSent)
	}
}

// brokenSession runs a session on a pipe with the given connection.
func brokenSession(t *testing.T, conn *failingConn) (*session, net.Conn) {
	t.Helper()
	broker := unconnected(t)
	ours, theirs := net.Pipe()
	conn.Conn = ours
	s := newSession(broker.router.connections[0], conn, wire.Nonce{})
	s.countsBytes = true
	broker.workers.Go(func() { _ = s.serve() })
	t.Cleanup(func() { ours.Close(); broker.Close() })
	if err := theirs.SetDeadline(time.Now().Add(testTimeout)); err != nil {
		t.Fatal(err)
	}
	return s, theirs
}

// bufferedSession returns a session that takes its connection for one with a send buffer. Nothing runs it.
func bufferedSession(t *testing.T, conn net.Conn) *session {
	t.Helper()
	broker := unconnected(t)
	s := newSession(broker.router.connections[0], conn, wire.Nonce{})
	s.countsBytes, s.hasSendBuffer = true, true
	t.Cleanup(func() { conn.Close(); broker.Close() })
	return s
}

// gatedConn is a connection whose writes the test receives, and ends with the result that it chooses.
type gatedConn struct {
	net.Conn
	writes  chan []byte
	results chan error // After an error, no byte was accepted.
}

func newGatedConn() *gatedConn {
	ours, _ := net.Pipe()
	return &gatedConn{ours, make(chan []byte, 8), make(chan error, 8)}
}

func (c *gatedConn) Write(data []byte) (int, error) {
	c.writes <- slices.Clone(data)
	if err := <-c.results; err != nil {
		return 0, err
	}
	return len(data), nil
}

func releaseOf(key string, answers chan *request) *request {
	return &request{Request: wire.Request{Kind: wire.Release, Token: 1, Keys: []string{key}}, answers: answers}
}

// serveInBackground returns a channel that is closed when the session has ended its requests.
func serveInBackground(s *session) <-chan struct{} {
	served := make(chan struct{})
	go func() { defer close(served); _ = s.serve() }()
	return served
}

func TestCallerWritesOnlyOnAnIdleConnection(t *testing.T) {
	conn := newGatedConn()
	s := bufferedSession(t, conn)
	defer s.stop()
	close(conn.results)
	submit := func(wantWrites int, why string) {
		t.Helper()
		s.submit(releaseOf("k", nil))
		if len(conn.writes) != wantWrites {
			t.Fatalf("%s: %d writes, want %d", why, len(conn.writes), wantWrites)
		}
	}
	writeAndAnswer := func(ids ...uint64) {
		t.Helper()
		s.mu.Lock()
		batch := s.takeBatch()
		s.mu.Unlock()
		s.write(batch)
		for _, id := range ids {
			expect(t, s.receive(wiretest.AppendReply(nil, wire.Reply{Op: wire.Released, ID: id})), nil)
		}
	}
	submit(1, "idle")
	submit(1, "an answer is missing")
	submit(1, "a request is queued")
	writeAndAnswer(1, 2, 3)
	submit(2, "the last write was shared")
	writeAndAnswer(4)
	submit(4, "alone again")
}

func TestRequestsFollowTheWriteOfACaller(t *testing.T) {
	conn := newGatedConn()
	s := bufferedSession(t, conn)
	served := serveInBackground(s)
	go s.submit(releaseOf("k1", nil))
	await(t, conn.writes)
	s.submit(releaseOf("k2", nil))
	select {
	case <-conn.writes:
		t.Error("two writes at a time")
	case <-time.After(50 * time.Millisecond):
	}
	close(conn.results)
	if second := await(t, conn.writes); !bytes.Equal(second, releaseOf("k2", nil).Append(nil, 2)) {
		t.Errorf("wrote %q", second)
	}
	conn.Close()
	await(t, served)
}

// Only the end of the write tells whether its request was sent.
func TestSessionEndsAfterTheWriteOfACaller(t *testing.T) {
	for result, want := range map[error]requestEnd{nil: lostSent, net.ErrClosed: lostUnsent} {
		conn := newGatedConn()
		s := bufferedSession(t, conn)
		served := serveInBackground(s)
		answers := make(chan *request, 1)
		go s.submit(releaseOf("k", answers))
		await(t, conn.writes)
		conn.Close()
		await(t, s.done)
		select {
		case <-served:
			t.Error("the session has ended during a write")
		case <-time.After(50 * time.Millisecond):
		}
		conn.results <- result
		if end := await(t, answers).end; end != want {
			t.Errorf("write with %v: the request ended as %d, want %d", result, end, want)
		}
	}
}

func TestFailedWriteOfACallerEndsTheSession(t *testing.T) {
	conn := newGatedConn()
	s := bufferedSession(t, conn)
	served := serveInBackground(s)
	answers := make(chan *request, 2)
	go s.submit(releaseOf("k1", answers))
	await(t, conn.writes)
	s.submit(releaseOf("k2", answers))
	conn.results <- net.ErrClosed
	await(t, served)
	first, second := await(t, answers), await(t, answers)
	if first.end != lostUnsent || second.end != lostUnsent || len(conn.writes) > 0 {
		t.Error("a request counts as sent")
	}
}

// The reader neither waits for a caller that is held up after its bytes have left, nor takes that for silence.
func TestCallerThatIsHeldUpInItsWriteKeepsItsAnswerAndTheConnection(t *testing.T) {
	conn := newGatedConn()
	var server net.Conn
	conn.Conn, server = net.Pipe()
	s := bufferedSession(t, conn)
	served := serveInBackground(s)
	answers := make(chan *request, 1)
	go s.submit(releaseOf("k1", answers))
	await(t, conn.writes)
	(&peer{t: t, Conn: server}).reply(wire.Reply{Op: wire.Released, ID: 1})
	if result, definite := releaseOutcome(await(t, answers)); result != nil || !definite {
		t.Errorf("the release ended with %v, definite: %v", result, definite)
	}
	s.mu.Lock()
	if !s.owedSince.IsZero() {
		t.Error("the liveness check still waits for an answer")
	}
	s.mu.Unlock()
	close(conn.results)
	s.submit(releaseOf("k2", answers))
	if second := await(t, conn.writes); !bytes.Equal(second, releaseOf("k2", nil).Append(nil, 2)) {
		t.Errorf("wrote %q", second)
	}
	conn.Close()
	await(t, served)
}
