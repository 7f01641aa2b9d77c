package main

import (
	"cmp"
	"slices"

	"github.com/anishathalye/porcupine"
)

// A rankedGrant has the number of grants with a lower token in its piece. Equal tokens have the
// same rank.
type rankedGrant struct {
	call
	rank int
}

// tokenModel is a counter for all keys: grants take effect in the order of their tokens, and no
// token comes twice. Its state is the number of grants so far.
var tokenModel = porcupine.Model{
	Init: func() any { return 0 },
	Step: func(state, input, _ any) (bool, any) {
		return input.(rankedGrant).rank == state.(int), state.(int) + 1
	},

	DescribeOperation: func(input, _ any) string { return input.(rankedGrant).String() },
}

// tokenPieces cuts the grants into periods. Of the earlier grants, a piece has those that were
// not yet answered at its beginning, and the answered one with the highest token.
func tokenPieces(grants []call, grantCountMax int) [][]porcupine.Operation {
	slices.SortFunc(grants, func(a, b call) int { return cmp.Compare(a.sent, b.sent) })
	var pieces [][]porcupine.Operation
	var piece []call
	for first := 0; first < len(grants); first += grantCountMax {
		period := grants[first:min(first+grantCountMax, len(grants))]
		var open, highest []call
		for _, earlier := range piece {
			if earlier.answered >= period[0].sent {
				open = append(open, earlier)
			} else if highest == nil || earlier.token > highest[0].token {
				highest = []call{earlier}
			}
		}
		piece = append(append(highest, open...), period...)
		pieces = append(pieces, ranked(piece))
	}
	return pieces
}

func ranked(grants []call) []porcupine.Operation {
	tokens := make([]uint64, len(grants))
	for index, grant := range grants {
		tokens[index] = grant.token
	}
	slices.Sort(tokens)
	operations := make([]porcupine.Operation, len(grants))
	for index, grant := range grants {
		rank, _ := slices.BinarySearch(tokens, grant.token)
		operations[index] = grant.operation(rankedGrant{grant, rank})
	}
	return operations
}
