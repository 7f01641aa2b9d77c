package ticketing

import (
	"context"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

var termsWeek = AcquireOptions{WaitMax: longWaitMax, Lease: 30 * time.Second}

// loseRound breaks the connection of a long wait's request, as if that had been sent an hour ago.
func loseRound(broker *Broker, round arrival) {
	for _, c := range broker.router.connections {
		s := c.current.Load()
		s.mu.Lock()
		s.exchange.Each(func(r *request) { r.sentAt = r.sentAt.Add(-time.Hour) })
		s.mu.Unlock()
	}
	round.from.Close()
}

func TestWithdrawalOfALongWaitOutlastsItsRound(t *testing.T) {
	_, broker, peers := pair(t)
	requests := arrivals(peers[:]...)
	done := acquire(background, broker, "k", termsWeek)
	first := next(t, requests)
	loseRound(broker, first)
	for _, op := range []wire.Op{wire.Indeterminate, wire.Released} {
		withdrawal := nextWithdrawal(t, requests, first)
		withdrawal.from.reply(wire.Reply{Op: op, ID: withdrawal.ID})
	}
	again := next(t, requests)
	again.from.reply(wire.Reply{Op: wire.Granted, ID: again.ID, Token: 9})
	got := await(t, done)
	expect(t, got.err, nil)
	got.ticket.Abandon()
}

func TestWithdrawalOfACancelledLongWaitMovesToTheBackground(t *testing.T) {
	short := fast
	short.releaseWindow, short.releaseAttempt = 10*time.Millisecond, 10*time.Millisecond
	_, broker, peers := pair(t, withTiming(short))
	requests := arrivals(peers[:]...)
	ctx, cancel := context.WithCancel(background)
	done := acquire(ctx, broker, "k", termsWeek)
	first := next(t, requests)
	loseRound(broker, first)
	nextWithdrawal(t, requests, first)
	cancel()
	expect(t, await(t, done).err, ErrCancelled)
	for deadline := time.Now().Add(testTimeout); broker.backgroundRetries.Load() == 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the withdrawal is still pending")
		}
	}
}

func TestLongWaitEndsWithTheIdenticalSentinel(t *testing.T) {
	for op, want := range map[wire.Op]error{wire.TimedOut: ErrTimeout, wire.Busy: ErrBusy} {
		call := newAcquireCall(background, unconnected(t), []string{"k"}, terms{wait: longWaitMax, isLongWait: true}, time.Now())
		call.timer.Stop()
		call.wasUsable, call.refusal = true, wire.Reply{Op: wire.Refused, Code: wire.NoLeader}
		_, step, _ := call.handleAnswer(background, nil, &request{hasHint: true, reply: wire.Reply{Op: op}})
		if err := call.waitEnded(background); step == finished || err != want {
			t.Errorf("after %c: step %d and error %v", op, step, err)
		}
	}
}
