package fault

import (
	"slices"
	"time"

	"raftlab/chaos/internal/chain"
	"raftlab/chaos/internal/operator"
	"raftlab/harness"
	"raftlab/internal/sets"
)

// commandParts returns a record for each command in the plan of a chain. Package operator has sent them, and its log has the evidence.
func (i *Injection) commandParts() []Record {
	sent := sets.Filter(i.Commands.Record().Commands, func(c operator.Command) bool { return c.Fault == i.Number })
	parts := sets.Filter(i.partsFromEvents(), func(r Record) bool { return isCommand(r.Place.Word) })

	for n := range parts {
		p := &parts[n]
		tries := triesOf(*p, i.Chain.Rounds[p.Place.Round-1], sent)
		if len(tries) > 0 && p.Place.Word != chain.Start {
			p.From = min(p.From, tries[0].From)
			p.To = max(p.To, tries[len(tries)-1].To)
			p.HealedAt = p.To
		}

		if !slices.ContainsFunc(tries, i.wasExecuted) {
			lacks := Findings{seen: []string{p.Evidence.Says}, unmet: []string{"the store was not seen to execute the command"}}
			p.Evidence = lacks.evidence()
		}
	}
	return parts
}

// handOverMax is how long after its answer a transfer may show a new leader.
const handOverMax = 2 * time.Second

// wasExecuted asks the monitor about a transfer for whose effect nobody has waited.
func (i *Injection) wasExecuted(c operator.Command) bool {
	if c.InVain() || c.Name != harness.TransferTask || c.Before != nil || i.Monitor == nil {
		return !c.InVain()
	}

	follows := func(e harness.Election) bool { return e.Node != c.At && c.From <= e.At && e.At <= c.To+handOverMax }
	return slices.ContainsFunc(i.Monitor.Observed().Elections, follows)
}

// triesOf returns the commands that the item of a part has sent. For the start of a node, these are all that let it join.
func triesOf(p Record, round chain.Round, sent []operator.Command) []operator.Command {
	itemAt := func(at time.Duration) int {
		return len(sets.Filter(round.Began, func(began time.Duration) bool { return began <= at }))
	}
	task := harness.Task(p.Place.Word)
	if p.RemovesNodes() {
		task = harness.RemoveTask
	}

	return sets.Filter(sent, func(c operator.Command) bool {
		isOfNode := c.Other == p.Nodes[0]
		if p.Place.Word == chain.Start {
			return isOfNode && (c.Name == harness.AddTask || c.Name == harness.LearnerTask)
		}
		isOfItem := itemAt(c.From) == itemAt(p.From) && (round.To == 0 || c.From <= round.To)
		return isOfItem && c.Name == task && (isOfNode || task == harness.TransferTask)
	})
}
