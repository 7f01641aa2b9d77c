package ticketingcron

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"testing"
	"time"

	"ticketing.example/ticketing-client"
)

func TestOnlyTheHeadOfACrowdRetriesAtThePendingLimit(t *testing.T) {
	const jobs, refusalsEnough = 2 * retryingCountMax, 5
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	address := startServer(t, true).address
	var mu sync.Mutex
	refusals, retrying, began := make(map[string]int), 0, time.Now()
	listener := ticketing.Listener{AcquireFailed: func(keys []string, err error, _ time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		// Once jobs give up, others rightly take their places.
		if !errors.Is(err, ticketing.ErrClientCapacity) || ctx.Err() != nil || time.Since(began) >= turnWaitMax {
			return
		}
		refusals[keys[0]]++
		if count := refusals[keys[0]]; count == 2 {
			retrying++
		} else if count >= refusalsEnough && len(refusals) > jobs {
			cancel()
		}
	}}
	broker, err := ticketing.Open(address, ticketing.WithPendingLimit(1), ticketing.WithListener(listener))
	check(t, err)
	defer broker.Close()
	times := ticketing.AcquireOptions{Wait: leaseMax, Lease: leaseMax}
	holder, err := broker.Acquire(ctx, "held", times)
	check(t, err)
	defer holder.Abandon()
	// When one of two waiters is refused, the other fills the broker.
	waiters := make(chan error, 2)
	for range cap(waiters) {
		go func() {
			_, err := broker.Acquire(ctx, "held", times)
			waiters <- err
		}()
	}
	if err := await(t, waiters, patience); !errors.Is(err, ticketing.ErrClientCapacity) {
		t.Fatalf("the second waiter got %v", err)
	}

	locker, err := NewLocker(broker, time.Minute, Options{HoldMax: time.Hour, Logger: slog.New(slog.NewTextHandler(io.Discard, nil))})
	check(t, err)
	ends := make(chan error, jobs)
	for i := range jobs {
		go func() {
			_, err := locker.Lock(ctx, fmt.Sprint(i))
			ends <- err
		}()
	}
	for range jobs {
		if err := await(t, ends, patience); !errors.Is(err, ticketing.ErrCancelled) && !errors.Is(err, ticketing.ErrClientCapacity) {
			t.Fatalf("a job got %v", err)
		}
	}
	if retrying > retryingCountMax {
		t.Errorf("%d of %d jobs retried at once", retrying, jobs)
	}
}
