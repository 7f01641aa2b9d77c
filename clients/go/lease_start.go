package ticketing

import (
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// The client cannot see when the server grants a lock, so it counts the lease from a lower bound. On each
// connection, the server sends replies in the order in which it decided them. If another request is answered
// before the grant arrives, the lock must have been granted after that request was sent. The latest such send
// time is the lower bound.

// proves reports whether replies with this opcode arrive in the order of the server's decisions, and so give a
// lower bound for the start of later leases.
func proves(op wire.Op) bool {
	switch op {
	case wire.Granted, wire.GrantedSet, wire.Released, wire.ReleasedSet, wire.NotHeld, wire.TimedOut:
		return true
	}
	return false
}

// learn uses a reply to update the lower bound for later leases, and records whether the server has confirmed
// a withdrawal or refused a probe. The caller holds the mutex.
func (s *session) learn(r *request, reply wire.Reply) {
	op := reply.Op
	if proves(op) && r.sentAt.After(s.provenAt) {
		s.provenAt = r.sentAt
	}

	if r == s.probe {
		s.probe = nil
		// Keep probing a node that isn't the leader now, because it may become the leader later.
		if op == wire.Moved || op == wire.Indeterminate || isNotServing(reply) {
			return
		}
		s.hasStoppedProbing = s.hasStoppedProbing || op != wire.Released
	}

	if r.isWithdrawal && op == wire.Released {
		s.keepsOrder = true
	}
}

// sendProbe queues a probe: a withdrawal that names its own request id, and so gets a reply without changing
// anything. The caller holds the mutex.
func (s *session) sendProbe() {
	s.probe = s.sendWithdrawal(0) // takeBatch replaces the 0 with the probe's own id.
}

// notGrantedAt returns the latest time at which the server had certainly not granted the acquire. The
// caller holds the mutex.
func (s *session) notGrantedAt(r *request) time.Time {
	if s.keepsOrder && s.provenAt.After(r.sentAt) {
		return s.provenAt
	}
	return r.sentAt
}

// isOverdue returns whether an acquire should have been answered and nothing has arrived since it was
// sent. The caller holds the mutex.
func (s *session) isOverdue(r *request, now time.Time) bool {
	return s.receivedAt.Before(r.sentAt) && now.After(s.due(r))
}

// watch runs about once a second while acquires are unanswered. It starts a liveness check if an acquire is
// overdue. It also sends a probe when the lower bound for the oldest acquire's lease is getting stale, so
// that a long time in the queue isn't deducted from the lease.
func (s *session) watch() {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	var first *request
	isSilent := false
	s.exchange.Each(func(r *request) {
		if !r.Kind.IsAcquire() {
			return
		}
		if first == nil || r.id < first.id {
			first = r
		}
		isSilent = isSilent || s.isOverdue(r, now)
	})

	if first == nil || s.ended {
		s.watcher = nil
		return
	}
	if isSilent {
		s.suspect(readerDelayMax, livenessCheck{}) // If the process was paused, the reply may just be unread.
	}

	interval := s.connection.broker.settings.timing.probe
	left := interval - now.Sub(s.notGrantedAt(first))
	if left <= 0 {
		left = interval
		if s.probe == nil && !s.hasStoppedProbing {
			s.sendProbe()
		}
	}
	s.watcher.Reset(left)
}
