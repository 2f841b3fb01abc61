package hunt

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
	"raftlab/linearizability"
)

// outcome is the result of one run.
type outcome struct {
	verdict.Result
	run      schedule.Schedule
	about    string // empty if it examines a finding
	model    string // by which the hunt judges the run; see weaker.go
	replayed string // directory of the run in virtual time that this one repeats with ordinary builds; otherwise empty
	alone    bool   // no other run of the hunt can have slowed it down
	examines bool   // it repeats or shrinks another run

	within time.Duration     // in which its faults must begin; zero means no limit
	guide  application.Guide // only for an application

	parent  string          // contains the schedule and the run directory
	err     error           // why there is no verdict
	elapsed time.Duration   // in real time
	cpu     time.Duration   // of its processes
	busy    bool            // clients waited too long, but the machine was overloaded
	failure failure.Failure // the symptoms that count for this system
	excuse  excuse          // of the long waits among them
	kept    bool            // the summary names the run, so its files stay
}

// excuse is why a long wait does not count against the system.
type excuse string

const (
	overloaded excuse = "overloaded"
	unpromised excuse = "not-promised"
	labsDoubt  excuse = "lab" // see verdict.Check.Excused
)

const scheduleFile = "schedule.txt"

func (o *outcome) scheduleFile() string { return filepath.Join(o.parent, scheduleFile) }

// searches reports whether the hunt has drawn the run, or whether it is the first.
func (o *outcome) searches() bool { return o.about != "" }

// execute executes the run that the first paragraph of the fields of o describes. If o.alone is true, it first waits for the end of all
// other runs.
func (s *state) execute(ctx context.Context, o outcome) *outcome {
	s.mu.Lock()
	s.named++
	o.parent = filepath.Join(s.Dir, "runs", fmt.Sprintf("%04d", s.named))
	exact := s.space != nil && s.space.Virtual && o.replayed == "" // no other run can change its time
	s.mu.Unlock()

	share := int64(1)
	if o.alone && !exact {
		share = int64(s.Parallel)
	}
	if o.guide != nil { // a listing counts its copies itself
		share = 0
	}
	o.err = s.machine.Acquire(ctx, share)
	if o.err == nil {
		began := time.Now()
		o.Result, o.err = s.launch(ctx, &o)
		o.elapsed = time.Since(began)

		waited := len(failure.Of(o.Result).Of(verdict.Waiting, verdict.Recovery)) > 0
		o.busy = waited && !exact && s.Overloaded()
		s.machine.Release(share)
	}

	switch {
	case o.Verdict == verdict.Fail: // even if a file of the run cannot be read
		o.err = nil
	case ctx.Err() != nil && o.Verdict != verdict.Pass:
		o.Interrupted = true
		o.err = nil
	}
	s.weigh(&o)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.charge(&o)
	if s.drawing != nil && o.replayed == "" {
		s.drawing.add(&o)
	}
	return &o
}

func (s *state) launch(ctx context.Context, o *outcome) (verdict.Result, error) {
	if err := os.MkdirAll(o.parent, 0o755); err != nil {
		return verdict.Result{}, err
	}

	output, ended := s.progress.follow(o, timeLeft(ctx))
	defer ended()
	ctx = child.Followed(child.Metered(ctx, &o.cpu), output)
	if o.replayed != "" {
		return s.Replay(ctx, o.replayed, o.parent)
	}

	if s.drawing != nil {
		s.mu.Lock()
		s.drawing.bound(o, timeLeft(ctx))
		s.mu.Unlock()
	}
	if err := os.WriteFile(o.scheduleFile(), []byte(o.run.String()), 0o644); err != nil {
		return verdict.Result{}, err
	}
	if o.guide != nil {
		return s.Guided(ctx, o.scheduleFile(), o.parent, o.guide)
	}
	if o.model != "" {
		return s.ExecuteAs(ctx, o.model, o.scheduleFile(), o.parent, o.within)
	}
	return s.Execute(ctx, o.scheduleFile(), o.parent, o.within)
}

