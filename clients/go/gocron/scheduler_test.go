package ticketingcron

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"ticketing.example/ticketing-client"
)

const (
	// patience limits the wait for what must happen.
	patience = 20 * time.Second
	jobName  = "daily report"
)

var background = context.Background()

type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// host is a scheduler with a broker of its own.
type host struct {
	ends chan error // How each run has ended.
	log  logLines
}

// setup returns the option for a scheduler and the task for its job.
type setup func(*testing.T, *ticketing.Broker, Options, Work) (gocron.SchedulerOption, gocron.Task)

var adapters = map[string]setup{
	"Locker": func(t *testing.T, b *ticketing.Broker, o Options, work Work) (gocron.SchedulerOption, gocron.Task) {
		locker, err := NewLocker(b, 10*time.Second, o)
		check(t, err)
		return gocron.WithDistributedLocker(locker), locker.Task(jobName, work)
	},
	"Elector": func(t *testing.T, b *ticketing.Broker, o Options, work Work) (gocron.SchedulerOption, gocron.Task) {
		elector, err := NewElector(b, jobName, o)
		check(t, err)
		return gocron.WithDistributedElector(elector), elector.Task(work)
	},
}

// startHost runs the job once, at once.
func startHost(t *testing.T, s *server, adapter setup, work Work) host {
	h := host{make(chan error, 1), make(logLines, 16)}
	options := Options{Lease: 3 * time.Second, HoldMax: time.Hour, Logger: slog.New(slog.NewTextHandler(h.log, nil))}
	option, task := adapter(t, s.connect(), options, work)
	scheduler, err := gocron.NewScheduler(option, gocron.WithMonitor(h))
	check(t, err)
	t.Cleanup(func() { check(t, scheduler.Shutdown()) })
	_, err = scheduler.NewJob(gocron.OneTimeJob(gocron.OneTimeJobStartImmediately()), task, gocron.WithName(jobName),
		gocron.WithEventListeners(
			gocron.AfterJobRuns(func(uuid.UUID, string) { h.ends <- nil }),
			gocron.AfterJobRunsWithError(func(_ uuid.UUID, _ string, err error) { h.ends <- err }),
		))
	check(t, err)
	scheduler.Start()
	return h
}

var errSkipped = errors.New("skipped")

func (h host) IncrementJob(_ uuid.UUID, _ string, _ []string, status gocron.JobStatus) {
	if status == gocron.Skip {
		h.ends <- errSkipped
	}
}

func (host) RecordJobTiming(time.Time, time.Time, uuid.UUID, string, []string) {}

func expect(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got error %v, want %v", err, want)
	}
}

func eachAdapter(t *testing.T, test func(*testing.T, setup)) {
	t.Parallel()
	for name, adapter := range adapters {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, adapter)
		})
	}
}

func threeHosts(t *testing.T, adapter setup, length time.Duration) {
	s := startServer(t, true)
	work := func(ctx context.Context, _ *ticketing.Ticket) error {
		select {
		case <-time.After(length):
		case <-ctx.Done():
		}
		return context.Cause(ctx)
	}
	first := startHost(t, s, adapter, work)
	for range 2 {
		time.Sleep(2 * time.Second)
		late := startHost(t, s, adapter, work)
		expect(t, await(t, late.ends, patience), errSkipped)
		if len(late.log) > 0 {
			t.Errorf("a taken lock was logged: %s", <-late.log)
		}
	}
	check(t, await(t, first.ends, length+patience))
}

func TestThreeHostsRunAnInstantJobOnce(t *testing.T) {
	eachAdapter(t, func(t *testing.T, adapter setup) { threeHosts(t, adapter, 0) })
}

func TestThreeHostsRunAJobLongerThanTheLeaseOnce(t *testing.T) {
	length, err := time.ParseDuration(cmp.Or(os.Getenv("TICKETING_TEST_JOB_SECONDS"), "5") + "s")
	check(t, err)
	eachAdapter(t, func(t *testing.T, adapter setup) { threeHosts(t, adapter, length) })
}

