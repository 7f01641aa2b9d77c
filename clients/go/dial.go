package ticketing

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"
)

// network is how connections reach their servers. Tests have their own.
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

// dialer opens the TCP connections of one connection. A net.Dialer has one time limit for the lookup and all
// addresses, and tries those of one family one after the other.
type dialer struct {
	settings    *settings
	host, port  string
	lookup      chan lookupResult // Of the lookup under way. Nil if there is none.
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

// lookUp goes on waiting for a lookup that has outlasted an earlier call, because the system's resolver
// cannot be cancelled.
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

// connectToAny returns the connection to the first address that accepts one. Each attempt begins a
// while after the one before, or as soon as one fails.
func (d *dialer) connectToAny(ctx context.Context, untried []string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	results, running := make(chan dialResult), 0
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
			running, untried, next = running+1, untried[1:], time.After(d.settings.timing.nextAddress)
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
