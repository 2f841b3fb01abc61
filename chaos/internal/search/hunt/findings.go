package hunt

// The rule for grouping. No failed run is ever lost, whether it comes from the search, a repetition, a shrink, a try with ordinary builds,
// or was interrupted. Each goes through state.file.
//
//  1. A failed run has symptoms (package failure): its failed checks, and for some checks the kinds of violations.
//  2. A finding explains a symptom of a run if it has this symptom, if the run has all its types of faults, and if it comes from the usual
//     workload or from that of the run. A finding with a wrong answer explains no run that has only waited. In an application,
//     the struck service takes the place of the types of faults.
//  3. A run stands below the findings that explain its symptoms. The symptoms that none explains begin a new finding. So a frequent bug
//     hides no other check and no other kind. If shrinking loses a symptom, this symptom begins a new finding too. The exception is a
//     finding whose replicas differ: in a run whose replicas differ too, it explains further kinds except lost writes
//     (failure.Sequels), and keeps a run of each.
//  4. A finding whose symptoms are all explained by others is merged into them.
//  5. A wrong answer is confirmed at once, because the record of its run proves it. A long wait can come from this machine, so it is
//     repeated alone, and is confirmed if it recurs. Until then it explains nothing. It is dismissed if it recurs in none of its tries, and
//     only a repetition that was judged is a try. Replicas that have differed are never dismissed.
//  6. A long wait has an excuse if the machine was overloaded, or if the system does not promise availability. An excused wait confirms
//     nothing. If it recurs alone, it persists: it then explains other excused runs. Without the promise, only a system that has not
//     recovered for the final reads has failed; a wait during the faults is no symptom. A failed recovery that the verdict of the run has
//     excused is an excused wait too. A run with any other excused check is only tried again alone: see retryExcused.
//  7. The hunt fails if a finding is confirmed, and passes only if all are dismissed. Its last line counts the failed runs that it has
//     excused.
//  8. If an application fails in virtual time without any fault, and passes in containers, the lab is to blame. This is no finding, and
//     the hunt ends with ENVIRONMENT.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
	"raftlab/internal/sets"
)

// Finding is a group of runs that have failed in the same way, under the same faults.
type Finding struct {
	Checks   []string `json:"checks"`
	Safety   bool     `json:"safety"`                // a wrong answer, a wrong state or a crash; otherwise clients only waited too long
	Symptoms []string `json:"symptoms,omitempty"`    // see failure.Symptom.Name
	Also     []string `json:"also_failed,omitempty"` // the other symptoms of its run, which other findings have
	Sequels  []string `json:"sequels,omitempty"`     // the further symptoms that it has explained in other runs: see rule 3

	Number   int           `json:"number"`
	Reason   string        `json:"reason"`
	After    time.Duration `json:"after_ns"`           // since the start of the hunt
	CPU      time.Duration `json:"cpu_ns,omitempty"`   // of the hunt until then: see CPU.spent
	Runs     int           `json:"runs"`               // that showed it, without its own repetitions and shrinking
	Tries    int           `json:"tries"`              // judged repetitions of the first run
	Repeated int           `json:"repeated"`           // those that failed in the same way, without an excuse
	Persists int           `json:"persists,omitempty"` // those that failed in the same way, alone, but with an excuse
	Excuse   excuse        `json:"excuse,omitempty"`   // of the first run
	Exact    bool          `json:"exact,omitempty"`    // a repetition in virtual time was the same up to the violation
	Faults   []string      `json:"faults"`             // see faultsOf; of the smallest schedule
	Workload string        `json:"workload,omitempty"` // empty for the usual one
	Promise  string        `json:"promise,omitempty"`
	Model    string        `json:"model,omitempty"`     // the value of --model that accepts the finding
	JudgedBy string        `json:"judged_by,omitempty"` // the model that the hunt has chosen for its run
	Schedule string        `json:"schedule"`            // the smallest that failed
	Shrunk   string        `json:"shrunk,omitempty"`
	Dir      string        `json:"run,omitempty"` // of the run with this schedule
	Repeat   string        `json:"repeat,omitempty"`
	FirstDir string        `json:"first_run,omitempty"` // of the run before shrinking
	Below    []Sighting    `json:"below,omitempty"`     // some of the other runs
	Ordinary *Ordinary     `json:"ordinary,omitempty"`  // only in virtual time

	// The next fields tell the earliest violation of the run as its report does: see report.Story.
	Title    string   `json:"title,omitempty"`
	Facts    []string `json:"facts,omitempty"`
	Commands []string `json:"commands,omitempty"`
	Log      []string `json:"log,omitempty"`
	// With has the commands and the settings that the schedule names.
	With []string `json:"with,omitempty"`

	// Entries has the groups of an application that may be to blame, such as "kill at db". Faultless means that it fails without any.
	Entries   []string   `json:"entries,omitempty"`
	Faultless bool       `json:"faultless,omitempty"`
	Step      *StepStory `json:"step,omitempty"` // only after its fault has shown the finding alone in a fresh copy

	OnlyOrdinary bool `json:"only_ordinary,omitempty"` // a try with ordinary builds has shown it, and no run in virtual time
	ShrinkingCut bool `json:"shrinking_cut,omitempty"` // the time ended before the search for a smaller run

	failure failure.Failure // the part of the shown run that belongs to this finding
	whole   failure.Failure // all symptoms of that run
	shown   schedule.Schedule
	struck  []string // see meets
	first   *outcome
	merged  bool
	final   bool // shrinking will not change it any more
}

