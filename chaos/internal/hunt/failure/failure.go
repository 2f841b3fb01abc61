package failure

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// Symptom is a check that has failed. A check that tells kinds of violations apart has a symptom for each kind.
type Symptom struct {
	Check  verdict.Check
	Kind   string // a pattern such as missed-event, or the message of an assertion; empty for the check as a whole
	Reason string
	Title  string         // says what has failed, in the same words in each run; only the checks of an application have one
	Moment verdict.Moment // zero if the run does not show when it began

	Stall *liveness.Stall // nil unless the rule of progress has a record of the wait
	Exit  *diagnosis.Exit // nil unless a node has ended by itself with this kind, or without a reason

	Callers []string // the functions on the stack of an endless loop
}

// Name tells the symptoms of one run apart.
func (s Symptom) Name() string {
	if s.Kind == "" {
		return s.Check.Name
	}
	return s.Check.Name + ": " + s.Kind
}

// ofRegisters begins the names of the symptoms that package diagnosis tells apart.
const ofRegisters = "linearizable: "

// Diagnosed returns the kind in the name of such a symptom, and nothing for any other name.
func Diagnosed(name string) diagnosis.Symptom {
	kind, found := strings.CutPrefix(name, ofRegisters)
	if !found {
		return ""
	}
	return diagnosis.Symptom(kind)
}

// Diagnosed returns the kind of a violation in a history of registers, or nothing.
func (s Symptom) Diagnosed() diagnosis.Symptom { return Diagnosed(s.Name()) }

// Coincides reports whether two runs have shown their symptoms at the same moment, and with the same operations.
func (s Symptom) Coincides(other Symptom) bool {
	return s.Moment.At > 0 && s.Moment.At == other.Moment.At && slices.Equal(s.Moment.Operations, other.Moment.Operations)
}

// Failure lists the symptoms of a run, the gravest first: those of safety come before long waits, and otherwise in the order of the checks.
type Failure []Symptom

// Of returns the symptoms of a run. It has at least one if the verdict is FAIL, and otherwise none.
func Of(r verdict.Result) Failure {
	if r.Verdict != verdict.Fail {
		return nil
	}

	var all Failure
	for _, c := range r.Checks {
		if c.Verdict == verdict.Fail {
			all = append(all, symptomsOf(c, r, len(all) == 0)...)
		}
	}
	if len(all) == 0 {
		return Failure{wholeRun(r)}
	}

	for i, s := range all {
		if first := firstMoment(s, r.Moments); first >= 0 {
			all[i].Moment = r.Moments[first]
		}
	}
	return append(all.Of(verdict.Safety), all.Of(verdict.Waiting, verdict.Recovery, verdict.Testing)...)
}

// wholeRun is the symptom of a run of which only run.json could be read.
func wholeRun(r verdict.Result) Symptom {
	c := verdict.Check{Name: "run", Verdict: verdict.Fail, Class: verdict.Recovery}
	if r.Failure == string(verdict.Safety) {
		c.Class = verdict.Safety
	}
	return Symptom{Check: c, Reason: r.Reason}
}

// firstMoment returns the position of the symptom among the moments, or -1.
func firstMoment(s Symptom, moments []verdict.Moment) int {
	return slices.IndexFunc(moments, func(m verdict.Moment) bool { return m.Check == s.Check.Name && m.Kind == s.Kind })
}

// symptomsOf splits a failed check. The evidence of a result is that of the first one, because the checkers of the history come first.
func symptomsOf(c verdict.Check, r verdict.Result, hasEvidence bool) Failure {
	whole := Symptom{Check: c, Reason: c.Name + ": " + c.Reason}
	kind := func(pattern linearizability.Pattern) Symptom {
		return Symptom{Check: c, Kind: string(pattern), Reason: whole.Reason}
	}
	title := cmp.Or(r.Application, r.BesideCluster).Title(c.Name)
	separated := separatedOf(c, r)

	switch {
	case title != "":
		return Failure{{Check: c, Title: title, Reason: title + ": " + c.Reason}}
	case c.Name == verdict.AssertionsCheck && len(r.Violated) > 0:
		return kindsOf(c, r.Violated)
	case c.Name == verdict.PanicsCheck && len(r.Bugs) == 0 && failsByExit(r):
		return nil
	case c.Name == verdict.PanicsCheck:
		return withMessages(whole, r.Bugs)
	case c.Name == verdict.ServerErrorsCheck:
		return withMessages(whole, r.ServerErrors)
	case c.Name == verdict.HealedCheck:
		return exitsOf(whole, r.Exits)
	case c.Name == checklist.Loops && r.Halt != nil:
		return Failure{loopOf(whole, *r.Halt)}
	case c.Name == checklist.Availability:
		return stallsOf(whole, r)
	case c.Name == checklist.Converged:
		whole.Stall = stallsOf(whole, r)[0].Stall
	case len(separated) > 0:
		return separated
	case hasEvidence && len(r.Evidence.Sentences) > 0:
		kinds := kindsOf(c, r.Evidence.Sentences)
		slices.SortStableFunc(kinds, func(a, b Symptom) int { return firstMoment(a, r.Moments) - firstMoment(b, r.Moments) })
		return kinds
	case hasEvidence && r.Cause != nil && r.Evidence.Violation != nil:
		// The whole check comes first, because one bug of transactions shows as several anomalies. The cause is the gravest of a run.
		return Failure{whole, kind(r.Evidence.Violation.Pattern)}
	case hasEvidence && len(r.Missed.Lost) > 0:
		// One bug of registers has many patterns, so they are no kinds. But old reads must not hide that writes are gone.
		return Failure{kind(linearizability.LostWrite), whole}
	}
	return Failure{whole}
}

