package ticketing

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// Broker acquires locks from one server or cluster. Create it with [FromEnv], [FromURL], [Open] or
// [OpenCluster]. It connects and reconnects in the background and is safe for concurrent use, so one broker is
// enough for the whole process.
//
// Call [Broker.Close] before the program exits. Otherwise background releases can be lost, which leaves their
// keys locked until the leases expire. Remember that os.Exit and log.Fatal skip a deferred Close.
type Broker struct {
	settings          *settings
	router            *router
	hintClock         hintClock
	warnings          warningGate
	calls             atomic.Int64 // How many calls of Acquire and AcquireSet are in progress.
	backgroundRetries atomic.Int32 // How many releases and withdrawals are being retried after their deadline.

	closing   chan struct{}   // Closed when Close begins.
	closed    chan struct{}   // Closed when Close returns.
	open      context.Context // Cancelled when Close begins, which stops all renewals.
	endOpen   context.CancelFunc
	terminate context.CancelFunc
	ended     context.Context // Ends when releases and withdrawals must stop and connections close.
	workers   sync.WaitGroup

	mu        sync.Mutex
	isClosing bool
	pending   int           // How many releases, withdrawals and probes Close would have to wait for.
	isDrained bool          // The broker is closing, and no call, release or withdrawal is pending.
	drained   chan struct{} // Closed when isDrained is set.
}

// Open returns a broker for the single server at address ("host:port", by default port 5225).
// It connects in the background, so Open fails only on invalid input, with ErrInvalidInput.
func Open(address string, options ...Option) (*Broker, error) {
	settings, err := newSettings([]string{address}, Domain{}, options)
	if err != nil {
		return nil, err
	}

	b := newBroker(settings)
	for range connectionsSingle {
		b.addConnection(settings.addresses[0], wire.Single())
	}

	b.start()
	return b, nil
}

// OpenCluster returns a broker for a cluster of three or five nodes. The addresses may be in any
// order. It connects in the background, so OpenCluster fails only on invalid input, with
// ErrInvalidInput.
func OpenCluster(fingerprint Fingerprint, addresses []string, options ...Option) (*Broker, error) {
	if len(addresses) != 3 && len(addresses) != 5 {
		return nil, invalidf("a cluster with %d addresses: expected the addresses of all 3 or 5 nodes", len(addresses))
	}
	settings, err := newSettings(addresses, Domain{true, fingerprint}, options)
	if err != nil {
		return nil, err
	}

	b := newBroker(settings)
	for _, address := range settings.addresses {
		b.addConnection(address, wire.Member(fingerprint, len(addresses)))
	}

	b.start()
	return b, nil
}

func newBroker(settings *settings) *Broker {
	b := &Broker{
		settings: settings,
		router:   newRouter(settings),
		closing:  make(chan struct{}),
		closed:   make(chan struct{}),
		drained:  make(chan struct{}),
	}
	b.ended, b.terminate = context.WithCancel(context.Background())
	b.open, b.endOpen = context.WithCancel(context.Background())

	b.hintClock.origin = time.Now()
	warnOfFakeTime(b.hintClock.origin)
	return b
}

func (b *Broker) addConnection(address string, identity wire.Identity) {
	host, port, _ := net.SplitHostPort(address) // newSettings has validated the address.
	b.router.connections = append(b.router.connections, &connection{
		broker:     b,
		address:    address,
		dialer:     dialer{settings: b.settings, host: host, port: port},
		position:   int32(len(b.router.connections)),
		identity:   identity,
		leaderHint: make(chan struct{}, 1),
	})
}

func (b *Broker) start() {
	for _, c := range b.router.connections {
		b.workers.Go(func() { c.run(b.ended) })
	}
}

// isStarting reports whether the broker was only just created and is still making its first attempt to connect
// to some address.
func (b *Broker) isStarting() bool {
	isFirstAttempt := func(c *connection) bool { return c.current.Load() == nil && c.lastFailure.Load() == nil }
	return time.Since(b.hintClock.origin) < b.settings.timing.firstAttempt &&
		slices.ContainsFunc(b.router.connections, isFirstAttempt)
}

// Domain returns the fencing [Domain] of the server or cluster that this broker connects to.
func (b *Broker) Domain() Domain { return b.settings.domain }

// String returns the addresses, for logs. It never shows the token.
func (b *Broker) String() string { return "broker for " + strings.Join(b.settings.addresses, ",") }

// Ready waits until the broker has connected to a server and authenticated. Calling it is optional, but lets you
// check your settings at start-up. It has no timeout of its own, so give ctx a deadline.
//
// If ctx ends first, the error matches [ErrNotConnected], or [ErrUnauthorized] if the server refused the client
// token. It also matches the context's error and cause. A closed broker returns [ErrClosed].
func (b *Broker) Ready(ctx context.Context) error {
	for {
		session, usable := b.router.choose(nil)
		switch {
		case b.closingBegun():
			return ErrClosed
		case session != nil:
			return nil
		}

		select {
		case <-usable:
		case <-ctx.Done():
			return endedBy(ctx, b.router.unreachable())
		case <-b.closing:
			return ErrClosed
		}
	}
}

// Close shuts the broker down and always returns nil. Release your tickets first, because Close stops renewing
// their leases but does not release them.
//
// Pending acquires fail at once with [ErrClosed], or with [ErrIndeterminate] if they may have reached the
// server. Close then waits up to 5 s for withdrawals and releases, including those that begin meanwhile, and up
// to 1 s more for the broker's goroutines to end. Further calls of Close wait for the first one.
func (b *Broker) Close() error {
	b.mu.Lock()
	first := !b.isClosing
	if first {
		b.isClosing = true
		close(b.closing)
		b.endOpen()
		b.checkDrained()
	}
	b.mu.Unlock()

	if !first {
		<-b.closed
		return nil
	}

	timer := time.NewTimer(b.settings.timing.closeDrain)
	defer timer.Stop()
	select {
	case <-b.drained:
	case <-timer.C:
	}

	b.terminate()
	finished := make(chan struct{})
	go func() {
		<-b.drained
		b.workers.Wait()
		close(finished)
	}()
	wait(context.Background(), b.settings.timing.stallGrace, finished)

	close(b.closed)
	return nil
}

// enterCall counts an acquire as pending. The caller must call exitCall later, even if enterCall fails.
func (b *Broker) enterCall() error {
	// Count the call before checking for Close, so that either Close waits for the call or the call sees Close.
	calls := b.calls.Add(1)
	switch {
	case b.closingBegun():
		return ErrClosed
	case calls > int64(b.settings.pendingLimit):
		return ErrClientCapacity
	}
	return nil
}

func (b *Broker) exitCall() {
	if b.calls.Add(-1) == 0 && b.closingBegun() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.checkDrained()
	}
}

// enterRelease counts a release or withdrawal as pending, so that Close waits for it. It returns false, and
// counts nothing, if Close has already stopped waiting.
func (b *Broker) enterRelease() bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.isClosing && (b.isDrained || b.ended.Err() != nil) {
		return false
	}

	b.pending++
	return true
}

func (b *Broker) exitRelease() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pending--
	b.checkDrained()
}

// checkDrained wakes Close if nothing is pending any more. The caller holds the mutex.
func (b *Broker) checkDrained() {
	if b.isClosing && !b.isDrained && b.pending == 0 && b.calls.Load() == 0 {
		b.isDrained = true
		close(b.drained)
	}
}

// voters returns the number of nodes in the cluster, or 0 for a single server.
func (b *Broker) voters() int {
	if b.settings.domain.cluster {
		return len(b.router.connections)
	}
	return 0
}
