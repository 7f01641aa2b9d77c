package ticketing

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
	"ticketing.example/ticketing-client/internal/wire/wiretest"
)

var background = context.Background()

func TestAcquireAndRelease(t *testing.T) {
	_, broker, peers := pair(t)
	requests := arrivals(peers[:]...)
	before := time.Now()
	done := acquire(background, broker, "order-1", terms10)
	request := next(t, requests)
	want := wire.Request{Kind: wire.Acquire, Wait: 10, Lease: 30, Keys: []string{"order-1"}}
	if request.ID != 1 || !reflect.DeepEqual(request.Request.Request, want) {
		t.Fatalf("sent %+v", request.Request)
	}
	request.from.reply(wire.Reply{Op: wire.Granted, ID: 1, Token: 1 << 63})
	got := await(t, done)
	if got.err != nil {
		t.Fatal(got.err)
	}
	ticket := got.ticket
	if ticket.Token() != 1<<63 || ticket.Key() != "order-1" || ticket.Domain() != broker.Domain() {
		t.Fatalf("ticket %+v", ticket)
	}
	if text := fmt.Sprint(ticket); text != `ticket ["order-1"] token 9223372036854775808 domain single` {
		t.Fatal(text)
	}
	if v := ticket.ValidBefore(); v.Before(before.Add(30*time.Second)) || v.After(time.Now().Add(30*time.Second)) {
		t.Fatalf("valid before %v, called at %v", v, before)
	}
	released := make(chan error, 1)
	go func() { released <- ticket.Release(background) }()
	request = next(t, requests)
	want = wire.Request{Kind: wire.Release, Token: 1 << 63, Keys: []string{"order-1"}}
	if !reflect.DeepEqual(request.Request.Request, want) {
		t.Fatalf("sent %+v", request.Request)
	}
	request.from.reply(wire.Reply{Op: wire.Released, ID: request.ID})
	expect(t, await(t, released), nil)
	expect(t, ticket.Release(background), nil) // Returns the first result and sends nothing.
}

func TestDefiniteAnswers(t *testing.T) {
	_, broker, peers := pair(t)
	requests := arrivals(peers[:]...)
	for _, c := range []struct {
		reply wire.Reply
		want  error
	}{
		{wire.Reply{Op: wire.TimedOut}, ErrTimeout},
		{wire.Reply{Op: wire.Busy}, ErrBusy},
		{wire.Reply{Op: wire.Refused, Code: wire.BadLease}, ErrRejected},
	} {
		done := acquire(background, broker, "k", terms10)
		request := next(t, requests)
		c.reply.ID = request.ID
		request.from.reply(c.reply)
		expect(t, await(t, done).err, c.want)
	}
	done := acquire(background, broker, "k", terms10)
	request := next(t, requests)
	request.from.reply(wire.Reply{Op: wire.Refused, ID: request.ID, Code: wire.BadKey})
	var rejected *RejectedError
	if err := await(t, done).err; !errors.As(err, &rejected) || rejected.Code != CodeBadKey {
		t.Fatal(err)
	}
}

func TestUnreachable(t *testing.T) {
	short := fast
	short.immediateFind = time.Millisecond
	s := listen(t)
	s.listener.Close()
	broker := open(t, s, withTiming(short))
	_, err := broker.Acquire(background, "k", AcquireOptions{Lease: time.Second})
	expect(t, err, ErrNotConnected)
	cause := errors.New("the program stops")
	ctx, cancel := context.WithTimeoutCause(background, time.Millisecond, cause)
	defer cancel()
	err = broker.Ready(ctx)
	expect(t, err, ErrNotConnected)
	expect(t, err, context.DeadlineExceeded)
	expect(t, err, cause)
}

func TestUnauthorized(t *testing.T) {
	short := fast
	short.backoffMin, short.backoffMax, short.immediateFind = time.Hour, time.Hour, time.Millisecond
	s := listen(t)
	s.verdict = 0
	broker := open(t, s, withTiming(short), WithToken([]byte("0123456789abcdef")))
	s.accept().expectClosed()
	s.accept().expectClosed()
	_, err := broker.Acquire(background, "k", AcquireOptions{Lease: time.Second})
	expect(t, err, ErrUnauthorized)
	ctx, cancel := context.WithCancel(background)
	cancel()
	err = broker.Ready(ctx)
	expect(t, err, ErrUnauthorized)
	expect(t, err, context.Canceled)
}

// stuck returns a session whose socket accepts no bytes, so that later requests stay queued.
func stuck(t *testing.T) (*session, *Broker, net.Conn) {
	t.Helper()
	broker := unconnected(t)
	ours, theirs := net.Pipe()
	s := newSession(broker.router.connections[0], ours, wire.Nonce{})
	broker.router.connections[0].current.Store(s)
	broker.workers.Go(func() { s.serve() })
	t.Cleanup(func() { ours.Close(); broker.Close() })
	return s, broker, theirs
}

