package ticketing

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"testing"
	"time"

	"ticketing.example/ticketing-client/internal/wire"
	"ticketing.example/ticketing-client/internal/wire/wiretest"
)

const bareDeadlineText = "ticketing: the call was cancelled: context deadline exceeded"

// deadlineText returns the message of an acquire that a short deadline ends. A cause must add only text.
func deadlineText(t *testing.T, broker *Broker) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(background, 20*time.Millisecond)
	defer cancel()
	_, err := broker.Acquire(ctx, "k", terms10)
	expect(t, err, ErrCancelled)
	expect(t, err, context.DeadlineExceeded)
	for _, cause := range []error{ErrNotConnected, ErrUnauthorized, ErrNoLeader} {
		if errors.Is(err, cause) {
			t.Fatalf("the error matches its cause: %v", err)
		}
	}
	return err.Error()
}

func waitDeadlineCause(t *testing.T, broker *Broker, part string) {
	t.Helper()
	for began := time.Now(); ; {
		text := deadlineText(t, broker)
		if strings.HasPrefix(text, bareDeadlineText+"; ") && strings.Contains(text, part) {
			return
		}
		if time.Since(began) > testTimeout {
			t.Fatalf("%q is not in: %s", part, text)
		}
	}
}

func expectBareDeadline(t *testing.T, broker *Broker) {
	t.Helper()
	if text := deadlineText(t, broker); text != bareDeadlineText {
		t.Fatalf("a healthy server is blamed: %s", text)
	}
}

// answerAll gives every request the same reply until the test ends.
func answerAll(p *peer, reply wire.Reply) {
	for {
		request, err := wiretest.ReadRequest(p)
		if err != nil {
			return
		}
		reply.ID = request.ID
		p.Write(wiretest.AppendReply(nil, reply))
	}
}

func TestDeadlineNamesAClosedPort(t *testing.T) {
	s := listen(t)
	s.listener.Close()
	waitDeadlineCause(t, open(t, s), "no server could be reached: "+s.address())
}

func TestDeadlineNamesARefusedToken(t *testing.T) {
	s := listen(t)
	s.verdict = 0
	once := fast
	once.backoffMin, once.backoffMax = time.Hour, time.Hour
	broker := open(t, s, withTiming(once))
	s.accept()
	s.accept()
	waitDeadlineCause(t, broker, "refused the token")
}

func TestDeadlineNamesAWrongCA(t *testing.T) {
	s := listen(t)
	config := &tls.Config{Certificates: []tls.Certificate{newAuthority(t).server}}
	go func() {
		for conn, err := s.listener.Accept(); err == nil; conn, err = s.listener.Accept() {
			tls.Server(conn, config).Handshake()
			conn.Close()
		}
	}()
	waitDeadlineCause(t, open(t, s, WithTLS(trust(t, newAuthority(t)))), "check the file that ca= names")
}

func TestDeadlineNamesALongAttempt(t *testing.T) {
	short := fast
	short.firstAttempt = time.Millisecond
	waitDeadlineCause(t, open(t, listen(t), withTiming(short)), "sent nothing")
}

func TestDeadlineNamesAServerThatGrantsNothing(t *testing.T) {
	_, broker, peers := pair(t)
	for _, p := range peers {
		go answerAll(p, wire.Reply{Op: wire.Refused, Code: wire.NotActive})
	}
	waitDeadlineCause(t, broker, "no server grants locks now")
}

func TestDeadlineBlamesNoServerThatIsStillBeingConnected(t *testing.T) {
	expectBareDeadline(t, open(t, listen(t)))
}

func TestDeadlineBlamesNoServerThatHasQueuedTheRequest(t *testing.T) {
	_, broker, _ := pair(t)
	expectBareDeadline(t, broker)
}
