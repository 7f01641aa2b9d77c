package ticketing

import (
	"context"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// giveUp abandons an acquire and returns the state that it was in. A queued acquire is dropped, and a sent one
// is withdrawn. If the state is stateDone, the result is already in the request's answers channel.
func (s *session) giveUp(r *request) requestState {
	s.mu.Lock()
	defer s.mu.Unlock()

	state := r.state
	if state == stateQueued {
		r.state = stateDone
		return state
	}

	r.isAbandoned = true
	if state == stateSent {
		s.sendWithdrawal(r.id)
	}
	if r.onGiveUp != nil {
		r.onGiveUp()
	}
	return state
}

// sendWithdrawal queues a withdrawal of this session's request with the given id. It does nothing and returns
// nil if Close has already stopped waiting for withdrawals. The caller holds the mutex.
func (s *session) sendWithdrawal(id uint64) *request {
	if !s.connection.broker.enterRelease() {
		return nil
	}

	keys := []string{wire.WithdrawalKey(s.nonce)}
	r := &request{
		Request:      wire.Request{Kind: wire.Release, Token: id, Keys: keys},
		isWithdrawal: true,
		isAbandoned:  true,
	}

	s.enqueue(r)
	s.wakeWriter()
	return r
}

// isLost returns whether the acquire is being withdrawn because its connection has ended.
func (s *session) isLost(r *request) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return r.state == stateLost
}

// withdrawLost withdraws an acquire whose session has ended, using another session. The request then ends as
// lostUnsent if the withdrawal was confirmed, and otherwise as lostSent. The caller holds the mutex.
func (s *session) withdrawLost(r *request) {
	broker := s.connection.broker
	if !broker.enterRelease() {
		r.finish(lostSent)
		return
	}

	r.state = stateLost
	call := newReleaseCall(broker, []string{wire.WithdrawalKey(s.nonce)}, r.id, time.Time{})
	call.isWithdrawal = true
	// After a pause, the answer grace can already be over. The withdrawal then keeps its own deadline.
	if end := s.graceEnd(r); !r.isAbandoned && call.began.Before(end) {
		call.deadline = end
	}

	awaited := context.Background()
	if r.outage != nil && !r.isAbandoned {
		r.outage.ended(r, time.Now())
		awaited, r.onGiveUp = context.WithCancel(awaited)
	}

	go func() {
		defer broker.exitRelease()
		end := lostSent
		result, finished := call.run(awaited)
		if r.outage != nil {
			call.began = time.Now() // Restart timing.backgroundWindow, which a long wait may have used up.
		}
		if !finished {
			call.deadline = call.began.Add(broker.settings.timing.releaseWindow)
			result, _ = call.run(context.Background())
		}

		if result == nil {
			end = lostUnsent
		}
		call.stopOrContinue(result)
		r.finish(end)
	}()
}
