package wire

import (
	"encoding/binary"
	"encoding/hex"
)

// Kind is a request's opcode.
type Kind byte

// The four kinds of requests. A set has two or more keys under one token.
const (
	Acquire    Kind = 'A'
	Release    Kind = 'R'
	AcquireSet Kind = 'S'
	ReleaseSet Kind = 'G'
)

// AcquireKind returns Acquire for one key, and AcquireSet for several.
func AcquireKind(keyCount int) Kind {
	if keyCount > 1 {
		return AcquireSet
	}
	return Acquire
}

// ReleaseKind returns Release for one key, and ReleaseSet for several.
func ReleaseKind(keyCount int) Kind {
	if keyCount > 1 {
		return ReleaseSet
	}
	return Release
}

// IsAcquire returns whether the request is an acquire.
func (k Kind) IsAcquire() bool { return k == Acquire || k == AcquireSet }

// Request is a request whose values have already been validated. It gets its id when it is sent.
type Request struct {
	Kind  Kind
	Wait  uint8  // How long an acquire may queue, in seconds.
	Lease uint8  // The lease that an acquire asks for, in seconds.
	Token uint64 // The fencing token of the lock to release or renew. Withdrawals and hints reuse the field.
	Keys  []string
}

// WithdrawalKey returns the special key that turns a Release into a withdrawal. Pass the nonce of the connection
// that carried the acquire, and use the acquire's id as the Release's token. Protocol, "Withdraw".
func WithdrawalKey(nonce Nonce) string { return "\x00" + hex.EncodeToString(nonce[:]) }

// HintSizeBytes is the frame size of a queue position hint.
const HintSizeBytes = 28

// Hint returns a queue position hint: a special Release that lets the acquire sent right after it keep its
// earlier place in the queue. first is when that acquire was first sent. Both times are in microseconds.
func Hint(first, now uint64) Request {
	return Request{Kind: Release, Token: first, Keys: []string{string(binary.BigEndian.AppendUint64([]byte{' '}, now))}}
}

// Renewal returns the special ReleaseSet that renews a lock's lease. For a set, pass its first key.
func Renewal(token uint64, key string) Request {
	return Request{Kind: ReleaseSet, Token: token, Keys: []string{" ", key}}
}

// Append appends the request's frame to dst.
func (r *Request) Append(dst []byte, id uint64) []byte {
	head := len(dst)
	dst = append(dst, byte(r.Kind), 0, 0)
	dst = binary.BigEndian.AppendUint64(dst, id)

	if r.Kind.IsAcquire() {
		dst = append(dst, r.Wait, r.Lease)
	} else {
		dst = binary.BigEndian.AppendUint64(dst, r.Token)
	}

	if r.Kind == Acquire || r.Kind == Release {
		dst = append(dst, r.Keys[0]...)
	} else {
		dst = append(dst, byte(len(r.Keys)))
		for _, key := range r.Keys {
			dst = append(dst, byte(len(key)))
			dst = append(dst, key...)
		}
	}

	binary.BigEndian.PutUint16(dst[head+1:], uint16(len(dst)-head-HeadSizeBytes))
	return dst
}