// separatedOf returns the symptoms that package diagnosis has told apart in a history of registers, those with lost writes first.
func separatedOf(c verdict.Check, r verdict.Result) Failure {
	var losses, others Failure
	for _, m := range r.Moments {
		s := Symptom{Check: c, Kind: m.Kind, Reason: humanize.Printable(c.Name + ": " + m.Key + ": " + m.Sentence)}
		switch {
		case m.Check != c.Name || s.Diagnosed() == "":
		case s.Diagnosed().Loses():
			losses = append(losses, s)
		default:
			others = append(others, s)
		}
	}

	onlyFinalReadsShowLoss := len(others) > 0 && len(losses) == 0 && len(r.Missed.Lost) > 0
	if onlyFinalReadsShowLoss {
		losses = Failure{{Check: c, Kind: string(diagnosis.LostWrite), Reason: c.Name + ": " + c.Reason}}
	}
	return append(losses, others...)
}

// exitsOf returns a kind for each reason of dead nodes, and then the whole check, which stands for the first exit without a word. A panic
// of Go has a check of its own.
func exitsOf(whole Symptom, exits []diagnosis.Exit) (kinds Failure) {
	for _, exit := range exits {
		s := Symptom{Check: whole.Check, Kind: humanize.Printable(panics.Named(exit.Kind(), exit.Function)), Exit: &exit}
		s.Reason = humanize.Printable(s.Check.Name + ": " + exit.Node + " ended by itself, after it logged: " + exit.Line)
		s.Moment = verdict.Moment{Check: s.Check.Name, Kind: s.Kind, At: exit.At}

		all := append(slices.Clone(kinds), whole)
		hasNewName := !slices.Contains(all.Names(), s.Name())
		hasNewCode := s.isWordless() && len(all.Like(s.Identity())) == 0

		switch {
		case exit.Kind() == "" && whole.Exit == nil:
			whole.Exit = &exit
			whole.Moment = s.Moment
		case exit.IsSymptom() && hasNewName:
			kinds = append(kinds, s)
		case hasNewCode && !hasNewName: // the name must tell it from the earlier exit
			s.Kind = codeOf(exit)
			s.Reason = humanize.Printable(s.Check.Name + ": " + exit.Node + " ended by itself with " + s.Kind)
			kinds = append(kinds, s)
		}
	}
	return append(kinds, whole)
}

// loopOf names an endless loop by its innermost function.
func loopOf(whole Symptom, halt verdict.Halt) Symptom {
	whole.Callers = strings.Fields(halt.Functions)
	if len(whole.Callers) > 0 {
		whole.Kind = humanize.Printable(whole.Callers[0])
	}
	whole.Moment = verdict.Moment{Check: whole.Check.Name, Kind: whole.Kind, At: halt.At}
	return whole
}

// failsByExit reports whether the reason of a dead node is a symptom of the run.
func failsByExit(r verdict.Result) bool {
	failed := func(c verdict.Check) bool { return c.Name == verdict.HealedCheck && c.Verdict == verdict.Fail }
	return slices.ContainsFunc(r.Checks, failed) && slices.ContainsFunc(r.Exits, diagnosis.Exit.IsSymptom)
}

// stallsOf returns a kind for each stall.
func stallsOf(whole Symptom, r verdict.Result) (kinds Failure) {
	for _, s := range r.Stalls {
		if s.Check == whole.Check.Name {
			kinds = append(kinds, Symptom{Check: whole.Check, Kind: s.Kind(), Reason: s.Check + ": " + s.Sentence, Stall: &s})
		}
	}
	if len(kinds) == 0 {
		return Failure{whole}
	}
	return kinds
}

// withMessages adds a kind for each message. The whole check comes first, because a message may differ in a repetition.
func withMessages(whole Symptom, messages map[string]string) Failure {
	symptoms := Failure{whole}
	for _, kind := range kindsOf(whole.Check, messages) {
		kind.Reason = whole.Check.Name + ": " + kind.Reason
		symptoms = append(symptoms, kind)
	}
	return symptoms
}

