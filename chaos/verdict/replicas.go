package verdict

import (
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/explain/checklist"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/models"
)

// CopiesCheck is the name of the check that compares the own copies of the replicas. If its verdict is Nothing, nothing has compared them.
const CopiesCheck = checklist.Copies

// Copies describes how the lab has read the keys from the own copy of each node, after the final reads.
type Copies struct {
	harness.Interval
	Keys   int           `json:"keys"`
	Bound  time.Duration `json:"bound_ns"`
	Differ string        `json:"differ,omitempty"` // the first key whose copies still differed in the end, with the values
	Unread string        `json:"unread,omitempty"` // why a copy could not be read in the end
	Empty  bool          `json:"empty,omitempty"`  // no read has returned a value
}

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
		why := "replicas were not compared; that needs a hash in the status, or the function peek and final reads with get"
		j.add(CopiesCheck, func() Check { return Check{Verdict: Nothing, Looked: notChecked(why)} })
	}
}

// checkCopies has the class Recovery, because a replica that differs may only be far behind.
func checkCopies(c Copies, nodes int) Check {
	k := Check{Verdict: Pass, Class: Recovery, Looked: humanize.Count(c.Keys, "key") + " in the copies of " + humanize.Count(nodes, "node")}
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
		return Check{Verdict: Nothing, Looked: notChecked("no node reported a term that must not fall; see term_may_fall in the status")}
	}
	return checkInvariant(harness.TermMonotonic, seen, j.NoMonitor)
}

// addOptionalRules adds the checks of the vote and of the end of the log, if the nodes report them.
func (j *judge) addOptionalRules() {
	seen := j.Observed
	if seen.Votes > 0 {
		j.violation(string(harness.VotePersistent), func() Check {
			if seen.VotesCompared == 0 {
				return Check{Verdict: Nothing, Looked: notChecked("no node showed a vote for the leader of its term for long enough")}
			}
			return checkInvariant(harness.VotePersistent, seen, "")
		})
	}
	if seen.LogsCompared > 0 {
		j.violation(string(harness.CommittedKept), func() Check { return checkInvariant(harness.CommittedKept, seen, "") })
	}
	j.addMajority()
}

// rejoinWithin is the time after the heal of `leave` in which the node may still be joining.
const rejoinWithin = 10 * time.Second

// withoutExplained leaves out what a correct node may forget because of a fault.
func withoutExplained(findings []harness.Finding, faults []fault.Record) []harness.Finding {
	return slices.DeleteFunc(slices.Clone(findings), func(found harness.Finding) bool {
		return slices.ContainsFunc(fault.Injections(faults...), func(f fault.Record) bool { return explains(f, found) })
	})
}

func explains(f fault.Record, found harness.Finding) bool {
	if !slices.Contains(f.Nodes, found.Node) || found.At < f.From {
		return false
	}
	lastedUntil := func(at time.Duration) bool { return f.HealedAt == 0 || at <= f.HealedAt }
	kind := f.Fault.Kind
	impact := kind.Type().Impact

	// The process of a node that has left may drop its state, and join as a new member.
	leaves := f.RemovesNodes()
	if found.Rule != harness.VotePersistent {
		return leaves && lastedUntil(found.At-rejoinWithin)
	}

	losesFiles := impact.Forgets || impact.Disk == fault.DamagedFiles || kind == fault.Wipe
	return (leaves || losesFiles) && lastedUntil(found.Since)
}
