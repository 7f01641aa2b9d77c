package ticketingcron

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"ticketing.example/ticketing-client"
)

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
