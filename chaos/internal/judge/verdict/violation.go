package verdict

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/logs"
	"raftlab/linearizability"
)

// Violation is one way in which a run has failed: a check, or one kind of violation within a check. The reason of the verdict, the story and
// the identity of a finding all come from these values.
type Violation struct {
	Check    Check
	Kind     string // a pattern such as missed-event, or the words of a message; empty for the check as a whole
	Function string // in which the store has failed, if a stack of this kind shows that
	Reason   string
	Title    string // says what has failed, in the same words in each run; only the checks of an application have one
	Moment   Moment // its time is zero if the run does not show when the violation began

	Stall *liveness.Stall // nil unless the rule of progress has a record of the wait
	Exit  *logs.Exit      // nil unless a node has ended by itself with this kind, or without a reason

	// Uncounted is how long writes had already been failing when the Stall began. That time doesn't count, because a plan controlled the
	// messages.
	Uncounted time.Duration
}

// Moment is a violation with the time from which the record proves it. A check has one for each kind of violation that it distinguishes.
// Stalls have none.
type Moment struct {
	Check string        `json:"check"`
	Kind  string        `json:"kind,omitempty"` // a pattern such as missed-event; empty for the check as a whole
	At    time.Duration `json:"at_ns"`
	Key   string        `json:"key,omitempty"`
	Node  string        `json:"node,omitempty"` // whose log has Line
	Line  string        `json:"line,omitempty"` // that reports a bug; empty for the other checks
	// Explanation has the operations that show the violation, if clients have seen it.
	linearizability.Explanation
}

// LoggedBy returns the moment of a report in a log, without its time.
func LoggedBy(node, line string) Moment {
	return Moment{Check: PanicsCheck, Node: node, Line: line, Sentence: node + ": " + line}
}

// Bug is the first report of its kind in the logs, such as a panic or a data race.
type Bug struct {
	Kind     string `json:"kind"`
	Function string `json:"function,omitempty"`
	Node     string `json:"node"`
	Line     string `json:"line"`
}

// IsLike reports whether two reports are of one kind.
func (b Bug) IsLike(other Bug) bool { return b.Kind == other.Kind && b.Function == other.Function }

// LinearizableCheck is the name of the check whose violations package anomaly tells apart.
const LinearizableCheck = "linearizable"

// Diagnosed returns the kind of a violation in a history of registers, or nothing.
func (v Violation) Diagnosed() anomaly.Symptom {
	if v.Check.Name != LinearizableCheck {
		return ""
	}
	return anomaly.Symptom(v.Kind)
}

// Violations returns at least one violation if the verdict is FAIL, and otherwise none. Those of safety come before long waits, and otherwise
// they have the order of the checks. This is the only function that joins the checks with their evidence, for a live run and a stored one.
func (r Result) Violations() []Violation {
	if r.Verdict != Fail {
		return nil
	}

	var all []Violation
	for _, c := range r.Checks {
		if c.Verdict == Fail {
			all = append(all, r.violationsOf(c, len(all) == 0)...)
		}
	}
	if len(all) == 0 {
		return []Violation{r.wholeRun()}
	}

	var wrong, late []Violation
	for _, v := range all {
		if first := r.firstMoment(v); first >= 0 {
			v.Moment = r.Moments[first]
		}
		if v.Stall != nil {
			v.Uncounted = r.uncountedBefore(v.Stall.From)
		}

		if v.Check.Is(Safety) {
			wrong = append(wrong, v)
		} else {
			late = append(late, v)
		}
	}
	return append(wrong, late...)
}

// uncountedBefore returns Violation.Uncounted, which is known only for the longest outage.
func (r Result) uncountedBefore(stall time.Duration) time.Duration {
	isInOutage := r.Served.GapFrom <= stall && stall < r.Served.GapFrom+r.Served.LongestGap
	for _, f := range r.Faults {
		if isInOutage && f.Fault.Directs() && f.From <= stall && stall < f.To {
			return stall - max(f.From, r.Served.GapFrom)
		}
	}
	return 0
}

// wholeRun is the violation of a run of which only run.json could be read.
func (r Result) wholeRun() Violation {
	c := Check{Name: checklist.Run, Verdict: Fail, Class: Recovery}
	if r.Failure == string(Safety) {
		c.Class = Safety
	}
	return Violation{Check: c, Reason: r.Reason}
}

// firstMoment returns the position of a violation among the moments, or -1.
func (r Result) firstMoment(v Violation) int {
	return slices.IndexFunc(r.Moments, func(m Moment) bool { return m.Check == v.Check.Name && m.Kind == v.Kind })
}

