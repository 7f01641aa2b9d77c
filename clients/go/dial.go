package ticketing

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"
)

// network holds the functions that resolve host names and open sockets, so that tests can replace them.
type network struct {
	lookUp func(ctx context.Context, host string) ([]string, error)
	dial   func(ctx context.Context, network, address string) (net.Conn, error)
}

var networkDefault = network{
	lookUp: func(ctx context.Context, host string) ([]string, error) {
		found, err := net.DefaultResolver.LookupIPAddr(ctx, host)
		addresses := make([]string, len(found))
		for i := range found {
			addresses[i] = found[i].String()
		}
		return addresses, err
	},
	dial: new(net.Dialer).DialContext,
}

// dialer opens TCP connections to one host and port. A plain net.Dialer isn't enough, because it shares one
// timeout between the DNS lookup and all addresses, and tries the addresses of an IP family one at a time.
type dialer struct {
	settings    *settings
	host, port  string
	lookup      chan lookupResult // Receives the result of the pending DNS lookup. Nil if there is none.
	isLookingUp atomic.Bool
}

type lookupResult struct {
	addresses []string
	err       error
}

type dialResult struct {
	conn net.Conn
	err  error
}

func (d *dialer) dial(ctx context.Context) (net.Conn, error) {
	if _, err := netip.ParseAddr(d.host); err == nil {
		return d.connectToAny(ctx, []string{d.host})
	}

	addresses, err := d.lookUp(ctx)
	if err != nil {
		return nil, err
	}
	return d.connectToAny(ctx, addresses[:min(len(addresses), addressCountMax)])
}

// lookUp resolves the host name. If an earlier call timed out, it waits for that call's lookup instead of
// starting another, because the system's resolver cannot be cancelled.
func (d *dialer) lookUp(ctx context.Context) ([]string, error) {
	if d.lookup == nil {
		d.lookup = make(chan lookupResult, 1)
		go func(result chan<- lookupResult) {
			addresses, err := d.settings.network.lookUp(ctx, d.host)
			result <- lookupResult{addresses, err}
		}(d.lookup)
	}

	d.isLookingUp.Store(true)
	defer d.isLookingUp.Store(false)
	limit := time.NewTimer(d.settings.timing.lookup)
	defer limit.Stop()

	select {
	case result := <-d.lookup:
		d.lookup = nil
		if result.err == nil && len(result.addresses) == 0 {
			return nil, fmt.Errorf("the name %s has no address", d.host)
		}
		return result.addresses, result.err
	case <-limit.C:
		return nil, fmt.Errorf("no answer to the lookup of the name %s within %v", d.host, d.settings.timing.lookup)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// connectToAny races connections to the addresses, and returns the first that succeeds. It starts the next
// attempt after timing.nextAddress, or as soon as an attempt fails.
func (d *dialer) connectToAny(ctx context.Context, untried []string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	results := make(chan dialResult)
	running := 0
	defer func() {
		cancel()
		for ; running > 0; running-- {
			if loser := <-results; loser.err == nil {
				loser.conn.Close()
			}
		}
	}()

	var firstErr error
	for running+len(untried) > 0 {
		var next <-chan time.Time
		if len(untried) > 0 {
			go func(host string) { results <- d.connect(ctx, host) }(untried[0])
			running++
			untried = untried[1:]
			next = time.After(d.settings.timing.nextAddress)
		}

		select {
		case <-next:
		case result := <-results:
			running--
			if result.err == nil {
				return result.conn, nil
			}
			if firstErr == nil {
				firstErr = result.err
			}
		}
	}

	return nil, firstErr
}

func (d *dialer) connect(ctx context.Context, host string) dialResult {
	ctx, cancel := context.WithTimeout(ctx, d.settings.timing.connect)
	defer cancel()
	conn, err := d.settings.network.dial(ctx, "tcp", net.JoinHostPort(host, d.port))
	return dialResult{conn, err}
}
