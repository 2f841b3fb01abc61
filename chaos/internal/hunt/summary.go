package hunt

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/swarm"
	"raftlab/chaos/verdict"
)

// Summary says what a hunt has found, what it has tried, and what it could not try. It is the content of hunt.json.
type Summary struct {
	Verdict     verdict.Verdict `json:"verdict"`
	Reason      string          `json:"reason"`
	System      string          `json:"system"`
	Backend     string          `json:"backend"`
	Seed        uint64          `json:"seed"`
	Parallel    int             `json:"parallel"`
	Took        time.Duration   `json:"took_ns"`
	Interrupted bool            `json:"interrupted,omitempty"`
	GaveUp      bool            `json:"gave_up,omitempty"` // too many runs in a row could not be executed
	Lost        int             `json:"parts_lost,omitempty"`
	LostPods    int             `json:"pods_lost,omitempty"` // whose parts began again
	Findings    []*Finding      `json:"findings"`

	Runs       map[string]int `json:"runs"`      // by outcome, such as PASS; with the run without faults
	Examining  int            `json:"examining"` // further runs, which repeated and shrank findings
	Operations int            `json:"operations"`
	Signals    int            `json:"signals"`
	// Faults has an entry for each type that fits the system.
	Faults    map[string]Injections `json:"faults"`
	Workloads map[string]int        `json:"workloads"` // number of judged runs, for each that fits
	Undecided []Undecided           `json:"undecided,omitempty"`

	Gaps        []swarm.Gap `json:"not_possible,omitempty"`
	NotPromised []string    `json:"not_promised,omitempty"`
	NotChecked  []string    `json:"not_checked,omitempty"`
	Limits      []string    `json:"limits,omitempty"`    // see harness.Lenient
	Unreached   []string    `json:"unreached,omitempty"` // assertions
	Code        *Code       `json:"code,omitempty"`

	numbered int // number of the latest finding
}

// Injections counts the faults of one type in runs whose history was judged.
type Injections struct {
	Proven   int `json:"proven"`
	Unproven int `json:"unproven,omitempty"`
	// Background counts those with evidence that lasted for a whole run: see swarm.Background. They are not in Proven.
	Background int `json:"background,omitempty"`
}

// Undecided is a group of runs without PASS or FAIL, for one reason.
type Undecided struct {
	Outcome string `json:"outcome"`
	Runs    int    `json:"runs"`
	Reason  string `json:"reason"` // of the first one
	Dir     string `json:"run,omitempty"`
	Check   string `json:"check"`
}

// The outcomes of runs, beside the verdicts PASS, FAIL, UNKNOWN and ENVIRONMENT.
const (
	partly  = "PARTLY" // see swarm.Partly; the summary counts only the faults with evidence
	slow    = "SLOW"   // the verdict FAIL for availability, which the system does not promise
	stopped = "STOPPED"
)

func (s *Summary) describe(space *swarm.Space, calm verdict.Result) {
	s.System, s.Backend, s.Gaps, s.NotPromised = calm.System, calm.Backend, space.Gaps, space.NotPromised
	s.Runs, s.Faults, s.Workloads = map[string]int{}, map[string]Injections{}, map[string]int{}
	for _, kind := range space.Kinds() {
		s.Faults[string(kind)] = Injections{}
	}
	for _, name := range space.Workloads {
		s.Workloads[name] = 0
	}
	for _, c := range calm.Checks {
		if c.Verdict == verdict.Nothing && !swarm.OfFaults(c) {
			s.NotChecked = append(s.NotChecked, c.Name+": "+strings.TrimPrefix(cmp.Or(c.Reason, c.Looked), "not checked: "))
		}
	}
}

// add counts a run. It returns its outcome, and whether the summary names its directory.
func (s *Summary) add(run swarm.Run, o outcome, violated bool) (word string, keep bool) {
	word = string(o.Verdict)
	switch {
	case violated:
	case o.Interrupted:
		word = stopped
	case o.err != nil:
		word, o.Reason = string(verdict.Environment), humanize.OneLine(o.err)
	case o.busy && !slices.Contains(s.NotPromised, swarm.Availability):
		word, o.Checks = string(verdict.Unknown), nil
		o.Reason = "clients waited too long, but the machine was overloaded; stop its other work, or lower --parallel"
	case o.Verdict == verdict.Fail && slices.ContainsFunc(o.Checks, func(c verdict.Check) bool { return undecided(c) && !swarm.OfWaiting(c) }):
		word = string(verdict.Unknown)
	case o.Verdict == verdict.Fail:
		word = slow
	case swarm.Partly(o.Result):
		word = partly
	}
	s.Runs[word]++
	s.Limits = fault.Union(s.Limits, o.Limits)
	if word == string(verdict.Unknown) || word == string(verdict.Environment) {
		return word, s.addUndecided(word, o)
	}
	if word == stopped {
		return word, false
	}
	s.Operations += o.Counts.Operations
	if name, _ := o.Options["workload"].(string); name != "" {
		s.Workloads[name]++
	}
	for _, f := range o.Faults {
		if n, drawn := s.Faults[string(f.Fault.Kind)]; drawn && f.Number > 0 && f.Number <= len(run.Schedule.Events) {
			switch background, verified := swarm.Background(run.Schedule.Events[f.Number-1]), f.Evidence.Outcome == fault.Verified; {
			case background && verified:
				n.Background++
			case verified:
				n.Proven++
			case !background:
				n.Unproven++
			}
			s.Faults[string(f.Fault.Kind)] = n
		}
	}
	return word, false
}

