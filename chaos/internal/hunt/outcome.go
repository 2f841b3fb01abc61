package hunt

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
)

// Outcome is the result of one run.
type Outcome struct {
	verdict.Result
	Run      schedule.Schedule
	Label    string // empty if it examines a finding
	Model    string // by which the hunt judges the run; see weaker.go
	Replayed string // directory of the run in virtual time that this one repeats with ordinary builds; otherwise empty
	Alone    bool   // no other run of the hunt can have slowed it down
	Examines bool   // it repeats or shrinks another run

	Within time.Duration     // in which its faults must begin; zero means no limit
	StopAt time.Duration     // see Hunt.ExecuteUntil; zero means never
	Guide  application.Guide // only for an application
	// Prepare may change the run just before its start, when the hunt has so much time left. It is called with the lock.
	Prepare func(o *Outcome, left time.Duration)

	parent     string          // contains the schedule and the run directory
	Err        error           // why there is no verdict
	Elapsed    time.Duration   // in real time
	CPU        time.Duration   // of its processes
	Expense    string          // empty unless the hunt has ended the run because it was too expensive
	Overloaded bool            // the run is in real time and has not passed, and the lab has measured an overload of the machine
	Busy       bool            // clients waited too long, but the machine was overloaded
	Asks       bool            // the run has raised a question, which its Result no longer has: see verdict.Result.WithoutQuestions
	Symptoms   failure.Failure // the symptoms that count for this system
	Accepted   failure.Failure // the symptoms that known findings of a cluster have taken from these
	Excuse     summary.Excuse  // of the long waits among them
	Kept       bool            // the summary names the run, so its files stay

	evidence map[string]known.Evidence // by the name of a symptom: see EvidenceOf
}

// EvidenceOf returns what the run shows about one of its symptoms. Only the first call for a symptom reads the files of the run.
func (o *Outcome) EvidenceOf(s failure.Symptom) known.Evidence {
	if o.evidence == nil {
		o.evidence = map[string]known.Evidence{}
	}
	if _, isRead := o.evidence[s.Name()]; !isRead {
		o.evidence[s.Name()] = known.EvidenceIn(s, o.Result)
	}
	return o.evidence[s.Name()]
}

// ScheduleFile is beside the directory of a run.
const ScheduleFile = summary.ScheduleFile

// ScheduleFile returns the path of its schedule.
func (o *Outcome) ScheduleFile() string { return filepath.Join(o.parent, ScheduleFile) }

// Searches reports whether the hunt has drawn the run, or whether it is the first.
func (o *Outcome) Searches() bool { return o.Label != "" }

// Run executes the run that the first paragraph of the fields of o describes. If o.alone is true, it first waits for the end of all
// other runs.
func (s *State) Run(ctx context.Context, o Outcome) *Outcome {
	if o.Replayed != "" { // one at a time, because the containers of a project may have fixed names or ports
		select {
		case s.real <- struct{}{}:
			defer func() { <-s.real }()
		case <-ctx.Done():
		}
	}

	s.Lock()
	s.named++
	o.parent = filepath.Join(s.Dir, "runs", fmt.Sprintf("%04d", s.named))
	exact := s.isVirtual(&o) // no other run can change its time
	s.Unlock()

	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	ctx = child.Metered(ctx, s.meter(&o, interrupt))

	share := int64(1)
	if o.Alone && !exact {
		share = int64(s.Parallel)
	}
	if o.Guide != nil { // a listing counts its copies itself
		share = 0
	}
	o.Err = s.machine.Acquire(ctx, share)
	if o.Err == nil {
		began := time.Now()
		o.Result, o.Err = s.launch(ctx, &o)
		o.Elapsed = time.Since(began)

		o.Asks = slices.ContainsFunc(o.Checks, verdict.Check.IsQuestion)
		o.Result = o.DespiteOverload().WithoutQuestions()
		o.dropFailoverAdvice()
		waited := len(failure.Of(o.Result).Of(verdict.Waiting, verdict.Recovery)) > 0
		o.Overloaded = o.Verdict != verdict.Pass && !exact && (!o.Overload.IsZero() || s.Overloaded())
		o.Busy = waited && o.Overloaded
		s.machine.Release(share)
	}

	switch {
	case o.Verdict == verdict.Fail: // even if a file of the run cannot be read
		o.Err = nil
	case ctx.Err() != nil && o.Verdict != verdict.Pass:
		o.Interrupted = true
		o.Err = nil
	case o.Interrupted: // only a run that the hunt itself has ended may be tried again without a limit
		o.Interrupted = false
		o.Err = errors.New("another program interrupted the run")
	}
	s.weigh(&o)

	s.Lock()
	defer s.Unlock()
	s.Summary.FailedOver = s.Summary.FailedOver || o.Timeline().ShowsFailover(o.Observed)
	s.charge(&o)
	s.noteExpense(&o)
	return &o
}

