package summary

import (
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/rounds"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/calls"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/promise"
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
	Merged      bool            `json:"merged,omitempty"`      // from shards
	GaveUp      bool            `json:"gave_up,omitempty"`     // too many runs in a row could not be executed
	Unstarted   string          `json:"not_started,omitempty"` // why the search could not begin
	Lost        int             `json:"parts_lost,omitempty"`
	LostPods    int             `json:"pods_lost,omitempty"` // whose parts began again
	Findings    []*Finding      `json:"findings"`
	LeftOut     []string        `json:"left_out,omitempty"` // the checks of findings that did not fit into the result of their part

	Regressions []Regression `json:"regressions,omitempty"`

	Runs       map[string]int `json:"runs"`                 // by outcome, such as PASS; with the run without faults
	Examining  int            `json:"examining"`            // further runs, which repeated and shrank findings
	Excused    int            `json:"excused,omitempty"`    // runs without a verdict in which a check has failed: see verdict.Check.Excused
	Unrepeated int            `json:"unrepeated,omitempty"` // runs with an excuse that could not be tried again alone
	Operations int            `json:"operations"`
	Signals    int            `json:"signals"` // the assertions and blocks of code that the runs have reached or declared
	// Faults has an entry for each type that fits the system.
	Faults     map[string]Injections `json:"faults"`
	Workloads  map[string]int        `json:"workloads"`       // number of judged runs, for each that fits
	Calls      calls.Counts          `json:"calls,omitempty"` // in the runs of the search
	Storms     Storms                `json:"storms,omitzero"`
	Extremes   Extremes              `json:"extremes,omitempty"`
	Rounds     *rounds.Coverage      `json:"rounds,omitempty"` // nil if no generated round fits
	Disk       *rounds.DiskCoverage  `json:"disk,omitempty"`   // nil if no fault can wait for a disk call
	Pace       Pace                  `json:"pace,omitzero"`
	Undeclared []declare.Missing     `json:"undeclared,omitempty"` // by any run
	Undecided  []Undecided           `json:"undecided,omitempty"`

	Gaps        []scope.Gap     `json:"not_possible,omitempty"`
	NotPromised []string        `json:"not_promised,omitempty"`
	Functions   []string        `json:"functions,omitempty"` // of the client program, if the user has listed them
	NotChecked  []string        `json:"not_checked,omitempty"`
	Uncompared  bool            `json:"replicas_not_compared,omitempty"`
	Limits      []string        `json:"limits,omitempty"`    // see control.Lenient
	Unreached   []string        `json:"unreached,omitempty"` // assertions
	Code        *Code           `json:"code,omitempty"`
	Table       *apptable.Table `json:"application,omitempty"`
	Scenarios   *Scenarios      `json:"scenarios,omitempty"`

	Warnings         []Warning `json:"warnings,omitempty"`
	UnlistedWarnings int       `json:"unlisted_warnings,omitempty"`
	// Excuses is empty in hunts of 126c3f8e and earlier.
	Excuses []ExcusedRuns `json:"excuses,omitempty"`
	// Again is the command that hunts in the same cluster, without a budget. It is empty in a saved hunt.
	Again string `json:"-"`

	UncomparedRuns int  `json:"uncompared_runs,omitempty"` // judged runs in which nothing has compared the replicas
	InferredLeader bool `json:"inferred_leader,omitempty"` // see harness.Status.Inferred
	FailedOver     bool `json:"failed_over,omitempty"`     // in some run, another node has taken over from the leader

	CPU     CPU     `json:"cpu,omitzero"`
	Proven  int     `json:"proven_faults"`
	Shrinks Shrinks `json:"shrinks,omitzero"`

	overruled     *verdict.Check // the verdict of the search, if a regression test has replaced it
	mergedIn      string         // the folder of a hunt that Merge has made
	ExaminingTook time.Duration  `json:"-"` // of the runs that CPU.Examining counts, in real time
}

// Injections counts the faults of one type in runs that were judged, or that a finding has. Proven needs the final reads too.
type Injections struct {
	Proven   int `json:"proven"`
	Unproven int `json:"unproven,omitempty"`
	// Unrecovered counts those of Unproven that have evidence, but after which the system did not recover.
	Unrecovered int `json:"unrecovered,omitempty"`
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
	// Unexcused means that neither the lab nor the machine explains these runs, so that they keep the hunt from passing.
	Unexcused bool `json:"unexcused,omitempty"`
}

