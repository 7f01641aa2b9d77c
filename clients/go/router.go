package ticketing

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// noLeader is the value of router.leader if no leader is known.
const noLeader = -1

// router chooses the connection for a request, tracks the leader, and queues acquires while no connection
// is usable. It stays with one connection for as long as it can, so that calls keep their order.
type router struct {
	settings    *settings
	connections []*connection
	slots       slots
	waiting     waitQueue
	preferred   atomic.Int32 // The index of the connection to try first if there is no usable leader.
	leader      atomic.Int32 // The leader's slot, or noLeader.
	namedLeader atomic.Int32 // The slot in the last Moved or Leader reply, even if that node has since disconnected.
	refused     atomic.Bool  // Whether the latest handshake result from any server was a refusal of the client token.

	token atomic.Pointer[[]byte] // The client token for new connections.

	mu     sync.Mutex
	usable chan struct{} // Closed and replaced when a connection becomes usable.
}

func newRouter(settings *settings) *router {
	r := &router{settings: settings, usable: make(chan struct{})}
	r.token.Store(&settings.token)
	r.setLeader(wire.NoSlot)
	return r
}

// choose returns a usable session, or a channel that is closed when a connection becomes usable.
func (r *router) choose(avoid []*session) (*session, <-chan struct{}) {
	if s := r.find(avoid); s != nil {
		return s, nil
	}

	usable := r.usableSignal()
	if s := r.find(avoid); s != nil {
		return s, nil
	}
	return nil, usable
}

// find returns a usable session, or nil if there is none. It searches the connections in order, starting with
// the leader's if that is usable, and otherwise with the preferred one. A session in avoid is only returned if
// no other is usable.
func (r *router) find(avoid []*session) *session {
	last := r.preferred.Load()
	start := last
	if leader := r.slots.owner(r.leader.Load()); leader != nil && leader.current.Load() != nil {
		start = leader.position
	}

	var chosen *session
	for i := range r.connections {
		s := r.connections[(int(start)+i)%len(r.connections)].current.Load()
		if s != nil && !slices.Contains(avoid, s) {
			chosen = s
			break
		}
		if chosen == nil {
			chosen = s
		}
	}

	if chosen != nil && chosen.connection.position != last {
		r.preferred.CompareAndSwap(last, chosen.connection.position)
	}
	return chosen
}

func (r *router) setLeader(slot uint8) {
	r.namedLeader.Store(int32(slot))
	if slot == wire.NoSlot {
		r.leader.Store(noLeader)
		return
	}
	r.leader.Store(int32(slot))
	r.slots.hurry(slot, r.connections)
}

// leave stops treating c as the leader or the preferred connection, so that requests go to the next one.
func (r *router) leave(c *connection) {
	if leader := r.leader.Load(); r.slots.owner(leader) == c {
		r.leader.CompareAndSwap(leader, noLeader)
	}
	r.preferred.CompareAndSwap(c.position, (c.position+1)%int32(len(r.connections)))
}

// suspectOthers starts liveness checks on the other sessions with unanswered requests, after a node has
// announced that it is the leader.
func (r *router) suspectOthers(leader *session) {
	for _, c := range r.connections {
		if s := c.current.Load(); s != nil && s != leader {
			s.suspectIfAsked()
		}
	}
}

// closeSilent closes the sessions that have received nothing since the given time. It is called when one session
// fails its liveness check, because idle sessions would not notice the same network failure.
func (r *router) closeSilent(since time.Time) {
	for _, c := range r.connections {
		if s := c.current.Load(); s != nil {
			s.closeIfSilent(since)
		}
	}
}

func (r *router) announceUsable() {
	r.waiting.wakeFirst()

	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.usable)
	r.usable = make(chan struct{})
}

// usableSignal returns a channel that is closed when a connection becomes usable. Call it before looking for a
// usable connection, or you may miss the signal.
func (r *router) usableSignal() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.usable
}

// unreachable returns the error of a call that found no usable connection.
func (r *router) unreachable() error {
	if r.refused.Load() {
		return unauthorized(*r.token.Load())
	}
	return fmt.Errorf("%w: %w", ErrNotConnected, troubles(r.connections))
}

// whyUnserved explains why a request isn't being served. It returns a connection error if the leader or all
// servers are unreachable, and otherwise the error passed as refusal. Pass wire.NoSlot if the leader is unknown.
func (r *router) whyUnserved(leader uint8, refusal error) error {
	if r.find(nil) == nil {
		// All connections are down, so report that instead of a server's earlier refusal.
		return r.unreachable()
	}
	if leader != wire.NoSlot {
		if cause := r.slots.whyUnreachable(leader, r.connections); cause != nil {
			return fmt.Errorf("%w: %w", ErrNotConnected, cause)
		}
	}
	return refusal
}

// checkToken returns ErrUnauthorized if no connection is usable and the token was refused.
func (r *router) checkToken() error {
	if r.refused.Load() && r.find(nil) == nil {
		return unauthorized(*r.token.Load())
	}
	return nil
}

// troubles combines the reasons why the connections are not usable into one error, without duplicates.
func troubles(connections []*connection) error {
	var all error
	seen := make(map[string]bool)
	for _, c := range connections {
		one := fmt.Errorf("%s: %w", c.address, c.trouble())
		// The two connections to a single server may differ only in that one is still making its first attempt.
		cause := strings.TrimSuffix(one.Error(), "; "+stillConnectingHint)
		if all == nil {
			all = one
		} else if !seen[cause] {
			all = fmt.Errorf("%w; %w", all, one)
		}
		seen[cause] = true
	}
	return all
}
