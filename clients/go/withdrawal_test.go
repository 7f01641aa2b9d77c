package ticketing

import (
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

// After a pause, the reader can find the connection lost before the caller has handled its timer. So the test
// submits the request without a caller.
func TestCloseWaitsForAWithdrawalThatBeginsAfterTheGrace(t *testing.T) {
	for _, isLongWait := range []bool{false, true} {
		patient := fast
		patient.closeDrain = testTimeout
		s, broker, peers := pair(t, withTiming(patient))
		answers := make(chan *request, 1)
		r := &request{
			Request:  wire.Request{Kind: wire.Acquire, Lease: 30, Keys: []string{"k"}},
			deadline: time.Now().Add(testTimeout),
			answers:  answers,
		}
		if isLongWait {
			r.deadline = time.Now().Add(time.Hour)
			r.outage = &outageWatch{broker: broker, key: "k", deadline: r.deadline, since: time.Now()}
		}

		session := broker.router.find(nil)
		session.submit(r)
		sent := next(t, arrivals(peers[:]...))

		const pause = 2 * time.Hour
		session.mu.Lock()
		r.sentAt = r.sentAt.Add(-pause)
		r.deadline = r.deadline.Add(-pause)
		session.mu.Unlock()

		for _, p := range peers {
			p.Close()
		}
		eventually(t, "the loss", func() bool { return session.isLost(r) })
		session.giveUp(r)
		closed := make(chan error, 1)
		go func() { closed <- broker.Close() }()

		withdrawal := nextWithdrawal(t, arrivals(s.accept()), sent)
		withdrawal.from.reply(wire.Reply{Op: wire.Released, ID: withdrawal.ID})
		if await(t, answers).end != lostUnsent {
			t.Errorf("long wait %v: the withdrawal ended before its answer", isLongWait)
		}
		expect(t, await(t, closed), nil)
	}
}
