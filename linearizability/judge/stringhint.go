package judge

import (
	"maps"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability"
	"raftlab/linearizability/internal/search"
)

// piece is what a write adds to a text. A put begins a new text.
type piece struct {
	value string
	isPut bool
}

func pieceOf(write *operation) piece { return piece{write.Value, write.Kind != "append"} }

// pieceUse is what the reads of a key say about the writes of one piece.
type pieceUse struct {
	class    int32
	writes   int
	mayShow  bool       // some result can contain it
	neededBy *operation // a read whose result cannot be made without it
}

// textHint spares the search the orders of appends that the reads exclude.
//
// After a write that no read can show, no read is possible until the next put. So all such writes are overwrites of one class, and one of
// unknown outcome explains nothing. A write that a read needs has happened before this read returned, and has left a beginning of its result.
func textHint(begin string) linearizability.Hint {
	return func(p *search.Problem, history []porcupine.Operation) {
		uses := make([]*pieceUse, len(history)) // nil for a read
		pieces := map[piece]*pieceUse{}
		var reads []*operation
		for i := range history {
			op := history[i].Metadata.(*operation)
			if op.Kind == linearizability.Get && !p.Operations[i].Optional {
				reads = append(reads, op)
			}
			if op.Kind == linearizability.Get || op.Kind == "append" && op.Value == "" {
				p.Operations[i].Kind = search.Read
				continue
			}

			written := pieceOf(op)
			if pieces[written] == nil {
				pieces[written] = &pieceUse{class: int32(len(pieces) + unshownClass + 1), mayShow: op.Value == ""}
			}
			uses[i] = pieces[written]
			uses[i].writes++
		}
		markPieces(longest(reads), pieces, begin)

		for i, use := range uses {
			if use != nil {
				use.describe(&p.Operations[i], history[i].Metadata.(*operation).Kind != "append")
			}
		}

		step := p.Step
		p.Step = func(state any, op int) (bool, any) {
			use := uses[op]
			if use != nil && !use.mayShow {
				return true, text{}
			}
			ok, next := step(state, op)
			return ok && !(use != nil && use.isNeeded() && next == text{}), next
		}
	}
}

// unshownClass is the class of the writes that no read can show.
const unshownClass = 1

func (u *pieceUse) isNeeded() bool { return u.neededBy != nil && u.writes == 1 }

// describe enters what is known about a write of the piece.
func (u *pieceUse) describe(op *search.Operation, isPut bool) {
	op.Class = u.class
	if isPut {
		op.Kind = search.Overwrite
	}

	switch {
	case !u.mayShow && op.Optional:
		op.Kind = search.Read // the search ignores an optional read
	case !u.mayShow:
		op.Kind = search.Overwrite
		op.Class = unshownClass
	case u.isNeeded() && op.Optional:
		op.Optional = false
		op.Return = max(op.Call, int64(u.neededBy.Return))
	}
}

// markPieces finds each way in which a beginning of a result can be made of the initial text or a put, and of appends. If only one piece can
// make some byte, the read needs it.
func markPieces(reads prefixes, pieces map[piece]*pieceUse, begin string) {
	hasLength := map[int]bool{}
	for p := range pieces {
		hasLength[len(p.value)] = true
	}
	delete(hasLength, 0)
	lengths := slices.Sorted(maps.Keys(hasLength))

	several := &pieceUse{}
	for _, read := range reads {
		result := textOf(read.Got)
		makers := make([]*pieceUse, len(result)) // by byte
		canEnd := make([]bool, len(result)+1)
		mark := func(use *pieceUse, from, to int) {
			if use == nil {
				return
			}
			use.mayShow = true
			canEnd[to] = true
			for i := from; i < to; i++ {
				if makers[i] == nil {
					makers[i] = use
				} else if makers[i] != use {
					makers[i] = several
				}
			}
		}

		canEnd[0] = true
		if strings.HasPrefix(result, begin) {
			mark(several, 0, len(begin))
		}
		for from := range len(result) {
			for _, length := range lengths {
				to := from + length
				if !canEnd[from] || to > len(result) {
					break
				}
				mark(pieces[piece{result[from:to], false}], from, to)
				if from == 0 {
					mark(pieces[piece{result[:to], true}], from, to)
				}
			}
		}

		for _, use := range makers {
			if use != nil && (use.neededBy == nil || read.Return < use.neededBy.Return) {
				use.neededBy = read
			}
		}
	}
}