func (s *State) launch(ctx context.Context, o *Outcome) (verdict.Result, error) {
	if err := os.MkdirAll(o.parent, 0o755); err != nil {
		return verdict.Result{}, err
	}

	output, ended := s.progress.follow(o, TimeLeft(ctx))
	defer ended()
	ctx = child.Followed(ctx, output)
	if o.Replayed != "" {
		return s.Replay(ctx, o.Replayed, o.parent)
	}

	if o.Prepare != nil {
		s.Lock()
		o.Prepare(o, TimeLeft(ctx))
		s.Unlock()
	}
	if err := os.WriteFile(o.ScheduleFile(), []byte(o.Run.String()), 0o644); err != nil {
		return verdict.Result{}, err
	}
	if o.Guide != nil {
		return s.Guided(ctx, o.ScheduleFile(), o.parent, o.Guide)
	}
	if o.StopAt > 0 {
		return s.ExecuteUntil(ctx, o.StopAt, o.ScheduleFile(), o.parent)
	}
	if o.Model != "" {
		return s.ExecuteAs(ctx, o.Model, o.ScheduleFile(), o.parent, o.Within)
	}
	return s.Execute(ctx, o.ScheduleFile(), o.parent, o.Within)
}

// weigh sets the failure of a run, and the excuse of its long waits.
func (s *State) weigh(o *Outcome) {
	o.Symptoms = failure.Of(o.Result)
	o.Excuse = ""

	promised := s.Space == nil || !slices.Contains(s.Space.NotPromised, swarm.Availability)
	if !promised {
		o.Symptoms = o.Symptoms.Without(o.Symptoms.Of(verdict.Waiting).Names())
	}

	waited := len(o.Symptoms.Of(verdict.Waiting, verdict.Recovery)) > 0
	excusedRecovery := failure.Excused(o.Result).Of(verdict.Recovery)
	switch {
	case !waited && swarm.IsDeadlocked(o.Result): // the cause is known, so a repetition would settle nothing
	case !waited && len(excusedRecovery) > 0:
		o.Symptoms = append(o.Symptoms, excusedRecovery...)
		o.Excuse = summary.LabsDoubt
	case waited && !promised:
		o.Excuse = summary.Unpromised
	}

	if o.Overloaded && (waited || o.Excuse != "") {
		o.Excuse = summary.Overloaded
	}
}

// executedFaults returns the faults that the lab has not skipped.
func (o *Outcome) executedFaults() []fault.Record {
	return slices.DeleteFunc(slices.Clone(o.Faults), func(r fault.Record) bool { return r.Evidence.Outcome == fault.Skipped })
}

// Begun returns the schedule without the lines that the lab has skipped, or that its limit has kept from beginning.
func (o *Outcome) Begun() schedule.Schedule {
	executed := o.executedFaults()
	if o.LimitReached == 0 && len(executed) == len(o.Faults) {
		return o.Run
	}
	return o.Run.Cut(executed, o.ScheduleFrom, math.MaxInt64/2)
}