func TestLostHoldEndsTheJobAndIsLogged(t *testing.T) {
	eachAdapter(t, func(t *testing.T, adapter setup) {
		s := startServer(t, true)
		tickets := make(chan *ticketing.Ticket, 1)
		h := startHost(t, s, adapter, func(ctx context.Context, ticket *ticketing.Ticket) error {
			tickets <- ticket
			<-ctx.Done()
			return nil
		})
		ticket := await(t, tickets, patience)
		s.takeAway(ticket)
		expect(t, await(t, h.ends, patience), ticketing.ErrLeaseEnded)
		want := fmt.Sprintf("key=daily%%20report token=%d", ticket.Token())
		if line := await(t, h.log, patience); !strings.Contains(line, want) || !strings.Contains(line, "ERROR") {
			t.Errorf("logged %s", line)
		}
	})
}

func TestDefaultServerSkipsTheJobAndNamesTheSetting(t *testing.T) {
	eachAdapter(t, func(t *testing.T, adapter setup) {
		h := startHost(t, startServer(t, false), adapter, func(context.Context, *ticketing.Ticket) error { return nil })
		expect(t, await(t, h.ends, patience), errSkipped)
		if line := await(t, h.log, patience); !strings.Contains(line, "TICKETING_LONG_HOLDS") {
			t.Errorf("logged %s", line)
		}
	})
}

func TestRefusalIsNotATakenLock(t *testing.T) {
	t.Parallel()
	locker, err := NewLocker(startServer(t, false).connect(), time.Second, Options{HoldMax: time.Hour})
	check(t, err)
	_, err = locker.Lock(background, jobName)
	expect(t, err, ticketing.ErrHoldRefused)
}

func TestUnlockWithAnEndedContextLeavesOnlyTheMarker(t *testing.T) {
	t.Parallel()
	broker := startServer(t, true).connect()
	for _, holdMin := range []time.Duration{2 * time.Second, time.Hour} {
		name := holdMin.String()
		locker, err := NewLocker(broker, holdMin, Options{HoldMax: time.Hour})
		check(t, err)
		ctx, cancel := context.WithCancel(background)
		lock, err := locker.Lock(ctx, name)
		cancel()
		check(t, err)
		check(t, lock.Unlock(ctx))
		_, err = locker.Lock(background, name)
		expect(t, err, ErrTaken)
		ticket, err := broker.Acquire(background, name, ticketing.AcquireOptions{Lease: time.Second})
		check(t, err)
		check(t, ticket.Release(background))
	}
	marker, err := broker.Acquire(background, "2s#min", ticketing.AcquireOptions{Wait: 5 * time.Second, Lease: 5 * time.Second})
	check(t, err)
	marker.Abandon()
}

func TestLeadershipEndsAtItsBoundAndWithClose(t *testing.T) {
	t.Parallel()
	s := startServer(t, true)
	log := make(logLines, 16)
	options := Options{Lease: 2 * time.Second, HoldMax: 2 * time.Second, Logger: slog.New(slog.NewTextHandler(log, nil))}
	one, err := NewElector(s.connect(), jobName, options)
	check(t, err)
	other, err := NewElector(s.connect(), jobName, options)
	check(t, err)
	check(t, one.IsLeader(background))
	token := one.lock.ticket.Token()
	await(t, log, patience)
	check(t, one.IsLeader(background))
	if one.lock.ticket.Token() <= token {
		t.Error("the leadership has outlived its bound")
	}
	expect(t, other.IsLeader(background), ErrTaken)
	check(t, one.Close())
	expect(t, one.IsLeader(background), ticketing.ErrClosed)
	check(t, other.IsLeader(background))
}

