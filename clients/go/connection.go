package ticketing

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// connection keeps a session open to one address. It dials, authenticates, and reconnects with back-off until
// the broker closes.
type connection struct {
	broker     *Broker
	address    string
	dialer     dialer
	position   int32 // The index in router.connections.
	identity   wire.Identity
	current    atomic.Pointer[session] // Nil if the connection is not usable.
	leaderHint chan struct{}           // Signalled when this node may be the leader, to shorten the back-off.

	lastFailure     atomic.Pointer[error]
	awaitsFirstByte atomic.Bool // True while a connection without TLS is waiting for the server's hello to begin.
}

const stillConnectingHint = "the wait ended while the connection was still being made, so wait longer if the server is far away"

// trouble says why the connection is not usable.
func (c *connection) trouble() error {
	awaitsFirstByte := c.awaitsFirstByte.Load() // Read this first, because run clears it after storing the failure.
	before := c.lastFailure.Load()
	var now error
	switch {
	case c.dialer.isLookingUp.Load():
		now = fmt.Errorf("the name %s is still being looked up", c.dialer.host)
	case awaitsFirstByte && before == nil:
		return fmt.Errorf("%w; %s", errNoHello, stillConnectingHint)
	case awaitsFirstByte && errors.Is(*before, errNoHello):
		return errNoHello
	case before == nil:
		return errors.New("no answer yet; " + stillConnectingHint)
	case awaitsFirstByte && !errors.Is(*before, wire.ErrNoVerdict): // ErrNoVerdict shows that this server does send hellos.
		now = errNoHello
	default:
		return *before
	}

	if before == nil {
		return now
	}
	return fmt.Errorf("%w (before: %w)", now, *before)
}

func (c *connection) run(ctx context.Context) {
	backoff := newBackoff(&c.broker.settings.timing)
	for {
		session, err := c.connect(ctx)
		if err == nil {
			began := time.Now()
			err = c.serve(ctx, session)
			backoff.sessionLasted(time.Since(began))
		}

		failure := err
		c.lastFailure.Store(&failure)
		c.awaitsFirstByte.Store(false)
		if ctx.Err() != nil {
			err = ErrClosed
		}
		c.broker.settings.listener.disconnected(c.address, err)

		if !c.rest(ctx, backoff.next()) {
			return
		}
	}
}

// rest pauses before reconnecting. A signal on leaderHint cuts the pause short, but not below backoffMin. rest
// returns false as soon as the context ends.
func (c *connection) rest(ctx context.Context, pause time.Duration) bool {
	select {
	case <-c.leaderHint: // Discard a hint that arrived before the pause.
	default:
	}

	least := min(pause, c.broker.settings.timing.backoffMin)
	return wait(ctx, least, nil) && wait(ctx, pause-least, c.leaderHint)
}

// wait sleeps until the duration has passed or early is signalled, and returns true. If ctx ends first, it
// returns false.
func wait(ctx context.Context, duration time.Duration, early <-chan struct{}) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()

	select {
	case <-timer.C:
		return true
	case <-early:
		return true
	case <-ctx.Done():
		return false
	}
}

// lead shortens the connection's current back-off pause, because its node may be the leader.
func (c *connection) lead() {
	select {
	case c.leaderHint <- struct{}{}:
	default:
	}
}

// backoff is the pause before reconnecting. It doubles each time.
type backoff struct {
	timing *timing
	length time.Duration
}

func newBackoff(t *timing) backoff { return backoff{t, t.backoffMin} }

// next returns a random delay of 50 to 100 % of the current back-off, so that the clients of a restarted server
// don't all reconnect at once.
func (b *backoff) next() time.Duration {
	length := b.length
	b.length = min(2*b.length, b.timing.backoffMax)
	return length/2 + rand.N(length/2+1)
}

// sessionLasted resets the back-off after a long session.
func (b *backoff) sessionLasted(duration time.Duration) {
	if duration >= b.timing.sessionLong {
		b.length = b.timing.backoffMin
	}
}

// connect opens a socket, performs the handshake and returns the session.
func (c *connection) connect(ctx context.Context) (*session, error) {
	settings := c.broker.settings
	tcp, err := c.dialer.dial(ctx)
	if err != nil {
		return nil, settings.explainDial(err)
	}
	stop := context.AfterFunc(ctx, func() { tcp.Close() })
	defer stop()

	conn := tcp
	if settings.tls != nil {
		config := settings.tls.Clone()
		if config.ServerName == "" {
			config.ServerName = c.dialer.host
		}
		conn = tls.Client(conn, config)
	}

	nonce, err := c.handshake(conn)
	if err != nil {
		conn.Close()
		return nil, err
	}
	return newSession(c, conn, nonce), nil
}

func (c *connection) handshake(conn net.Conn) (nonce wire.Nonce, err error) {
	settings := c.broker.settings
	began := time.Now()
	if err := conn.SetDeadline(began.Add(settings.timing.handshake)); err != nil {
		return nonce, err
	}

	if secured, ok := conn.(*tls.Conn); ok {
		if err := secured.Handshake(); err != nil {
			return nonce, fmt.Errorf("TLS: %w", withCertificateRemedy(err, settings.tls.RootCAs != nil))
		}
	}

	var slot uint8
	router := c.broker.router
	token := *router.token.Load()
	c.awaitsFirstByte.Store(settings.tls == nil)
	nonce, err = c.identity.Handshake(greeting{conn, &c.awaitsFirstByte}, token, func(named uint8) error {
		slot = named
		return c.claim(slot, false)
	})
	if c.awaitsFirstByte.Load() && time.Since(began) >= settings.timing.promptClose {
		// This is not always a timeout, because a server with TLS closes a silent connection first.
		return nonce, reword(errors.Join(errNoHello, err), errNoHello.Error())
	}

	if err == nil || errors.Is(err, wire.ErrRefused) {
		router.refused.Store(err != nil && !router.replaceToken(token))
	}
	if errors.Is(err, wire.ErrRefused) {
		return nonce, reword(err, settings.refusalReason())
	}
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	if err != nil {
		return nonce, err
	}

	return nonce, c.claim(slot, true) // Another connection may have got the slot meanwhile.
}

// greeting wraps a socket during the handshake, to record whether the server has sent anything yet.
type greeting struct {
	net.Conn
	awaitsFirstByte *atomic.Bool
}

func (g greeting) Read(buffer []byte) (int, error) {
	n, err := g.Conn.Read(buffer)
	if n > 0 {
		g.awaitsFirstByte.Store(false)
	}
	return n, err
}

func (c *connection) claim(slot uint8, serves bool) error {
	if slot == wire.NoSlot {
		return nil
	}
	return c.broker.router.slots.claim(c, slot, serves)
}

func (c *connection) serve(ctx context.Context, session *session) error {
	stop := context.AfterFunc(ctx, func() { session.conn.Close() })
	defer stop()

	session.sendName()
	c.broker.settings.listener.connected(c.address)
	c.current.Store(session)
	c.broker.router.announceUsable()

	return session.serve()
}

// disable makes the connection unusable. It is called before the session's requests end, so that their
// calls do not choose the connection again.
func (c *connection) disable() {
	c.current.Store(nil)
	c.broker.router.leave(c)
	c.broker.router.slots.vacate(c)
}
