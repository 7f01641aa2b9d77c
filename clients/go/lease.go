package ticketing

import (
	"sync/atomic"
	"time"
)

// lease is the time for which a holder may rely on its lock.
type lease struct {
	from   time.Time // The lock was granted after it. It has a reading of both clocks.
	length time.Duration
	lost   atomic.Int64 // Nanoseconds for which the machine has been suspended since then.
}

func readClocks() (monotonic, wall time.Time) {
	now := time.Now()
	return now, now.Round(0)
}

// end returns the end on the monotonic clock. That clock stands still while the machine is suspended,
// and the server's does not. So the end can move earlier, but never later.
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
