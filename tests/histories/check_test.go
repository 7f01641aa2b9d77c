package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// history reads lines whose times are in milliseconds.
func history(t *testing.T, lines ...string) []call {
	t.Helper()
	calls, err := readHistory(strings.NewReader(strings.Join(lines, "\n")))
	if err != nil {
		t.Fatal(err)
	}
	for index := range calls {
		calls[index].sent *= time.Millisecond
		calls[index].answered *= time.Millisecond
	}
	return calls
}

// brokenRule returns the rule that the calls violate, or nothing.
func brokenRule(t *testing.T, calls []call, grantCountMax int) string {
	t.Helper()
	err := check(slices.Clone(calls), grantCountMax)
	if found, ok := errors.AsType[*violation](err); ok {
		return found.rule
	}
	if err != nil {
		t.Fatal(err)
	}
	return ""
}

func TestShortHistories(t *testing.T) {
	const first = "0 0 10 granted a 5 2"
	for _, example := range []struct {
		name, rule string
		then       []string
	}{
		{"a waiter is answered before the release", "", []string{"0 20 40 released a 5 0", "1 5 30 granted a 6 2"}},
		{"a lease ends", "", []string{"1 20 2000 granted a 6 2", "0 2010 2020 not-held a 5 0"}},
		{"a lease ends late", "", []string{"0 9000 9010 released a 5 0"}},
		{"an unanswered release works", "", []string{"0 20 30 maybe-released a 5 0", "1 90 99 granted a 6 2"}},
		{"an unanswered release fails", "", []string{"0 20 30 maybe-released a 5 0", "0 40 50 released a 5 0"}},
		{"concurrent grants have any order", "", []string{"1 5 20 granted b 4 2"}},

		{"two holders", "a lock", []string{"1 20 1999 granted a 6 2"}},
		{"a grant before the release", "a lock", []string{"1 5 19 granted a 6 2", "0 20 30 released a 5 0"}},
		{"a grant before an unanswered release", "a lock", []string{"1 5 19 granted a 6 2", "0 20 30 maybe-released a 5 0"}},
		{"a waiter's lease counts from its request", "a lock",
			[]string{"1 5 1010 granted a 6 2", "0 1000 1010 released a 5 0", "2 5 2500 granted a 7 2"}},
		{"a falling token", "a lock", []string{"0 20 30 released a 5 0", "1 40 50 granted a 4 2"}},
		{"a repeated token", "a lock", []string{"0 20 30 released a 5 0", "1 40 50 granted a 5 2"}},
		{"a falling token of another key", "growing tokens", []string{"1 20 30 granted b 4 2"}},
		{"a repeated token of another key", "growing tokens", []string{"1 5 30 granted b 5 2"}},
		{"a stale token releases", "a lock", []string{"1 20 2300 granted a 6 2", "0 2400 2410 released a 5 0"}},
		{"a token releases twice", "a lock", []string{"0 20 30 released a 5 0", "0 40 50 released a 5 0"}},
		{"a token that was never granted releases", "a lock", []string{"0 20 30 released a 9 0"}},
		{"a lost lock", "a lock", []string{"0 20 1999 not-held a 5 0"}},
		{"a lock that comes back", "a lock", []string{"0 2300 2310 not-held a 5 0", "0 2320 2330 released a 5 0"}},
	} {
		t.Run(example.name, func(t *testing.T) {
			calls := history(t, append([]string{first}, example.then...)...)
			if rule := brokenRule(t, calls, pieceGrantCountMax); rule != example.rule {
				t.Errorf("the broken rule is %q, not %q", rule, example.rule)
			}
		})
	}
}

// Each error is planted at every place of a history of several pieces, so also at their seams.
func TestErrorsAreFoundInEveryPiece(t *testing.T) {
	const turnCount, grantCountMax = 20, 3
	var lines []string
	for turn := range turnCount {
		at, token := 100*turn, 100+10*turn
		lines = append(lines,
			fmt.Sprintf("0 %d %d granted a %d 9", at, at+10, token),
			fmt.Sprintf("0 %d %d released a %d 0", at+20, at+30, token),
			fmt.Sprintf("1 %d %d granted own-%d %d 9", at+40, at+50, turn, token+1))
	}
	valid := history(t, lines...)
	if rule := brokenRule(t, valid, grantCountMax); rule != "" {
		t.Fatalf("the valid history breaks %q", rule)
	}
	// Each gets the calls from the beginning of a turn.
	for name, plant := range map[string]func(calls []call){
		"two holders":            func(c []call) { c[3].sent, c[3].answered = c[0].sent+1, c[1].sent-1 },
		"a lost lock":            func(c []call) { c[1].outcome = notHeld },
		"a stale token releases": func(c []call) { c[4].token, c[1].outcome = c[1].token, maybeReleased },
		"a falling token":        func(c []call) { c[2].token -= 2 },
		"a token from the past":  func(c []call) { c[2].token = 1 },
		"a repeated token":       func(c []call) { c[2].token = c[3].token },
		"a late repeated token":  func(c []call) { c[2].token, c[2].answered = valid[len(valid)-1].token, time.Hour },
	} {
		for turn := range turnCount - 1 {
			calls := slices.Clone(valid)
			plant(calls[3*turn:])
			if brokenRule(t, calls, grantCountMax) == "" {
				t.Errorf("%s in turn %d is not found", name, turn)
			}
		}
	}
}

func TestAViolationIsNamedAndDrawn(t *testing.T) {
	path := filepath.Join(t.TempDir(), "history")
	if err := os.WriteFile(path, []byte("0 0 10 granted a 5 2\n1 20 30 granted a 6 2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := checkFile(path); err == nil || !strings.Contains(err.Error(), "a granted, token 6") {
		t.Errorf("the error is %v", err)
	}
	if _, err := os.Stat(path + ".html"); err != nil {
		t.Error(err)
	}
}

func TestInvalidAndEmptyHistoriesFail(t *testing.T) {
	for _, line := range []string{"0 0 10 granted a 5", "0 0 x granted a 5 2", "0 9 8 granted a 5 2", "0 0 1 taken a 5 2"} {
		if _, err := readHistory(strings.NewReader(line)); err == nil {
			t.Errorf("%q is accepted", line)
		}
	}
	if check(nil, pieceGrantCountMax) == nil {
		t.Error("an empty history passes")
	}
}
