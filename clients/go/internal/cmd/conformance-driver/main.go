// Command conformance-driver makes the client's public API available on standard input and output,
// for the conformance suite. Its contract is conformance/DRIVER.md.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"ticketing.example/ticketing-client"
)

var errBadCommand = errors.New("BadCommand")

// names maps the client's errors to those of the contract. The first match counts.
var names = []struct {
	err  error
	name string
}{
	{errBadCommand, "BadCommand"},
	{ticketing.ErrInvalidInput, "InvalidInput"},
	{ticketing.ErrClientCapacity, "ClientCapacity"},
	{ticketing.ErrCancelled, "Cancelled"},
	{ticketing.ErrClosed, "Closed"},
	{ticketing.ErrTimeout, "Timeout"},
	{ticketing.ErrBusy, "Busy"},
	{ticketing.ErrNotConnected, "NotConnected"},
	{ticketing.ErrUnauthorized, "Unauthorized"},
	{ticketing.ErrNoLeader, "NoLeader"},
	{ticketing.ErrInsufficientLease, "InsufficientLease"},
	{ticketing.ErrIndeterminate, "Indeterminate"},
	{ticketing.ErrReleaseUnconfirmed, "ReleaseUnconfirmed"},
	{ticketing.ErrHoldRefused, "HoldRefused"},
}

func name(err error) string {
	if rejected, ok := errors.AsType[*ticketing.RejectedError](err); ok {
		return fmt.Sprintf("Rejected %d", rejected.Code)
	}
	for _, known := range names {
		if errors.Is(err, known.err) {
			return known.name
		}
	}
	return "Unknown"
}

type driver struct {
	mu      sync.Mutex
	output  *bufio.Writer
	brokers map[string]*ticketing.Broker
	cancels map[string]context.CancelFunc
	tickets map[string]*ticketing.Ticket
	events  map[string]*events
}

func main() {
	d := &driver{
		output:  bufio.NewWriter(os.Stdout),
		brokers: make(map[string]*ticketing.Broker),
		cancels: make(map[string]context.CancelFunc),
		tickets: make(map[string]*ticketing.Ticket),
		events:  make(map[string]*events),
	}
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		if line := strings.TrimRight(lines.Text(), "\r"); line != "" {
			d.command(line)
		}
	}
	for _, broker := range d.brokers {
		broker.Close()
	}
}

// command starts a command. When it returns, later commands can refer to its tag.
func (d *driver) command(line string) {
	words := strings.Split(line, " ")
	if len(words) < 2 {
		d.fail(words[0], errBadCommand)
		return
	}
	tag := words[1]
	options, err := parse(words[0], words[2:])
	if err != nil {
		d.fail(tag, err)
		return
	}
	switch words[0] {
	case "open":
		d.open(tag, options)
	case "acquire", "acquire-set":
		ctx, cancel := context.WithCancel(context.Background())
		d.mu.Lock()
		d.cancels[tag] = cancel
		d.mu.Unlock()
		go d.acquire(ctx, tag, options)
	case "cancel":
		d.mu.Lock()
		cancel := d.cancels[options["target"]]
		d.mu.Unlock()
		if cancel == nil {
			d.fail(tag, errBadCommand)
			return
		}
		d.print("%s ok", tag)
		cancel()
	case "drop":
		if ticket := d.ticket(options["ticket"]); ticket != nil {
			ticket.Abandon()
			d.print("%s ok", tag)
		} else {
			d.fail(tag, errBadCommand)
		}
	case "remaining":
		if ticket := d.ticket(options["ticket"]); ticket != nil {
			d.print("%s remaining ms=%d", tag, max(0, ticket.Remaining().Milliseconds()))
		} else {
			d.fail(tag, errBadCommand)
		}
	case "ready":
		go d.ready(tag, options)
	case "release":
		go d.release(tag, options)
	case "lease-end":
		go d.leaseEnd(tag, options)
	case "events":
		d.countEvents(tag, options)
	case "close":
		go d.close(tag, options)
	case "pairs":
		go d.pairs(tag, options)
	}
}

// known contains the options of every verb.
var known = map[string]string{
	"open":        " url addrs mode fingerprint token tls server_name name pending events explain ",
	"ready":       " broker timeout_ms explain ",
	"acquire":     " broker key wait_ms lease budget_ms hold_max wait_max_ms drop explain ",
	"acquire-set": " broker keys wait_ms lease budget_ms hold_max wait_max_ms explain ",
	"cancel":      " target ",
	"release":     " ticket explain ",
	"lease-end":   " ticket ",
	"remaining":   " ticket ",
	"events":      " broker ",
	"drop":        " ticket ",
	"close":       " broker ",
	"pairs":       " broker key callers count shared ",
}

func parse(verb string, words []string) (map[string]string, error) {
	allowed, ok := known[verb]
	if !ok {
		return nil, errBadCommand
	}
	options := make(map[string]string)
	for _, word := range words {
		name, value, ok := strings.Cut(word, "=")
		if !ok || !strings.Contains(allowed, " "+name+" ") {
			return nil, errBadCommand
		}
		options[name] = value
	}
	return options, nil
}

