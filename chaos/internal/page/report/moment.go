package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/records"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// commandsShownMax limits the commands in the drawing of a key.
const commandsShownMax = 3

// StoryOf explains one failed check. If the check tells kinds of violations apart, `kind` may name one, as verdict.Moment does.
func (r Run) StoryOf(check, kind string) Story {
	m, known := r.moment(check, kind)
	first, _ := r.moment(check, "")
	i := slices.IndexFunc(r.Checks, func(c verdict.Check) bool { return c.Name == check })

	var s Story
	switch {
	case check == linearizableCheck && len(r.Linearizable.Failing()) > 0:
		m = r.wrongReply(kind)
		s = r.violation(m)
	case known && (m.Kind != first.Kind || i < 0):
		s = Story{Headline: momentHeadline(m), Lead: sentenced(m.Sentence), Facts: r.contradiction(m.Explanation)}
	case i < 0:
		return Story{Headline: "A check failed.", Lead: sentenced(r.Reason)}
	case !known:
		m = verdict.Moment{Check: check, Kind: kind}
		fallthrough
	default:
		s = r.failed(r.Checks[i])
	}

	if check == verdict.PanicsCheck {
		m = r.bugInLog(m, kind)
	}
	if r.Application == nil {
		s.Diagnosis = r.diagnose(m)
	}
	if s.Diagnosis.Title != "" {
		s.Headline = s.Diagnosis.Title + "."
	}
	return s
}

// moment returns the earliest violation of a kind, or else of the whole check.
func (r Run) moment(check, kind string) (m verdict.Moment, known bool) {
	for _, other := range r.moments {
		ofKind := kind != "" && other.Kind == kind
		if other.Check == check && (!known || ofKind) {
			m, known = other, true
		}
	}
	return m, known
}

func momentHeadline(m verdict.Moment) string {
	return cmp.Or(checklist.Headlines[m.Pattern], checkHeadline(m.Check))
}

// earlier names the earliest violation if the headline is about another check, because it is often the cause.
func (r Run) earlier() []Fact {
	if len(r.moments) == 0 || r.moments[0].Check == r.explained() {
		return nil
	}
	m := r.moments[0]
	headline := r.StoryOf(m.Check, m.Kind).Headline
	return []Fact{{Label: "first violation", Text: fmt.Sprintf("At %s: %s %s", clock(m.At), headline, sentenced(m.Sentence))}}
}

// executions returns those of all commands that overlap with a time, in the order of their starts.
func (r Run) executions(from, to time.Duration) []fault.Execution {
	return sets.Filter(r.Summary.Timeline().Executions, func(e fault.Execution) bool { return from <= e.To && e.From <= to })
}

func executionText(e fault.Execution) string {
	answer := "succeeded"
	if e.Error != "" {
		answer = fmt.Sprintf("failed with the error %.200q", e.Error)
	}
	return fmt.Sprintf("The command %s at %s began at %s, and %s after %s.", e.Name, e.Node, clock(e.From), answer, Short(e.To-e.From))
}

// commandsAmong returns the last commands until the end of some operations, in the form of operations. Each node gets a row.
func (r Run) commandsAmong(ops []Marked) (commands []Marked) {
	from := ops[0].Call
	to := time.Duration(0)
	for _, op := range ops {
		from = min(from, op.Call)
		if op.Mark != "" {
			to = max(to, op.Call, op.Return)
		}
	}

	for i, e := range last(r.executions(from-time.Second, to), commandsShownMax) {
		op := linearizability.Operation{ID: int64(-1 - i), Process: -2 - slices.Index(r.nodes(), e.Node), Node: e.Node, Call: e.From}
		op.Kind = linearizability.Kind(e.Name)
		op.Return = e.To
		op.Outcome = linearizability.OK
		if e.Error != "" {
			op.Outcome = linearizability.Failed
		}
		commands = append(commands, Marked{Operation: op, command: executionText(e)})
	}
	return commands
}

// commands returns the track of the timeline that has each execution of a command.
func (t *timeline) commands(all []fault.Execution) track {
	return track{name: "commands", height: 26, draw: func(t *timeline, y float64) {
		t.open("g", "clip-path", "url(#plot)")
		for _, e := range all {
			class := "fault"
			if e.Error != "" {
				class = "fault unproven"
			}
			t.titled("rect", executionText(e), append(t.place(e.From, e.To), "class", class, "y", y+3, "height", 14.0)...)
			t.label(e.From, e.To, y+14, "onlane", e.Name+" · "+e.Node, true)
		}
		t.close("g")
	}}
}

func (r *Run) readTimedLogs(opened *record.Run) {
	if r.Verdict != verdict.Fail || r.Application != nil { // the story of an application has its own lines
		return
	}
	r.timedLogs = map[string][]records.LogLine{}
	r.output = map[string]string{}
	r.waits = records.Waits(opened.Dir)
	for _, log := range r.logs {
		file := opened.Log(log.Owner)
		r.output[log.Owner] = file.Text
		r.timedLogs[log.Owner] = records.Lines(file.Text, file.Times, r.History.Header.Started)
	}
}

func last[T any](all []T, most int) []T { return all[max(0, len(all)-most):] }
