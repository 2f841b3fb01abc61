package chain

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// journal is the record of a chain while it is being written, with the position in the plan and the reasons to stop.
// Every part may write to it.
type journal struct {
	Record
	plan Plan
	zero time.Time // see Config.Zero

	round *Round // the latest
	reign *Reign // the one that is running; nil during steps and storms, and between rounds

	extraRounds int  // make up for a round whose membership change a cautious leader has refused
	exhausted   bool // another round would only repeat an earlier one, or its stall

	err  error              // the first error of the lab
	stop context.CancelFunc // ends Run, and with it all waits
}

// now returns the time on the clock of the history.
func (j *journal) now() time.Duration { return time.Since(j.zero) }

// fail stops the chain unless err is nil.
func (j *journal) fail(err error) {
	if err != nil {
		j.err = cmp.Or(j.err, err)
		j.stop()
	}
}

func (j *journal) beginRound() {
	j.Rounds = append(j.Rounds, Round{From: j.now()})
	j.round = &j.Rounds[len(j.Rounds)-1]
}

// beginItem moves on to the next item, whose condition counts as met until a miss. It returns the item's position in the plan.
func (j *journal) beginItem() int {
	j.round.Met = append(j.round.Met, true)
	j.round.Began = append(j.round.Began, j.now())
	return j.item()
}

// item returns the position of the current item in the plan.
func (j *journal) item() int { return len(j.round.Met) - 1 }

// nextItem returns the item after the current one, or nil at the end of the plan.
func (j *journal) nextItem() Item {
	if len(j.round.Met) == len(j.plan) {
		return nil
	}
	return j.plan[len(j.round.Met)]
}

// beginReign adds a reign to the round, and returns it with its predecessor, which is empty for the first. Events belong to the new reign
// until endReign.
func (j *journal) beginReign(item Item, majority group) (current *Reign, former Reign) {
	n := len(j.round.Reigns)
	if n > 0 {
		former = j.round.Reigns[n-1]
	}
	j.round.Reigns = append(j.round.Reigns, Reign{Item: item, Majority: majority, From: j.now()})
	j.reign = &j.round.Reigns[n]
	return j.reign, former
}

func (j *journal) endReign() { j.reign = nil }

// miss marks the current item and its round as inconclusive, and keeps the first reason. The round goes on, because it can still show a bug.
func (j *journal) miss(format string, args ...any) {
	j.round.Missed = cmp.Or(j.round.Missed, fmt.Sprintf(format, args...))
	if j.item() >= 0 {
		j.round.Met[j.item()] = false
	}
}

// note records an event at the current time.
func (j *journal) note(e Event) {
	e.At = j.now()
	if j.reign == nil {
		j.round.Steps = append(j.round.Steps, e)
	} else {
		j.reign.Events = append(j.reign.Events, e)
	}
}

// noteAt records an event without details for each of the nodes.
func (j *journal) noteAt(word Word, nodes ...string) {
	for _, node := range nodes {
		j.note(Event{What: word, Node: node})
	}
}
