package ticketing

import (
	"time"

	"ticketing.example/ticketing-client/internal/wire"
)

const (
	pendingLimitDefault = 1024
	pendingLimitMax     = 16_384

	// connectionsSingle is the number of connections to a single server. If one connection breaks, requests use
	// the other.
	connectionsSingle = 2

	// portDefault is the port of an address that has none.
	portDefault           = "5225"
	caFileSizeBytesMax    = 4 << 20
	tokenFileSizeBytesMax = 256 << 10
	// settingSizeBytesMax limits the size of a URL or an environment variable. Valid values fit even if every
	// byte is escaped.
	settingSizeBytesMax = 64 << 10
	// hostNameSizeBytesMax leaves room for the process id and the program in the default client name.
	hostNameSizeBytesMax = 64

	// votersCountMax is the number of nodes of the largest cluster.
	votersCountMax = 5
	// addressCountMax limits how many of a host name's IP addresses are tried.
	addressCountMax = 16
	// backgroundRetryCountMax limits how many unconfirmed releases and withdrawals are retried in the
	// background. Those beyond the limit are dropped, which leaves their locks to expire.
	backgroundRetryCountMax = 16_384

	// suspensionMin is how far the wall clock must get ahead of the monotonic clock before the client assumes
	// that the machine was suspended.
	suspensionMin = 50 * time.Millisecond
	// leaseCheckInterval is how often Ticket.Context checks whether a suspension has shortened the lease.
	leaseCheckInterval = time.Second
	// readerDelayMax is how long the reader goroutine is given to notice bytes that have already arrived.
	readerDelayMax = 50 * time.Millisecond

	// longWaitMax is the largest allowed WaitMax.
	longWaitMax = 7 * 24 * time.Hour
	// holdMaxMax is the largest allowed HoldMax.
	holdMaxMax = 30 * 24 * time.Hour
	// renewalsPerLeaseCount is how many times a long hold is renewed per lease period.
	renewalsPerLeaseCount = 3

	// batchSizeBytesMax limits the size of one write, and so the number of requests whose fate is unknown if
	// that write fails.
	batchSizeBytesMax = 64 << 10
	readSizeBytes     = 32 << 10

	// The protocol's limits.
	waitMax  = wire.WaitSecondsMax * time.Second
	leaseMin = wire.LeaseSecondsMin * time.Second
	leaseMax = wire.LeaseSecondsMax * time.Second
)

// timing contains the client's timeouts and intervals, so that tests can shorten them.
type timing struct {
	lookup           time.Duration // The timeout of a DNS lookup. A resolver may spend 5 s on each name server.
	nextAddress      time.Duration // How long to wait before also trying a host's next IP address.
	connect          time.Duration // The timeout of a TCP connect to one address.
	handshake        time.Duration // The timeout of the handshake, including TLS.
	promptClose      time.Duration // A close without a hello within this time suggests a proxy whose server is down, not TLS.
	firstAttempt     time.Duration // How long a new broker may be connecting before ErrCancelled mentions that as a problem.
	backoffMin       time.Duration // First pause before reconnecting. It doubles.
	backoffMax       time.Duration
	sessionLong      time.Duration // A session that lasts this long resets the back-off.
	immediateFind    time.Duration // How long an acquire with wait 0 may search for a server.
	answerGrace      time.Duration // How late a reply may be, counted from the end of an acquire's wait or from sending a probe.
	tokenCheck       time.Duration // How often a long wait checks whether its token is refused.
	taken            time.Duration // After this time without an answer, an acquire counts as queued by the server.
	outage           time.Duration // A long wait logs a warning after this long without being queued by a server.
	warningPause     time.Duration // The minimum time between a broker's outage warnings.
	probe            time.Duration // How stale the lower bound for a waiting acquire's lease may get before a probe is sent.
	releaseWindow    time.Duration // The timeout of a release, a first renewal or an abandoned acquire's withdrawal.
	releaseAttempt   time.Duration // How long to wait for a reply before resending a release, renewal or withdrawal.
	backgroundWindow time.Duration // How long a release or withdrawal is retried in total, including in the background.
	backgroundPause  time.Duration // The pause between background retries.
	silence          time.Duration // How long a server that owes a reply may be silent before a liveness check starts.
	slowReplyGrace   time.Duration // Extra silence allowed after other data, as a reply may wait for slow disk syncs.
	livenessCheck    time.Duration // How long a liveness check waits for a byte before it closes the connection.
	retryMin         time.Duration // First pause between attempts of one call. It doubles.
	retryMax         time.Duration
	closeDrain       time.Duration // How long Close waits for releases and withdrawals.
	stallGrace       time.Duration // Extra time that Close and Release allow for a goroutine that is blocked, as in a listener.
}

var timingDefault = timing{
	lookup:           30 * time.Second,
	nextAddress:      250 * time.Millisecond,
	connect:          5 * time.Second,
	handshake:        10 * time.Second,
	promptClose:      time.Second,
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
	slowReplyGrace:   3 * time.Second,
	livenessCheck:    500 * time.Millisecond,
	retryMin:         10 * time.Millisecond,
	retryMax:         100 * time.Millisecond,
	closeDrain:       5 * time.Second,
	stallGrace:       time.Second,
}