// Sighting is a run that stands below a finding.
type Sighting struct {
	Reason string `json:"reason"`
	Dir    string `json:"run"`
}

// belowMax is the number of further runs whose files a finding keeps.
const belowMax = 2

// Confirmed reports whether the hunt fails because of the finding.
func (f *Finding) Confirmed() bool { return (f.Safety || f.Repeated > 0) && !f.ofVirtualTime() }

// ofVirtualTime reports whether rule 8 applies.
func (f *Finding) ofVirtualTime() bool {
	return f.Faultless && f.Ordinary != nil && f.Ordinary.passed()
}

func (f *Finding) persists() bool { return !f.Confirmed() && f.Persists > 0 }

func (f *Finding) dismissed() bool {
	return !f.Confirmed() && f.Persists == 0 && f.Tries >= f.triesMax() && !f.ofCopies() && !f.ofVirtualTime()
}

// ofCopies reports whether replicas have differed. One may have been behind, or wrong after a rare race, which no repetition rules out.
func (f *Finding) ofCopies() bool { return slices.Contains(f.Checks, verdict.CopiesCheck) }

// triesMax is smaller for an excused run, because a busy machine has many of them, and each try stops all other runs.
func (f *Finding) triesMax() int {
	if f.Excuse != "" {
		return 1
	}
	return repetitionsMax
}

const ofMajority = " of a majority"

// faultsOf returns the types of the faults of a schedule, without latency and idle times. Stopping a majority, or aiming at certain files,
// counts as another type.
func faultsOf(run schedule.Schedule) (names []string) {
	var target fault.Target
	for _, e := range run.Events {
		if swarm.Background(e) {
			continue
		}
		name := string(e.Fault.Kind)
		if files := e.Fault.Params["file"]; files != "" {
			name += " in " + files
		}
		if e.Fault.Target != fault.Same {
			target = e.Fault.Target
		}
		if (target == fault.All || target == fault.Majority) && e.Fault.Kind.Type().Impact.StopsProcess() {
			name += ofMajority
		}
		names = fault.Union(names, []string{name})
	}
	slices.Sort(names)
	return names
}

// unusual returns the workload of a run, unless it is the usual one.
func unusual(run schedule.Schedule, workloads []string) string {
	if slices.Index(workloads, run.Workload) <= 0 {
		return ""
	}
	return run.Workload
}

// reaches reports whether the finding can occur in a run with these types of faults and this workload. Faults that break the usual workload
// probably break the others too. A bug in another workload may need one of its functions.
func (f *Finding) reaches(faults []string, workload string) bool {
	lacks := func(name string) bool {
		return !slices.Contains(faults, name) && !slices.Contains(faults, name+ofMajority)
	}
	return !slices.ContainsFunc(f.Faults, lacks) && (f.Workload == "" || f.Workload == workload)
}

