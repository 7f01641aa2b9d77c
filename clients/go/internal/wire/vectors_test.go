package wire_test

import (
	"bytes"
	"errors"
	"io"
	"reflect"
	"testing"
	"testing/iotest"

	"ticketing.example/ticketing-client/internal/wire"
	"ticketing.example/ticketing-client/internal/wire/wiretest"
)

func request(t *testing.T, fields wiretest.Fields) wire.Request {
	op, _ := fields["op"].(string)
	return wire.Request{
		Kind:  wire.Kind(op[0]),
		Wait:  uint8(fields.Number(t, "wait")),
		Lease: uint8(fields.Number(t, "lease")),
		Token: fields.Number(t, "token"),
		Keys:  fields.Keys(t),
	}
}

func TestInvalidRequestValues(t *testing.T) {
	for _, topic := range []string{"invalid-value-request", "order-of-checks"} {
		for _, c := range wiretest.Load(t, topic) {
			if c.Layer == "frame" {
				expectBrokenFrame(t, c)
				continue
			}
			request := request(t, c.Fields)
			leaseFits := !request.Kind.IsAcquire() || (request.Lease >= wire.LeaseSecondsMin && request.Lease <= wire.LeaseSecondsMax)
			tokenFits := request.Kind.IsAcquire() || request.Token != 0
			if leaseFits && tokenFits {
				expectInvalidKeys(t, c, request)
			}
		}
	}
}

// The client cannot send these frames. They test wiretest, which checks the client's requests.
func TestInvalidRequestFrames(t *testing.T) {
	for _, c := range wiretest.Load(t, "invalid-frame-request") {
		expectBrokenFrame(t, c)
	}
}

func expectBrokenFrame(t *testing.T, c wiretest.Case) {
	t.Helper()
	if _, err := wiretest.ReadRequest(bytes.NewReader(wiretest.Bytes(t, c.Hex))); err == nil {
		t.Errorf("%s (%s): accepted", c.ID, c.Note)
	}
}

func expectInvalidKeys(t *testing.T, c wiretest.Case, request wire.Request) {
	t.Helper()
	var err error
	if request.Kind == wire.Acquire || request.Kind == wire.Release {
		err = wire.CheckKey(request.Keys[0])
	} else {
		var set []string
		set, err = wire.KeySet(request.Keys)
		// The client sorts sets and removes duplicates instead of refusing them.
		if err == nil && (len(set) < wire.SetKeyCountMin || !reflect.DeepEqual(set, request.Keys)) {
			err = errors.New("not in wire form")
		}
	}
	if err == nil {
		t.Errorf("%s (%s): accepted", c.ID, c.Note)
	}
}

func TestInvalidReplyVectors(t *testing.T) {
	for _, topic := range []string{"invalid-frame-reply", "invalid-value-reply"} {
		for _, c := range wiretest.Load(t, topic) {
			data := wiretest.Bytes(t, c.Hex)
			if _, _, err := wire.DecodeReply(data, c.VoterCount); err == nil {
				t.Errorf("%s (%s): accepted", c.ID, c.Note)
			}
			feedEverySplit(t, c, data)
		}
	}
}

func TestCorrelationVectors(t *testing.T) {
	for _, c := range wiretest.Load(t, "invalid-correlation") {
		feedEverySplit(t, c, wiretest.Bytes(t, c.Hex))
	}
}

// feedEverySplit passes the bytes to a session in two parts, split at every position. The session
// must end.
func feedEverySplit(t *testing.T, c wiretest.Case, data []byte) {
	t.Helper()
	for cut := 0; cut <= len(data); cut++ {
		exchange := wire.NewExchange[int](c.VoterCount)
		for owner, digits := range c.RequestsHex {
			sent := wiretest.Bytes(t, digits)
			decoded, err := wiretest.ReadRequest(bytes.NewReader(sent))
			if err != nil {
				t.Fatalf("%s: %v", c.ID, err)
			}
			exchange.SkipTo(decoded.ID)
			if got, _ := exchange.Send(nil, &decoded.Request, owner); !bytes.Equal(got, sent) {
				t.Fatalf("%s: sent %x, want %x", c.ID, got, sent)
			}
		}
		answered, announced := func(int, wire.Reply) {}, func(wire.Reply) {}
		err := exchange.Receive(data[:cut], answered, announced)
		if err == nil {
			err = exchange.Receive(data[cut:], answered, announced)
		}
		if err == nil {
			t.Errorf("%s (%s): split at %d: the session continues", c.ID, c.Note, cut)
		}
	}
}

