// Package invariants has the checks of Raft's safety properties, as far as the nodes report their states: one leader per term, monotonic
// terms and commit indexes, persistent votes, commits by a majority, equal replicas, and agreement on the members.
//
//	report := invariants.Rule(monitoring.OneLeaderPerTerm)(rec)
//
// The monitor applies most rules during the run, and records each breach as a finding. The checks here turn the findings into verdicts,
// and make sure that a PASS means something: a rule whose values no node reports is not covered, and one whose values never change is
// UNKNOWN. The statuses are samples, so where they leave room, a check counts in favor of the store.
//
// Start with [Rule]. The exported predicates, such as [HasLeft], are for the table of package expected.
package invariants

import (
	"cmp"
	"fmt"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/monitoring"
)

// Rules lists the rules of the monitor, in the order of their checks.
var Rules = []monitoring.Rule{
	monitoring.OneLeaderPerTerm, monitoring.CommitMonotonic, monitoring.EqualStateHash,
	monitoring.TermMonotonic, monitoring.VotePersistent, monitoring.CommittedKept,
}

// Rule returns the check of a rule. Those of the vote and of the end of the log are absent unless the nodes report these.
func Rule(rule monitoring.Rule) check.Func {
	return func(rec *record.Record) check.Report {
		seen := rec.Observed
		var unreported string
		switch rule {
		case monitoring.TermMonotonic:
			unreported = rec.NoMonitor
			if seen.TermsCompared == 0 {
				unreported = cmp.Or(unreported, "no node reported a term that must be monotonic; see term_may_fall in the status")
			}
		case monitoring.VotePersistent:
			if seen.Votes == 0 {
				return check.Absent
			}
			if seen.VotesCompared == 0 {
				unreported = "no node reported its vote for the current leader for long enough"
			}
		case monitoring.CommittedKept:
			if seen.LogsCompared == 0 {
				return check.Absent
			}
		default:
			unreported = rec.Unreported(string(rule), seen)
		}
		return checkInvariant(rule, seen, unreported)
	}
}

// ViolationOf returns a finding of the monitor for the table.
func ViolationOf(found monitoring.Finding) check.Violation {
	return check.Violation{
		From: found.At, To: found.At, Kind: checklist.BrokenRule, Check: string(found.Rule), Node: found.Node, Quote: found.Text, Evidence: found,
	}
}

// checkInvariant checks a monitoring.Rule, such as "one leader per term", with the values that the monitor has observed.
func checkInvariant(rule monitoring.Rule, seen monitoring.Observed, unreported string) check.Report {
	if unreported != "" {
		return check.NotCovered(unreported)
	}

	replies := seen.Samples - seen.Failed
	c := check.Passing(replies, humanize.Count(replies, "status report"))
	compared := replies
	switch rule {
	case monitoring.OneLeaderPerTerm:
		compared = len(seen.Elections)
		c.Looked += fmt.Sprintf(", %s with a leader", humanize.Count(compared, "term"))
	case monitoring.EqualStateHash:
		compared = seen.Compared
		c.Looked += ", " + humanize.Count(compared, "comparison")
	}

	c.Reason = provesNothing(rule, seen)
	if c.Reason == "" && compared == 0 {
		c.Reason = "the nodes reported no values that could be compared"
	}
	if c.Reason != "" {
		c.Verdict = verdict.Unknown
	}

	for _, f := range seen.Findings {
		if f.Rule == rule {
			c = c.Fails(fmt.Sprintf("at %v: %s", humanize.Duration(f.At), f.Text))
			break
		}
	}

	if rule == monitoring.EqualStateHash && len(seen.Last) == 1 && c.Verdict == verdict.Unknown {
		return check.NotCovered("the cluster has only one node")
	}
	return c
}

// Clients write all the time, so the state hash must change. If the hash is the same at hashedMin or more applied indexes, the
// hash does not depend on the state.
const hashedMin = 10

// provesNothing says why the reported values could not have shown a violation, for example because the state hash never changed.
// It returns an empty string if they could.
func provesNothing(rule monitoring.Rule, seen monitoring.Observed) string {
	switch {
	case rule == monitoring.EqualStateHash && seen.Hashes > 0 && seen.Applied == 0:
		return "the nodes reported a state hash, but no applied index"
	case rule == monitoring.EqualStateHash && seen.Applied == 1:
		return "the reported applied index never changed, although clients wrote"
	case rule == monitoring.EqualStateHash && seen.Hashes == 1 && seen.Hashed >= hashedMin:
		return fmt.Sprintf("the state hash was the same at %s applied indexes, so it does not depend on the state",
			humanize.Thousands(seen.Hashed))
	}
	return ""
}
