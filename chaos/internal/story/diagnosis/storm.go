package diagnosis

import (
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/logs"
	"raftlab/harness"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file tells faults and commands that overlap: each has one line, with its end or its answer.

const (
	commandsToldMax = 6 // of those that the store has not refused
	// sendingMax is the longest time between the note of a command and its start.
	sendingMax = 100 * time.Millisecond
)

func hasStorm(r record.Round) bool { return len(r.Storms) > 0 }

// isCrowded reports whether storms had too many actions before the violation to tell them all.
func (c *incident) isCrowded() bool {
	actions := 0
	for _, round := range sets.Filter(c.Rounds, hasStorm) {
		actions += len(sets.Filter(round.Began, func(at time.Duration) bool { return at <= c.window.To }))
	}
	return actions > chain.FewActions
}

// lasting returns the indexes of the events whose effect can outlast them: the latest commands that the store has not refused, and the
// last restart and disk fault of each victim. The story of a storm has them, however many faults lie between them and the violation.
func (c *incident) lasting(events []event, victims []string) (indexes []int) {
	began := c.window.To
	if c.Stall != nil {
		began = c.Stall.From
	}

	commands := 0
	unrestarted := victims
	unharmed := victims
	for i, e := range slices.Backward(events) {
		mayHaveEffect := e.answer == linearizability.OK || e.answer == linearizability.Unknown
		switch {
		case e.From > began:
		case mayHaveEffect && commands < commandsToldMax:
			commands++
			indexes = append(indexes, i)
		case e.Clues.Has(anomaly.Restarted) && (len(victims) == 0 || len(sets.Intersect(e.Nodes, unrestarted)) > 0):
			unrestarted = sets.Except(unrestarted, e.Nodes)
			indexes = append(indexes, i)
		case e.harms && len(sets.Intersect(e.Nodes, unharmed)) > 0:
			unharmed = sets.Except(unharmed, e.Nodes)
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// withEnd returns an event whose heal needs no line. A heal after the end of the story is not told.
func (e event) withEnd(until time.Duration) event {
	if e.heal != "" && e.To <= until {
		e.text += fmt.Sprintf(", until %.3f s", e.To.Seconds())
		e.heal = ""
	}
	return e
}

// answerTo returns the outcome of the command of a chain, and the end of its sentence. Both are empty if the record lacks the command.
func answerTo(asked chain.Event, sent []operator.Command) (outcome linearizability.Outcome, text string) {
	task := harness.Task(anomaly.CommandNames[asked.What])
	i := slices.IndexFunc(sent, func(c operator.Command) bool {
		isOfPeer := c.Other == asked.Peer || task == harness.TransferTask // the leader may choose
		return c.Name == task && c.At == asked.Node && isOfPeer && asked.At <= c.From && c.From <= asked.At+sendingMax
	})
	if i < 0 {
		return outcome, ""
	}

	// A chain repeats a command that has failed at once.
	c := sent[i]
	for _, again := range sent[i+1:] {
		if !c.Acknowledged() && again.Request == c.Request && again.From == c.To {
			c = again
		}
	}

	answer := "unknown outcome"
	switch c.Outcome {
	case linearizability.OK:
		return c.Outcome, fmt.Sprintf(": ok at %.3f s", c.To.Seconds())
	case linearizability.Failed:
		answer = "refused"
	}
	return c.Outcome, fmt.Sprintf(": %s at %.3f s (%s)", answer, c.To.Seconds(), logs.Gist(c.Error))
}
