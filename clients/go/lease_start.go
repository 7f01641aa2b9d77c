package ticketing

import (
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// The client does not see when the server grants a lock. But the server sends the answers of a
// connection in the order in which it decided them. So a lock was granted after the client sent any
// request that was answered before the grant. The lease counts from the latest such time.

// proves returns whether the server sends such an answer in the order of its decisions.
func proves(op wire.Op) bool {
	switch op {
	case wire.Granted, wire.GrantedSet, wire.Released, wire.ReleasedSet, wire.NotHeld, wire.TimedOut:
		return true
	}
	return false
}

// learn notes what an answer proves about later grants. The caller holds the mutex.
func (s *session) learn(r *request, reply wire.Reply) {
	op := reply.Op
	if proves(op) && r.sentAt.After(s.provenAt) {
		s.provenAt = r.sentAt
	}
	if r == s.probe {
		s.probe = nil
		// A node that refuses a probe because it is not the leader may lead again.
		if op == wire.Moved || op == wire.Indeterminate || isNotServing(reply) {
			return
		}
		s.hasStoppedProbing = s.hasStoppedProbing || op != wire.Released
	}
	if r.isWithdrawal {
		s.confirmsWithdrawals = op == wire.Released
		s.keepsOrder = s.keepsOrder || s.confirmsWithdrawals
		s.isTrusted = op == wire.NotHeld
	}
}

// sendProbe queues a withdrawal of itself, which changes nothing. The caller holds the mutex.
func (s *session) sendProbe() {
	s.probe = s.sendWithdrawal(0) // It gets its own id when it is sent.
}

// notGrantedAt returns the latest time at which the server had certainly not granted the acquire. The
// caller holds the mutex.
func (s *session) notGrantedAt(r *request) time.Time {
	if s.keepsOrder && s.provenAt.After(r.sentAt) {
		return s.provenAt
	}
	return r.sentAt
}

// isOverdue returns whether a request should have been answered and nothing has arrived since it was
// sent. The caller holds the mutex.
func (s *session) isOverdue(r *request, now time.Time) bool {
	return s.receivedAt.Before(r.sentAt) && now.After(s.due(r))
}

// watch runs about once a second while acquires are unanswered. It closes the connection if an
// acquire or the last probe is overdue. If too little is known about the acquire that was sent first,
// it asks the server with a probe.
func (s *session) watch() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	var first *request
	isSilent := s.probe != nil && s.isOverdue(s.probe, now)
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
		s.suspect(readerDelayMax, livenessCheck{}) // After a pause of the program, the answer may be unread.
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