func TestInvalidTimesAreRefusedAtOnce(t *testing.T) {
	t.Parallel()
	broker := startServer(t, true).connect()
	for _, options := range []Options{{}, {HoldMax: 29 * time.Second}, {HoldMax: time.Hour, Lease: 251 * time.Second}} {
		_, err := NewElector(broker, jobName, options)
		expect(t, err, ticketing.ErrInvalidInput)
	}
	for _, holdMin := range []time.Duration{0, 1500 * time.Millisecond, holdMaxMax + time.Second} {
		_, err := NewLocker(broker, holdMin, Options{HoldMax: time.Hour})
		expect(t, err, ticketing.ErrInvalidInput)
	}
}

func startElector(t *testing.T, s *server, holdMax time.Duration) (*Elector, logLines) {
	log := make(logLines, 16)
	options := Options{Lease: holdMax, HoldMax: holdMax, Logger: slog.New(slog.NewTextHandler(log, nil))}
	elector, err := NewElector(s.connect(), jobName, options)
	check(t, err)
	return elector, log
}

// schedule returns a job that runs only with RunNow, and how its runs end.
func schedule(t *testing.T, elector *Elector, work Work) (gocron.Job, <-chan error) {
	ends := make(chan error, 2)
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
	check(t, err)
	t.Cleanup(func() { check(t, scheduler.Shutdown()) })
	job, err := scheduler.NewJob(gocron.DurationJob(time.Hour), elector.Task(work), gocron.WithEventListeners(
		gocron.AfterJobRuns(func(uuid.UUID, string) { ends <- nil }),
		gocron.AfterJobRunsWithError(func(_ uuid.UUID, _ string, err error) { ends <- err }),
	))
	check(t, err)
	scheduler.Start()
	return job, ends
}

func TestEachRunHasTheWholeOfHoldMax(t *testing.T) {
	t.Parallel()
	elector, _ := startElector(t, startServer(t, true), 7*time.Second)
	job, ends := schedule(t, elector, func(context.Context, *ticketing.Ticket) error {
		time.Sleep(4 * time.Second)
		return nil
	})
	for range 2 {
		check(t, job.RunNow())
		check(t, await(t, ends, patience))
	}
}

func TestRunsThatOverlapShareTheLeadership(t *testing.T) {
	t.Parallel()
	elector, _ := startElector(t, startServer(t, true), time.Minute)
	tokens := make(chan uint64, 2)
	job, _ := schedule(t, elector, func(ctx context.Context, ticket *ticketing.Ticket) error {
		tokens <- ticket.Token()
		<-ctx.Done()
		return nil
	})
	check(t, job.RunNow())
	first := await(t, tokens, patience)
	time.Sleep(2 * freshMax)
	check(t, job.RunNow())
	if second := await(t, tokens, patience); second != first {
		t.Errorf("the token changed from %d to %d during a run", first, second)
	}
}

// Otherwise a job that the rival has skipped a moment ago would run nowhere.
func TestNoRivalIsElectedWhileTheLeadershipIsTakenAnew(t *testing.T) {
	t.Parallel()
	s := startServer(t, true)
	leader, log := startElector(t, s, time.Minute)
	rival, _ := startElector(t, s, time.Minute)
	check(t, leader.IsLeader(background))
	ctx, stop := context.WithCancel(background)
	defer stop()
	ended := make(chan error, 1)
	go func() {
		err := ErrTaken
		for errors.Is(err, ErrTaken) {
			err = rival.IsLeader(ctx)
		}
		ended <- err
	}()
	for range 10 {
		token := leader.lock.ticket.Token()
		time.Sleep(freshMax)
		check(t, leader.IsLeader(background))
		if leader.lock.ticket.Token() <= token {
			t.Fatal("the leadership was not taken anew")
		}
	}
	stop()
	expect(t, await(t, ended, patience), ticketing.ErrCancelled)
	if len(log) > 0 {
		t.Errorf("logged %s", <-log)
	}
}
