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

// AcquireKind returns the kind that acquires that many keys.
func AcquireKind(keyCount int) Kind {
	if keyCount > 1 {
		return AcquireSet
	}
	return Acquire
}

// ReleaseKind returns the kind that releases that many keys.
func ReleaseKind(keyCount int) Kind {
	if keyCount > 1 {
		return ReleaseSet
	}
	return Release
}

// IsAcquire returns whether the request is an acquire.
func (k Kind) IsAcquire() bool { return k == Acquire || k == AcquireSet }

// Request is a request with valid values. It gets its id when it is sent.
type Request struct {
	Kind  Kind
	Wait  uint8  // Acquire, AcquireSet: seconds.
	Lease uint8  // Acquire, AcquireSet: seconds.
	Token uint64 // Release, ReleaseSet.
	Keys  []string
}

// WithdrawalKey returns the key of the Release that withdraws an acquire. Its token is the acquire's
// id, and the nonce is that of the connection that carried the acquire. Protocol, "Withdraw".
func WithdrawalKey(nonce Nonce) string { return "\x00" + hex.EncodeToString(nonce[:]) }

// HintSizeBytes is the size of a hint's frame.
const HintSizeBytes = 28

// Hint returns the queue position hint, a Release that lets the acquire with the next id keep its place.
// The times are in microseconds: when that acquire was first sent, and now.
func Hint(first, now uint64) Request {
	return Request{Kind: Release, Token: first, Keys: []string{string(binary.BigEndian.AppendUint64([]byte{' '}, now))}}
}

// Renewal returns the ReleaseSet that renews the lease of a grant. The key is the grant's first.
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
