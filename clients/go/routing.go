package ticketing

import (
	"fmt"
	"slices"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// A broker stays with one connection for as long as it can, so that calls keep their order.

// noLeader is the value of Broker.leader if no leader is known.
const noLeader = -1

// choose returns a usable session, or a channel that is closed when a link becomes usable.
func (b *Broker) choose(avoid []*session) (*session, <-chan struct{}) {
	if s := b.find(avoid); s != nil {
		return s, nil
	}
	usable := b.usableSignal()
	if s := b.find(avoid); s != nil {
		return s, nil
	}
	return nil, usable
}

// find returns a usable session: the leader's if it is known, otherwise the one that took the last
// request, otherwise the next in turn. If possible, it is none of those to avoid. It returns nil if
// none is usable.
func (b *Broker) find(avoid []*session) *session {
	last := b.preferred.Load()
	start := last
	if leader := b.slots.owner(b.leader.Load()); leader != nil && leader.current.Load() != nil {
		start = leader.position
	}
	var chosen *session
	for i := range b.links {
		s := b.links[(int(start)+i)%len(b.links)].current.Load()
		if s != nil && !slices.Contains(avoid, s) {
			chosen = s
			break
		}
		if chosen == nil {
			chosen = s
		}
	}
	if chosen != nil && chosen.link.position != last {
		b.preferred.CompareAndSwap(last, chosen.link.position)
	}
	return chosen
}

func (b *Broker) setLeader(slot uint8) {
	if slot == wire.NoSlot {
		b.leader.Store(noLeader)
		return
	}
	b.leader.Store(int32(slot))
	b.slots.hurry(slot, b.links)
}

// leave lets the next link in turn take over, if this one takes the requests.
func (b *Broker) leave(l *link) {
	if leader := b.leader.Load(); b.slots.owner(leader) == l {
		b.leader.CompareAndSwap(leader, noLeader)
	}
	b.preferred.CompareAndSwap(l.position, (l.position+1)%int32(len(b.links)))
}

// suspectOthers is called when a node has named itself as the leader.
func (b *Broker) suspectOthers(leader *session) {
	for _, l := range b.links {
		if s := l.current.Load(); s != nil && s != leader {
			s.suspectIfAsked()
		}
	}
}

// closeSilent closes the sessions that have received nothing since then, because one was closed for
// that. Idle ones have no other way to notice.
func (b *Broker) closeSilent(since time.Time) {
	for _, l := range b.links {
		if s := l.current.Load(); s != nil {
			s.closeIfSilent(since)
		}
	}
}

func (b *Broker) announceUsable() {
	b.line.wakeFirst()
	b.mu.Lock()
	defer b.mu.Unlock()
	close(b.usable)
	b.usable = make(chan struct{})
}

// usableSignal returns a channel that is closed when a link becomes usable. Get it before you check
// whether one is.
func (b *Broker) usableSignal() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.usable
}

// unreachable returns the error of a call that found no usable connection.
func (b *Broker) unreachable() error {
	if b.refused.Load() {
		return unauthorized(b.settings.token)
	}
	return fmt.Errorf("%w: %w", ErrNotConnected, troubles(b.links))
}

// troubles says why these links are not usable, each cause once.
func troubles(links []*link) error {
	var all error
	seen := make(map[string]bool)
	for _, l := range links {
		one := fmt.Errorf("%s: %w", l.address, l.trouble())
		if all == nil {
			all = one
		} else if !seen[one.Error()] {
			all = fmt.Errorf("%w; %w", all, one)
		}
		seen[one.Error()] = true
	}
	return all
}
