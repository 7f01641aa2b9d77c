package ticketing

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

// waitQueue has the acquires that wait for a usable connection, in the order in which they began. Only the
// first may send. When it leaves, the next one is woken.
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
	// Those before it move up, because it is mostly the first or one of the first.
	copy(q.waiters[1:], q.waiters[:slices.Index(q.waiters, w)])
	q.waiters[0], q.waiters = nil, q.waiters[1:]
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

// hintClock gives the times of queue position hints, by which an acquire that is sent again keeps its place in the
// server's queue: microseconds on the monotonic clock.
type hintClock struct {
	origin time.Time
	last   atomic.Uint64
}

// take returns the time of a first sending. No two calls get the same, and none gets 0.
func (c *hintClock) take(now time.Time) uint64 {
	micros := uint64(now.Sub(c.origin).Microseconds())
	for {
		last := c.last.Load()
		if next := max(last+1, micros); c.last.CompareAndSwap(last, next) {
			return next
		}
	}
}

// read returns the time of a hint, which is before no first sending.
func (c *hintClock) read(now time.Time) uint64 {
	return max(c.last.Load(), uint64(now.Sub(c.origin).Microseconds()))
}
