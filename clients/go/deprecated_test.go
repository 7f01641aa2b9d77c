package ticketing

import (
	"testing"

	"ticketing.example/ticketing-client/internal/wire"
)

func TestReleaseQueueLimitHasNoEffect(t *testing.T) {
	_, broker, peers := pair(t, WithReleaseQueueLimit(1))
	requests := arrivals(peers[:]...)
	tickets := make(map[uint64]*Ticket)
	for token := uint64(1); token <= 8; token++ {
		tickets[token] = grantOne(t, broker, requests, token)
	}
	for _, ticket := range tickets {
		ticket.Abandon()
	}
	for len(tickets) > 0 { // None is answered before all have arrived.
		request := next(t, requests)
		if request.Kind != wire.Release {
			t.Fatalf("sent %+v", request.Request)
		}
		delete(tickets, request.Token)
	}
}
