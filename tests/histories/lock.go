package main

import (
	"cmp"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// A lock is the state of one key.
type lock struct {
	// The token of the last grant.
	token  uint64
	isHeld bool
	// The earliest time at which the lock may end without an answered release.
	mayEnd time.Duration
	// The earliest time at which the last call can have taken effect.
	now time.Duration
}

// lockModel is a fenced lock with leases. A lease may end late, but never early.
var lockModel = porcupine.Model{
	Init: func() any { return lock{} },
	Step: func(state, input, _ any) (bool, any) { return state.(lock).step(input.(call)) },

	DescribeOperation: func(input, _ any) string { return input.(call).String() },
}

// step tells whether the call can take effect next, and returns the state after it.
func (l lock) step(c call) (bool, lock) {
	l.now = max(l.now, c.sent)
	isHolder := l.isHeld && l.token == c.token
	switch c.outcome {
	case granted:
		if c.token <= l.token {
			return false, l
		}
		l.expire()
		l.token, l.isHeld, l.mayEnd = c.token, true, l.now+c.lease
	case released:
		if !isHolder {
			return false, l
		}
		l.isHeld = false
	case notHeld:
		if isHolder {
			l.expire()
		}
	case maybeReleased:
		if isHolder {
			l.mayEnd = min(l.mayEnd, l.now)
		}
	}
	return l.now <= c.answered, l
}

// expire lets time pass until the key can be free.
func (l *lock) expire() {
	if l.isHeld {
		l.now, l.isHeld = max(l.now, l.mayEnd), false
	}
}

// lockPieces cuts the calls of one key into ranges of tokens. A piece begins with the last grant of
// the one before, which decides the whole state. So every change of the holder is in some piece.
func lockPieces(calls []call, grantCountMax int) [][]porcupine.Operation {
	slices.SortFunc(calls, func(a, b call) int {
		if a.token != b.token {
			return cmp.Compare(a.token, b.token)
		}
		return cmp.Compare(a.sent, b.sent)
	})
	var pieces [][]porcupine.Operation
	var piece []porcupine.Operation
	grantCount, lastGrant := 0, 0
	for _, next := range calls {
		if next.outcome == granted {
			if grantCount == grantCountMax {
				pieces = append(pieces, piece)
				piece, grantCount = slices.Clone(piece[lastGrant:]), 0
			}
			grantCount, lastGrant = grantCount+1, len(piece)
		}
		piece = append(piece, next.operation(next))
	}
	return append(pieces, piece)
}
