package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/operator"
	"raftlab/harness"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file tells faults and commands that overlap: each has one line, with its end or its answer.

const (
	stormLinesMax = 20 // of the story of a storm that is not shrunk
	errorWidthMax = 60
	// sendingMax is the longest time between the note of a command and its start.
	sendingMax = 100 * time.Millisecond
)

func hasStorm(r chain.Round) bool { return len(r.Storms) > 0 }

// isCrowded reports whether storms had too many actions before the violation to tell them all.
func (c *incident) isCrowded() bool {
	actions := 0
	for _, round := range sets.Filter(c.rounds(), hasStorm) {
		actions += len(sets.Filter(round.Began, func(at time.Duration) bool { return at <= c.window.To }))
	}
	return actions > chain.FewActions
}

// joined makes one record of the parts that one action has at several nodes, unless a diagnosis depends on their exact times.
func joined(injections []fault.Record) (all []fault.Record) {
	const apartMax = 10 * time.Millisecond

	for _, f := range injections {
		twin := slices.IndexFunc(all, func(other fault.Record) bool {
			coincides := f.From-other.From < apartMax && (f.To-other.To).Abs() < apartMax
			isAlike := other.Place == f.Place && other.Evidence.Outcome == f.Evidence.Outcome
			return coincides && isAlike && maps.Equal(other.Fault.Params, f.Fault.Params)
		})
		if twin < 0 || !f.IsPart() || faultClues[f.Fault.Kind] != 0 {
			all = append(all, f)
			continue
		}

		first := &all[twin]
		first.Nodes = slices.Sorted(slices.Values(fault.Union(first.Nodes, f.Nodes)))
		first.Fault.Target = fault.Named(first.Nodes)
		first.Text = first.Fault.String()
	}
	return all
}

// withEnd returns an event whose heal needs no line.
func (e event) withEnd() event {
	if e.heal != "" && e.To != never {
		e.text += fmt.Sprintf(", until %.3f s", e.To.Seconds())
		e.heal = ""
	}
	return e
}

// answerTo returns the end of the sentence for the command of a storm. It is empty if the record lacks the command.
func answerTo(asked chain.Event, sent []operator.Command) string {
	task := harness.Task(commandNames[asked.What])
	i := slices.IndexFunc(sent, func(c operator.Command) bool {
		isOfPeer := c.Other == asked.Peer || task == harness.TransferTask // the leader may choose
		return c.Name == task && c.At == asked.Node && isOfPeer && asked.At <= c.From && c.From <= asked.At+sendingMax
	})
	if i < 0 {
		return ""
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
		return fmt.Sprintf(": ok at %.3f s", c.To.Seconds())
	case linearizability.Failed:
		answer = "refused"
	}
	return fmt.Sprintf(": %s at %.3f s (%s)", answer, c.To.Seconds(), humanize.Shorten(c.Error, errorWidthMax))
}
