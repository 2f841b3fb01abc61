// Package diagnosis explains the failed run of a cluster in the words of Raft. It reads no file and no clock, and changes no verdict.
//
//	for _, v := range anomaly.Separate(ctx, run.Observed(), report) {
//		d := diagnosis.Explain(run, diagnosis.Violation{Violation: v})
//	}
//
// Package anomaly tells the violations of one history apart, so that a stale read hides no lost write. Explain returns a title, a story, the log
// lines that matter, and the likely causes. The story follows the guilty operations through their attempts. It begins at the first
// moment at which the record shows something wrong, and tells what the nodes concerned did and suffered.
// The title and the story say only what the record shows. The causes come from one table,
// which knows the usual bugs of Raft, and nothing about any store. Each rests on an observation of the store, because a wrong cause
// is worse than none.
//
// A story dates a fault by the time at which it was in force, so in containers an election may precede it by a second or two. The roles,
// terms and indexes come from statuses that the lab asks for ten times a second. So a story can miss a leader that led only between two
// calls.
//
// A likely cause needs a reply, a status, or in virtual time a message in JSON, that rules out the other causes. Without a status, only
// the history and the timeline can show one. Many findings get no cause, and some get a hint with the candidates.
package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/record/records"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/chaos/internal/story/sequence"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

type operation = linearizability.Operation

// Run is what a run has recorded. All times are on the clock of its history.
type Run struct {
	record.Timeline
	System     string
	Operations []operation // ServedBy counts only if it is the name of a node
	Samples    map[string][]monitoring.Sample
	Commands   []operator.Command
	Logs       map[string][]records.LogLine // a line has the time zero if its time is not known
	Exceptions []logs.Exception
	Traffic    traffic.Record
	Exits      []exits.Judged       // of all processes of the nodes
	Findings   []monitoring.Finding // the breaches of Raft's rules, by time
	Roster     roster.Record
	Difference string // between the copies of two diverged replicas after the run; empty if the lab could not read them
	// Output has the logs as they were written, and Waits what each node has printed when a repetition was stopped during the stall.
	Output, Waits map[string]string
	// Inferred has the samples of a store without a status. They tell which nodes ran and which seemed to lead, and prove nothing.
	Inferred map[string][]monitoring.Sample
}

// Violation is what a diagnosis explains: an anomaly of the history, an exit, a stall, or a report in a log.
type Violation struct {
	anomaly.Violation
	Exit  *logs.Exit      // of the node, if the violation is that it ended by itself
	Stall *liveness.Stall // nil unless the rule of progress has found the violation
	// IsWait means that something did not happen in time, even if the record has no Stall.
	IsWait bool

	Node, Logged string // the line of a log that reports a bug, and its node; empty for the other violations
	Function     string // tells a crash apart from others with the same message; may be empty
	Reason       string // of the failed check; it ends a story whose events do not show the violation
}

// Diagnosis explains a violation.
type Diagnosis struct {
	Title  string           `json:"title,omitempty"` // empty if the record shows no more than the check says
	Window control.Interval `json:"window"`          // the time of the story
	At     time.Duration    `json:"at_ns,omitempty"` // of the first thing that went wrong; zero if unknown
	Story  []Line           `json:"story,omitempty"`
	Places []string         `json:"places,omitempty"` // the few lines of the story that tell most: where the victim has crashed or waits, or else the proofs
	Log    []Line           `json:"log,omitempty"`    // the most telling line first
	Causes []Cause          `json:"causes,omitempty"` // the likeliest first
	Hints  []string         `json:"hints,omitempty"`

	BeforeFaults bool `json:"before_faults,omitempty"` // the events show the violation before any fault took effect

	Diagram *sequence.Cluster `json:"diagram,omitempty"` // only in virtual time
}

// Blame names the likely cause. If the record fits several, it lists them as candidates. It is empty without a cause.
func (d Diagnosis) Blame() string {
	switch len(d.Causes) {
	case 0:
		return ""
	case 1:
		return "Likely: " + d.Causes[0].String()
	}

	text := "Candidates:"
	for i, cause := range d.Causes {
		text += fmt.Sprintf(" (%d) %s", i+1, cause)
	}
	return text
}

// StoryLines returns the story as text.
func (d Diagnosis) StoryLines() []string { return texts(d.Story) }

// LogLines returns the log lines as text, in the order of their times.
func (d Diagnosis) LogLines() []string {
	return texts(slices.SortedStableFunc(slices.Values(d.Log), func(a, b Line) int { return cmp.Compare(a.At, b.At) }))
}

func texts(lines []Line) (all []string) {
	for _, line := range lines {
		all = append(all, line.String())
	}
	return all
}

// Line is a line of a story or of a log.
type Line struct {
	At   time.Duration `json:"at_ns,omitempty"` // zero if unknown
	Text string        `json:"text"`
}

func (l Line) String() string {
	if l.At == 0 {
		return l.Text
	}
	return fmt.Sprintf("%.3f s  %s", l.At.Seconds(), l.Text)
}

// Explain returns the diagnosis of a violation.
func Explain(run Run, v Violation) Diagnosis {
	c := newIncident(newTrace(run), v)
	origin := c.origin()
	decisive := c.proofs[max(0, len(c.proofs)-placesMax):]

	var d Diagnosis
	if run.usesRaft() {
		causes, sightings := origin.likelyCauses()
		if len(causes) == 0 {
			causes = c.stallCauses()
		}
		c.proofs = append(c.proofs, sightings...)
		d.Causes = causes
	}
	if origin != c {
		c.followFrom(origin)
	}

	d.Title = c.title
	d.Window = c.window
	d.At = origin.wentWrongAt()
	d.Log = c.logLines()
	d.Diagram = c.diagram()
	d.Hints = c.hints(len(d.Causes) > 0)

	c.beginAtFirstWrong()
	d.Story = c.story()
	d.BeforeFaults = c.precedesFaults()
	places := c.codeLines(c.victims())
	if len(places) == 0 {
		places = texts(decisive)
	}
	for _, line := range places[:min(len(places), placesMax)] {
		d.Places = append(d.Places, humanize.Printable(line))
	}
	return d
}
