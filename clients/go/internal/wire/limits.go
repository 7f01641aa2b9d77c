// Package wire encodes requests, decodes replies and matches the two. It reads no clock, and does no I/O except
// in the handshake.
//
// Comments cite sections of the protocol page by their titles.
package wire

// Sizes and limits of the protocol. Protocol, "Request frames".
const (
	// HeadSizeBytes is the size of a frame's opcode u8 and body length u16.
	HeadSizeBytes = 3
	// generated: limits
	// KeySizeBytesMin: Shortest key, in bytes of UTF-8.
	KeySizeBytesMin = 1
	// KeySizeBytesMax: Longest key, in bytes of UTF-8.
	KeySizeBytesMax = 128
	// SetKeyCountMin: Fewest keys of a set.
	SetKeyCountMin = 2
	// SetKeyCountMax: Most keys of a set.
	SetKeyCountMax = 16
	// WaitSecondsMax: Longest wait. 0 is one immediate try.
	WaitSecondsMax = 255
	// LeaseSecondsMin: Shortest lease.
	LeaseSecondsMin = 1
	// LeaseSecondsMax: Longest lease.
	LeaseSecondsMax = 250
	// TokenSizeBytesMin: Shortest client token.
	TokenSizeBytesMin = 16
	// TokenSizeBytesMax: Longest client token.
	TokenSizeBytesMax = 4096
	// FingerprintSizeBytes: A cluster's fingerprint.
	FingerprintSizeBytes = 32
	// end

	// ClientNameSizeBytesMax is the size of the longest client name.
	ClientNameSizeBytesMax = 96

	// HelloSizeBytes is the size of the server's first message.
	HelloSizeBytes = 28
	// NonceSizeBytes is the size of the nonce at the end of the hello.
	NonceSizeBytes = 16
	// ProofSizeBytes is the size of the proof with which the client answers the hello.
	ProofSizeBytes = 32

	// ReplySizeBytesMax is the size of the longest reply frame: head, request id u64, token u64.
	ReplySizeBytesMax = HeadSizeBytes + 16
	// RequestSizeBytesMax is the size of the longest request frame, the release of the largest set.
	RequestSizeBytesMax = HeadSizeBytes + 17 + SetKeyCountMax*(1+KeySizeBytesMax)

	// NoSlot is the slot number that a single server sends in its hello. In a reply, it means that no leader is
	// known.
	NoSlot = 255
)