func (d *driver) print(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	fmt.Fprintf(d.output, format+"\n", args...)
	d.output.Flush()
}

func (d *driver) fail(tag string, err error) {
	d.print("%s error %s", tag, name(err))
	if !errors.Is(err, errBadCommand) {
		fmt.Fprintf(os.Stderr, "%s: %v\n", tag, err)
	}
}

// explain reports the error of a command that may ask for its text.
func (d *driver) explain(tag string, options map[string]string, err error) {
	if options["explain"] == "yes" {
		d.print("%s error %s message=%x", tag, name(err), err.Error())
	} else {
		d.fail(tag, err)
	}
}

func (d *driver) open(tag string, options map[string]string) {
	events := new(events)
	broker, err := open(options, events)
	if err != nil {
		d.explain(tag, options, err)
		return
	}
	d.mu.Lock()
	d.brokers[tag], d.events[tag] = broker, events
	d.mu.Unlock()
	d.print("%s ok", tag)
}

func open(options map[string]string, events *events) (*ticketing.Broker, error) {
	settings, err := settings(options)
	if err != nil {
		return nil, err
	}
	if options["events"] == "yes" {
		settings = append(settings, ticketing.WithListener(events.listener()))
	}
	if url, ok := options["url"]; ok {
		return ticketing.FromURL(url, settings...)
	}
	addresses := strings.NewReplacer("%20", " ", "%09", "\t").Replace(options["addrs"])
	switch options["mode"] {
	case "single":
		if options["fingerprint"] != "" {
			return nil, ticketing.ErrInvalidInput // Open has no such parameter.
		}
		return ticketing.Open(addresses, settings...)
	case "cluster":
		fingerprint, err := ticketing.ParseFingerprint(options["fingerprint"])
		if err != nil {
			return nil, err
		}
		return ticketing.OpenCluster(fingerprint, strings.Split(addresses, ","), settings...)
	}
	return nil, errBadCommand
}

func settings(options map[string]string) ([]ticketing.Option, error) {
	var settings []ticketing.Option
	if digits, ok := options["token"]; ok {
		token, err := bytes(digits)
		if err != nil {
			return nil, err
		}
		settings = append(settings, ticketing.WithToken(token))
	}
	if digits, ok := options["name"]; ok {
		name, err := bytes(digits)
		if err != nil {
			return nil, err
		}
		settings = append(settings, ticketing.WithClientName(string(name)))
	}
	if _, ok := options["pending"]; ok {
		count, err := number(options, "pending")
		if err != nil {
			return nil, err
		}
		settings = append(settings, ticketing.WithPendingLimit(count))
	}
	config, err := tlsConfig(options["tls"])
	if err != nil {
		return nil, err
	}
	if config != nil {
		config.ServerName = options["server_name"]
		settings = append(settings, ticketing.WithTLS(config))
	}
	return settings, nil
}

func tlsConfig(kind string) (*tls.Config, error) {
	switch {
	case kind == "" || kind == "off":
		return nil, nil
	case kind == "system":
		return &tls.Config{}, nil
	case kind == "insecure":
		return &tls.Config{InsecureSkipVerify: true}, nil
	case strings.HasPrefix(kind, "ca:"):
		return ticketing.TrustCAFile(strings.TrimPrefix(kind, "ca:"))
	}
	return nil, errBadCommand
}

func bytes(digits string) ([]byte, error) {
	if digits == "-" {
		return nil, nil
	}
	bytes, err := hex.DecodeString(digits)
	if err != nil {
		return nil, errBadCommand
	}
	return bytes, nil
}

func number(options map[string]string, name string) (int, error) {
	count, err := strconv.Atoi(options[name])
	if err != nil {
		return 0, errBadCommand
	}
	return count, nil
}

func (d *driver) broker(options map[string]string) *ticketing.Broker {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.brokers[options["broker"]]
}

func (d *driver) ticket(tag string) *ticketing.Ticket {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.tickets[tag]
}

func (d *driver) ready(tag string, options map[string]string) {
	broker := d.broker(options)
	timeout, err := number(options, "timeout_ms")
	if broker == nil || err != nil {
		d.fail(tag, errBadCommand)
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(timeout)*time.Millisecond)
	defer cancel()
	if err := broker.Ready(ctx); err != nil {
		d.explain(tag, options, err)
		return
	}
	d.print("%s ok", tag)
}

func (d *driver) acquire(ctx context.Context, tag string, options map[string]string) {
	ticket, err := d.tryAcquire(ctx, options)
	if err != nil {
		d.explain(tag, options, err)
		return
	}
	d.mu.Lock()
	d.tickets[tag] = ticket
	d.mu.Unlock()
	d.print("%s granted token=%d remaining_ms=%d", tag, ticket.Token(), ticket.Remaining().Milliseconds())
}

