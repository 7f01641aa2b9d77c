package ticketing

import (
	"log/slog"
	"time"
)

// The clock of a testing/synctest bubble advances only while no goroutine of the bubble waits for a
// socket, and the runtime ends a program that uses a channel of the bubble from outside.

const fakeTimeRemedy = "test with a fake ticketing.Acquirer and ticketing.FakeTicket, or without synctest"

// isFakeTime returns whether time.Now was called in a bubble, where it gives no monotonic reading.
func isFakeTime(now time.Time) bool { return now == now.Round(0) }

// warnOfFakeTime is for a new broker. Calls that need no timer work in its bubble, so it is not refused.
func warnOfFakeTime(now time.Time) {
	if isFakeTime(now) {
		slog.Warn("ticketing: a broker stops the clock of its testing/synctest bubble while it is connected, " +
			"so time.Sleep hangs and no lease is renewed; " + fakeTimeRemedy)
	}
}

// checkSameClock refuses a call from a bubble to a broker that was opened outside.
func checkSameClock(opened, now time.Time) error {
	if isFakeTime(now) && !isFakeTime(opened) {
		return invalidf("the call is in a testing/synctest bubble, and its broker is not; %s", fakeTimeRemedy)
	}
	return nil
}