// undecided reports whether a check of the system has no result.
func undecided(c verdict.Check) bool { return c.Verdict == verdict.Unknown && !swarm.OfFaults(c) }

func (s *Summary) addUndecided(word string, o outcome) (first bool) {
	check := template([]byte(o.Reason))
	if i := slices.IndexFunc(o.Checks, undecided); i >= 0 {
		check, o.Reason = o.Checks[i].Name, o.Checks[i].Name+": "+o.Checks[i].Reason
	}
	if i := slices.IndexFunc(s.Undecided, func(u Undecided) bool { return u.Check == check }); i >= 0 {
		s.Undecided[i].Runs++
		return false
	}
	s.Undecided = append(s.Undecided, Undecided{Outcome: word, Runs: 1, Reason: o.Reason, Dir: cmp.Or(o.Dir, o.parent), Check: check})
	return true
}

// conclude sets the verdict. PASS needs faults with evidence, and more runs that were judged than runs that were not.
func (s *Summary) conclude() {
	judged := s.Runs[string(verdict.Pass)] + s.Runs[partly] + s.Runs[slow] + s.Runs[string(verdict.Fail)]
	unknown, broken := s.Runs[string(verdict.Unknown)], s.Runs[string(verdict.Environment)]
	proven, confirmed := 0, 0
	for _, n := range s.Faults {
		proven += n.Proven
	}
	slices.SortStableFunc(s.Findings, func(a, b *Finding) int { return cmp.Compare(b.weight(), a.weight()) })
	for _, f := range s.Findings {
		if f.Confirmed() {
			confirmed++
		}
	}
	tried := fmt.Sprintf("%s with %s and %s", humanize.Count(judged, "run"), humanize.Count(proven, "proven fault"), humanize.Count(s.Operations, "operation"))
	s.Verdict = verdict.Unknown
	switch {
	case confirmed > 0:
		s.Verdict, s.Reason = verdict.Fail, humanize.Count(confirmed, "finding")+" in "+tried
	case s.GaveUp:
		s.Verdict, s.Reason = verdict.Environment, fmt.Sprintf("the hunt ended early, because %d runs in a row could not be executed", brokenMax)
	case s.Lost > 0:
		s.Reason = fmt.Sprintf("%s of the hunt left no result; the others found nothing in %s", humanize.Count(s.Lost, "part"), tried)
	case slices.ContainsFunc(s.Findings, func(f *Finding) bool { return !f.dismissed() }):
		s.Reason = "clients waited too long in a run, and the hunt ended before it could repeat this run often enough"
	case proven == 0:
		s.Reason = "no run with a proven fault was judged; give the hunt more time with --for"
	case unknown+broken >= judged:
		s.Reason = fmt.Sprintf("%s had no verdict, and only %d were judged", humanize.Count(unknown+broken, "run"), judged)
	default:
		s.Verdict, s.Reason = verdict.Pass, "no finding in "+tried
		types := len(s.kinds(func(n Injections) bool { return n.Proven > 0 }))
		if share := fmt.Sprintf("%d of %d possible types of faults proven", types, len(s.Faults)); 2*types < len(s.Faults) {
			s.Reason = "weak evidence, with only " + share + ": " + s.Reason
		} else if types < len(s.Faults) {
			s.Reason += "; " + share
		}
		if untried := s.untried(); len(untried) > 0 {
			s.Reason += "; not reached yet: " + strings.Join(untried, ", ")
		}
	}
}

func (f *Finding) weight() int {
	switch {
	case f.Safety:
		return 3
	case f.Confirmed():
		return 2
	case !f.dismissed(): // it prevents a PASS, so Pack must keep it
		return 1
	}
	return 0
}

// kinds returns the types of faults whose counts meet the condition, sorted.
func (s *Summary) kinds(condition func(Injections) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Faults)), func(kind string) bool { return !condition(s.Faults[kind]) })
}

// untried returns the types of faults and the workloads that fit the system, but that no judged run has had.
func (s *Summary) untried() (names []string) {
	names = s.kinds(func(n Injections) bool { return n.Proven+n.Background == 0 })
	for _, name := range slices.Sorted(maps.Keys(s.Workloads)) {
		if s.Workloads[name] == 0 {
			names = append(names, "workload "+name)
		}
	}
	return names
}

// ExitCode returns the exit code of raftlab.
func (s *Summary) ExitCode() int {
	if s.Interrupted && s.Verdict != verdict.Fail {
		return verdict.ExitInterrupted
	}
	return verdict.ExitCode(s.Verdict)
}
