package hunt

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/swarm"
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
	Merged      bool            `json:"merged,omitempty"`  // from shards
	GaveUp      bool            `json:"gave_up,omitempty"` // too many runs in a row could not be executed
	Lost        int             `json:"parts_lost,omitempty"`
	LostPods    int             `json:"pods_lost,omitempty"` // whose parts began again
	Findings    []*Finding      `json:"findings"`
	LeftOut     []string        `json:"left_out,omitempty"` // the checks of findings that did not fit into the result of their part

	Runs       map[string]int `json:"runs"`                 // by outcome, such as PASS; with the run without faults
	Examining  int            `json:"examining"`            // further runs, which repeated and shrank findings
	Excused    int            `json:"excused,omitempty"`    // runs without a verdict in which a check has failed: see verdict.Check.Excused
	Unrepeated int            `json:"unrepeated,omitempty"` // runs with an excuse that could not be tried again alone
	Operations int            `json:"operations"`
	Signals    int            `json:"signals"` // the assertions and blocks of code that the runs have reached or declared
	// Faults has an entry for each type that fits the system.
	Faults    map[string]Injections `json:"faults"`
	Workloads map[string]int        `json:"workloads"` // number of judged runs, for each that fits
	Pairs     Pairs                 `json:"states,omitempty"`
	Pace      Pace                  `json:"pace,omitzero"`
	Undecided []Undecided           `json:"undecided,omitempty"`

	Gaps        []swarm.Gap `json:"not_possible,omitempty"`
	NotPromised []string    `json:"not_promised,omitempty"`
	NotChecked  []string    `json:"not_checked,omitempty"`
	Uncompared  bool        `json:"replicas_not_compared,omitempty"`
	Limits      []string    `json:"limits,omitempty"`    // see harness.Lenient
	Unreached   []string    `json:"unreached,omitempty"` // assertions
	Code        *Code       `json:"code,omitempty"`
	Table       *Table      `json:"application,omitempty"`

	UncomparedRuns int `json:"uncompared_runs,omitempty"` // judged runs in which nothing has compared the replicas

	CPU     CPU     `json:"cpu,omitzero"`
	Proven  int     `json:"proven_faults"`
	Shrinks Shrinks `json:"shrinks,omitzero"`

	mergedIn      string        // the folder of a hunt that Merge has made
	examiningTook time.Duration // of the runs that CPU.Examining counts, in real time
}

// Injections counts the faults of one type in runs whose history was judged, with its final reads.
type Injections struct {
	Proven   int `json:"proven"`
	Unproven int `json:"unproven,omitempty"`
	// Background counts those with evidence that lasted for a whole run: see swarm.Background. They are not in Proven.
	Background int `json:"background,omitempty"`
	// Judged and Unjudged count the runs with this type, and not its faults. Unjudged leaves out the runs that a finding has.
	Judged   int `json:"judged_runs,omitempty"`
	Unjudged int `json:"unjudged_runs,omitempty"`
}

// unjudgedMax is the number of runs with one type of fault that may lack a verdict by chance.
const unjudgedMax = 2

// defeats reports whether this type usually leaves a run without a verdict, as when a node restarts for ever after each power cut. The runs
// with other faults say nothing about it.
func (n Injections) defeats() bool { return n.Unjudged > max(unjudgedMax, 2*n.Judged) }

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
	s.System = calm.System
	s.Backend = calm.Backend
	s.Gaps = space.Gaps
	s.NotPromised = space.NotPromised

	s.Runs = map[string]int{}
	s.Faults = map[string]Injections{}
	s.Workloads = map[string]int{}
	for _, name := range space.Workloads {
		s.Workloads[name] = 0
	}

	for _, c := range calm.Checks {
		if c.Verdict == verdict.Nothing && !c.Is(verdict.Testing) {
			s.NotChecked = append(s.NotChecked, c.Name+": "+c.WhyUnchecked())
			s.Uncompared = s.Uncompared || c.Name == verdict.CopiesCheck
		}
	}
}

// dropChecked removes from NotChecked those checks of the first run that a later run has passed.
func (s *Summary) dropChecked(later []verdict.Check) {
	s.NotChecked = slices.DeleteFunc(s.NotChecked, func(line string) bool {
		passed := func(c verdict.Check) bool { return c.Verdict == verdict.Pass && strings.HasPrefix(line, c.Name+": ") }
		return slices.ContainsFunc(later, passed)
	})
}

