package ticketing

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
)

// slots knows which connection leads to which slot of a cluster. The addresses may be in any order: the
// hello names the slot.
type slots struct {
	mu      sync.Mutex                                 // Guards changes.
	owners  [votersCountMax]atomic.Pointer[connection] // The connection that had each slot last.
	serving [votersCountMax]bool                       // By slot: its owner has a session.
	greeted [votersCountMax]bool                       // By position: the connection has had a hello.
}

// owner returns nil for noLeader too.
func (s *slots) owner(slot int32) *connection {
	if slot == noLeader {
		return nil
	}
	return s.owners[slot].Load()
}

// claim gives the connection the slot of its hello, unless a usable connection has it. If the connection is about to
// serve, it keeps the slot until vacate.
func (s *slots) claim(c *connection, slot uint8, serves bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.greeted[c.position] = true
	for former := range s.owners {
		s.owners[former].CompareAndSwap(c, nil)
	}
	if s.serving[slot] {
		return fmt.Errorf("handshake: %s and %s both answer as slot %d; give the address of each node once",
			s.owners[slot].Load().address, c.address, slot)
	}
	s.owners[slot].Store(c)
	s.serving[slot] = serves
	return nil
}

// vacate is called when the connection's session has ended.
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

// hurry ends the back-off of each connection that may lead to the slot, unless a usable one does.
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

// whyUnreachable says why the leader cannot be reached. It returns nil if a usable connection has its slot.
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
			candidates, addresses = append(candidates, c), append(addresses, c.address)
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
