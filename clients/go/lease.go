package ticketing

import (
	"sync/atomic"
	"time"
)

// lease is the time for which a holder may rely on its lock.
type lease struct {
	from   time.Time // A lower bound for the lease's start, with both a monotonic and a wall clock reading.
	length time.Duration
	lost   atomic.Int64 // How many nanoseconds of the lease the machine has spent suspended.
}

func readClocks() (monotonic, wall time.Time) {
	now := time.Now()
	return now, now.Round(0)
}

// end returns when the lease ends on the monotonic clock. That clock may stop while the machine is suspended, so
// end deducts any time that only the wall clock has counted. The deduction doesn't shrink if the wall clock is
// set back later.
func (l *lease) end(monotonic, wall time.Time) time.Time {
	unseen := wall.Sub(l.from) - monotonic.Sub(l.from)
	for {
		lost := l.lost.Load()
		if unseen <= max(suspensionMin, time.Duration(lost)) {
			return l.from.Add(l.length - time.Duration(lost))
		}
		l.lost.CompareAndSwap(lost, int64(unseen))
	}
}
