package live

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/console"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/harness/polling"
)

// This file reads what the monitor has seen. It sends no request, and changes nothing.

// Observed returns all that the monitor has seen so far.
func (o *Observer) Observed() monitoring.Observed {
	if !o.HasMonitor() {
		return monitoring.Observed{}
	}
	return o.Monitor().Observed()
}

// LastElected returns the winner of the latest election, or an empty string.
func (o *Observer) LastElected() string {
	if !o.HasMonitor() {
		return ""
	}
	return o.Monitor().Led()
}

// Statuses returns the status of each node that has answered the monitor's last request.
func (o *Observer) Statuses() map[string]harness.Status {
	statuses := map[string]harness.Status{}
	for node, sample := range o.Observed().Last {
		if sample.Status != nil {
			statuses[node] = *sample.Status
		}
	}
	return statuses
}

// Term returns the highest term among the last statuses and the elections.
func (o *Observer) Term() (term uint64) {
	for _, status := range o.Statuses() {
		term = max(term, status.Term)
	}
	for _, e := range o.Observed().Elections {
		term = max(term, e.Term)
	}
	return term
}

// AgreedLeader returns the leader according to the last statuses, if a majority of these members has reported its term.
func (o *Observer) AgreedLeader(members []string) (leader string, term uint64) {
	statuses := o.Statuses()
	term = o.Term()
	agree := 0
	for _, node := range members {
		if status, answers := statuses[node]; answers && status.Term == term {
			agree++
			if status.Role == "leader" {
				leader = node
			}
		}
	}

	if leader == "" || 2*agree <= len(members) {
		return "", 0
	}
	return leader, term
}

// Diverged reports whether two nodes have had different states at one applied index.
func (o *Observer) Diverged() bool {
	return slices.ContainsFunc(o.Observed().Findings, func(f monitoring.Finding) bool { return f.Rule == monitoring.EqualStateHash })
}

// Unreported says why the leader is unknown, and why the states of the nodes can't be compared. A text is empty if nothing is missing.
func (o *Observer) Unreported() (noMonitor, noState string) {
	return reasonOf(o.NoMonitor), reasonOf(polling.ReportsState(o.System))
}

// WhyNoConvergence says why the statuses cannot show that the nodes have the same state. It returns an empty string if they can.
func (o *Observer) WhyNoConvergence() string {
	var r record.Record
	r.NoMonitor, r.NoState = o.Unreported()
	return r.Unreported(checklist.Converged, o.Observed())
}

// DescribeStatuses returns a line with the last status or error of each node.
func (o *Observer) DescribeStatuses() string {
	texts := map[string]string{}
	for node, s := range o.Observed().Last {
		texts[node] = s.Error
		if s.Status != nil {
			texts[node] = fmt.Sprintf("%s in term %d", s.Status.Role, s.Status.Term)
			if s.Status.Applied > 0 {
				texts[node] += fmt.Sprintf(", applied %d", s.Status.Applied)
			}
		}
	}
	return console.ByNode(texts)
}

// Waiting is Console.Waiting for a wait that the statuses explain.
func (o *Observer) Waiting(format string, args ...any) (end func()) {
	return o.Console.Waiting(o.DescribeStatuses, format, args...)
}
