package clusterhunt

import (
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/findings"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/internal/hunt/shrinking"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
)

// Variant is a finding under certain conditions, without variants of its own. A hunt examines variants, and makes the findings of its
// summary from them.
type Variant struct {
	summary.Finding

	first        *hunt.Outcome
	firstFailure failure.Failure // the part of that run that belongs to the finding
	shown        *hunt.Outcome   // the run in Dir
	failure      failure.Failure // the part of that run that belongs to the finding; a smaller run must keep the first symptom

	waitsOf *hunt.Outcome // the last run for which addWaits has looked for the stacks

	atFirstTry bool         // see isFirstTry
	measured   *retest.Test // nil until its rate was measured

	cpu time.Duration // of the runs that have shrunk and measured it; only for the worker that examines it

	generation int // zero if the search has found it; see generationsMax

	stage         stage
	merged        bool // another variant stands for it
	search        *reduction
	hadLongSearch bool
}

func (v *Variant) showsIn(o *hunt.Outcome) bool { return o.Shows(&v.Finding, v.failure) }

// newVariant returns a part of a run as a variant that has not been examined.
func (s *searcher) newVariant(o *hunt.Outcome, part findings.Part) *Variant {
	v := &Variant{first: o, firstFailure: part.Symptoms, atFirstTry: s.isFirstTry(o)}
	v.Finding = summary.Finding{
		Symptom:     part.Symptom,
		After:       time.Since(s.Began),
		CPU:         s.Summary.CPU.Spent(),
		Runs:        1,
		Folder:      s.Folder,
		ReplayFlags: s.ReplayFlags,
		FirstDir:    o.Dir,
		OfCluster:   summary.OfCluster{Workload: unusual(o.Run, s.Space.Workloads), OnlyOrdinary: o.Replayed != ""},
	}
	s.show(v, o, part.Symptoms)
	v.ProvenFaults = s.refutedBy(o, part.Symptoms[0])

	if !v.Safety {
		v.Excuse = o.Excuse
		v.Livelock = o.Excuse == "" && slices.ContainsFunc(o.Stalls, func(s liveness.Stall) bool {
			return s.Flood != nil && slices.Contains(v.Checks, s.Check)
		})
	}
	return v
}

// show makes a run the one that the variant shows to the user.
func (s *searcher) show(v *Variant, o *hunt.Outcome, symptoms failure.Failure) {
	v.shown = o
	v.noteFaults(o, symptoms)
	v.failure = symptoms
	v.Symptoms = symptoms.Names()
	v.Also = o.Symptoms.Without(v.Symptoms).Names()
	v.Checks = sets.Union(nil, symptoms.Checks())
	v.Safety = len(symptoms.Of(verdict.Safety)) > 0

	told := symptoms.Told(v.Symptom) // its sentence stands right below the title
	v.Reason = reasonOf(o, append(failure.Failure{told}, symptoms...))

	run := o.Until(symptoms)
	v.Faults = hunt.FaultsOf(run)
	v.Background = len(v.Faults) == 0 && len(o.Run.Events) > 0
	v.Settings = run.Settings
	v.With = slices.Concat(commandsOf(run), shrinking.Settings(run))
	v.Unproven = slices.Concat(v.Faults, v.With)
	v.Promise = hunt.PromiseOf(run, len(o.Nodes))
	v.ValueSize = run.Load.ValueSize
	v.PosixDisk = swarm.HasPosixDisk(run)
	v.StormActions = run.StormActions()
	v.describeRound(o, symptoms.TimeIn(o.Result))

	v.Model = s.accepting(o, symptoms)
	v.JudgedBy = o.Model
	v.Dir = o.Dir
	v.Schedule = o.Run.String()
	v.Repeat = s.Command(o.ScheduleFile()) + v.ModelFlag()
	if v.OnlyOrdinary {
		v.Repeat = ownname.Command() + " replay " + humanize.Quoted(o.Dir) + " --count 10 --until-fail" + v.ReplayFlags
	}
}

// describeRound takes the faults for the title, and the promise, from the steps that have led to a violation at a time.
func (v *Variant) describeRound(o *hunt.Outcome, at time.Duration) {
	v.RoundFaults = nil
	records := diagnosis.WithoutOtherRounds(o.Faults, at)
	steps := sets.Filter(record.TimelineOf(records...).Injections, func(r fault.Record) bool { return r.IsPart() && (at == 0 || r.From <= at) })
	if len(v.Faults) > 1 || len(steps) == 0 {
		return
	}

	onlyChangesLeaders := !slices.ContainsFunc(steps, func(r fault.Record) bool { return r.Place.Word != chain.Bare })
	if !onlyChangesLeaders {
		v.RoundFaults = diagnosis.FaultNames(steps)
	}

	var faults []fault.Fault
	for _, kind := range known.Injected(records, at) {
		faults = append(faults, fault.Fault{Kind: kind})
	}
	v.Promise = swarm.PromiseOf(faults, len(o.Nodes))
}

// reasonOf describes some symptoms of a run. A long reason of one symptom does not push the others out of the summary.
func reasonOf(o *hunt.Outcome, symptoms failure.Failure) string {
	// The reason of the run can say more than its check, such as that no data was lost. But the page lists the limits only once.
	all := failure.Of(o.Result)
	runSaysOnlyThis := len(all) == 1 && all[0].Title == "" && o.Excuse != summary.LabsDoubt && len(o.Limits) == 0
	if runSaysOnlyThis {
		return o.Reason
	}

	var reasons []string
	for _, symptom := range symptoms {
		reasons = sets.Union(reasons, []string{symptom.Reason})
	}
	if len(reasons) > 1 {
		for i := range reasons {
			reasons[i] = humanize.Shorten(reasons[i], 2*summary.LineMax)
		}
	}
	return strings.Join(reasons, " · ")
}