func (u Undecided) isUnexcused() bool {
	return u.Unexcused || u.Check == NodeTrouble || u.Check == Livelock
}

// TooExpensive is the Undecided.Check of the runs that the hunt has ended because of their cost.
const TooExpensive = "too expensive"

// NodeTrouble is the Undecided.Check of the runs in which a node has hung, looped or died. One of them keeps a hunt from passing.
const NodeTrouble = "a node has hung, looped or died"

// Livelock is the Undecided.Check of the runs with a record.Summary.UnprovenFlood.
const Livelock = "livelock"

// PosixDisk is the Undecided.Check of a run that has failed on the disk of POSIX, and not in its repetition on the usual one.
const PosixDisk = promise.PosixDisks

// The outcomes of runs, beside the verdicts PASS, FAIL, UNKNOWN and ENVIRONMENT.
const (
	Partly   = "PARTLY" // see swarm.Partly; the summary counts only the faults with evidence
	Slow     = "SLOW"   // the verdict FAIL for availability, which the system does not promise
	Accepted = "KNOWN"  // the verdict FAIL, but known findings accept all its symptoms
	Asks     = "ASKS"   // only a declaration of the user can let it pass
	Stopped  = "STOPPED"
)

// Describe takes in the run without faults, and what fits the system.
func (s *Summary) Describe(space *swarm.Space, calm verdict.Result) {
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

// DropChecked removes from NotChecked those checks of the first run that a later run has passed.
func (s *Summary) DropChecked(later []verdict.Check) {
	s.NotChecked = slices.DeleteFunc(s.NotChecked, func(line string) bool {
		passed := func(c verdict.Check) bool { return c.Verdict == verdict.Pass && strings.HasPrefix(line, c.Name+": ") }
		return slices.ContainsFunc(later, passed)
	})
}

// Plus returns the sum.
func (n Injections) Plus(m Injections) Injections {
	return Injections{
		Proven: n.Proven + m.Proven, Unproven: n.Unproven + m.Unproven, Unrecovered: n.Unrecovered + m.Unrecovered,
		Background: n.Background + m.Background,
		Judged:     n.Judged + m.Judged, Unjudged: n.Unjudged + m.Unjudged,
	}
}

// JoinUndecided adds runs to their group, and reports whether it has existed.
func (s *Summary) JoinUndecided(u Undecided) (known bool) {
	i := slices.IndexFunc(s.Undecided, func(other Undecided) bool { return other.Check == u.Check && other.isUnexcused() == u.isUnexcused() })
	if i < 0 {
		s.Undecided = append(s.Undecided, u)
	} else {
		s.Undecided[i].Runs += u.Runs
	}
	return i >= 0
}

// Excuses says what an excused run lacks, and what to do.
var Excuses = map[Excuse]string{
	Overloaded: "the system responded or recovered too slowly, but the machine was overloaded; stop other work or lower --parallel",
	LabsDoubt:  "the system did not recover after the faults, but the lab or a fault may be to blame; see the run's report",
	Unpromised: "the system did not recover after the faults, so a lost write would have gone undetected; " +
		"raise --converge-within, or add these faults to --not-promised",
}

// Expect lists the types of faults that the hunt can inject, so that they are untried until a run has proven them.
func (s *Summary) Expect(faults ...fault.Fault) {
	for _, f := range faults {
		kind := string(f.Kind)
		s.Faults[kind] = s.Faults[kind].Plus(Injections{})
	}
}

// kinds returns the types of faults whose counts meet the condition, sorted.
func (s *Summary) kinds(condition func(Injections) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Faults)), func(kind string) bool { return !condition(s.Faults[kind]) })
}

// Untried returns the types of faults and the workloads that fit the system, but that no judged run has had.
func (s *Summary) Untried() (names []string) {
	names = s.kinds(func(n Injections) bool { return n.Proven+n.Background == 0 })
	for _, name := range slices.Sorted(maps.Keys(s.Workloads)) {
		if s.Workloads[name] == 0 {
			names = append(names, "workload "+name)
		}
	}
	return names
}