func kindsOf[K ~string](c verdict.Check, reasons map[K]string) (symptoms Failure) {
	for _, kind := range slices.Sorted(maps.Keys(reasons)) {
		symptoms = append(symptoms, Symptom{Check: c, Kind: humanize.Printable(string(kind)), Reason: humanize.Printable(reasons[kind])})
	}
	return symptoms
}

// ByTime returns the symptoms in the order in which the run has shown them. Those without a moment come last.
func (f Failure) ByTime() Failure {
	at := func(s Symptom) time.Duration { return cmp.Or(s.Moment.At, math.MaxInt64) }
	return slices.SortedStableFunc(slices.Values(f), func(a, b Symptom) int { return cmp.Compare(at(a), at(b)) })
}

// CutAt returns the time after which a run with these faults is not needed to show the first symptom, or zero if that is not known. It
// includes the other symptoms that appear before a further fault begins.
func (f Failure) CutAt(faults []fault.Record) (at time.Duration) {
	if len(f) == 0 || f[0].Moment.At == 0 {
		return 0
	}

	at = f[0].Moment.At
	for _, s := range f.ByTime() {
		between := func(r fault.Record) bool { return at < r.From && r.From <= s.Moment.At }
		if !slices.ContainsFunc(faults, between) {
			at = max(at, s.Moment.At)
		}
	}
	return at
}

// TimeIn is like CutAt, but also has a time for some symptoms without a moment: the middle of a stall, and for the only message of a panic
// the moment of its check. It tells which faults came before, but a run cannot be cut there.
func (f Failure) TimeIn(r verdict.Result) time.Duration {
	if len(f) == 0 || f[0].Moment.At > 0 {
		return f.CutAt(r.Faults)
	}

	first := f[0]
	if s := first.Stall; s != nil {
		return (s.From + s.To) / 2
	}

	others := sets.Filter(Of(r), func(s Symptom) bool { return s.Check.Name == first.Check.Name && s.Kind != first.Kind })
	if len(others) == 1 && others[0].Kind == "" {
		return others[0].Moment.At
	}
	return 0
}

// EndIn is like CutAt, but also has a time for a stall in a round, which keeps it by itself for as long as it takes.
func (f Failure) EndIn(r verdict.Result) time.Duration {
	at := f.CutAt(r.Faults)
	if round, found := diagnosis.FailedRound(r.Faults, f.TimeIn(r)); found {
		return min(cmp.Or(at, round.To), round.To)
	}
	return at
}

// Commands returns the names of the commands that a run has begun until a time, the latest first. Zero means the whole run.
func Commands(t record.Timeline, until time.Duration) (names []string) {
	for _, e := range slices.Backward(t.Executions) {
		if until == 0 || e.From <= until {
			names = sets.Union(names, []string{e.Name})
		}
	}
	return names
}

// Excused returns the checks of a run that have failed, but whose verdict is not FAIL because the lab or a fault may be to blame.
func Excused(r verdict.Result) (symptoms Failure) {
	for _, c := range r.Checks {
		if c.Excused {
			symptoms = append(symptoms, Symptom{Check: c, Reason: c.Name + ": " + c.Reason})
		}
	}
	return symptoms
}

// Of returns the symptoms whose checks have one of the classes.
func (f Failure) Of(classes ...verdict.Class) Failure {
	return slices.DeleteFunc(slices.Clone(f), func(s Symptom) bool { return !s.Check.Is(classes...) })
}

// OfKind returns the symptoms with a pattern.
func (f Failure) OfKind(pattern linearizability.Pattern) Failure {
	return slices.DeleteFunc(slices.Clone(f), func(s Symptom) bool { return s.Kind != string(pattern) })
}

// Without returns the symptoms that have none of the names.
func (f Failure) Without(names []string) Failure {
	return slices.DeleteFunc(slices.Clone(f), func(s Symptom) bool { return slices.Contains(names, s.Name()) })
}

// Only returns the symptoms that have one of the names.
func (f Failure) Only(names []string) Failure {
	return slices.DeleteFunc(slices.Clone(f), func(s Symptom) bool { return !slices.Contains(names, s.Name()) })
}

// Names returns the name of each symptom.
func (f Failure) Names() (names []string) {
	for _, s := range f {
		names = append(names, s.Name())
	}
	return names
}

// Checks returns the names of the checks that have failed.
func (f Failure) Checks() (names []string) {
	for _, s := range f {
		names = append(names, s.Check.Name)
	}
	return slices.Compact(names)
}

// ErrorsIn returns the errors that the nodes of a run have logged until the symptom was over.
func (s Symptom) ErrorsIn(r verdict.Result) (errors []string) {
	until := s.Moment.At
	if s.Stall != nil {
		until = s.Stall.To
	}

	for _, e := range r.LoggedErrors {
		if until == 0 || e.At <= until+logDelay {
			errors = append(errors, e.Words)
		}
	}
	return errors
}

// logDelay is how much later than its effect a line may reach the log.
const logDelay = time.Second
