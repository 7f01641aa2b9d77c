package ticketing

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

// waitQueue holds the acquires that are waiting for a usable connection, oldest first. Only the first waiter may
// send its request. When it leaves the queue, the next one is woken.
type waitQueue struct {
	length  atomic.Int32
	mu      sync.Mutex
	waiters []*waiter
}

type waiter struct {
	began time.Time
	woken chan struct{}
}

func (q *waitQueue) isEmpty() bool { return q.length.Load() == 0 }

func (q *waitQueue) join(began time.Time) *waiter {
	w := &waiter{began, make(chan struct{}, 1)}

	q.mu.Lock()
	defer q.mu.Unlock()

	place := sort.Search(len(q.waiters), func(i int) bool { return q.waiters[i].began.After(began) })
	q.waiters = slices.Insert(q.waiters, place, w)
	q.length.Add(1)
	return w
}

func (q *waitQueue) isFirst(w *waiter) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.waiters[0] == w
}

func (q *waitQueue) leave(w *waiter) {
	q.mu.Lock()
	// Close the gap by shifting the waiters ahead of w. That is cheap, because w is usually near the front.
	copy(q.waiters[1:], q.waiters[:slices.Index(q.waiters, w)])
	q.waiters[0] = nil
	q.waiters = q.waiters[1:]
	q.length.Add(-1)
	q.mu.Unlock()

	q.wakeFirst()
}

func (q *waitQueue) wakeFirst() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiters) > 0 {
		select {
		case q.waiters[0].woken <- struct{}{}:
		default:
		}
	}
}

// hintClock provides the timestamps for queue position hints, which let a resent acquire keep its place in the
// server's queue. It counts microseconds since origin on the monotonic clock.
type hintClock struct {
	origin time.Time
	last   atomic.Uint64
}

// take returns a unique, nonzero timestamp for an acquire that is being sent for the first time.
func (c *hintClock) take(now time.Time) uint64 {
	micros := uint64(now.Sub(c.origin).Microseconds())
	for {
		last := c.last.Load()
		if next := max(last+1, micros); c.last.CompareAndSwap(last, next) {
			return next
		}
	}
}

// read returns the current timestamp, which is at least as high as any that take has returned.
func (c *hintClock) read(now time.Time) uint64 {
	return max(c.last.Load(), uint64(now.Sub(c.origin).Microseconds()))
}