// explains returns those symptoms of another finding that f explains. A single run is a finding that has not been tried yet.
func (f *Finding) explains(other *Finding) []string {
	bothExcused := f.persists() && other.Excuse != "" && !other.Confirmed()
	bothDismissed := f.dismissed() && other.dismissed()
	standing := f.Confirmed() || f.ofVirtualTime() || bothExcused || bothDismissed
	var sequels []string
	if f.final { // until then, its replicas may differ because of another bug
		sequels = other.whole.Sequels(f.Checks).Names()
	}
	switch {
	case !standing || f == other || f.merged || !f.meets(other):
	case f.OnlyOrdinary && !other.OnlyOrdinary: // a run in virtual time repeats exactly, so it is the better example
	case f.Safety && !f.Faultless && !slices.Contains(f.Faults, string(fault.AtStep)) && slices.Contains(other.Faults, string(fault.AtStep)):
		// a step names the cause, where a fault by the clock has only met it
	case f.Safety && !other.Safety:
		return sets.Intersect(other.Symptoms, sequels)
	default:
		return sets.Intersect(other.Symptoms, fault.Union(f.Symptoms, sequels))
	}
	return nil
}

// meets reports whether another finding has the faults that f needs. In an application, they must have hit the same service. Its clients
// have the same trouble whether it is killed, stopped or cut off, so the types of the faults do not tell mistakes apart.
func (f *Finding) meets(other *Finding) bool {
	if len(f.struck) > 0 && len(other.struck) > 0 {
		return len(sets.Intersect(f.struck, other.struck)) > 0
	}
	return f.reaches(other.Faults, other.Workload)
}

// absorb notes the sequels of a finding that stands below f, and returns those that are new.
func (f *Finding) absorb(other *Finding) (fresh failure.Failure) {
	fresh = other.whole.Only(f.explains(other)).Without(slices.Concat(f.Symptoms, f.Sequels))
	f.Sequels = fault.Union(f.Sequels, slices.Concat(fresh.Names(), other.Sequels))
	f.Checks = fault.Union(f.Checks, fresh.Checks())
	return fresh
}

// explaining returns the findings below which another one stands, and the symptoms that none of them explains.
func (s *Summary) explaining(other *Finding) (above []*Finding, rest []string) {
	rest = other.Symptoms
	for _, f := range s.Findings {
		shared := f.explains(other)
		if len(shared) > 0 && len(shared) == len(other.Symptoms) {
			return []*Finding{f}, nil
		}
		if len(sets.Intersect(rest, shared)) > 0 {
			above, rest = append(above, f), fault.Except(rest, shared)
		}
	}
	return above, rest
}

// file puts these symptoms of a run below findings, or begins new ones, and returns lines for the user. `examined` is the finding whose
// repetition or shrinking the run belongs to, or nil.
func (s *state) file(o *outcome, symptoms failure.Failure, examined *Finding) (lines []string) {
	if len(symptoms) == 0 {
		return nil
	}
	run := s.findingOf(o, symptoms)
	above, names := s.summary.explaining(run)
	for _, f := range above {
		fresh := f.absorb(run)
		if len(fresh) > 0 { // each sequel keeps a run
			f.Below, o.kept = append(f.Below, Sighting{reasonOf(o, fresh), o.Dir}), true
		}
		if f == examined {
			continue
		}
		f.Runs++
		reason := reasonOf(o, symptoms.Only(f.explains(run)))
		if len(f.Below) < belowMax && len(fresh) == 0 {
			f.Below, o.kept = append(f.Below, Sighting{reason, o.Dir}), true
		} else if examined != nil { // each of the runs that shrink a finding may show a frequent one too
			continue
		}
		lines = append(lines, fmt.Sprintf("like violation %d: %s", f.Number, humanize.Shorten(reason, lineMax)))
	}
	rest := symptoms.Only(names)
	parts := []failure.Failure{rest}
	if o.excuse != "" { // a wrong answer must not confirm the excused waits of its run
		parts = []failure.Failure{rest.Of(verdict.Safety), rest.Of(verdict.Waiting, verdict.Recovery)}
	}
	for _, part := range parts {
		if len(part) > 0 {
			f := s.open(o, part)
			lines = append(lines, fmt.Sprintf("violation %d: %s", f.Number, humanize.Shorten(f.Reason, lineMax)))
		}
	}
	return lines
}

// open begins a finding, which a lane will examine.
func (s *state) open(o *outcome, symptoms failure.Failure) *Finding {
	f := s.findingOf(o, symptoms)
	s.summary.numbered++
	f.Number, o.kept = s.summary.numbered, true
	f.narrate()
	if f.Safety {
		f.Excuse = ""
	}
	if s.Replay != nil && !f.OnlyOrdinary {
		f.Ordinary = &Ordinary{}
	}
	s.summary.Findings, s.waiting = append(s.summary.Findings, f), append(s.waiting, f)
	s.save()
	return f
}

