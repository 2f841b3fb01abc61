package applist

import (
	"slices"

	"raftlab/chaos/internal/wire/steps"
)

// This file chooses the kills during a start. Each costs two starts, and a lock is among the first writes.

// killsOfStartMax limits those of one service in the list.
const killsOfStartMax = 6

func placeStarts(starts []steps.Listed) (all []placed) {
	writes := map[string]int{}
	for i, step := range starts {
		p := placed{Listed: step, role: start, stretch: writes[step.Sender]}
		p.halfDone = slices.ContainsFunc(starts[i+1:], func(later steps.Listed) bool { return later.Sender == step.Sender })
		all = append(all, p)
		writes[step.Sender]++
	}
	return all
}

// classOfStart leaves the last write to the kill by the clock, which finds the same data.
func classOfStart(p placed) (_ class, isOwn bool) {
	return class{role: start, Step: p.round()}, p.halfDone && p.stretch < killsOfStartMax
}
