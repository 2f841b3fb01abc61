// Package report creates report.html, junit.xml and CI annotations from a run directory.
//
// Read loads all files of a run, so a report can be created again without the cluster. New types of faults and checks need no
// change here, because the report shows the names that the run directory contains.
//
// report.html is a single file that works offline and without JavaScript. harness/docs/reference/results.md explains the parts of report.html.
//
// In the drawing of a violation, ① is the wrong reply. ② and ③ are the operations that it contradicts, or else those nearby in time.
package report

import (
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/flat"
	"raftlab/chaos/internal/record/records"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// Run is the content of a run directory.
type Run struct {
	Name string
	verdict.Result
	History linearizability.History
	Samples map[string][]monitoring.Sample // for each node, its samples in the order of their times
	Files   []File
	Missing []string // a sentence for each file that is missing or damaged
	Changed string   // why the history is not the one that was judged; empty if it is
	Damaged string   // why run.json cannot be read

	subject   *verdict.Violation // see About
	violated  time.Duration      // the time that the timeline marks; zero for none
	logs      []logEnd
	timedLogs map[string][]records.LogLine // only of a failed run
	record    record.Record                // only of a failed run
	output    map[string]string            // the logs of a failed run
	waits     map[string]string            // see records.Waits
	traffic   traffic.Record
}

type File struct {
	Name  string // relative, with slashes
	Bytes int64
}

// faultsDuring returns the faults that were in force at any moment between two times. A fault counts until its heal is complete.
func (r Run) faultsDuring(from, to time.Duration) []fault.Record {
	return slices.DeleteFunc(r.injected(), func(f fault.Record) bool {
		return !f.Done() || max(f.To, f.HealedAt) < from || f.From > to
	})
}

// injected returns the faults that the page counts and draws.
func (r Run) injected() []fault.Record { return r.Summary.Timeline().Listed }

// node returns the name of the node with this address, or the address if the node is unknown.
func (r Run) node(address string) string {
	for name, of := range r.Addresses {
		if of == address {
			return name
		}
	}
	return address
}

func (r Run) operation(id int64) (linearizability.Operation, bool) {
	i := slices.IndexFunc(r.History.Operations, func(op linearizability.Operation) bool { return op.ID == id })
	if i < 0 {
		return linearizability.Operation{}, false
	}
	return r.History.Operations[i], true
}

// nodes returns the names of all nodes that existed at any time of the run.
func (r Run) nodes() []string {
	names := sets.Union(r.Nodes, slices.Collect(maps.Keys(r.Samples)))
	slices.SortFunc(names, byNumber)
	return names
}

// byNumber sorts n2 before n10.
func byNumber(a, b string) int {
	if len(a) != len(b) {
		return len(a) - len(b)
	}
	return strings.Compare(a, b)
}

func (r Run) lastTime() time.Duration {
	last := max(r.lastSample(), r.lastLook())
	for _, op := range r.History.Operations {
		last = max(last, op.Call, op.Return)
	}
	for _, f := range r.Faults {
		last = max(last, flat.End(f))
	}
	return last
}

// ok reports whether the check does not prevent a PASS.
func ok(c verdict.Check) bool { return c.Verdict == verdict.Pass || c.Verdict == verdict.Nothing }
