package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	// Porcupine's memory grows with the square of a history's length, so it gets pieces.
	pieceGrantCountMax = 500
	pieceTimeMax       = time.Minute
)

// A violation is a piece of a history that the model cannot produce.
type violation struct {
	rule  string
	model porcupine.Model
	info  porcupine.LinearizationInfo
	// The first call for which no order was found.
	stuck any
}

func (v *violation) Error() string {
	return fmt.Sprintf("not linearizable as %s: %v", v.rule, v.stuck)
}

// check returns nil if all keys behave as fenced locks with leases, and tokens grow across keys.
func check(calls []call, grantCountMax int) error {
	var grants []call
	var keys []string
	byKey := map[string][]call{}
	for _, next := range calls {
		if byKey[next.key] == nil {
			keys = append(keys, next.key)
		}
		byKey[next.key] = append(byKey[next.key], next)
		if next.outcome == granted {
			grants = append(grants, next)
		}
	}
	if len(grants) == 0 {
		return errors.New("the history has no grant, so it proves nothing")
	}
	for _, key := range keys {
		if err := checkPieces("a lock", lockModel, lockPieces(byKey[key], grantCountMax)); err != nil {
			return err
		}
	}
	return checkPieces("growing tokens", tokenModel, tokenPieces(grants, grantCountMax))
}

func checkPieces(rule string, model porcupine.Model, pieces [][]porcupine.Operation) error {
	for _, piece := range pieces {
		switch porcupine.CheckOperationsTimeout(model, piece, pieceTimeMax) {
		case porcupine.Ok:
		case porcupine.Illegal:
			_, info := porcupine.CheckOperationsVerbose(model, piece, pieceTimeMax)
			return &violation{rule, model, info, firstUnplaced(piece, info)}
		default:
			return fmt.Errorf("no verdict on %s within %v, from %v on", rule, pieceTimeMax, piece[0].Input)
		}
	}
	return nil
}

// firstUnplaced returns the call with the earliest answer outside the longest order that was found.
func firstUnplaced(piece []porcupine.Operation, info porcupine.LinearizationInfo) any {
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	isPlaced := make([]bool, len(piece))
	for _, index := range longest {
		isPlaced[index] = true
	}
	var first porcupine.Operation
	for index, operation := range piece {
		if !isPlaced[index] && (first.Input == nil || operation.Return < first.Return) {
			first = operation
		}
	}
	return first.Input
}
