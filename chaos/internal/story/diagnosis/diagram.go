package diagnosis

import (
	"time"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/story/sequence"
	"raftlab/internal/harness/control"
	"raftlab/linearizability/loss"
)

// campaignMax is the time before the first sight of a leader in which it has probably asked for its votes.
const campaignMax = 300 * time.Millisecond

// diagram draws the messages in the time of the story. It returns nil without a story or without messages.
func (c *incident) diagram() *sequence.Cluster {
	if len(c.proofs) == 0 || len(c.Traffic.Messages) == 0 {
		return nil
	}

	scene := sequence.Scene{Traffic: c.Traffic, Samples: c.Samples, Elections: c.Elections}
	scene.Interval = control.Interval{From: c.prelude(), To: c.window.To}
	note := func(kind sequence.Kind, at time.Duration, text string, nodes ...string) {
		scene.Notes = append(scene.Notes, sequence.Note{Kind: kind, At: at, Text: text, Nodes: nodes})
	}

	for _, e := range c.events {
		note(sequence.Fault, e.toldAt(), e.text, e.Nodes...)
		if e.From < scene.From && scene.From < e.To {
			note(sequence.Fault, scene.From, "since "+Line{At: e.toldAt(), Text: e.text}.String(), e.Nodes...)
		}
		if e.heal != "" {
			note(sequence.Fault, e.To, e.heal, e.Nodes...)
		}
	}
	for _, round := range c.Rounds {
		for i, r := range round.Reigns {
			if !anomaly.HasLeader(r) {
				note(sequence.Fault, max(r.From, r.Elected), c.reignText(r, false, c.window.To))
			}

			isLast := i == len(round.Reigns)-1 // the chain then connects all nodes
			if anomaly.HasLeader(r) && r.Item.CutsOffLeader() && !isLast {
				note(sequence.Fault, r.To, r.Leader+" is isolated from the majority", r.Leader)
			}
		}
	}
	for _, op := range c.Run.Operations {
		if loss.Wrote(op) {
			note(sequence.Acknowledged, op.Return, "", c.Server(op))
		}
	}
	for _, line := range c.proofs {
		note(sequence.Proof, line.At, line.Text, c.places[line])
	}
	return scene.Diagram()
}

// prelude returns when the situation at the start of the story arose: with the round of a chain, or with a recent election and its fault.
func (c *incident) prelude() time.Duration {
	from := c.window.From
	for _, round := range c.Rounds {
		if n := len(round.Reigns); n > 0 && round.From <= from && from <= round.Reigns[n-1].To+sampleLag {
			return round.From
		}
	}

	elected := c.LeaderAt(from + sampleLag).At
	if elected == 0 || from-elected > lookBack {
		return from
	}
	from = min(from, elected-campaignMax)
	for _, e := range c.events {
		if e.Clues != 0 && e.Overlaps(elected, elected) && elected-e.From <= lookBack {
			from = min(from, e.From)
		}
	}
	return max(0, from)
}