func (d *driver) tryAcquire(ctx context.Context, options map[string]string) (*ticketing.Ticket, error) {
	broker := d.broker(options)
	terms, err := terms(options)
	if broker == nil || err != nil {
		return nil, errBadCommand
	}
	if tag, ok := options["drop"]; ok {
		dropped := d.ticket(tag)
		if dropped == nil {
			return nil, errBadCommand
		}
		dropped.Abandon()
	}
	if digits, ok := options["key"]; ok {
		key, err := bytes(digits)
		if err != nil {
			return nil, err
		}
		return broker.Acquire(ctx, string(key), terms)
	}
	var keys []string
	for digits := range strings.SplitSeq(options["keys"], ",") {
		key, err := bytes(digits)
		if err != nil {
			return nil, err
		}
		keys = append(keys, string(key))
	}
	return broker.AcquireSet(ctx, keys, terms)
}

func terms(options map[string]string) (ticketing.AcquireOptions, error) {
	wait, err := number(options, "wait_ms")
	if err != nil {
		return ticketing.AcquireOptions{}, err
	}
	lease, err := number(options, "lease")
	if err != nil {
		return ticketing.AcquireOptions{}, err
	}
	budget := 0
	if _, ok := options["budget_ms"]; ok {
		if budget, err = number(options, "budget_ms"); err != nil {
			return ticketing.AcquireOptions{}, err
		}
	}
	holdMax := 0
	if _, ok := options["hold_max"]; ok {
		if holdMax, err = number(options, "hold_max"); err != nil {
			return ticketing.AcquireOptions{}, err
		}
	}
	waitMax := 0
	if _, ok := options["wait_max_ms"]; ok {
		if waitMax, err = number(options, "wait_max_ms"); err != nil {
			return ticketing.AcquireOptions{}, err
		}
	}
	return ticketing.AcquireOptions{
		WaitMax: time.Duration(waitMax) * time.Millisecond,
		HoldMax: time.Duration(holdMax) * time.Second,
		Wait:    time.Duration(wait) * time.Millisecond,
		Lease:   time.Duration(lease) * time.Second,
		Budget:  time.Duration(budget) * time.Millisecond,
	}, nil
}

func (d *driver) release(tag string, options map[string]string) {
	ticket := d.ticket(options["ticket"])
	if ticket == nil {
		d.fail(tag, errBadCommand)
		return
	}
	switch err := ticket.Release(context.Background()); {
	case err == nil:
		d.print("%s released", tag)
	case errors.Is(err, ticketing.ErrNotHeld):
		d.print("%s not-held", tag)
	default:
		d.explain(tag, options, err)
	}
}

func (d *driver) leaseEnd(tag string, options map[string]string) {
	ticket := d.ticket(options["ticket"])
	if ticket == nil {
		d.fail(tag, errBadCommand)
		return
	}
	ctx, cancel := ticket.Context(context.Background())
	defer cancel()
	<-ctx.Done()
	d.print("%s ended", tag)
}

func (d *driver) countEvents(tag string, options map[string]string) {
	d.mu.Lock()
	events := d.events[options["broker"]]
	d.mu.Unlock()
	if events == nil {
		d.fail(tag, errBadCommand)
		return
	}
	d.print("%s events %v", tag, events)
}

func (d *driver) close(tag string, options map[string]string) {
	broker := d.broker(options)
	if broker == nil {
		d.fail(tag, errBadCommand)
		return
	}
	broker.Close()
	d.print("%s ok", tag)
}

func (d *driver) pairs(tag string, options map[string]string) {
	broker := d.broker(options)
	key, err := bytes(options["key"])
	callers, err2 := number(options, "callers")
	count, err3 := number(options, "count")
	if broker == nil || callers < 1 || errors.Join(err, err2, err3) != nil {
		d.fail(tag, errBadCommand)
		return
	}
	var waits []int64
	if _, isShared := options["shared"]; isShared {
		waits = make([]int64, count)
	}
	began := time.Now()
	failed := runPairs(broker, string(key), callers, count, waits)
	elapsed := time.Since(began).Nanoseconds()
	list := strings.ReplaceAll(strings.Trim(fmt.Sprint(waits), "[]"), " ", ",")
	d.print("%s pairs count=%d failed=%d nanoseconds=%d waits=%s", tag, count, failed, elapsed, list)
}

// runPairs distributes count acquire+release pairs among the callers and returns how many failed.
// With waits, the callers share one key and record there how long each acquire took.
func runPairs(broker *ticketing.Broker, prefix string, callers, count int, waits []int64) int {
	terms := ticketing.AcquireOptions{Wait: 5 * time.Second, Lease: 30 * time.Second}
	failures := make(chan int)
	for caller := range callers {
		key := prefix + strconv.Itoa(caller)
		if waits != nil {
			key = prefix + "0"
		}
		go func(first int) {
			failed := 0
			for pair := first; pair < count; pair += callers {
				asked := time.Now()
				ticket, err := broker.Acquire(context.Background(), key, terms)
				if waits != nil {
					waits[pair] = time.Since(asked).Nanoseconds()
				}
				if err == nil {
					err = ticket.Release(context.Background())
				}
				if err != nil {
					failed++
				}
			}
			failures <- failed
		}(caller)
	}
	failed := 0
	for range callers {
		failed += <-failures
	}
	return failed
}
