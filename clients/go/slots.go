package ticketing

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
)

// slots maps a cluster's slots to connections. Users may list the addresses in any order, so the client learns
// each node's slot from its hello.
type slots struct {
	mu      sync.Mutex                                 // Guards all fields, but owners may be read without it.
	owners  [votersCountMax]atomic.Pointer[connection] // The connection that had each slot last.
	serving [votersCountMax]bool                       // For each slot, whether its connection has a session.
	greeted [votersCountMax]bool                       // For each connection, whether it has ever received a valid hello.
}

// owner returns the connection to the slot's node, or nil if that is unknown or slot is noLeader.
func (s *slots) owner(slot int32) *connection {
	if slot == noLeader {
		return nil
	}
	return s.owners[slot].Load()
}

// claim assigns the slot to c, or fails if another connection already has a session with that slot. If serves is
// true, c has finished its handshake, and no other connection can claim the slot until vacate is called.
func (s *slots) claim(c *connection, slot uint8, serves bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.greeted[c.position] = true
	for former := range s.owners {
		s.owners[former].CompareAndSwap(c, nil)
	}

	if s.serving[slot] {
		return fmt.Errorf("handshake: %s and %s both answer as slot %d; list the address of each node once",
			s.owners[slot].Load().address, c.address, slot)
	}

	s.owners[slot].Store(c)
	s.serving[slot] = serves
	return nil
}

// vacate lets other connections claim c's slot, after c's session has ended.
func (s *slots) vacate(c *connection) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slot, ok := s.slotOf(c); ok {
		s.serving[slot] = false
	}
}

func (s *slots) slotOf(c *connection) (slot uint8, ok bool) {
	for slot := range s.owners {
		if s.owners[slot].Load() == c {
			return uint8(slot), true
		}
	}
	return 0, false
}

// hurry shortens the back-off of the connections that might reach the slot's node, unless that node is already
// connected.
func (s *slots) hurry(slot uint8, connections []*connection) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.serving[slot] {
		return
	}

	for _, c := range connections {
		if own, ok := s.slotOf(c); !ok || own == slot {
			c.lead()
		}
	}
}

// whyUnreachable says why the leader cannot be reached. slot is the leader's slot. The result is nil if the
// leader's connection is usable.
func (s *slots) whyUnreachable(slot uint8, connections []*connection) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	known := s.owners[slot].Load()
	if known == nil && !s.greeted[slot] {
		known = connections[slot]
	}

	var candidates []*connection
	var addresses []string
	for _, c := range connections {
		if (known == nil || c == known) && c.current.Load() == nil {
			candidates = append(candidates, c)
			addresses = append(addresses, c.address)
		}
	}
	if len(candidates) == 0 {
		return nil
	}

	reason := candidates[0].trouble()
	if len(candidates) > 1 {
		reason = troubles(candidates)
	}
	return fmt.Errorf("the leader (slot %d) at %s cannot be reached: %w", slot, strings.Join(addresses, " or "), reason)
}
