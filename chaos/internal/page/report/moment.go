package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/records"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// commandsShownMax limits the commands in the drawing of a key.
const commandsShownMax = 3

// StoryOf explains one violation of the run.
func (r Run) StoryOf(v verdict.Violation) Story {
	first := r.firstMomentOf(v.Check.Name)
	isLaterKind := first.At > 0 && v.Moment.At > 0 && v.Moment.Kind != first.Kind
	i := slices.IndexFunc(r.Checks, func(c verdict.Check) bool { return c.Name == v.Check.Name })

	var s Story
	switch {
	case v.Check.Name == verdict.LinearizableCheck && len(r.Linearizable.Failing()) > 0:
		v.Moment = r.wrongReply(v)
		if earlier, found := r.contradictionBeforeFaults(v.Moment); found {
			return r.StoryOf(earlier)
		}
		v.Kind = v.Moment.Kind
		s = r.violation(v)
	case i < 0:
		return Story{Headline: "The run found a violation, but its details are missing.", Lead: sentenced(r.Reason)}
	case isLaterKind, v.Check.Name == checklist.LogOrder && v.Moment.At > 0: // the reason of the check may be about another violation
		s = Story{Headline: momentHeadline(v.Moment), Lead: sentenced(v.Moment.Sentence), Facts: r.contradiction(v.Moment.Explanation)}
	default:
		s = r.failed(r.Checks[i])
		if r.isFurtherKind(v) {
			s.Lead = sentenced(strings.TrimPrefix(v.Reason, v.Check.Name+": "))
		}
	}

	if r.Application == nil {
		s.Diagnosis = r.diagnose(v)
	}
	if s.Diagnosis.Title != "" {
		s.Headline = s.Diagnosis.Title + "."
	}
	return s
}

// isFurtherKind reports whether the reason of a check may be about another of its violations than v.
func (r Run) isFurtherKind(v verdict.Violation) bool {
	all := r.Violations()
	first := slices.IndexFunc(all, func(other verdict.Violation) bool { return other.Check.Name == v.Check.Name })
	return v.Kind != "" && first >= 0 && nameOf(all[first]) != nameOf(v)
}

// firstMomentOf returns the earliest moment of a check, whatever its kind, or zero.
func (r Run) firstMomentOf(check string) verdict.Moment {
	for _, m := range r.Moments {
		if m.Check == check {
			return m
		}
	}
	return verdict.Moment{}
}

func momentHeadline(m verdict.Moment) string {
	return cmp.Or(checklist.HeadlineOf(m.Pattern), checklist.HeadlineOfCheck(m.Check))
}

// further returns a fact for each other violation in the history of registers. It also names the earliest violation if the headline is about
// another check, because that is often the cause.
func (r Run) further(headline verdict.Violation, others []verdict.Violation) (facts []Fact) {
	for _, v := range others {
		isSameStaleRead := headline.Diagnosed() == anomaly.StaleRead && v.Diagnosed().Class() == anomaly.StaleRead // with the role of its node
		if v.Diagnosed() != "" && !isSameStaleRead {
			s := r.StoryOf(v)
			facts = append(facts, Fact{Label: "also", Text: s.Headline + " " + s.Lead})
		}
	}
	if len(r.Moments) == 0 || r.Moments[0].Check == headline.Check.Name {
		return facts
	}

	first := r.Moments[0]
	for _, v := range others {
		if v.Check.Name == first.Check && v.Moment.At == first.At {
			text := fmt.Sprintf("At %s: %s %s", clock(first.At), r.StoryOf(v).Headline, sentenced(first.Sentence))
			return append(facts, Fact{Label: "first violation", Text: text})
		}
	}
	return facts
}

// executions returns those of all commands that overlap with a time, in the order of their starts.
func (r Run) executions(from, to time.Duration) []fault.Execution {
	return sets.Filter(r.Summary.Timeline().Executions, func(e fault.Execution) bool { return from <= e.To && e.From <= to })
}

func executionText(e fault.Execution) string {
	answer := "succeeded"
	if e.Error != "" {
		answer = fmt.Sprintf("failed with %.200q", e.Error)
	}
	return fmt.Sprintf("The %s command on %s started at %s and %s after %s.", e.Name, e.Node, clock(e.From), answer, Short(e.To-e.From))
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

// disturbancesShownMax limits the marks in the track of a client library, which gets thousands in a run.
const disturbancesShownMax = 400

// disturbances returns the track that has what the lab did to the requests of a client library. Of those that lie too close together for
// the chart, it marks the first.
func (t *timeline) disturbances(ops []linearizability.Operation) track {
	return track{name: "client faults", height: 26, draw: func(t *timeline, y float64) {
		t.open("g", "clip-path", "url(#plot)")
		var next time.Duration
		for _, op := range ops {
			if op.Call < next {
				continue
			}
			next = op.Call + time.Duration(t.axis)/disturbancesShownMax

			a := op.Trail.Attempts[slices.IndexFunc(op.Trail.Attempts, func(a linearizability.Attempt) bool { return a.Fault != "" })]
			at := max(0, op.Call+a.After)
			text := fmt.Sprintf("At %s, %s sends #%d to %s, and the lab %s.", clock(at), op.Trail.Library, op.ID, a.Node, a.Fault)
			t.titled("rect", text, append(t.place(at, max(at, op.Return)), "class", "fault", "y", y+3, "height", 14.0)...)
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
