package hunt

import (
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/findings"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
)

// Finding is a group of runs with one symptom. Its fields describe its example, which is the best of its variants. Only Checks, After, CPU,
// Runs, Unlisted and Below are those of all variants together.
type Finding struct {
	Symptom  string   `json:"symptom,omitempty"` // see findings.Part
	Checks   []string `json:"checks"`
	Safety   bool     `json:"safety"`                // a wrong answer, a wrong state or a crash; otherwise clients only waited too long
	Symptoms []string `json:"symptoms,omitempty"`    // those of its run that belong to it: see failure.Symptom.Name
	Also     []string `json:"also_failed,omitempty"` // the other symptoms of its run, which other findings have
	// Consequences are the further symptoms that it has explained in other runs.
	Consequences []string `json:"sequels,omitempty"`

	Number     int           `json:"number"`
	Reason     string        `json:"reason"`
	After      time.Duration `json:"after_ns"`                 // from the start of the hunt to the end of its first run
	CPU        time.Duration `json:"cpu_ns,omitempty"`         // of the hunt until then: see CPU.spent
	ExampleCPU time.Duration `json:"example_cpu_ns,omitempty"` // until the first run of the example, if another variant came earlier
	Runs       int           `json:"runs"`                     // that showed it, without its own repetitions and shrinking
	Unlisted   int           `json:"unlisted_runs,omitempty"`  // those of them for which no variant stands: see findings.Surplus

	Tries    int    `json:"tries"`              // judged repetitions of the first run
	Repeated int    `json:"repeated"`           // those that failed in the same way, without an excuse
	Persists int    `json:"persists,omitempty"` // those that failed in the same way, alone, but with an excuse
	Excuse   excuse `json:"excuse,omitempty"`   // of the first run
	Exact    bool   `json:"exact,omitempty"`    // a repetition in virtual time was the same up to the violation

	Faults   []string `json:"faults"` // of the smallest schedule, until the violation: see faultsOf
	Settings []string `json:"settings,omitempty"`
	Workload string   `json:"workload,omitempty"` // empty for the usual one
	With     []string `json:"with,omitempty"`     // the commands and the settings that the schedule names
	// Unproven has those of Faults and With that shrinking has not shown to be needed. The title leaves them out.
	Unproven []string `json:"unproven,omitempty"`

	Promise  string     `json:"promise,omitempty"`
	Model    string     `json:"model,omitempty"`     // the value of --model that accepts the finding
	JudgedBy string     `json:"judged_by,omitempty"` // the model that the hunt has chosen for its run
	Schedule string     `json:"schedule"`            // the smallest that failed
	Shrunk   string     `json:"shrunk,omitempty"`
	Dir      string     `json:"run,omitempty"` // of the run with this schedule
	Repeat   string     `json:"repeat,omitempty"`
	FirstDir string     `json:"first_run,omitempty"` // of the run before shrinking
	Below    []OtherRun `json:"below,omitempty"`     // a run of each further variant and of each consequence
	Ordinary *Ordinary  `json:"ordinary,omitempty"`  // only in virtual time

	// The next fields tell the earliest violation of the run as its report does: see report.Story.
	Title    string   `json:"title,omitempty"`
	Facts    []string `json:"facts,omitempty"`
	Commands []string `json:"commands,omitempty"`
	Log      []string `json:"log,omitempty"`

	// The next fields are only for an application.
	Standing  standing   `json:"standing,omitempty"`  // see ledger.Standing; empty in the hunts up to 7b0146f0
	Alone     bool       `json:"alone,omitempty"`     // the first of the entries has shown it alone in a fresh copy
	Folder    string     `json:"folder,omitempty"`    // of the project, as a value of --system
	Entries   []string   `json:"entries,omitempty"`   // under which it fails, such as "kill at db"
	Struck    []string   `json:"struck,omitempty"`    // the services at which these have hit
	Troubles  []string   `json:"troubles,omitempty"`  // how its services have failed: see application.Symptom
	Faultless bool       `json:"faultless,omitempty"` // it fails without any fault
	Step      *StepStory `json:"step,omitempty"`      // only after its fault has shown the finding alone in a fresh copy

	OnlyOrdinary bool `json:"only_ordinary,omitempty"` // a try with ordinary builds has shown it, and no run in virtual time
	ShrinkingCut bool `json:"shrinking_cut,omitempty"` // the time ended before the search for a smaller run

	Variants []*Variant `json:"variants,omitempty"` // without the example

	first        *outcome
	firstFailure failure.Failure // the part of that run that belongs to the finding
	shown        *outcome        // the run in Dir
	failure      failure.Failure // the part of that run that belongs to the finding; a smaller run must keep the first symptom

	stage  stage
	merged bool // another variant stands for it
	search *shrinking
}

