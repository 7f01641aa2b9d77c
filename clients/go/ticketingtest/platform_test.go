// These tests also run on Windows and macOS.

package ticketingtest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"ticketing.example/ticketing-client"
	"ticketing.example/ticketing-client/ticketingtest"
)

func TestHandOverOnASingleServer(t *testing.T) {
	t.Parallel()
	handOver(t, ticketingtest.Start(t))
}

func TestHandOverOnAClusterWithTLS(t *testing.T) {
	t.Parallel()
	handOver(t, ticketingtest.Start(t, ticketingtest.WithNodes(3), ticketingtest.WithTLS()))
}

// handOver checks that a rival gets the key only after its holder, and with a higher token.
func handOver(t *testing.T, server *ticketingtest.Server) {
	ctx := context.Background()
	patient := ticketing.AcquireOptions{Wait: 30 * time.Second, Lease: time.Minute}
	holder, rival := server.Broker(t), server.Broker(t)
	first, err := holder.Acquire(ctx, "seat", patient)
	if err != nil {
		t.Fatal(err)
	}
	hasty := ticketing.AcquireOptions{Wait: time.Second, Lease: time.Minute}
	if _, err := rival.Acquire(ctx, "seat", hasty); !errors.Is(err, ticketing.ErrTimeout) {
		t.Fatalf("an acquire of a held key: %v", err)
	}
	if err := first.Release(ctx); err != nil {
		t.Fatal(err)
	}
	second, err := rival.Acquire(ctx, "seat", patient)
	if err != nil {
		t.Fatal(err)
	}
	if second.Token() <= first.Token() {
		t.Errorf("token %d after %d", second.Token(), first.Token())
	}
}