// weigh sets the failure of a run, and the excuse of its long waits.
func (s *state) weigh(o *outcome) {
	o.failure = failure.Of(o.Result)
	o.excuse = ""

	promised := s.space == nil || !slices.Contains(s.space.NotPromised, swarm.Availability)
	if !promised {
		o.failure = o.failure.Without(o.failure.Of(verdict.Waiting).Names())
	}

	waited := len(o.failure.Of(verdict.Waiting, verdict.Recovery)) > 0
	excusedRecovery := failure.Excused(o.Result).Of(verdict.Recovery)
	switch {
	case !waited && len(excusedRecovery) > 0:
		o.failure = append(o.failure, excusedRecovery...)
		o.excuse = labsDoubt
	case waited && !promised:
		o.excuse = unpromised
	case waited && o.busy:
		o.excuse = overloaded
	}
}

// executedFaults returns the faults that the lab has not skipped.
func (o *outcome) executedFaults() []fault.Record {
	return slices.DeleteFunc(slices.Clone(o.Faults), func(r fault.Record) bool { return r.Evidence.Outcome == fault.Skipped })
}

// begun returns the schedule without the lines that the lab has skipped, or that its limit has kept from beginning.
func (o *outcome) begun() schedule.Schedule {
	executed := o.executedFaults()
	if o.LimitReached == 0 && len(executed) == len(o.Faults) {
		return o.run
	}
	return o.run.Cut(executed, o.ScheduleFrom, math.MaxInt64/2)
}

// until is like begun, but also leaves out the faults that follow these symptoms. It leaves at least one, because only a run without faults
// can show that none is needed.
func (o *outcome) until(symptoms failure.Failure) schedule.Schedule {
	at := symptoms.CutAt(o.Faults)
	cut := o.run.Cut(o.executedFaults(), o.ScheduleFrom, at)
	if at == 0 || len(kindsOf(cut)) == 0 {
		return o.begun()
	}
	return cut
}

// repeats reports whether both runs had the same input.
func (o *outcome) repeats(first *outcome) bool {
	return o.run.String() == first.run.String() && o.replayed == first.replayed && o.model == first.model
}

// overwritten reports whether the run misses acknowledged writes that never come back. Its final reads need not prove the loss, because
// clients may have replaced the values.
func (o *outcome) overwritten() bool {
	missed := func(k linearizability.KeyReport) bool {
		return k.Explanation != nil && k.Explanation.Pattern == linearizability.LostWrite
	}
	return len(o.Missed.Old) == 0 && slices.ContainsFunc(o.Linearizable.Failing(), missed)
}

// shows reports whether the run has failed in the same way as the finding, and has no excuse for that.
func (o *outcome) shows(f *Finding) bool {
	return f.failure.Recurs(o.failure) && (f.Safety || o.excuse == "")
}

// tests reports whether the run could have shown the finding: it has run to its end, some strike has had an effect, and each check of the
// finding has a result.
func (o *outcome) tests(f *Finding) bool {
	open := func(c verdict.Check) bool { return undecided(c) && slices.Contains(f.Checks, c.Name) }
	effect := func(r fault.Record) bool { return r.Evidence.Outcome == fault.Verified }
	strikes := slices.DeleteFunc(slices.Clone(o.Faults), func(r fault.Record) bool {
		isPlanned := r.Number > 0 && r.Number <= len(o.run.Events)
		return swarm.IsClosingRestart(r.Fault) || isPlanned && swarm.Background(o.run.Events[r.Number-1])
	})

	switch {
	case o.err != nil || o.Interrupted || slices.ContainsFunc(o.Checks, open):
		return false
	case swarm.Partly(o.Result):
		return len(strikes) == 0 || slices.ContainsFunc(strikes, effect)
	}
	return o.Verdict == verdict.Pass || o.Verdict == verdict.Fail
}

// recovered reports whether the run has had its final reads. Without them, a fault may have lost writes that no client has missed.
func (o *outcome) recovered() bool {
	missed := func(c verdict.Check) bool {
		return c.Is(verdict.Recovery) && (c.Verdict == verdict.Fail || undecided(c))
	}
	return !o.Interrupted && !slices.ContainsFunc(o.Checks, missed)
}

// undecided reports whether a check of the system has no result.
func undecided(c verdict.Check) bool {
	return (c.Verdict == verdict.Unknown || c.Verdict == verdict.Environment) && !c.Is(verdict.Testing)
}

// release removes the files of a run, unless the summary names them. A run leaves some MB, and a long hunt has thousands.
func (s *state) release(o *outcome) {
	if o.kept {
		return
	}
	if err := os.RemoveAll(o.parent); err != nil {
		s.Say("not removed: " + humanize.OneLine(err))
	}
}
