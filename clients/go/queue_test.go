package ticketing

import (
	"fmt"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
	"ticketing.example/ticketing-client/internal/wire/wiretest"
)

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); !condition(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("never happened: %s", what)
		}
	}
}

func (p *peer) read() wiretest.Request {
	p.t.Helper()
	request, err := wiretest.ReadRequest(p)
	if err != nil {
		p.t.Fatal(err)
	}
	return request
}

func TestHintHasTheBytesOfTheProtocol(t *testing.T) {
	hint := wire.Hint(1_000_000, 4_500_000)
	frame := hint.Append(nil, 1)
	if got := fmt.Sprintf("%x", frame); got != "520019"+"0000000000000001"+"00000000000f4240"+"20"+"000000000044aa20" || len(frame) != wire.HintSizeBytes {
		t.Error(got)
	}
}

func TestHintClock(t *testing.T) {
	now := time.Now()
	clock, later := hintClock{origin: now}, now.Add(time.Millisecond)
	if got := fmt.Sprint(clock.take(now), clock.take(now), clock.read(now), clock.read(later), clock.take(later)); got != "1 2 2 1000 1000" {
		t.Error(got)
	}
}

func TestWaitQueueIsOrderedByBeginning(t *testing.T) {
	var q waitQueue
	now := time.Now()
	third, first, second := q.join(now.Add(2)), q.join(now), q.join(now.Add(1))
	q.leave(second)
	if !q.isFirst(first) {
		t.Fatal("the earliest call is not the first")
	}
	q.leave(first)
	await(t, third.woken)
	if q.leave(third); !q.isEmpty() {
		t.Fatal("the queue is not empty")
	}
}

func TestNewCallDoesNotOvertakeAQueuedOne(t *testing.T) {
	_, broker, peers := pair(t)
	requests := arrivals(peers[:]...)
	waiting := &broker.router.waiting

	// This waiter stands for a call whose goroutine hasn't run since a connection became usable.
	earlier := waiting.join(time.Now())
	acquire(background, broker, "new", terms10)
	eventually(t, "the new call is queued or sent", func() bool { return waiting.length.Load() == 2 || len(requests) > 0 })
	if len(requests) > 0 {
		t.Fatal("the new call was sent first")
	}

	waiting.leave(earlier)
	if request := next(t, requests); request.Keys[0] != "new" {
		t.Errorf("sent %+v, want the new call", request.Request)
	}
}