func reply(t *testing.T, fields wiretest.Fields) wire.Reply {
	op, _ := fields["op"].(string)
	return wire.Reply{
		Op:    wire.Op(op[0]),
		ID:    fields.Number(t, "request_id"),
		Token: fields.Number(t, "token"),
		Slot:  uint8(fields.Number(t, "slot")),
		Code:  uint8(fields.Number(t, "code")),
	}
}

// The scenarios replace the request ids, so they never send a large one.
func TestReplyVectors(t *testing.T) {
	for _, topic := range []string{"reply-single", "reply-cluster"} {
		for _, c := range wiretest.Load(t, topic) {
			data, want := wiretest.Bytes(t, c.Hex), reply(t, c.Fields)
			if got := wiretest.AppendReply(nil, want); !bytes.Equal(got, data) {
				t.Errorf("%s (%s): encoded %x, want %x", c.ID, c.Note, got, data)
			}
			for cut := range data {
				if _, size, err := wire.DecodeReply(data[:cut], c.VoterCount); size != 0 || err != nil {
					t.Errorf("%s (%s): cut at %d gave %d, %v", c.ID, c.Note, cut, size, err)
				}
			}
			got, size, err := wire.DecodeReply(append(data, 'x'), c.VoterCount)
			if got != want || size != len(data) || err != nil {
				t.Errorf("%s (%s): decoded %+v, %d, %v", c.ID, c.Note, got, size, err)
			}
		}
	}
}

func identity(t *testing.T, mode string, voters int, fingerprint []byte) wire.Identity {
	if mode == "single" {
		return wire.Single()
	}
	var bytes [wire.FingerprintSizeBytes]byte
	if fingerprint != nil && copy(bytes[:], fingerprint) != len(bytes) {
		t.Fatal("short fingerprint")
	}
	return wire.Member(bytes, voters)
}

// The scenarios cannot replay the hello of a cluster with one voter.
func TestHelloVectors(t *testing.T) {
	for _, c := range wiretest.Load(t, "hello") {
		hello := (*[wire.HelloSizeBytes]byte)(wiretest.Bytes(t, c.Hex))
		if _, err := identity(t, c.Mode, c.VoterCount, nil).Proof(hello, nil); err != nil {
			t.Errorf("%s (%s): %v", c.ID, c.Note, err)
		}
	}
}

func anySlot(uint8) error { return nil }

func TestProofVectors(t *testing.T) {
	for _, topic := range []string{"proof", "invalid-proof"} {
		for _, c := range wiretest.Load(t, topic) {
			if c.Direction == "result" {
				hello := wiretest.Hello(0, wire.NoSlot, [16]byte{})
				conn := readWriter{bytes.NewReader(append(hello, wiretest.Bytes(t, c.Hex)...)), io.Discard}
				if _, err := wire.Single().Handshake(conn, nil, anySlot); !errors.Is(err, wire.ErrVerdict) {
					t.Errorf("%s (%s): %v", c.ID, c.Note, err)
				}
				continue
			}
			slot := int(c.Fields.Number(t, "slot"))
			hello := wiretest.Hello(byte(c.Fields.Number(t, "mode")), byte(slot), [16]byte(c.Fields.Bytes(t, "nonce_hex")))
			id := identity(t, c.Mode, 5, c.Fields.Bytes(t, "fingerprint_hex"))
			var sent bytes.Buffer
			// One byte per read covers every split.
			conn := readWriter{iotest.OneByteReader(bytes.NewReader(append(hello, 1))), &sent}
			nonce, err := id.Handshake(conn, c.Fields.Bytes(t, "token_hex"), anySlot)
			matches := err == nil && bytes.Equal(nonce[:], c.Fields.Bytes(t, "nonce_hex")) && bytes.Equal(sent.Bytes(), wiretest.Bytes(t, c.Hex))
			if matches != (c.Expect == "ok") {
				t.Errorf("%s (%s): proof %x, %v", c.ID, c.Note, sent.Bytes(), err)
			}
		}
	}
}

type readWriter struct {
	io.Reader
	io.Writer
}
