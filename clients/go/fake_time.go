package ticketing

import (
	"log/slog"
	"time"
)

// A real broker doesn't work well with testing/synctest. A bubble's clock cannot advance while one of its
// goroutines is waiting for a socket, and using a bubble's channel from outside crashes the program.

const fakeTimeRemedy = "test with a fake ticketing.Acquirer and ticketing.FakeTicket, or without synctest"

// isFakeTime reports whether now was read in a synctest bubble, where time.Now has no monotonic reading.
func isFakeTime(now time.Time) bool { return now == now.Round(0) }

// warnOfFakeTime logs a warning if a broker is being created in a synctest bubble. This is not an error, because
// calls that need no timer still work there.
func warnOfFakeTime(now time.Time) {
	if isFakeTime(now) {
		slog.Warn("ticketing: a broker stops the clock of its testing/synctest bubble while it is connected, " +
			"so time.Sleep hangs and no lease is renewed; " + fakeTimeRemedy)
	}
}

// checkSameClock returns an error if code in a synctest bubble calls a broker that was opened outside it.
func checkSameClock(opened, now time.Time) error {
	if isFakeTime(now) && !isFakeTime(opened) {
		return invalidf("the call is in a testing/synctest bubble, and its broker is not; %s", fakeTimeRemedy)
	}
	return nil
}