// violationsOf splits a failed check. The Evidence of a result is that of the first one, because the checkers of the history come first.
func (r Result) violationsOf(c Check, hasEvidence bool) []Violation {
	whole := Violation{Check: c, Reason: c.Name + ": " + c.Reason}
	kind := func(pattern linearizability.Pattern) Violation {
		return Violation{Check: c, Kind: string(pattern), Reason: whole.Reason}
	}
	title := cmp.Or(r.Application, r.BesideCluster).Title(c.Name)
	separated := r.separatedOf(c)

	switch {
	case title != "":
		return []Violation{{Check: c, Title: title, Reason: title + ": " + c.Reason}}
	case c.Name == AssertionsCheck && len(r.Violated) > 0:
		return kindsOf(c, "", r.Violated)
	case c.Name == PanicsCheck && len(r.Bugs) == 0 && r.failsByExit():
		return nil
	case c.Name == PanicsCheck: // the whole check comes first, because a message may differ in a repetition
		return append([]Violation{whole}, kindsOfBugs(c, r.Bugs)...)
	case c.Name == ServerErrorsCheck:
		return append([]Violation{whole}, kindsOf(c, c.Name+": ", r.ServerErrors)...)
	case c.Name == HealedCheck:
		return kindsOfExits(whole, r.Exits)
	case c.Name == checklist.Availability:
		return kindsOfStalls(whole, r.Stalls)
	case c.Name == checklist.Converged:
		whole.Stall = kindsOfStalls(whole, r.Stalls)[0].Stall
	case len(separated) > 0:
		return separated
	case hasEvidence && len(r.Evidence.Sentences) > 0:
		kinds := kindsOf(c, "", r.Evidence.Sentences)
		slices.SortStableFunc(kinds, func(a, b Violation) int { return r.firstMoment(a) - r.firstMoment(b) })
		return kinds
	case hasEvidence && r.Cause != nil && r.Evidence.Violation != nil:
		// The whole check comes first, because one bug of transactions shows as several anomalies. The cause is the gravest of a run.
		return []Violation{whole, kind(r.Evidence.Violation.Pattern)}
	case hasEvidence && len(r.Missed.Lost) > 0:
		// One bug of registers has many patterns, so they are no kinds. But old reads must not hide that writes are gone.
		return []Violation{kind(linearizability.LostWrite), whole}
	}
	return []Violation{whole}
}

// separatedOf returns the violations that package anomaly has told apart in a history of registers, those with lost writes first.
func (r Result) separatedOf(c Check) []Violation {
	var losses, others []Violation
	for _, m := range r.Moments {
		v := Violation{Check: c, Kind: m.Kind, Reason: humanize.Printable(c.Name + ": " + m.Key + ": " + m.Sentence)}
		switch {
		case m.Check != c.Name || v.Diagnosed() == "":
		case v.Diagnosed().Loses():
			losses = append(losses, v)
		default:
			others = append(others, v)
		}
	}

	onlyFinalReadsShowLoss := len(others) > 0 && len(losses) == 0 && len(r.Missed.Lost) > 0
	if onlyFinalReadsShowLoss {
		losses = []Violation{{Check: c, Kind: string(anomaly.LostWrite), Reason: c.Name + ": " + c.Reason}}
	}
	return append(losses, others...)
}

// failsByExit reports whether the reason of a dead node is a violation of the run.
func (r Result) failsByExit() bool {
	failed := func(c Check) bool { return c.Name == HealedCheck && c.Verdict == Fail }
	return slices.ContainsFunc(r.Checks, failed) && slices.ContainsFunc(r.Exits, logs.Exit.IsSymptom)
}

// kindsOfExits returns a violation for each distinct reason with which nodes exited. The check as a whole comes last, and represents the
// first exit without a reason. Go panics are left to the check of the logs.
func kindsOfExits(whole Violation, exits []logs.Exit) (kinds []Violation) {
	for _, exit := range exits {
		v := Violation{Check: whole.Check, Kind: humanize.Printable(exit.Kind()), Exit: &exit}
		v.Reason = humanize.Printable(v.Check.Name + ": " + exit.Node + " exited unexpectedly after logging: " + exit.Line)
		v.Moment = Moment{Check: v.Check.Name, At: exit.At}
		if v.Kind != "" {
			v.Function = humanize.Printable(exit.Function)
		}

		earlier := append(slices.Clone(kinds), whole)
		isNewKind := !slices.ContainsFunc(earlier, func(other Violation) bool { return other.Kind == v.Kind && other.Function == v.Function })
		isNewCode := exit.IsWordless() && !slices.ContainsFunc(earlier, func(other Violation) bool {
			return other.Exit != nil && other.Exit.IsWordless() && other.Exit.Code == exit.Code
		})

		switch {
		case v.Kind == "" && whole.Exit == nil:
			whole.Exit = &exit
			whole.Moment = v.Moment
		case exit.IsSymptom() && isNewKind:
			kinds = append(kinds, v)
		case isNewCode && !isNewKind: // the kind must tell it from the earlier exit
			v.Kind = exit.CodeKind()
			v.Function = ""
			v.Reason = humanize.Printable(v.Check.Name + ": " + exit.Node + " exited unexpectedly with " + v.Kind)
			kinds = append(kinds, v)
		}
	}
	return append(kinds, whole)
}

// kindsOfBugs returns violations without times, because the check has a moment only for its first report.
func kindsOfBugs(c Check, bugs []Bug) (kinds []Violation) {
	for _, b := range bugs {
		v := Violation{Check: c, Kind: humanize.Printable(b.Kind), Function: humanize.Printable(b.Function), Moment: LoggedBy(b.Node, b.Line)}
		v.Reason = humanize.Printable(c.Name + ": " + v.Moment.Sentence)
		kinds = append(kinds, v)
	}

	slices.SortFunc(kinds, func(a, b Violation) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Function, b.Function))
	})
	return kinds
}

// kindsOfStalls returns a violation for each stall of a check, or the check as a whole if it has none.
func kindsOfStalls(whole Violation, stalls []liveness.Stall) (kinds []Violation) {
	for _, s := range stalls {
		if s.Check == whole.Check.Name {
			kinds = append(kinds, Violation{Check: whole.Check, Kind: s.Kind(), Reason: s.Check + ": " + s.Sentence, Stall: &s})
		}
	}
	if len(kinds) == 0 {
		return []Violation{whole}
	}
	return kinds
}

func kindsOf[K ~string](c Check, prefix string, reasons map[K]string) (kinds []Violation) {
	for _, kind := range slices.Sorted(maps.Keys(reasons)) {
		kinds = append(kinds, Violation{Check: c, Kind: humanize.Printable(string(kind)), Reason: prefix + humanize.Printable(reasons[kind])})
	}
	return kinds
}