// Variant is a finding under certain conditions, without variants of its own. A hunt examines variants, and makes the findings of its
// summary from them.
type Variant = Finding

// OtherRun is a kept run that stands below a finding.
type OtherRun struct {
	Reason string `json:"reason"`
	Dir    string `json:"run"`
}

// lineMax limits a reason in the progress. The file hunt.json has all of it.
const lineMax = 200

// Traits implements findings.Variant.
func (f *Finding) Traits() findings.Traits {
	return findings.Traits{
		Conditions: f.conditions(),
		Status:     f.status(),
		Excused:    f.Excuse != "",
		Inexact:    f.OnlyOrdinary,
		Shrunk:     f.faultsProven(),
	}
}

func (f *Finding) conditions() findings.Conditions {
	return findings.Conditions{Faults: f.Faults, Settings: f.Settings, Workload: f.Workload}
}

// allSymptoms returns the names of the symptoms in any run of a variant.
func (f *Finding) allSymptoms() []string { return fault.Union(f.Symptoms, f.Consequences) }

// newVariant returns a part of a run as a variant that has not been examined.
func (s *state) newVariant(o *outcome, part findings.Part) *Variant {
	v := &Variant{
		Symptom:      part.Symptom,
		After:        time.Since(s.began),
		CPU:          s.summary.CPU.spent(),
		Runs:         1,
		Workload:     unusual(o.run, s.space.Workloads),
		FirstDir:     o.Dir,
		OnlyOrdinary: o.replayed != "",
		first:        o,
		firstFailure: part.Symptoms,
	}
	s.show(v, o, part.Symptoms)

	if !v.Safety {
		v.Excuse = o.excuse
	}
	return v
}

// show makes a run the one that the variant shows to the user.
func (s *state) show(v *Variant, o *outcome, symptoms failure.Failure) {
	v.shown = o
	v.failure = symptoms
	v.Symptoms = symptoms.Names()
	v.Also = o.failure.Without(v.Symptoms).Names()
	v.Checks = fault.Union(nil, symptoms.Checks())
	v.Safety = len(symptoms.Of(verdict.Safety)) > 0
	v.Reason = reasonOf(o, symptoms)

	run := o.until(symptoms)
	v.Faults = faultsOf(run)
	v.Settings = run.Settings
	v.With = slices.Concat(commandsOf(run), settingsOf(run))
	v.Unproven = slices.Concat(v.Faults, v.With)
	v.Promise = promiseOf(run, len(o.Nodes))

	v.Model = s.accepting(o, symptoms)
	v.JudgedBy = o.model
	v.Dir = o.Dir
	v.Schedule = o.run.String()
	v.Repeat = s.Command(o.scheduleFile()) + v.modelFlag()
	if v.OnlyOrdinary {
		v.Repeat = "raftlab replay " + humanize.Quoted(o.Dir) + " --count 10 --until-fail"
	}
}

// reasonOf describes some symptoms of a run. A long reason of one symptom does not push the others out of the summary.
func reasonOf(o *outcome, symptoms failure.Failure) string {
	// The reason of the run can say more than its check, such as that no data was lost. But the page lists the limits only once.
	all := failure.Of(o.Result)
	runSaysOnlyThis := len(all) == 1 && all[0].Title == "" && o.excuse != labsDoubt && len(o.Limits) == 0
	if runSaysOnlyThis {
		return o.Reason
	}

	var reasons []string
	for _, symptom := range symptoms {
		reasons = fault.Union(reasons, []string{symptom.Reason})
	}
	if len(reasons) > 1 {
		for i := range reasons {
			reasons[i] = humanize.Shorten(reasons[i], 2*lineMax)
		}
	}
	return strings.Join(reasons, " · ")
}

// frequentRuns is the number of runs after which the search has seen a variant often enough.
const frequentRuns = 3

// wouldRecurIn reports whether a run would probably only show a frequent variant of this finding again. A variant without faults says nothing
// about which run is worth its time.
func (f *Finding) wouldRecurIn(run schedule.Schedule, workloads []string) bool {
	drawn := findings.Conditions{Faults: faultsOf(run), Settings: run.Settings, Workload: unusual(run, workloads)}

	return slices.ContainsFunc(f.allVariants(), func(v *Variant) bool {
		frequent := v.Confirmed() && v.Runs+v.Repeated >= frequentRuns
		return frequent && len(v.Faults) > 0 && v.conditions().Within(drawn)
	})
}

// promiseOf returns the promise that the faults of a run need.
func promiseOf(run schedule.Schedule, nodes int) string {
	var faults []fault.Fault
	for _, e := range run.Events {
		faults = append(faults, e.Fault)
	}
	return swarm.PromiseOf(faults, nodes)
}
