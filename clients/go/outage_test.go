package ticketing

import (
	"log"
	"runtime"
	"strings"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

type writerFunc func(line string)

func (f writerFunc) Write(line []byte) (int, error) {
	f(string(line))
	return len(line), nil
}

// captureWarnings returns the warnings of long waits. The log's writer calls then after each.
func captureWarnings(t *testing.T, then func()) <-chan string {
	lines, before := make(chan string, 1024), log.Writer()
	t.Cleanup(func() { log.SetOutput(before) })
	log.SetOutput(writerFunc(func(line string) {
		if strings.Contains(line, "WARN ticketing: still waiting for ") {
			lines <- line
			then()
		}
	}))
	return lines
}

func expectWarning(t *testing.T, lines <-chan string, parts ...string) {
	t.Helper()
	line := await(t, lines)
	for _, part := range parts {
		if !strings.Contains(line, part) || strings.Count(line, "\n") != 1 {
			t.Errorf("got the warning %q, want one line with %q", line, part)
		}
	}
}

// warnsAtOnce is a timing in which every comparison finds an outage.
func warnsAtOnce(pause time.Duration) Option {
	short := fast
	short.tokenCheck, short.outage, short.warningPause = time.Millisecond, 0, pause
	return withTiming(short)
}

func refuseNext(t *testing.T, requests <-chan arrival) {
	t.Helper()
	request := next(t, requests)
	request.from.reply(wire.Reply{Op: wire.Refused, ID: request.ID, Code: wire.NotActive})
}

func TestLongWaitKeepsWarningWhileItWithdraws(t *testing.T) {
	lines := captureWarnings(t, func() {})
	broker, peer := leader(t, warnsAtOnce(50*time.Millisecond))
	acquire(background, broker, "k", termsWeek)
	peer.read()
	peer.Close()
	for range []int{1, 2} {
		expectWarning(t, lines, "the leader (slot 1) at "+peer.LocalAddr().String()+" cannot be reached")
	}
}

func TestWarningCountsFromTheLastTakenRequestAndComesOnceAMinute(t *testing.T) {
	lines := captureWarnings(t, func() {})
	_, broker, _ := pair(t, withTiming(timingDefault))
	began := time.Now()
	at := func(seconds time.Duration) time.Time { return began.Add(seconds * time.Second) }
	watch := outageWatch{broker: broker, key: "k", since: began, deadline: at(300)}
	for _, step := range []struct {
		sent, answered time.Duration
		op             wire.Op
		warning        string
	}{
		{9, 9, wire.Refused, ""},
		{20, 20, wire.TimedOut, ""},
		{29, 31, wire.Refused, ""},
		{40, 41, wire.Refused, "for 10 s: no server grants locks now"},
		{100, 100, wire.Busy, ""},
		{101, 101, wire.Busy, "for 70 s: the server is at capacity"},
		{300, 300, wire.Busy, ""},
	} {
		watch.answered(&request{sentAt: at(step.sent), reply: wire.Reply{Op: step.op}}, at(step.answered))
		eventually(t, "no warning is being written", func() bool { return warnerCount() == 0 })
		if step.warning != "" {
			expectWarning(t, lines, step.warning)
		} else if len(lines) > 0 {
			t.Errorf("after %d s: %s", step.answered, <-lines)
		}
	}
}

// warnerCount returns how many goroutines an outageWatch has started that have not ended.
func warnerCount() int {
	stacks := make([]byte, 1<<20)
	return strings.Count(string(stacks[:runtime.Stack(stacks, true)]), "(*outageWatch).check in goroutine")
}

func TestBlockedLogDelaysNoGrantAndNoRenewal(t *testing.T) {
	blocked := make(chan struct{})
	defer close(blocked)
	lines := captureWarnings(t, func() { <-blocked })
	_, broker, peers := pair(t, warnsAtOnce(0))
	requests := arrivals(peers[:]...)
	done := acquire(background, broker, "k", AcquireOptions{WaitMax: time.Hour, Lease: 3 * time.Second, HoldMax: time.Hour})
	for range []int{1, 2, 3} {
		refuseNext(t, requests)
	}
	await(t, lines)
	for _, op := range []wire.Op{wire.Granted, wire.ReleasedSet, wire.ReleasedSet} { // The grant and two renewals.
		request := next(t, requests)
		request.from.reply(wire.Reply{Op: op, ID: request.ID, Token: 7})
	}
	got := await(t, done)
	expect(t, got.err, nil)
	got.ticket.Abandon()
	if count := warnerCount(); count != 1 {
		t.Errorf("%d goroutines wait for the log", count)
	}
}

func TestPanicOfTheLogEndsNeitherTheCallNorTheWarnings(t *testing.T) {
	lines := captureWarnings(t, func() { panic("a fault of the log") })
	_, broker, peers := pair(t, warnsAtOnce(0))
	requests := arrivals(peers[:]...)
	done := acquire(background, broker, "k", termsWeek)
	for range []int{1, 2} {
		refuseNext(t, requests)
		await(t, lines)
		eventually(t, "the warning ends", func() bool { return warnerCount() == 0 })
	}
	request := next(t, requests)
	request.from.reply(wire.Reply{Op: wire.Granted, ID: request.ID, Token: 7})
	got := await(t, done)
	expect(t, got.err, nil)
	got.ticket.Abandon()
}
