package summary

import (
	"maps"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/chaos/internal/hunt/findings"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/internal/sets"
)

// Finding is a group of runs with one symptom. Its fields describe its example, which is the best of its variants. Only Checks, After, CPU,
// Runs, Unlisted and Below are those of all variants together.
type Finding struct {
	Symptom  string   `json:"symptom,omitempty"` // see findings.Part
	Checks   []string `json:"checks"`
	Safety   bool     `json:"safety"`                // a wrong answer, a wrong state or a crash; otherwise clients only waited too long
	Symptoms []string `json:"symptoms,omitempty"`    // those of its run that belong to it: see failure.Symptom.Name
	Also     []string `json:"also_failed,omitempty"` // the other symptoms of its run, which other findings have
	// Consequences are the further symptoms that it has explained in other runs. For an application, see application.Record.Consequences.
	Consequences []string `json:"sequels,omitempty"`

	Number     int           `json:"number"`
	Reason     string        `json:"reason"`
	After      time.Duration `json:"after_ns"`                 // from the start of the hunt to the end of its first run
	CPU        time.Duration `json:"cpu_ns,omitempty"`         // of the hunt until then: see CPU.spent
	ExampleCPU time.Duration `json:"example_cpu_ns,omitempty"` // until the first run of the example, if another variant came earlier
	Runs       int           `json:"runs"`                     // that showed it, without its own repetitions and shrinking

	Tries    int       `json:"tries"`              // judged repetitions of the first run
	Repeated int       `json:"repeated"`           // those that failed in the same way, without an excuse
	Excuse   Excuse    `json:"excuse,omitempty"`   // of the first run
	Ordinary *Ordinary `json:"ordinary,omitempty"` // only in virtual time

	Faults   []string   `json:"faults"` // of the smallest schedule, until the violation: see faultsOf
	Promise  string     `json:"promise,omitempty"`
	Schedule string     `json:"schedule"`      // the smallest that failed
	Dir      string     `json:"run,omitempty"` // of the run with this schedule
	Repeat   string     `json:"repeat,omitempty"`
	Send     string     `json:"send,omitempty"`      // its folder for others: see package parcel
	Folder   string     `json:"folder,omitempty"`    // of the project, as a value of --system
	FirstDir string     `json:"first_run,omitempty"` // of the run before shrinking
	Below    []OtherRun `json:"below,omitempty"`     // a run of each further variant and of each consequence

	// ReplayFlags ends each command `raftlab replay`. It begins with a space, unless it is empty.
	ReplayFlags string `json:"replay_flags,omitempty"`

	// The next fields tell the earliest violation of the run as its report does: see report.Story.
	Title string   `json:"title,omitempty"`
	Facts []string `json:"facts,omitempty"`
	Told  string   `json:"told,omitempty"` // the name of that violation: see failure.Symptom.Name
	// Pages has the page about that violation for each run whose report.html is about another one, by the name of the run.
	Pages map[string]string `json:"pages,omitempty"`

	// A finding has one of these parts, and the other is zero. In JSON, their fields stand beside those above.
	OfCluster
	OfApplication
}

// OfCluster is the part of a finding that only a cluster has.
type OfCluster struct {
	Diagnosis diagnosis.Diagnosis `json:"diagnosis,omitzero"`

	Persists int  `json:"persists,omitempty"` // those that failed in the same way, alone, but with an excuse
	Exact    bool `json:"exact,omitempty"`    // a repetition in virtual time was the same up to the violation
	Livelock bool `json:"livelock,omitempty"` // the first run had a flood without progress, which no busy machine can cause
	// VirtualWait means that the hunt has ended before it could repeat a long wait in virtual time.
	VirtualWait  bool `json:"virtual_wait,omitempty"`
	OnlyOrdinary bool `json:"only_ordinary,omitempty"` // a try with ordinary builds has shown it, and no run in virtual time

	Settings   []string `json:"settings,omitempty"`
	Workload   string   `json:"workload,omitempty"`   // empty for the usual one
	With       []string `json:"with,omitempty"`       // the commands and the settings that the schedule names
	Background bool     `json:"background,omitempty"` // its schedule has only latency or idle clients
	// Unproven has those of Faults and With that shrinking has not shown to be needed. The title leaves them out.
	Unproven []string `json:"unproven,omitempty"`
	// RoundFaults has the faults and commands of the failed round. The finding may not need all of them.
	RoundFaults []string `json:"round_faults,omitempty"`
	// StormActions is the size of the storms of the smallest schedule, until the violation.
	StormActions int `json:"storm_actions,omitempty"`
	// ValueSize is the padding of the values in its run, and NeedsValues means that the run passes without it.
	ValueSize   int  `json:"value_size,omitempty"`
	NeedsValues bool `json:"needs_values,omitempty"`
	// PosixDisk means that its power cuts hit a disk that keeps no name without an fsync of its directory.
	PosixDisk    bool   `json:"posix_disk,omitempty"`
	Shrunk       string `json:"shrunk,omitempty"`
	ShrinkingCut bool   `json:"shrinking_cut,omitempty"` // the time ended before the search for a smaller run

	Needs known.Needs `json:"needs,omitempty"` // of all runs that count for it
	// SymptomEvidence has what these runs have shown about each symptom in Needs. The hunts of 0.4.0 and earlier lack it.
	SymptomEvidence map[string]known.Evidence `json:"symptom_evidence,omitempty"`
	// Errors has what the nodes of these runs have logged: see failure.Symptom.ErrorsIn.
	Errors []string `json:"logged_errors,omitempty"`
	// ProvenFaults has the special types of faults that a comparison of many runs has shown it to need: see shrinking.Needs. ProvesNeeds
	// is false in the hunts of 4b77d795 and earlier, whose Needs have more than the special faults.
	ProvenFaults known.Faults `json:"proven_faults,omitempty"`
	ProvesNeeds  bool         `json:"proves_needs,omitempty"`
	// ExactNeeds is false in the hunts of earlier releases: see known.Finding.Exact.
	ExactNeeds bool `json:"exact_needs,omitempty"`

	Model    string `json:"model,omitempty"`     // the value of --model that accepts the finding
	JudgedBy string `json:"judged_by,omitempty"` // the model that the hunt has chosen for its run

	Variants []*Finding `json:"variants,omitempty"`      // without the example
	Unlisted int        `json:"unlisted_runs,omitempty"` // the runs for which no variant stands: see findings.Surplus
}