// word returns the outcome of a run.
func (o *outcome) word() string {
	open := func(c verdict.Check) bool { return undecided(c) && !c.Is(verdict.Waiting) }
	wrong := len(o.failure.Of(verdict.Safety)) > 0
	unexcused := len(o.failure) > 0 && o.excuse == ""

	switch {
	case wrong || unexcused:
		return string(verdict.Fail)
	case len(o.failure) > 0:
		return string(verdict.Unknown)
	case o.Interrupted:
		return stopped
	case o.err != nil:
		return string(verdict.Environment)
	case o.Verdict == verdict.Fail && slices.ContainsFunc(o.Checks, open):
		return string(verdict.Unknown)
	case o.Verdict == verdict.Fail:
		return slow
	case swarm.Partly(o.Result):
		return partly
	}
	return string(o.Verdict)
}

// judged reports whether the run has a verdict about the system.
func (o *outcome) judged() bool {
	return !slices.Contains([]string{string(verdict.Unknown), string(verdict.Environment), stopped}, o.word())
}

// add counts a run of the search, and returns its outcome.
func (s *Summary) add(o *outcome) (word string) {
	word = o.word()
	s.Runs[word]++
	s.Pace.add(o)
	s.Limits = fault.Union(s.Limits, o.Limits)

	excused := func(c verdict.Check) bool { return c.Excused }
	uncompared := func(c verdict.Check) bool { return c.Name == verdict.CopiesCheck && c.Verdict == verdict.Nothing }

	switch {
	case word == stopped && !slices.ContainsFunc(o.Checks, excused):
	case o.judged():
		s.countRun(o, Injections{Judged: 1})
		s.Operations += o.Counts.Operations
		if slices.ContainsFunc(o.Checks, uncompared) {
			s.UncomparedRuns++
		}
	case len(o.failure) > 0: // a finding has the run
		s.addUndecided(word, o)
	default:
		s.addUndecided(word, o)
		s.countRun(o, Injections{Unjudged: 1})
		if slices.ContainsFunc(o.Checks, excused) {
			s.Excused++
		}
	}
	return word
}

// countRun adds `run` once to each type of fault that the run has injected.
func (s *Summary) countRun(o *outcome, run Injections) {
	for kind, n := range s.Faults {
		injected := func(f fault.Record) bool { return string(f.Fault.Kind) == kind && f.Evidence.Outcome != fault.Skipped }
		if slices.ContainsFunc(o.Faults, injected) {
			s.Faults[kind] = n.plus(run)
		}
	}
}

func (n Injections) plus(m Injections) Injections {
	return Injections{
		Proven: n.Proven + m.Proven, Unproven: n.Unproven + m.Unproven, Background: n.Background + m.Background,
		Judged: n.Judged + m.Judged, Unjudged: n.Unjudged + m.Unjudged,
	}
}

// addUndecided groups a run by its cause, and keeps the first run of each group.
func (s *Summary) addUndecided(word string, o *outcome) {
	u := Undecided{Outcome: word, Runs: 1, Reason: o.Reason, Dir: cmp.Or(o.Dir, o.parent), Check: word}
	wrong := failure.Excused(o.Result).Of(verdict.Safety)
	open := slices.IndexFunc(o.Checks, undecided)

	switch {
	case len(wrong) > 0:
		u.Check = "excused: " + wrong[0].Name()
		u.Reason = wrong[0].Reason
	case o.err != nil:
		u.Reason = humanize.OneLine(o.err)
	case o.excuse != "":
		u.Check = string(o.excuse)
		u.Reason = excuses[o.excuse]
	case o.Obstacle != "":
		u.Check = string(o.Obstacle)
	case open >= 0:
		u.Check = o.Checks[open].Name
		u.Reason = o.Checks[open].Name + ": " + o.Checks[open].Reason
	}

	if !s.joinUndecided(u) {
		o.kept = true
	}
}

func (s *Summary) joinUndecided(u Undecided) (known bool) {
	i := slices.IndexFunc(s.Undecided, func(other Undecided) bool { return other.Check == u.Check })
	if i < 0 {
		s.Undecided = append(s.Undecided, u)
	} else {
		s.Undecided[i].Runs += u.Runs
	}
	return i >= 0
}

// excuses says what an excused run lacks, and what to do.
var excuses = map[excuse]string{
	overloaded: "the system answered or recovered too late, but the machine was overloaded; stop its other work, or lower --parallel",
	labsDoubt:  "the system did not recover after the faults, but the lab or a fault may be to blame; the report of the run says why",
	unpromised: "the system did not recover after the faults, so no final read could show a lost write; " +
		"raise --converge-within, or add these faults to --not-promised",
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
