package fault

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// announce implements chain.Config.Announce.
func (s *stage) announce(round int, e chain.Event) (number int) {
	e.At = s.now()
	command, _ := s.whole.PartAt(round, e, []string{e.Subject(control.Names(s.whole.Cluster))})
	s.commands = append(s.commands, command)
	return len(s.commands)
}

// verifiedCommands completes the records of the commands. Package operator has sent them, and its log has the evidence.
func (s *stage) verifiedCommands() (records []Record) {
	sent := sets.Filter(s.whole.Commands.Record().Commands, func(c operator.Command) bool { return c.Fault == s.whole.Number })

	for n, r := range s.commands {
		tries := triesOf(r, n+1, sent)
		if len(tries) > 0 && r.Place.Word != chain.Start {
			r.To = max(r.To, tries[len(tries)-1].To)
		}

		if r.RemovesNodes() { // even without a success, it may take effect until the heal of the round has restored the members
			r.To = max(r.To, s.whole.EndOfRound(r.Place.Round))
		}

		found := Findings{seen: []string{r.Evidence.Says}}
		if !slices.ContainsFunc(tries, s.whole.wasExecuted) {
			found.unmet = []string{"the store was not seen to execute the command"}
		}

		r.HealedAt = r.To
		r.Evidence = found.evidence()
		records = append(records, r)
	}
	return records
}

// handOverMax is how long after its answer a transfer may show a new leader.
const handOverMax = 2 * time.Second

// wasExecuted asks the monitor about a transfer for whose effect nobody has waited.
func (i *Injection) wasExecuted(c operator.Command) bool {
	if c.InVain() || c.Name != harness.TransferTask || c.Before != nil || i.Monitor == nil {
		return !c.InVain()
	}

	follows := func(e monitoring.Election) bool { return e.Node != c.At && c.From <= e.At && e.At <= c.To+handOverMax }
	return slices.ContainsFunc(i.Monitor.Observed().Elections, follows)
}

// triesOf returns the tries of the command with this number. For the start of a node, these are all commands that let it join.
func triesOf(r Record, number int, sent []operator.Command) []operator.Command {
	return sets.Filter(sent, func(c operator.Command) bool {
		if r.Place.Word == chain.Start {
			return c.Other == r.Nodes[0] && (c.Name == harness.AddTask || c.Name == harness.LearnerTask)
		}
		return c.Part == number
	})
}