// OfApplication is the part of a finding that only an application has.
type OfApplication struct {
	Standing  Standing            `json:"standing,omitempty"`  // see ledger.TriageState; empty in the hunts up to 7b0146f0
	Alone     bool                `json:"alone,omitempty"`     // the first of the entries has shown it alone in a fresh copy
	Entries   []string            `json:"entries,omitempty"`   // under which it fails, such as "kill at db"
	Losing    []string            `json:"losing,omitempty"`    // those of them that lose only the requests which they hit
	Struck    []string            `json:"struck,omitempty"`    // the services at which these have hit
	Troubles  []string            `json:"troubles,omitempty"`  // how its services have failed: see application.Symptom
	Faultless bool                `json:"faultless,omitempty"` // it fails without any fault
	Step      *apptable.StepStory `json:"step,omitempty"`      // only after its fault has shown the finding alone in a fresh copy

	Fix       application.Fix `json:"fix,omitzero"`
	Follows   string          `json:"follows,omitempty"`   // see application.Record.Follows
	Followers []*Finding      `json:"followers,omitempty"` // see OneForEachBug
}

// OtherRun is a kept run that stands below a finding.
type OtherRun struct {
	Reason string `json:"reason"`
	Dir    string `json:"run"`
}

// LineMax limits a reason in the progress. The file hunt.json has all of it.
const LineMax = 200

// Traits implements findings.Variant.
func (f *Finding) Traits() findings.Traits {
	var causes []string
	for _, cause := range f.Diagnosis.Causes {
		causes = append(causes, cause.Name)
	}

	return findings.Traits{
		Symptoms:   f.Symptoms,
		Causes:     causes,
		Conditions: f.Conditions(),
		Status:     f.Status(),
		Excused:    f.Excuse != "",
		Inexact:    f.OnlyOrdinary,
		Shrunk:     f.faultsProven(),
		Harsh:      f.Promise != "",
		Storm:      f.StormActions > 0,
		Crowded:    f.isCrowded(),
		Round:      f.RoundFaults,
	}
}

// isCrowded reports whether its run has storms that are not shrunk.
func (f *Finding) isCrowded() bool { return f.StormActions > chain.FewActions }

// Conditions returns what its run had when it failed.
func (f *Finding) Conditions() findings.Conditions {
	return findings.Conditions{Faults: f.Faults, Settings: f.Settings, Workload: f.Workload}
}

// AllSymptoms returns the names of the symptoms in any run of a variant.
func (f *Finding) AllSymptoms() []string { return sets.Union(f.Symptoms, f.Consequences) }

// AddEvidence adds what further runs have shown about a symptom. A copy of the finding keeps what it had.
func (f *Finding) AddEvidence(symptom string, e known.Evidence) {
	all := map[string]known.Evidence{}
	maps.Copy(all, f.SymptomEvidence)
	all[symptom] = all[symptom].Join(e)
	f.SymptomEvidence = all
}

// ModelFlag returns the end of the command that repeats the finding.
func (f *Finding) ModelFlag() string {
	if f.JudgedBy == "" {
		return ""
	}
	return " --model " + f.JudgedBy
}
