package verdict

import (
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/history/models"
)

// CopiesCheck is the name of the check that compares the own copies of the replicas. If its verdict is Nothing, nothing has compared them.
const CopiesCheck = checklist.Copies

// addCopies adds the check of the copies, unless hashes or the checkers of a weaker model have compared the replicas in its place.
func (j *judge) addCopies() {
	switch c := j.Copies; {
	case c != nil:
		k := checkCopies(*c, len(j.Nodes))
		if k.Verdict == Fail && j.Converged != nil && checkConverged(*j.Converged).Verdict == Pass { // no replica is behind
			k.Class = Safety
		}
		j.addExcusable(CopiesCheck, c.Interval, func() Check { return k })
	case j.Final == nil || len(j.Nodes) < 2 || j.Observed.Hashes > 0 || models.IsEventual(j.Model):
	default:
		why := "comparing replicas requires a hash in the status, or a peek operation and final reads with get"
		j.add(CopiesCheck, func() Check { return Check{Verdict: Nothing, Looked: notChecked(why)} })
	}
}

// checkCopies has the class Recovery, because a replica that differs may only be far behind.
func checkCopies(c record.Copies, nodes int) Check {
	k := passing(c.Keys, humanize.Count(c.Keys, "key")+" in the copies of "+humanize.Count(nodes, "node"))
	k.Class = Recovery
	switch {
	case c.Differ != "":
		k = k.with(Fail, fmt.Sprintf("the replicas still differed %v after the final reads: %s", c.Bound, c.Differ))
	case c.Unread != "":
		k = k.with(Unknown, c.Unread)
	case c.Empty:
		k.Verdict = Nothing
		k.Looked = notChecked("replicas were not compared, because peek returned no value for any key")
	}
	k.Reason = humanize.Printable(k.Reason)
	return k
}

func (j *judge) checkTerms() Check {
	seen := j.Observed
	if j.NoMonitor == "" && seen.TermsCompared == 0 {
		return Check{Verdict: Nothing, Looked: notChecked("no node reported a term that must be monotonic; see term_may_fall in the status")}
	}
	return checkInvariant(monitoring.TermMonotonic, seen, j.NoMonitor)
}

// addOptionalRules adds the checks of the vote and of the end of the log, if the nodes report them.
func (j *judge) addOptionalRules() {
	seen := j.Observed
	if seen.Votes > 0 {
		j.violation(string(monitoring.VotePersistent), func() Check {
			if seen.VotesCompared == 0 {
				return Check{Verdict: Nothing, Looked: notChecked("no node reported its vote for the current leader for long enough")}
			}
			return checkInvariant(monitoring.VotePersistent, seen, "")
		})
	}
	if seen.LogsCompared > 0 {
		j.violation(string(monitoring.CommittedKept), func() Check { return checkInvariant(monitoring.CommittedKept, seen, "") })
	}
	j.addMajority()
}

// rejoinWithin is the time after the heal of `leave` in which the node may still be joining.
const rejoinWithin = 10 * time.Second

// excuseFindings leaves only those broken rules in the record that have no excuse.
func (j *judge) excuseFindings() {
	if len(j.Observed.Findings) == 0 {
		return
	}

	j.Observed.Findings = slices.DeleteFunc(slices.Clone(j.Observed.Findings), func(found monitoring.Finding) bool {
		seen := sighting{
			Interval: control.Interval{From: found.At, To: found.At},
			kind:     brokenRule, check: string(found.Rule), node: found.Node, quote: found.Text, finding: &found,
		}
		return j.excuse(seen)[0].verdict == Pass
	})
	j.result.Observed.Findings = j.Observed.Findings
}

// hasLeft reports whether the node had left the cluster. Its process may then drop its state, and join as a new member.
func (j *judge) hasLeft(s sighting) bool {
	found := s.finding
	lastKnown := found.At - rejoinWithin
	if found.Rule == monitoring.VotePersistent {
		lastKnown = found.Since
	}

	return slices.ContainsFunc(j.injections(), func(f fault.Record) bool {
		hasBegun := f.RemovesNodes() && slices.Contains(f.Nodes, found.Node) && f.From <= found.At
		return hasBegun && (f.HealedAt == 0 || lastKnown <= f.HealedAt)
	})
}
