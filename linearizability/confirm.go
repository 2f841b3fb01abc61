package linearizability

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"

	"github.com/anishathalye/porcupine"
)

// Porcupine's budget for a key that the own checker has decided. It counts calls of the model, so that every machine gives the same result.
const (
	stepsPerOperation = 16
	stepsPerHistory   = 200_000 // divided among the keys; a key that has failed gets as many alone, since porcupine must try every order
)

// opinion is what the own checker has found for a part.
type opinion struct {
	verdict Verdict
	line    []placed // the order of the writes or of all operations, if the verdict is Pass
	steps   int64
}

// confirm enters porcupine's verdict on a part that the own checker has decided. If the two disagree, it says so, and returns false.
func (k *KeyReport) confirm(ctx context.Context, p part, own opinion, spareSteps int64, options Options) bool {
	k.Porcupine = Undecided
	k.Guided = false
	if options.PorcupineSteps == 0 {
		options = options.brief()
	}
	operations := int64(len(p.ops))
	if entryBudget(options.shareBytes(), len(p.ops)) < operations {
		return true // the search would reach its limit before the end of any order
	}

	ask := func(ops []porcupine.Operation, budget int64) {
		options.Steps = budget
		verdict, steps, _ := p.askPorcupine(ctx, ops, options) // at a limit, the own verdict stands
		k.Porcupine = verdict
		k.Steps += steps
	}

	if own.verdict == Fail {
		spareSteps = stepsPerHistory
	}
	ask(p.ops, max(stepsPerOperation*operations+spareSteps, options.PorcupineSteps))

	if k.Porcupine == Undecided && own.verdict == Pass {
		ask(narrowed(p.ops, own.line), int64(k.InFlight+1)*operations) // enough to try each open operation at each position
		k.Guided = k.Porcupine != Undecided
	}

	agree := k.Porcupine == Undecided || k.Porcupine == own.verdict
	if !agree {
		k.Message = disagreement(k.Porcupine, own.verdict)
	}
	return agree
}

func disagreement(byPorcupine, own Verdict) string {
	return fmt.Sprintf("the checkers disagree, so one has a bug: porcupine says %s, and raftlab's own checker says %s", byPorcupine, own)
}

// narrowed returns a history in which each write of the line lasts one instant, and the other writes of unknown outcome never happen.
// Porcupine needs no backtracking for it. Each instant lies between the call and the return, so an order of this history is an order of
// the recorded one, even if the line is wrong.
func narrowed(ops []porcupine.Operation, line []placed) []porcupine.Operation {
	line = slices.Clone(line)
	for i, w := range line {
		line[i].at = min(max(w.at, ops[w.op].Call), ops[w.op].Return)
	}
	slices.SortStableFunc(line, func(a, b placed) int { return cmp.Compare(a.at, b.at) })

	// Each write stretches the time by two units, so that writes of one instant keep their order.
	instants := make(map[int]int64, len(line))
	for i, w := range line {
		instants[int(w.op)] = w.at + int64(2*i+1)
	}
	stretchBefore := func(at int64) int64 {
		return 2 * int64(sort.Search(len(line), func(i int) bool { return line[i].at >= at }))
	}

	narrow := make([]porcupine.Operation, 0, len(ops))
	for i, op := range ops {
		instant, inLine := instants[i]
		switch {
		case inLine:
			op.Call, op.Return = instant, instant
		case isOptional(&op):
			continue
		default:
			op.Call += stretchBefore(op.Call)
			op.Return += stretchBefore(op.Return + 1)
		}
		narrow = append(narrow, op)
	}
	return narrow
}

// noteCheckers enters which checker has decided the keys, which the text calls by the noun.
func (f *Finding) noteCheckers(keys []KeyReport, noun string) {
	var checked, guided, ownOnly int
	for _, k := range keys {
		switch {
		case k.Porcupine == Pass || k.Porcupine == Fail:
			checked++
		case k.Verdict != Undecided:
			ownOnly++
		}
		if k.Guided {
			guided++
		}
	}

	text := fmt.Sprintf("%d of %s checked by porcupine", checked, plural(len(keys), noun))
	if f.Verdict == Fail && checked == len(keys) && checked > 1 { // "9 of 9 keys" would read as the number that failed
		text = fmt.Sprintf("all %s checked by porcupine", plural(checked, noun))
	}
	if guided > 0 {
		text += fmt.Sprintf(" (%d with a proposed order)", guided)
	}
	if ownOnly > 0 {
		text += fmt.Sprintf(", %d by raftlab's own checker alone (over porcupine's budget)", ownOnly)
	}

	f.ByPorcupine = checked
	f.ByOwnSearch = guided + ownOnly
	f.CheckedBy = text
	f.Examined += "; " + text
}
