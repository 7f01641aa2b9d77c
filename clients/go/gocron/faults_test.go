package ticketingcron

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"ticketing.example/ticketing-client"
)

// loseAnswerToRelease returns the server behind a proxy. The proxy passes the first release on, and closes
// the connection when its answer comes. The flag says whether that has happened.
func loseAnswerToRelease(t *testing.T, s *server) (*server, *atomic.Bool) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { listener.Close() })
	var lost atomic.Bool
	relay := func(client net.Conn) {
		defer client.Close()
		upstream, err := net.Dial("tcp", s.address)
		if err != nil {
			return
		}
		go func() { io.Copy(upstream, client); upstream.Close() }()
		for buffer := make([]byte, 4096); ; {
			n, err := upstream.Read(buffer)
			if err != nil || buffer[0] == 'R' && lost.CompareAndSwap(false, true) {
				return
			}
			client.Write(buffer[:n])
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go relay(client)
		}
	}()
	return &server{t: t, address: listener.Addr().String(), admin: s.admin}, &lost
}

// runLocked runs work once under a Locker, and returns what was logged until its lock was released.
func runLocked(t *testing.T, s *server, work func(*ticketing.Ticket)) logLines {
	log, done := make(logLines, 16), make(chan struct{})
	options := Options{Lease: 4 * time.Minute, HoldMax: time.Hour, Logger: slog.New(slog.NewTextHandler(log, nil))}
	locker, err := NewLocker(s.connect(), time.Minute, options)
	check(t, err)
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(locker))
	check(t, err)
	task := locker.Task(jobName, func(_ context.Context, ticket *ticketing.Ticket) error {
		defer close(done)
		work(ticket)
		return nil
	})
	_, err = scheduler.NewJob(gocron.OneTimeJob(gocron.OneTimeJobStartImmediately()), task, gocron.WithName(jobName))
	check(t, err)
	scheduler.Start()
	await(t, done, patience)
	check(t, scheduler.Shutdown())
	return log
}

func TestRepeatedReleaseIsNoLoss(t *testing.T) {
	t.Parallel()
	s, lost := loseAnswerToRelease(t, startServer(t, true))
	if log := runLocked(t, s, func(*ticketing.Ticket) {}); len(log) > 0 {
		t.Errorf("logged %s", <-log)
	}
	if !lost.Load() {
		t.Error("no answer was lost")
	}
}

func TestLockThatWasTakenAwayBeforeItsReleaseIsLogged(t *testing.T) {
	t.Parallel()
	s := startServer(t, true)
	if log := runLocked(t, s, s.takeAway); len(log) != 1 {
		t.Errorf("%d lines were logged", len(log))
	}
}

func TestJobsBeyondThePendingLimitWaitTheirTurn(t *testing.T) {
	t.Parallel()
	const jobs = 20
	broker, err := ticketing.Open(startServer(t, true).address, ticketing.WithPendingLimit(2))
	check(t, err)
	defer broker.Close()
	locker, err := NewLocker(broker, time.Minute, Options{HoldMax: time.Hour})
	check(t, err)
	h := host{ends: make(chan error, jobs)}
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(locker), gocron.WithMonitor(h))
	check(t, err)
	defer scheduler.Shutdown()
	for i := range jobs {
		task := gocron.NewTask(func() { h.ends <- nil })
		_, err = scheduler.NewJob(gocron.OneTimeJob(gocron.OneTimeJobStartImmediately()), task, gocron.WithName(fmt.Sprint(i)))
		check(t, err)
	}
	scheduler.Start()
	for range jobs {
		check(t, await(t, h.ends, patience))
	}
}

func TestLeadershipThatEndsDuringItsElectionBeginsNoJob(t *testing.T) {
	t.Parallel()
	const hold = time.Second
	slow := ticketing.Listener{Released: func([]string, error, time.Duration) { time.Sleep(hold) }}
	broker, err := ticketing.Open(startServer(t, true).address, ticketing.WithListener(slow))
	check(t, err)
	defer broker.Close()
	elector, err := NewElector(broker, "leader", Options{Lease: hold, HoldMax: hold})
	check(t, err)
	if err = elector.IsLeader(context.Background()); !errors.Is(err, ticketing.ErrInsufficientLease) {
		t.Fatalf("IsLeader returned %v", err)
	}
}

func TestLockThatEndsWhileItsMarkerIsAcquiredBeginsNoJob(t *testing.T) {
	t.Parallel()
	const hold = time.Second
	slow := ticketing.Listener{Acquired: func(keys []string, _ time.Duration) {
		if strings.HasSuffix(keys[0], markerSuffix) {
			time.Sleep(hold)
		}
	}}
	broker, err := ticketing.Open(startServer(t, true).address, ticketing.WithListener(slow))
	check(t, err)
	defer broker.Close()
	locker, err := NewLocker(broker, time.Minute, Options{Lease: hold, HoldMax: hold})
	check(t, err)

	if _, err = locker.Lock(context.Background(), jobName); !errors.Is(err, ticketing.ErrInsufficientLease) {
		t.Fatalf("Lock returned %v", err)
	}
}

func TestLockThatEndsBeforeItsTaskBeginsNoWork(t *testing.T) {
	t.Parallel()
	ended := ticketing.FakeTicket(ticketing.FakeGrant{Lease: -time.Second})

	err := run(context.Background(), &held{ticket: ended}, func(context.Context, *ticketing.Ticket) error {
		t.Error("the work has begun")
		return nil
	})
	if !errors.Is(err, ticketing.ErrLeaseEnded) {
		t.Fatalf("the task returned %v", err)
	}
}