// Until is like begun, but also leaves out the faults that follow these symptoms. It leaves at least one, because only a run without faults
// can show that none is needed.
func (o *Outcome) Until(symptoms failure.Failure) schedule.Schedule {
	at := symptoms.CutAt(o.Faults)
	cut := o.Run.Cut(o.executedFaults(), o.ScheduleFrom, at)
	if at == 0 || len(KindsOf(cut)) == 0 {
		return o.Begun()
	}
	return cut
}

// Repeats reports whether both runs had the same input. The first run of a hunt has no limit yet, and its repetitions get one.
func (o *Outcome) Repeats(first *Outcome) bool {
	run := o.Run
	if first.Run.Limit == 0 {
		run.Limit = 0
	}
	return run.String() == first.Run.String() && o.Replayed == first.Replayed && o.Model == first.Model
}

// IsWrong reports whether the run has violated safety.
func (o *Outcome) IsWrong() bool { return len(o.Symptoms.Of(verdict.Safety)) > 0 }

// Shows reports whether the run has failed with the symptoms of a finding, and has no excuse for that.
func (o *Outcome) Shows(f *summary.Finding, symptoms failure.Failure) bool {
	return symptoms.Recurs(o.Symptoms) && (f.Safety || o.Excuse == "")
}

// Tests reports whether the run could have failed these checks: it has run to its end, some strike has had an effect, and each of them
// has a result.
func (o *Outcome) Tests(checks []string) bool {
	open := func(c verdict.Check) bool { return undecided(c) && slices.Contains(checks, c.Name) }
	effect := func(r fault.Record) bool { return r.Evidence.Outcome == fault.Verified }
	strikes := slices.DeleteFunc(slices.Clone(o.Faults), func(r fault.Record) bool {
		isPlanned := r.Number > 0 && r.Number <= len(o.Run.Events)
		return swarm.IsClosingRestart(r.Fault) || isPlanned && swarm.Background(o.Run.Events[r.Number-1])
	})

	switch {
	case o.Err != nil || o.Interrupted || slices.ContainsFunc(o.Checks, open):
		return false
	case swarm.Partly(o.Result):
		return len(strikes) == 0 || slices.ContainsFunc(strikes, effect)
	}
	return o.Verdict == verdict.Pass || o.Verdict == verdict.Fail
}

// Recovered reports whether the run has had its final reads. Without them, a fault may have lost writes that no client has missed.
func (o *Outcome) Recovered() bool {
	missed := func(c verdict.Check) bool {
		return c.Is(verdict.Recovery) && (c.Verdict == verdict.Fail || undecided(c))
	}
	return !o.Interrupted && !slices.ContainsFunc(o.Checks, missed)
}

// undecided reports whether a check of the system has no result.
func undecided(c verdict.Check) bool {
	return (c.Verdict == verdict.Unknown || c.Verdict == verdict.Environment) && !c.Is(verdict.Testing)
}

// Release removes the files of a run, unless the summary names them. A run leaves some MB, and a long hunt has thousands.
func (s *State) Release(o *Outcome) {
	if o.Kept {
		return
	}
	if err := os.RemoveAll(o.parent); err != nil {
		s.Say("could not remove a run: " + humanize.OneLine(err))
	}
}

// charge counts what a run has cost. The caller holds the lock.
func (s *State) charge(o *Outcome) {
	cpu := &s.Summary.CPU
	switch {
	case s.Space == nil:
		cpu.First += o.CPU
	case o.Replayed != "":
		cpu.Ordinary += o.CPU
	case o.Examines:
		cpu.Examining += o.CPU
		s.Summary.ExaminingTook += o.Elapsed
	default:
		cpu.Search += o.CPU
		s.LongestSearch = max(s.LongestSearch, o.Elapsed)
	}
}
