package ticketing

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"
)

func TestIsRetryableAgreesWithTheVectors(t *testing.T) {
	byName := map[string]error{
		"InvalidInput": ErrInvalidInput, "ClientCapacity": ErrClientCapacity, "Cancelled": ErrCancelled,
		"Closed": ErrClosed, "Timeout": ErrTimeout, "Busy": ErrBusy, "NotConnected": ErrNotConnected,
		"Unauthorized": ErrUnauthorized, "NoLeader": ErrNoLeader, "Rejected": &RejectedError{Code: CodeBadKey},
		"InsufficientLease": ErrInsufficientLease, "HoldRefused": ErrHoldRefused, "LeaseEnded": ErrLeaseEnded,
		"Indeterminate": ErrIndeterminate, "ReleaseUnconfirmed": ErrReleaseUnconfirmed,
	}
	data, err := os.ReadFile("../../vectors/inputs/errors.json")
	expect(t, err, nil)
	var cases []struct {
		Error     string
		Retryable bool
	}
	expect(t, json.Unmarshal(data, &cases), nil)
	if len(cases) != len(byName) {
		t.Errorf("%d cases for %d errors", len(cases), len(byName))
	}
	for _, c := range cases {
		err, ok := byName[c.Error]
		if !ok || IsRetryable(err) != c.Retryable || IsRetryable(fmt.Errorf("wrapped: %w", err)) != c.Retryable {
			t.Errorf("%s (%v): want retryable %v", c.Error, err, c.Retryable)
		}
	}
}

func TestOtherErrorsAreNotRetryableWhateverTheyCarry(t *testing.T) {
	ctx, cancel := context.WithCancelCause(background)
	cancel(ErrTimeout) // As an errgroup does when another of its acquires has failed.
	for _, err := range []error{nil, io.EOF, ErrNotHeld, cancelled(ctx), errors.Join(ErrLeaseEnded, ErrTimeout)} {
		if IsRetryable(err) {
			t.Errorf("%v is retryable", err)
		}
	}
}

func TestErrorsNameTheRemedyAsGoSpellsIt(t *testing.T) {
	_, wait := unconnected(t).Acquire(background, "k", AcquireOptions{Wait: 2 * waitMax, Lease: leaseMin})
	_, key := unconnected(t).Acquire(background, "a b", terms10)
	for name, err := range map[string]error{"WaitMax": wait, "KeyForName": key, "WithPendingLimit": ErrClientCapacity} {
		if !strings.Contains(fmt.Sprint(err), name) {
			t.Errorf("%v does not name %s", err, name)
		}
	}
}

func TestSentinelsStateTheFactAndOneStep(t *testing.T) {
	for err, want := range map[error]string{
		ErrTimeout: "timed out waiting for the lock; ticketing-server locks shows who holds the key",
		ErrUnauthorized: "the server refused the token, or none was given; " +
			"check the token in the URL, and the fingerprint if the URL has one",
		ErrLeaseEnded: "the lease ended before the work did, so another client may have held the key; " +
			"if the work needs more time, ask for a longer lease or hold; " +
			"if a long hold ended early, a renewal failed or an operator freed it, so look for the key in the server's log",
		ErrInsufficientLease: "too little of the lease was left by the time this process could use the lock, as after a pause; " +
			"retry, and ask for a longer lease if it happens again",
	} {
		expectMessage(t, err, "ticketing: "+want)
	}
}

func TestInsufficientLeaseOnlyBlamesABudgetThatWasSet(t *testing.T) {
	for budget, want := range map[time.Duration]string{
		0:           "the lease ran out before this process could use the lock, as after a pause; retry, with a longer lease if this recurs",
		time.Second: "the lock was granted with too little lease left and is being released; ask for a longer lease (0s left, 1s needed)",
	} {
		err := terms{budget: budget}.checkTimeLeft(0)
		expect(t, err, ErrInsufficientLease)
		expectMessage(t, err, "ticketing: "+want)
	}
}