func waitState(t *testing.T, s *session, sent, queued int) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); ; time.Sleep(time.Millisecond) {
		s.mu.Lock()
		fits := s.exchange.Outstanding() == sent && len(s.queue) == queued
		s.mu.Unlock()
		if fits {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("session never had %d sent and %d queued requests", sent, queued)
		}
	}
}

func TestLostConnectionWithdrawsOnlySentRequests(t *testing.T) {
	s, broker, theirs := stuck(t)
	sent := acquire(background, broker, "sent", terms10)
	waitState(t, s, 1, 0) // The writer is writing the first request.
	queued := acquire(background, broker, "queued", terms10)
	waitState(t, s, 1, 1)
	theirs.Close()
	await(t, s.done)
	// The withdrawal and the queued request need another connection.
	ours, theirs := net.Pipe()
	t.Cleanup(func() { ours.Close() })
	second := newSession(broker.router.connections[0], ours, wire.Nonce{})
	broker.router.connections[0].current.Store(second)
	broker.workers.Go(func() { second.serve() })
	broker.router.announceUsable()
	for range []int{0, 1} {
		request, err := wiretest.ReadRequest(theirs)
		if err != nil || request.Kind == wire.Acquire && request.Keys[0] != "queued" {
			t.Fatalf("sent %+v, %v", request, err)
		}
		reply := wire.Reply{Op: wire.NotHeld, ID: request.ID}
		if request.Kind == wire.Acquire {
			reply = wire.Reply{Op: wire.Granted, ID: request.ID, Token: 9}
		}
		if _, err := theirs.Write(wiretest.AppendReply(nil, reply)); err != nil {
			t.Fatal(err)
		}
	}
	expect(t, await(t, sent).err, ErrIndeterminate)
	if got := await(t, queued); got.err != nil || got.ticket.Token() != 9 {
		t.Fatalf("got %+v", got)
	}
}

func TestCancelledWhileQueuedIsNeverSent(t *testing.T) {
	s, broker, theirs := stuck(t)
	first := acquire(background, broker, "first", terms10)
	waitState(t, s, 1, 0)
	ctx, cancel := context.WithCancel(background)
	second := acquire(ctx, broker, "second", terms10)
	waitState(t, s, 1, 1)
	cancel()
	err := await(t, second).err
	expect(t, err, ErrCancelled)
	expect(t, err, context.Canceled)
	third := acquire(background, broker, "third", terms10)
	for _, key := range []string{"first", "third"} {
		request, err := wiretest.ReadRequest(theirs)
		if err != nil || request.Keys[0] != key {
			t.Fatalf("sent %+v, %v", request, err)
		}
		if _, err := theirs.Write(wiretest.AppendReply(nil, wire.Reply{Op: wire.TimedOut, ID: request.ID})); err != nil {
			t.Fatal(err)
		}
	}
	expect(t, await(t, first).err, ErrTimeout)
	expect(t, await(t, third).err, ErrTimeout)
}

func TestCancelledBeforeTheCall(t *testing.T) {
	_, broker, _ := pair(t)
	ctx, cancel := context.WithCancel(background)
	cancel()
	_, err := broker.Acquire(ctx, "k", terms10)
	expect(t, err, ErrCancelled)
}

func TestCancelledWithACause(t *testing.T) {
	_, broker, _ := pair(t)
	cause := errors.New("the user disconnected")
	canceled, cancel := context.WithCancelCause(background)
	cancel(cause)
	late, stop := context.WithDeadlineCause(background, time.Time{}, cause)
	defer stop()
	for want, ctx := range map[error]context.Context{context.Canceled: canceled, context.DeadlineExceeded: late} {
		_, err := broker.Acquire(ctx, "k", terms10)
		expect(t, err, ErrCancelled)
		expect(t, err, want)
		expect(t, err, cause)
	}
}

// silencing is a timing that closes a silent connection soon, but not before its requests are written.
func silencing() timing {
	short := fast
	short.immediateFind, short.answerGrace, short.probe = 100*time.Millisecond, 100*time.Millisecond, time.Millisecond
	return short
}

// The client closes a connection that is silent since a request was sent, even if its caller has gone.
func TestNoAnswerWithinGrace(t *testing.T) {
	for _, want := range []error{ErrIndeterminate, ErrCancelled} {
		broker, _, peers := cluster(t, 3, withTiming(silencing()))
		setLeader(t, broker, peers[1], 1)
		ctx, cancel := context.WithCancel(background)
		defer cancel()
		options := AcquireOptions{Lease: time.Second}
		if want == ErrCancelled {
			options.Wait = time.Second // Leaves time to cancel the call.
		}
		done := acquire(ctx, broker, "k", options)
		request := next(t, arrivals(peers[1]))
		if want == ErrCancelled {
			cancel()
		}
		expect(t, await(t, done).err, want)
		nextWithdrawal(t, arrivals(peers[0], peers[2]), request)
	}
}

