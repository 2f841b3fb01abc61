package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/internal/history/calls"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
	"raftlab/linearizability"
	"raftlab/linearizability/loss"
)

// Story explains the verdict in words, at the top of the report.
type Story struct {
	Headline string
	Lead     string
	Facts    []Fact
	// Diagnosis is zero unless a cluster has failed.
	Diagnosis diagnosis.Diagnosis
}

// Fact is a line below the headline, such as "① wrong reply: …".
type Fact struct{ Label, Text string }

// FailureHint says how a wrong client can cause the violation linearizability.PhantomFailure.
var FailureHint = "The client may be wrong: after a timeout or a lost connection, it must report unknown, not failed. " +
	"To test a client program, use " + ownname.Command() + " client-test."

// BlamesFailure reports whether a wrong client can have caused all violations, by reporting successful operations as failed.
func BlamesFailure(r linearizability.Report) bool {
	blamed := false
	for _, k := range r.Failing() {
		switch {
		case k.Explanation == nil:
		case k.Explanation.Pattern == linearizability.PhantomFailure:
			blamed = true
		case k.Explanation.Pattern != linearizability.WrongRefusal && k.Explanation.Pattern != linearizability.Unordered:
			return false // for example a lost write, which proves that the system is faulty
		}
	}
	return blamed
}

const lostWrite = "An acknowledged write was lost."

// swapHeadlines replace those that speak of a read, if the wrong reply is a successful compare-and-set.
var swapHeadlines = map[linearizability.Pattern]string{
	linearizability.NeverWritten:     "A compare-and-set succeeded although its expected value was never written.",
	linearizability.FutureRead:       "A compare-and-set succeeded before its expected value was written.",
	linearizability.StaleRead:        "A compare-and-set succeeded although the key had another value.",
	linearizability.LostWrite:        "A compare-and-set succeeded although the key had another value.",
	linearizability.ResurrectedWrite: "A compare-and-set succeeded although the key had no value.",
}

// appendHeadlines are those of a read that contradicts an append.
var appendHeadlines = map[linearizability.Pattern]string{
	linearizability.LostWrite: "An append was lost or stayed invisible.",
	"duplicate-element":       "An append took effect twice.",
	"wrong-order":             "Appends took effect in the wrong order.",
}

// appendHeadline returns nothing unless the explanation is about an append.
func (r Run) appendHeadline(e linearizability.Explanation) string {
	if ops := r.shown(e); len(ops) < 2 || ops[1].Kind != "append" {
		return ""
	}
	return appendHeadlines[e.Pattern]
}

// headline says what the operations of an explanation show by themselves.
func (r Run) headline(e linearizability.Explanation) string {
	if headline := r.appendHeadline(e); headline != "" {
		return headline
	}

	ops := r.shown(e)
	if e.Pattern == linearizability.PhantomFailure && len(ops) == 3 && r.allStopped(ops[2].Call, ops[0].Return) {
		// A restart that loses data explains the missing value better than the failed delete ops[1] does.
		e.Pattern, ops = linearizability.LostWrite, []linearizability.Operation{ops[0], ops[2]}
	}
	if len(ops) > 0 && ops[0].Kind == linearizability.CAS && ops[0].Swapped && swapHeadlines[e.Pattern] != "" {
		return swapHeadlines[e.Pattern]
	}
	if e.Pattern == linearizability.ResurrectedWrite && len(ops) > 1 && ops[1].Kind == linearizability.Get { // no delete is known
		return "A value disappeared and came back."
	}
	if e.Pattern == linearizability.LostWrite && len(ops) > 1 { // ops[1] is the write
		switch {
		case ops[1].Outcome != linearizability.OK:
			return "A read missed a value that a client had already seen."
		case loss.Confirmed(loss.Settled(r.History.Operations), ops[0], ops[1]):
			return lostWrite
		}
	}
	return cmp.Or(checklist.Headlines[e.Pattern], checklist.Headlines[linearizability.Unordered])
}

// allStopped reports whether faults stopped all nodes at once between two times.
func (r Run) allStopped(from, to time.Duration) bool {
	return slices.ContainsFunc(r.faultsDuring(from, to), func(f fault.Record) bool {
		var lost fault.Effect
		for _, other := range r.faultsDuring(f.To, f.To) {
			lost = lost.And(other.Effect)
		}
		return len(f.Effect.Down) > 0 && len(sets.Except(f.Members, lost.Down)) == 0
	})
}

