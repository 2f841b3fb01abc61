package diagnosis

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/internal/harness/monitoring"
)

// This file finds the broken invariant of Raft from which a violation follows. After two leaders in a term, or once replicas differ, a
// store loses writes and gives wrong answers without any further bug.

// logRules are the invariants without which the logs diverge, with their symptoms.
var logRules = map[monitoring.Rule]anomaly.Symptom{monitoring.VotePersistent: anomaly.TwoVotes, monitoring.CommittedKept: anomaly.LostEntry}

// origin returns the earliest broken invariant before the violation, or else the incident itself.
func (c *incident) origin() *incident {
	isWrongAnswer := len(c.Violation.Operations) > 0 && !c.isServerError() && !c.IsWait && (c.Symptom == "" || c.Symptom == anomaly.Unordered)
	if !isWrongAnswer && !slices.Contains(damage, c.Symptom) {
		return c
	}

	var broken []Violation
	if _, second, found := c.rivals(c.At); found {
		broken = append(broken, Violation{Symptom: anomaly.TwoLeaders, At: second.At})
	}
	for _, f := range c.Findings {
		if symptom := logRules[f.Rule]; symptom != "" && f.At < c.At && f.Text != c.Sentence {
			v := Violation{Symptom: symptom, At: f.At}
			v.Sentence = f.Text
			broken = append(broken, v)
		}
	}

	// The lab samples the statuses, so it may see different replicas just before their cause.
	if states := c.Divergence(); states != nil && states[1].At <= c.At && c.Symptom != anomaly.Diverged {
		broken = append(broken, Violation{Symptom: anomaly.Diverged, At: states[1].At + sampleLag})
	}

	if len(broken) == 0 {
		return c
	}
	return newIncident(c.trace, slices.MinFunc(broken, func(a, b Violation) int { return cmp.Compare(a.At, b.At) }))
}

// wentWrongAt returns the time of the violation, or zero if the record does not show it.
func (c *incident) wentWrongAt() time.Duration {
	switch {
	case c.Stall != nil:
		return c.Stall.From
	case len(c.proofs) == 0:
		return 0
	}
	return c.window.To
}

// followFrom makes the story that of the origin. Of the time after it, only the proofs of the violation remain.
func (c *incident) followFrom(origin *incident) {
	c.proofs = append(c.proofs, origin.proofs...)
	c.details = append(origin.details, c.details...)
	c.suspects = origin.nodes
	c.rival = origin.rival
	c.beginAt(origin.window.From)
	c.window.To = origin.window.To

	switch {
	case origin.Symptom != anomaly.TwoLeaders:
	case c.title == "":
		c.title = origin.title
	default:
		c.title = origin.title + ", and then " + strings.ToLower(c.title[:1]) + c.title[1:]
	}
}
