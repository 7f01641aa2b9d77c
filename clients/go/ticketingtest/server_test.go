//go:build unix

package ticketingtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"ticketing.example/ticketing-client"
)

const standInURL = "ticketing://s3cr3t-0123456789@127.0.0.1:1"

var (
	background = context.Background()
	times      = ticketing.AcquireOptions{Wait: 5 * time.Second, Lease: 30 * time.Second}
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// standIn writes a script in the place of the server, which notes its process id. These tests run one by
// one, because a fork would inherit the open file and make it busy.
func standIn(t *testing.T, script string) string {
	program := filepath.Join(t.TempDir(), "server")
	check(t, os.WriteFile(program, []byte("#!/bin/sh\necho $$ >\"$0.pid\"\n"+script+"\n"), 0o755))
	return program
}

func expectEnded(t *testing.T, program string) {
	t.Helper()
	text, err := os.ReadFile(program + ".pid")
	check(t, err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	check(t, err)
	if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("process %d is left: %v", pid, err)
	}
}

func TestTheSameProgramWorksEverywhereAndNothingIsLeft(t *testing.T) {
	for scheme, options := range map[string][]Option{"ticketing": nil, "ticketings": {WithNodes(3), WithTLS()}} {
		program := standIn(t, `exec ticketing-server "$@"`)
		t.Run(scheme, func(t *testing.T) {
			server := Start(t, append(options, WithProgram(program))...)
			t.Setenv("TICKETING_URL", server.URL())

			broker, err := ticketing.FromEnv()
			check(t, err)
			defer broker.Close()
			ticket, err := broker.Acquire(background, "order-1234", times)
			check(t, err)

			_, isCluster := ticket.Domain().Fingerprint()
			if ticket.Token() == 0 || isCluster != (options != nil) || !strings.HasPrefix(server.URL(), scheme+"://") {
				t.Errorf("%v from %s", ticket, server.URL())
			}
			check(t, ticket.Release(background))
		})
		expectEnded(t, program)
	}
}

func TestLongHoldsAndClose(t *testing.T) {
	server := Start(t, WithLongHolds())
	broker := server.Broker(t)
	ticket, err := broker.Acquire(background, "import", ticketing.AcquireOptions{Lease: times.Lease, HoldMax: time.Hour})
	check(t, err)
	check(t, ticket.Release(background))
	server.Close()
	if _, err := broker.Acquire(background, "import", times); !errors.Is(err, ticketing.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
	if failure := failureOf(t, func(t testing.TB) { server.Broker(t) }); !strings.Contains(failure, "closed") {
		t.Errorf("a broker after Close: %q", failure)
	}
}

// recorder notes why a test would fail.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatal(values ...any) {
	r.failure = fmt.Sprint(values...)
	runtime.Goexit()
}

func failureOf(t *testing.T, test func(testing.TB)) string {
	r, done := &recorder{TB: t}, make(chan struct{})
	go func() {
		defer close(done)
		test(r)
	}()
	<-done
	return r.failure
}

func TestAStartThatFailsSaysWhy(t *testing.T) {
	expect := func(says string, options ...Option) {
		t.Helper()
		failure := failureOf(t, func(t testing.TB) { Start(t, options...) })
		if !strings.Contains(failure, says) || strings.Contains(failure, "s3cr3t") {
			t.Errorf("want %q in %q", says, failure)
		}
	}
	expect("3 or 5", WithNodes(2))
	expect("(exit status 2); its standard error:\nno such command", WithProgram(standIn(t, "echo no such command >&2; exit 2")))
	other := standIn(t, "echo "+standInURL+"; exec sleep 60")
	expect("another first line", WithProgram(other))
	expectEnded(t, other)
	expect("not ready after 10ms", WithProgram(standIn(t, "exec sleep 60")), func(s *settings) { s.startMax = 10 * time.Millisecond })
	t.Setenv("PATH", t.TempDir())
	expect("cargo install --locked --path crates/server")
}

func TestLaterOutputDoesNotBlockAndAServerThatDoesNotEndIsKilled(t *testing.T) {
	const flood = "head -c 1000000 /dev/zero"
	program := standIn(t, "trap '' TERM; echo "+urlPrefix+standInURL+"; "+flood+"; "+flood+` >&2; touch "$0.done"; exec sleep 600`)
	server := Start(t, WithProgram(program), func(s *settings) { s.stopMax = 10 * time.Millisecond })
	for limit := time.Now().Add(startMax); ; time.Sleep(5 * time.Millisecond) {
		if _, err := os.Stat(program + ".done"); err == nil {
			break
		} else if time.Now().After(limit) {
			t.Fatal("the server is blocked")
		}
	}
	server.Close()
	expectEnded(t, program)
}

func TestTheEndOfTheInputStopsAServerThatShowsNoToken(t *testing.T) {
	program := standIn(t, "trap '' TERM; printf '"+urlPrefix+standInURL+`\r\n'; read -r _; touch "$0.done"`)
	server := Start(t, WithProgram(program))
	if shown := fmt.Sprintf("%v %+[1]v %#[1]v", server); server.URL() != standInURL || strings.Contains(shown, "s3cr3t") {
		t.Errorf("%q, shown as %s", server.URL(), shown)
	}
	server.Close()
	_, err := os.Stat(program + ".done")
	check(t, err)
}