func (r Run) Story() Story {
	var s Story
	switch r.Verdict {
	case verdict.Pass:
		s.Headline = sentenced(r.Reason)
	case verdict.Fail:
		all := r.violations()
		s = r.StoryOf(all[0])
		s.Facts = append(s.Facts, r.further(all[0], all[1:])...)
	case verdict.Environment:
		s.Headline = "The lab could not run the test."
		s.Lead = sentenced(r.Reason)
	default:
		s.Headline = "The test is inconclusive, so the verdict is unknown."
		s.Lead = sentenced(r.Reason)
	}

	for _, warning := range r.Warnings {
		s.Facts = append(s.Facts, Fact{Label: "warning", Text: sentenced(warning)})
	}
	for _, e := range r.Excuses {
		if e.Warning == "" {
			s.Facts = append(s.Facts, Fact{Label: e.Label(), Text: sentenced(e.String())})
		}
	}
	for _, limit := range r.Caveats() {
		s.Facts = append(s.Facts, Fact{Label: "not covered", Text: sentenced(limit)})
	}
	if r.Interrupted {
		ending := "healed all faults"
		if r.Halt != nil {
			ending = "killed all nodes,"
		}
		s.Facts = append(s.Facts, Fact{Label: "interrupted",
			Text: "The run was stopped early. The lab " + ending + " and checked the recorded operations."})
	}

	explained := r.explained()
	var unchecked []string
	for _, c := range r.Checks {
		switch {
		case c.Verdict == verdict.Nothing:
			unchecked = append(unchecked, "“"+c.Name+"”")
		case r.Verdict == verdict.Fail && r.Decided != nil && c.Name == checklist.Coverage: // the lab has skipped the rest on purpose
		case c.Verdict != verdict.Pass && c.Reason != "" && c.Name != explained:
			s.Facts = append(s.Facts, r.otherCheck(c))
		}
	}
	if len(unchecked) > 0 {
		s.Facts = append(s.Facts, Fact{Label: "skipped", Text: fmt.Sprintf(
			"%s did not apply to this run: %s. The Checks table says why.",
			humanize.Count(len(unchecked), "check"), strings.Join(unchecked, ", "))})
	}
	return s
}

// explained returns the name of the check that the headline is about. Story does not list the reason of this check again.
func (r Run) explained() string {
	if r.Verdict == verdict.Fail {
		return r.violations()[0].Check.Name
	}

	for _, c := range r.Checks {
		if c.Verdict == r.Verdict && c.Verdict != verdict.Pass && r.Reason == c.Name+": "+c.Reason {
			return c.Name
		}
	}
	return ""
}

// NotJudged returns why the violations in r.Linearizable do not count, for example because the lab has failed. If they count,
// NotJudged returns an empty string.
func (r Run) NotJudged() string {
	for _, c := range r.Checks {
		if c.Name == verdict.LinearizableCheck && c.Verdict != verdict.Fail {
			return c.Reason
		}
	}
	return ""
}

// violation returns the story of a wrong reply that the check "linearizable" has found.
func (r Run) violation(v verdict.Violation) Story {
	m := v.Moment
	failing := r.Linearizable.Failing()
	missed := loss.MissedWrites(r.Linearizable, r.History.Operations)
	s := Story{Headline: r.headline(m.Explanation), Lead: sentenced("Key " + m.Key + ": " + m.Sentence), Facts: r.contradiction(m.Explanation)}

	loses := func(v verdict.Violation) bool { return v.Diagnosed().Loses() }
	if loses(v) {
		s.Headline = lostWrite
	}
	hasClientProgram := !slices.ContainsFunc(r.History.Operations, func(op linearizability.Operation) bool { return op.Exchange != nil })
	if s.Headline != lostWrite && hasClientProgram && BlamesFailure(r.Linearizable) {
		s.Facts = append(s.Facts, Fact{Label: "client", Text: FailureHint})
	}

	s.Facts = slices.Insert(s.Facts, 0, r.lostRegisters(missed, s.Headline == lostWrite || slices.ContainsFunc(r.Violations(), loses)))
	if more := len(failing) - 1; more > 0 {
		s.Facts = append(s.Facts, Fact{Label: "more",
			Text: fmt.Sprintf("%s failed too. The report has a diagram for each key.", humanize.Count(more, "other key"))})
	}
	return s
}

// failed returns the story of a failed check other than "linearizable", such as "one leader per term".
func (r Run) failed(c verdict.Check) Story {
	if s, ok := r.applicationStory(c); ok {
		return s
	}

	first := r.firstMomentOf(c.Name)
	first.Check = c.Name
	s := Story{Headline: momentHeadline(first), Lead: sentenced(c.Reason)}
	if c == r.Checks[0] {
		if v := r.Evidence.Violation; v != nil {
			s.Headline = cmp.Or(checklist.HeadlineOf(v.Pattern), s.Headline)
		}
		s.Headline = cmp.Or(anomalyHeadline(r.anomaly()), s.Headline)
		s.Facts = r.lostObjects()
		for _, k := range r.violatedObject() {
			s.Facts = append(s.Facts, r.contradiction(*k.Explanation)...)
		}
	}
	return s
}