func TestWaitEndsWithTheContext(t *testing.T) {
	_, broker, peers := pair(t)
	requests := arrivals(peers[:]...)
	ctx, cancel := context.WithTimeout(background, 2500*time.Millisecond)
	defer cancel()
	done := acquire(ctx, broker, "k", terms10)
	request := next(t, requests)
	if request.Wait != 3 {
		t.Fatalf("wait %d sent, 2.5 s before the deadline", request.Wait)
	}
	request.from.reply(wire.Reply{Op: wire.TimedOut, ID: request.ID})
	expect(t, await(t, done).err, ErrTimeout)
}

func TestStepOfTheSystemClockDoesNotChangeTheWait(t *testing.T) {
	ctx, cancel := context.WithDeadline(background, time.Now().Add(time.Second).Round(0)) // Without the monotonic clock.
	defer cancel()
	call := newAcquireCall(ctx, unconnected(t), []string{"k"}, terms{wait: waitMax}, time.Now())
	defer call.timer.Stop()
	if text := call.deadline.String(); !strings.Contains(text, "m=") {
		t.Errorf("the deadline %s is not on the monotonic clock", text)
	}
}

// lateContext is a context whose deadline has passed, but whose timer has not fired yet.
type lateContext struct{ context.Context }

func (lateContext) Deadline() (time.Time, bool) { return time.Now(), true }

func TestPassedDeadlineEndsTheCallLikeTheContext(t *testing.T) {
	_, broker, _ := pair(t)
	_, err := broker.Acquire(lateContext{background}, "k", terms10)
	expect(t, err, ErrCancelled)
	expect(t, err, context.DeadlineExceeded)
}

// pausedContext blocks Acquire until the deadline, so that the call finds an earlier grant at the same moment.
type pausedContext struct{ context.Context }

func (c pausedContext) Done() <-chan struct{} {
	<-c.Context.Done()
	return c.Context.Done()
}

func TestDeadlineThatCoincidesWithTheGrantLosesNoTicket(t *testing.T) {
	const limit, token = 200 * time.Millisecond, 8
	shapes := []struct {
		keys    []string
		grant   wire.Op
		release wire.Kind
	}{
		{[]string{"k"}, wire.Granted, wire.Release},
		{[]string{"a", "b"}, wire.GrantedSet, wire.ReleaseSet},
	}

	// If both are ready, select picks the grant or the deadline at random, so each order gets many rounds.
	for round := range 150 * len(shapes) {
		shape := shapes[round%len(shapes)]
		synctest.Test(t, func(t *testing.T) {
			_, broker, theirs := stuck(t)
			requests := arrivals(&peer{t: t, Conn: theirs})
			ctx, cancel := context.WithTimeout(background, limit)
			defer cancel()
			done := make(chan outcome, 1)
			go func() {
				ticket, err := broker.AcquireSet(pausedContext{ctx}, shape.keys, terms10)
				done <- outcome{ticket, err}
			}()
			request := next(t, requests)

			time.Sleep(limit + time.Duration(round%3-1)) // Just before the deadline, at it, or just after it.
			request.from.reply(wire.Reply{Op: shape.grant, ID: request.ID, Token: token})
			got := await(t, done)
			if got.err == nil {
				got.ticket.Abandon()
			} else {
				expect(t, got.err, context.DeadlineExceeded)
			}

			began := time.Now()
			release := next(t, requests)
			if release.Keys[0] == wire.WithdrawalKey(request.from.nonce) {
				release = next(t, requests)
			}
			if release.Kind != shape.release || release.Token != token || time.Since(began) != 0 {
				t.Fatalf("sent %+v after %v, want an immediate release", release.Request, time.Since(began))
			}
		})
	}
}

func TestInvalidInput(t *testing.T) {
	_, broker, _ := pair(t)
	long := strings.Repeat("k", wire.KeySizeBytesMax)
	var many []string
	for key := 'a'; len(many) <= wire.SetKeyCountMax; key++ {
		many = append(many, string(key))
	}
	for _, c := range []struct {
		keys    []string
		options AcquireOptions
	}{
		{[]string{""}, terms10},
		{[]string{long + "k"}, terms10},
		{[]string{"a b"}, terms10},
		{[]string{"a\n"}, terms10},
		{[]string{"\xff"}, terms10},
		{nil, terms10},
		{many, terms10},
		{[]string{"k"}, AcquireOptions{Wait: -1, Lease: time.Second}},
		{[]string{"k"}, AcquireOptions{Wait: 255*time.Second + 1, Lease: time.Second}},
		{[]string{"k"}, AcquireOptions{}},
		{[]string{"k"}, AcquireOptions{Lease: 251 * time.Second}},
		{[]string{"k"}, AcquireOptions{Lease: 1500 * time.Millisecond}},
		{[]string{"k"}, AcquireOptions{Lease: time.Second, Budget: time.Second}},
		{[]string{"k"}, AcquireOptions{Lease: time.Second, Budget: -1}},
	} {
		_, err := broker.AcquireSet(background, c.keys, c.options)
		if !errors.Is(err, ErrInvalidInput) {
			t.Errorf("%q, %+v: %v", c.keys, c.options, err)
		}
	}
	if err := wire.CheckKey(long); err != nil {
		t.Error(err)
	}
	if _, err := wire.KeySet(many[1:]); err != nil {
		t.Error(err)
	}
}
