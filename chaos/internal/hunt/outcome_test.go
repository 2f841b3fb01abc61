package hunt

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
)

func TestAPassCountsTheRunsThatComparedNoReplicas(t *testing.T) {
	s := State{Summary: summary.Summary{Runs: map[string]int{}, Faults: map[string]summary.Injections{"pause": {Proven: 1}}}}
	var o Outcome
	o.Verdict, o.Checks = verdict.Pass, []verdict.Check{{Name: verdict.CopiesCheck, Verdict: verdict.Nothing}}
	s.AddRun(&o)
	s.Summary.Conclude()
	if got, want := strings.Join(s.Summary.Caveats(), "; "), "replicas were not compared in 1 run"; !strings.Contains(got, want) {
		t.Errorf("the limits are %q, want %q in it", got, want)
	}
}

func TestAStoppedRunThatHasExcusedAViolationIsKeptAndCounted(t *testing.T) {
	o := &Outcome{}
	o.Verdict = verdict.Unknown
	o.Interrupted = true
	o.Checks = []verdict.Check{{Name: "worker works again", Verdict: verdict.Unknown, Class: verdict.Safety, Excused: true}}

	s := State{Summary: summary.Summary{Runs: map[string]int{}}}
	s.AddRun(o)

	if s.Summary.Excused != 1 || !o.Kept {
		t.Errorf("the summary counts %d excused runs, and keeps the run: %v", s.Summary.Excused, o.Kept)
	}
}

func TestATryThatFailsInTheSameWayOnABusyMachineIsNotSaidToLackTheFinding(t *testing.T) {
	o := &Outcome{Excuse: summary.Overloaded, Busy: true}
	o.Verdict = verdict.Fail
	o.Symptoms = failure.Failure{{Check: verdict.Check{Name: "api works again", Class: verdict.Recovery}}}

	var tries summary.Ordinary
	o.CountAsOrdinary(&summary.Finding{Ordinary: &tries}, o.Symptoms)
	if text := tries.String(); strings.Contains(text, "did not reproduce") || tries.Appeared || tries.Passed() {
		t.Errorf("the finding %s", text)
	}
}

func TestAFindingDoesNotNameAFaultThatWasSkipped(t *testing.T) {
	var o Outcome
	for i, kind := range []fault.Kind{fault.Pause, fault.Crash} {
		o.Run.Events = append(o.Run.Events, schedule.Event{When: schedule.At(time.Second), Fault: fault.Fault{Kind: kind}})
		o.Faults = append(o.Faults, fault.Record{Number: i + 1})
	}
	o.Faults[1].Evidence.Outcome = fault.Skipped
	if got := strings.Join(FaultsOf(o.Begun()), " "); got != "pause" {
		t.Errorf("the finding would be under %q, want pause", got)
	}
}