// shown returns the operations that show the violation, first the one with the wrong reply.
func (r Run) shown(e linearizability.Explanation) []linearizability.Operation {
	var ops []linearizability.Operation
	for _, id := range e.Operations {
		if op, ok := r.operation(id); ok {
			ops = append(ops, op)
		}
	}
	return ops
}

// contradiction returns a fact for each operation that shows the violation.
func (r Run) contradiction(e linearizability.Explanation) []Fact {
	ops := r.shown(e)
	if len(ops) == 0 {
		return nil
	}

	label := " contradicts"
	if e.Pattern == linearizability.Unordered { // the other operations are only close in time
		label = " nearby"
	}

	facts := []Fact{{Label: "① wrong reply", Text: sentenced(r.sentence(ops[0]))}}
	for i, op := range ops[1:] {
		facts = append(facts, Fact{Label: circled(i+1) + label, Text: sentenced(r.sentence(op))})
	}
	return facts
}

func circled(i int) string { return string(rune('①' + i)) }

// sentenced returns s with a capital letter at the start and a full stop at the end.
func sentenced(s string) string {
	s = strings.TrimSpace(s)
	if s == "" || strings.HasSuffix(s, ".") || strings.HasSuffix(s, ".)") {
		return upper(s)
	}
	return upper(s) + "."
}

// upper changes the first letter to a capital letter, unless the first word is a node name such as n1.
func upper(s string) string {
	first, _, _ := strings.Cut(s, " ")
	if s == "" || strings.ContainsAny(first, "0123456789") {
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}

// Short prints a duration with at most three digits.
func Short(d time.Duration) string {
	switch {
	case d >= 10*time.Minute:
		return fmt.Sprintf("%.0f min", d.Minutes())
	case d >= 10*time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d >= time.Second:
		return fmt.Sprintf("%.2f s", d.Seconds())
	case d >= 100*time.Millisecond:
		return fmt.Sprintf("%.0f ms", float64(d)/1e6)
	case d >= time.Millisecond:
		return fmt.Sprintf("%.1f ms", float64(d)/1e6)
	}
	return fmt.Sprintf("%d µs", d.Microseconds())
}

func clock(d time.Duration) string { return fmt.Sprintf("%.3f s", d.Seconds()) }

// request describes a call, for example "put c3-4", "get", "cas c1-1 to c2-2" or "enqueue 7".
func request(op linearizability.Operation) string {
	kind := string(op.Kind)
	if op.Origin != nil {
		kind = op.Origin.Function
	}
	switch {
	case op.Kind == linearizability.CAS && kind != "cas": // a mutex of Jepsen
		return kind
	case op.Kind == linearizability.CAS:
		return "cas " + op.Expect + " to " + op.Value
	case op.Value != "":
		return cmp.Or(calls.Request(kind, op.Value), kind+" "+op.Value)
	}
	return kind
}

func reply(op linearizability.Operation) string {
	switch {
	case op.Outcome == linearizability.Failed:
		return "failed"
	case op.Outcome != linearizability.OK:
		return "unknown"
	case op.Got != nil:
		return calls.Reply(string(op.Kind), *op.Got)
	case op.Kind == linearizability.Get:
		return "nothing"
	case op.Kind == linearizability.CAS && op.Swapped:
		return "swapped"
	case op.Kind == linearizability.CAS:
		return "refused"
	}
	return "ok"
}

// sentence describes an operation completely: the call, the client, the node, the times and the reply.
func (r Run) sentence(op linearizability.Operation) string {
	var b strings.Builder
	b.WriteString(request(op))
	if op.Key != "" {
		b.WriteString(" on " + op.Key)
	}
	fmt.Fprintf(&b, " by client %d at %s, called at %s", op.Client, op.Node, clock(op.Call))
	if op.Return > 0 {
		fmt.Fprintf(&b, ", returned %q after %s", reply(op), Short(op.Return-op.Call))
	} else {
		b.WriteString(", never returned")
	}

	if op.Error != "" {
		fmt.Fprintf(&b, " with error %.200q", op.Error)
	}
	if op.Attempts > 1 {
		fmt.Fprintf(&b, ", sent %d times with the same idempotency key", op.Attempts)
	}
	if by := r.node(op.ServedBy); by != "" && by != op.Node {
		fmt.Fprintf(&b, ", served by %s", by)
	}
	if op.Index != 0 {
		fmt.Fprintf(&b, " (log index %s, term %d)", humanize.Thousands(op.Index), op.Term)
	}
	return b.String()
}
