package main

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// An outcome is what a client has learned from a request. Requests that were refused or timed out
// change nothing and are not in a history. Neither are acquires without an answer: if one took
// effect, it only kept others from the key.
type outcome string

const (
	granted  outcome = "granted"
	released outcome = "released"
	notHeld  outcome = "not-held"
	// A release without a definite answer. It may take effect at any later time, or never.
	maybeReleased outcome = "maybe-released"
)

// A call is one line of a history: CLIENT SENT ANSWERED OUTCOME KEY TOKEN LEASE. The times are
// nanoseconds of one clock. The lease is in seconds, and 0 for a release.
type call struct {
	client         int
	sent, answered time.Duration
	outcome        outcome
	key            string
	token          uint64
	lease          time.Duration
}

const fieldCount = 7

func readHistory(input io.Reader) ([]call, error) {
	var calls []call
	lines := bufio.NewScanner(input)
	for lines.Scan() {
		parsed, err := parseCall(lines.Text())
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", len(calls)+1, err)
		}
		calls = append(calls, parsed)
	}
	return calls, lines.Err()
}

func parseCall(line string) (call, error) {
	fields := strings.Fields(line)
	if len(fields) != fieldCount {
		return call{}, fmt.Errorf("%q is not CLIENT SENT ANSWERED OUTCOME KEY TOKEN LEASE", line)
	}
	var numbers [fieldCount]uint64
	for _, place := range []int{0, 1, 2, 5, 6} {
		var err error
		if numbers[place], err = strconv.ParseUint(fields[place], 10, 64); err != nil {
			return call{}, err
		}
	}
	parsed := call{
		client:   int(numbers[0]),
		sent:     time.Duration(numbers[1]),
		answered: time.Duration(numbers[2]),
		outcome:  outcome(fields[3]),
		key:      fields[4],
		token:    numbers[5],
		lease:    time.Duration(numbers[6]) * time.Second,
	}
	if parsed.answered < parsed.sent {
		return call{}, fmt.Errorf("%q is answered before it is sent", line)
	}
	switch parsed.outcome {
	case granted, released, notHeld:
	case maybeReleased:
		// All that is known: from this moment on, the lock may end.
		parsed.answered = parsed.sent
	default:
		return call{}, fmt.Errorf("unknown outcome %q", parsed.outcome)
	}
	return parsed, nil
}

func (c call) String() string {
	return fmt.Sprintf("%s %s, token %d (%v to %v)", c.key, c.outcome, c.token, c.sent, c.answered)
}

func (c call) operation(input any) porcupine.Operation {
	return porcupine.Operation{ClientId: c.client, Input: input, Call: int64(c.sent), Return: int64(c.answered)}
}