// findingOf returns some symptoms of a run as a finding without a number.
func (s *state) findingOf(o *outcome, symptoms failure.Failure) *Finding {
	f := &Finding{After: time.Since(s.began), Runs: 1, Excuse: o.excuse, FirstDir: o.Dir, OnlyOrdinary: o.replayed != "", first: o}
	f.Workload, f.CPU = unusual(o.run, s.space.Workloads), s.summary.CPU.spent()
	s.show(f, o, symptoms)
	return f
}

// ordered puts first the symptom that a smaller run must keep. In virtual time this is the earliest, at which a run can be cut.
// In real time it is the gravest, because it is chance which one shows first.
func (s *state) ordered(symptoms failure.Failure) failure.Failure {
	if s.space.Virtual {
		return symptoms.ByTime()
	}
	return symptoms
}

// show makes a run the one that the finding shows to the user.
func (s *state) show(f *Finding, o *outcome, symptoms failure.Failure) {
	f.failure, f.Symptoms, f.Checks = s.ordered(symptoms), symptoms.Names(), fault.Union(nil, symptoms.Checks())
	f.whole = o.failure
	f.Safety, f.Also = len(symptoms.Of(verdict.Safety)) > 0, o.failure.Without(f.Symptoms).Names()
	f.Reason, f.Dir, f.Schedule, f.Faults = reasonOf(o, symptoms), o.Dir, o.run.String(), faultsOf(o.begun())
	f.Model, f.JudgedBy = s.accepting(o, symptoms), o.model
	f.shown, f.Repeat = o.run, s.Command(o.scheduleFile())+f.modelFlag()
	if f.OnlyOrdinary {
		f.Repeat = "raftlab replay " + o.Dir + " --count 10 --until-fail"
	}
	var faults []fault.Fault
	for _, e := range o.begun().Events {
		faults = append(faults, e.Fault)
	}
	f.Promise = swarm.PromiseOf(faults, len(o.Nodes))
	if o.Application != nil {
		f.struck = o.Application.Struck(f.Checks, o.Faults)
		f.Faultless = len(o.Faults) == 0
		f.Step = o.stepStory(f.Checks)
		f.Entries = nil
		for _, group := range o.blamed(f.Checks) {
			f.Entries = fault.Union(f.Entries, []string{group.String()})
		}
	}
}

// reasonOf describes some symptoms of a run. A long reason of one symptom does not push the others out of the summary.
func reasonOf(o *outcome, symptoms failure.Failure) string {
	all := failure.Of(o.Result)
	if len(all) == 1 && all[0].Title == "" && o.excuse != labsDoubt {
		reason, _, _ := strings.Cut(o.Reason, " · limits of this run: ") // the page lists them once
		return reason
	}
	var reasons []string
	for _, symptom := range symptoms.ByTime() {
		reasons = append(reasons, symptom.Reason)
	}
	reasons = fault.Union(nil, reasons)
	if len(reasons) > 1 {
		for i := range reasons {
			reasons[i] = humanize.Shorten(reasons[i], 2*lineMax)
		}
	}
	return strings.Join(reasons, " · ")
}

// merge removes each finding that others explain completely, and returns lines for the user. Of two equal findings, the earlier one stays.
func (s *Summary) merge() (lines []string) {
	for _, other := range slices.Backward(s.Findings) {
		above, rest := s.explaining(other)
		if len(above) == 0 || len(rest) > 0 {
			continue
		}
		other.merged = true
		for _, f := range above {
			f.absorb(other)
			f.Runs, f.After, f.CPU = f.Runs+other.Runs, min(f.After, other.After), min(f.CPU, other.CPU)
			if other.Dir != "" {
				f.Below = append(f.Below, Sighting{other.Reason, other.Dir})
			}
			lines = append(lines, fmt.Sprintf("violation %d is like violation %d", other.Number, f.Number))
		}
	}
	s.Findings = slices.DeleteFunc(s.Findings, func(f *Finding) bool { return f.merged })
	return lines
}

// crowdsOut reports whether a run would probably only show this finding again, which the search has seen often enough. A finding without
// faults says nothing about which run is worth its time.
func (f *Finding) crowdsOut(run schedule.Schedule, workloads []string) bool {
	anywhere := len(f.Faults) == 0
	return f.Confirmed() && f.Runs+f.Repeated >= 3 && !anywhere && f.reaches(faultsOf(run), unusual(run, workloads))
}

// lineMax limits a reason in the progress. The summary has all of it.
const lineMax = 200
