package verdict

import (
	"fmt"
	"strings"
	"syscall"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/record/records"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// checkHealed checks after the last heal that every node runs and that every heal succeeded. If a process ended by itself, the
// verdict is Fail. If a signal ended the process, or a heal failed, the store may not be to blame, so the verdict is Unknown.
func checkHealed(h record.Healed, exits ...logs.Exit) Check {
	c := Check{Verdict: Pass, Looked: humanize.Count(len(h.Nodes), "node") + ", and the result of each heal"}
	if len(h.Nodes) == 0 { // an application has a check for each service
		c.Looked = "the result of each heal"
	}
	if len(h.Problems) > 0 {
		c.Verdict = Unknown
	}

	reasons := h.Problems
	for _, n := range h.Nodes {
		verdict, reason := Survived(n)
		c.Verdict = Worst(c.Verdict, verdict)
		for _, exit := range exits {
			if exit.Node == n.Node && exit.Line != "" {
				reason += " after logging: " + exit.Line
			}
		}
		if reason != "" {
			reasons = append(reasons, reason)
		}
	}
	c.Reason = strings.Join(reasons, "; ")
	return c
}

// Survived returns Pass if the node runs, and the lab has not missed a restart. Otherwise, it also returns the reason.
func Survived(s record.Survivor) (Verdict, string) {
	node := s.Node
	found := s.Process
	restarted := !s.Started.IsZero() && !found.Started.Equal(s.Started)

	switch {
	case found.State == harness.Running && restarted:
		return Unknown, fmt.Sprintf("%s was restarted at %s, but not by the lab",
			node, found.Started.UTC().Format(time.TimeOnly))
	case found.State == harness.Running:
		return Pass, ""
	case found.State == harness.Paused:
		return Unknown, fmt.Sprintf("%s was paused, but not by the lab", node)
	}

	switch signal := syscall.Signal(found.Exit - 128); signal {
	case syscall.SIGKILL, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP:
		return Unknown, fmt.Sprintf("%s is down after a signal (%v): either the lab failed to restart it, "+
			"or something else sent the signal, such as the kernel's OOM killer", node, signal)
	}
	return Fail, fmt.Sprintf("%s exited unexpectedly with code %d", node, found.Exit)
}

func checkConverged(c record.Converged) Check {
	if c.Unreported != "" {
		return Check{Verdict: Nothing, Looked: notChecked(c.Unreported)}
	}

	k := passing(c.Nodes, "applied index of "+humanize.Count(c.Nodes, "node"))
	if c.Hashes {
		k.Looked = "applied index and state hash of " + humanize.Count(c.Nodes, "node")
	}
	switch {
	case c.Interrupted:
		k = k.with(Unknown, "interrupted")
	case c.Error != "":
		k = k.with(Fail, fmt.Sprintf("the nodes did not converge within %v of the last heal: %s", c.Bound, c.Error))
	}
	return k
}

// isOnlyUnreadable reports whether the only cause of a failed check "converged" is a status that the lab could not read from nodes that work.
func (j *judge) isOnlyUnreadable(s sighting) bool {
	if s.check != checklist.Converged || j.Converged == nil || j.Converged.Unreadable == "" || j.Final == nil {
		return false
	}

	_, isStall := j.progress().finalWait()
	return !isStall && len(sets.Except(strings.Fields(j.Converged.Unreadable), j.Final.Complete)) == 0
}

func (j *judge) sayUnreadable(_ sighting, c Check) Check {
	c.Reason = fmt.Sprintf("the lab could not read the status of %s, although the final reads succeeded there: %s",
		humanize.List(strings.Fields(j.Converged.Unreadable)), j.Converged.Error)
	return c
}

func checkFinalReads(f record.FinalReads) Check {
	c := passing(f.OK, fmt.Sprintf("%s ok on %s", humanize.Thousands(f.OK), humanize.Count(len(f.Nodes), "node")))
	unread := sets.Except(f.Nodes, f.Complete)
	switch {
	case f.Enough && len(unread) > 0:
		c.Looked = fmt.Sprintf("%s ok on %s; not covered on %s, because only some nodes of this system serve them",
			humanize.Thousands(f.OK), humanize.List(f.Complete), humanize.List(unread))
	case f.Late:
		c = c.with(Fail, fmt.Sprintf("a final operation did not succeed within %v of the last heal: %s", f.Bound, f.Error))
	case f.Error != "":
		c = c.with(Unknown, f.Error)
	}
	return c
}

func checkClosed(e record.Closed) Check {
	if e.Unlisted {
		return Check{Verdict: Nothing, Looked: notChecked("the backend cannot list what it leaves behind (control.Sweeper)")}
	}
	c := Check{Verdict: Pass, Looked: "leftover processes and containers of " + humanize.Count(e.Nodes, "node")}
	if e.Nodes == 0 {
		c.Looked = "leftover containers"
	}
	if e.Error != "" {
		c = c.with(Unknown, e.Error)
	} else if len(e.Left) > 0 {
		c = c.with(Fail, "left behind: "+strings.Join(e.Left, ", "))
	}
	return c
}

func notChecked(why string) string { return "not checked: " + why }

// checkInvariant checks a monitoring.Rule, such as "one leader per term", with the values that the monitor has observed.
func checkInvariant(rule monitoring.Rule, seen monitoring.Observed, unreported string) Check {
	if unreported != "" {
		return Check{Verdict: Nothing, Looked: notChecked(unreported)}
	}

	replies := seen.Samples - seen.Failed
	c := passing(replies, humanize.Count(replies, "status report"))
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
		c.Verdict = Unknown
	}

	for _, f := range seen.Findings {
		if f.Rule == rule {
			c = c.with(Fail, fmt.Sprintf("at %v: %s", humanize.Duration(f.At), f.Text))
			break
		}
	}

	if rule == monitoring.EqualStateHash && len(seen.Last) == 1 && c.Verdict == Unknown {
		return Check{Verdict: Nothing, Looked: notChecked("the cluster has only one node")}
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

// checkLogOrder returns the result of the log order check. The parameter noLogs says why Raft logs are missing. The parameter
// clientsSaw is the verdict of the linearizability check.
func checkLogOrder(r linearizability.LogOrderReport, noLogs string, clientsSaw Verdict) Check {
	if r.Nothing {
		return Check{Verdict: Nothing, Looked: r.Message, Reason: r.Message}
	}

	c := Check{Verdict: r.Verdict, Looked: fmt.Sprintf("%s, in %v; a cas can count as both a read and a write", r.Seen, humanize.Duration(r.Took))}
	if r.Seen.Logs > 0 {
		c.Looked += fmt.Sprintf("; verdict without the Raft logs: %s", r.RepliesOnly)
	}
	if noLogs != "" {
		c.Looked += "; " + noLogs
	}

	if r.Verdict != Pass {
		c.Reason = r.Message
	}
	if r.Verdict == Fail && clientsSaw == Pass {
		c.Reason += "; the replies alone do not show this violation, because they fit another order of the operations"
	}
	return c
}

// checkPanics searches the logs of the nodes and services for reports of bugs, such as panics. The parameter `missing` says why logs are missing.
func checkPanics(logs []nodeLog, missing string) Check {
	c := passing(len(logs), "")
	bytes := 0
	for _, log := range logs {
		bytes += len(log.Text)
		if log.Error != "" {
			missing = strings.TrimPrefix(missing+"; "+log.Error, "; ")
		}
		if log.Bug != "" && c.Verdict == Pass {
			c = c.with(Fail, fmt.Sprintf("%s: %s", log.Node, log.Bug))
		}
	}

	c.Looked = fmt.Sprintf("%s, %s", humanize.Count(len(logs), "log"), humanize.Count(bytes, "byte"))
	if missing != "" && c.Verdict == Pass {
		c = c.with(Unknown, missing)
	}
	return c
}

// checkServerErrors returns FAIL if a node replied with an internal error. The other checks treat the outcome of this operation
// as unknown. The function `served` names the node that answered.
func checkServerErrors(ops []linearizability.Operation, served func(linearizability.Operation) string) Check {
	c := passing(len(ops), "replies to "+humanize.Count(len(ops), "operation"))
	bugs := 0
	for _, op := range ops {
		if !op.Bug {
			continue
		}
		bugs++
		if bugs == 1 {
			c = c.with(Fail, fmt.Sprintf("%s replied to the %s of key %s (operation #%d) with the error %s",
				served(op), op.Kind, op.Key, op.ID, op.Error))
		}
	}
	if bugs > 1 {
		c.Reason += fmt.Sprintf(" (and %s more)", humanize.Thousands(bugs-1))
	}
	return c
}

// checkRecords checks that the history file is complete.
func checkRecords(history linearizability.History, written linearizability.Counts, failed, changed string) Check {
	doubt, compared := records.File{History: history, Written: &written, Failed: failed, Changed: changed}.Check()
	if doubt != "" {
		return Check{Verdict: Unknown, Reason: doubt, Looked: compared}
	}
	return passing(len(history.Operations), compared)
}
