package ticketing

import (
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

const (
	pendingLimitDefault = 1024
	pendingLimitMax     = 16_384

	// connectionsSingle is the number of connections to a single server. If one breaks, the other
	// still serves.
	connectionsSingle = 2

	// portDefault is the port of an address that has none.
	portDefault           = "5225"
	caFileSizeBytesMax    = 4 << 20
	tokenFileSizeBytesMax = 256 << 10
	// Longest URL or variable. A valid one with every byte escaped is shorter.
	settingSizeBytesMax = 64 << 10
	// hostNameSizeBytesMax leaves room for the process id and the program in the default client name.
	hostNameSizeBytesMax = 64

	// votersCountMax is the number of nodes of the largest cluster.
	votersCountMax = 5
	// addressCountMax limits how many addresses of a name are tried.
	addressCountMax = 16
	// backgroundRetryCountMax limits the releases and withdrawals that continue after their deadline.
	// Further locks end with their leases.
	backgroundRetryCountMax = 16_384

	// suspensionMin is the lead of the wall clock over the monotonic one above which the machine counts
	// as having been suspended.
	suspensionMin = 50 * time.Millisecond
	// leaseCheckInterval is how often the context of a ticket looks for a suspension.
	leaseCheckInterval = 500 * time.Millisecond
	// readerDelayMax is how long the reader of a running program may need to see bytes that have arrived.
	readerDelayMax = 50 * time.Millisecond

	// longWaitMax is the largest bound of a long wait.
	longWaitMax = 7 * 24 * time.Hour
	// holdMaxMax is the largest bound of a long hold.
	holdMaxMax = 30 * 24 * time.Hour
	// renewalsPerLeaseCount is how often a long hold renews its lease within the length of one.
	renewalsPerLeaseCount = 3

	// batchSizeBytesMax limits the bytes per write, and so the requests that become indeterminate if
	// the connection breaks.
	batchSizeBytesMax = 64 << 10
	readSizeBytes     = 32 << 10

	// The protocol's limits.
	waitMax  = wire.WaitSecondsMax * time.Second
	leaseMin = wire.LeaseSecondsMin * time.Second
	leaseMax = wire.LeaseSecondsMax * time.Second
)

// timing contains all durations of the client, so that tests can use shorter ones.
type timing struct {
	lookup           time.Duration // Of a name. The resolver asks the next name server only after 5 s.
	nextAddress      time.Duration // When the next address of a name is tried too.
	connect          time.Duration // TCP connect to one address.
	handshake        time.Duration // Includes the TLS handshake.
	firstAttempt     time.Duration // How long a new broker may connect until a missed deadline is blamed on that.
	backoffMin       time.Duration // First pause before reconnecting. It doubles.
	backoffMax       time.Duration
	sessionLong      time.Duration // After a session of this length, the back-off starts again.
	immediateFind    time.Duration // How long an acquire with wait 0 may search for a server.
	answerGrace      time.Duration // How long after its wait an acquire may be unanswered. A probe has no wait.
	tokenCheck       time.Duration // How often a long wait checks whether its token is refused.
	taken            time.Duration // After this time without an answer, an acquire counts as queued by the server.
	outage           time.Duration // How long no server may take a long wait until the broker warns.
	warningPause     time.Duration // Between two such warnings of a broker.
	probe            time.Duration // How old the latest proof about an unanswered acquire may become.
	releaseWindow    time.Duration // How long a release is pending, and a withdrawal without a caller.
	releaseAttempt   time.Duration // How long an attempt of a release or a withdrawal may be unanswered.
	backgroundWindow time.Duration // How long either continues in all, if it was not confirmed in time.
	backgroundPause  time.Duration // Between its further attempts.
	silence          time.Duration // When a connection that owes an answer and receives nothing is suspected.
	livenessCheck    time.Duration // How soon a suspected connection has to receive a byte.
	retryMin         time.Duration // First pause between attempts of one call. It doubles.
	retryMax         time.Duration
	closeDrain       time.Duration // How long Close waits for releases and withdrawals.
	stallGrace       time.Duration // How much longer a caller waits for a goroutine that should have ended.
}

var timingDefault = timing{
	lookup:           30 * time.Second,
	nextAddress:      250 * time.Millisecond,
	connect:          5 * time.Second,
	handshake:        10 * time.Second,
	firstAttempt:     time.Second,
	backoffMin:       100 * time.Millisecond,
	backoffMax:       3200 * time.Millisecond,
	sessionLong:      time.Second,
	immediateFind:    5 * time.Second,
	answerGrace:      5 * time.Second,
	tokenCheck:       5 * time.Second,
	taken:            2 * time.Second,
	outage:           10 * time.Second,
	warningPause:     time.Minute,
	probe:            time.Second,
	releaseWindow:    5 * time.Second,
	releaseAttempt:   2 * time.Second,
	backgroundWindow: 600 * time.Second,
	backgroundPause:  time.Second,
	silence:          2 * time.Second,
	livenessCheck:    500 * time.Millisecond,
	retryMin:         10 * time.Millisecond,
	retryMax:         100 * time.Millisecond,
	closeDrain:       5 * time.Second,
	stallGrace:       time.Second,
}
