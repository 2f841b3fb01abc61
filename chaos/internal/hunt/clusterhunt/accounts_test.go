package clusterhunt

import (
	"context"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/logs"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/testenv"
)

// inThirdRun changes the result of one run among twelve in virtual time.
func inThirdRun(edit func(*verdict.Result)) change {
	return func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		subject.Virtual = true
		h.Parallel = 1
		h.Runs = 12

		execute := h.Execute
		number := 0
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			number++
			if number == 3 {
				r.Verdict = verdict.Unknown
				edit(&r)
			}
			return r, err
		}
	}
}

func TestOneRunWithoutAVerdictPreventsAPassOnlyIfANodeIsTheCause(t *testing.T) {
	testenv.Long(t)
	for name, edit := range map[string]func(*verdict.Result){
		"n1 was computing": func(r *verdict.Result) {
			r.Interrupted = true
			r.Halt = &record.Halt{Loop: "n1 was computing", Computed: time.Second}
		},
		"n1 was ended by a signal": func(r *verdict.Result) { r.Signalled = "n1 was ended by a signal" },
		"cannot run n1": func(r *verdict.Result) {
			r.Verdict = verdict.Environment
			r.Obstacle = record.LostNode
			r.Reason = "virtual time cannot run n1"
		},
		"n1 did not respond": func(r *verdict.Result) {
			r.Verdict = verdict.Environment
			r.Faults = nil
			r.Speed = &control.Speed{}
			r.Observed = monitoring.Observed{Samples: 9, Failed: 3, Last: map[string]monitoring.Sample{"n1": {}}}
		},
	} {
		s, _, _ := hunted(t, healthy, inThirdRun(edit))
		if s.Verdict != verdict.Unknown || !strings.Contains(s.Reason, name) {
			t.Errorf("seed 1, %s: got %s %s", name, s.Verdict, s.Reason)
		}
	}

	s, _, _ := hunted(t, healthy, inThirdRun(func(*verdict.Result) {}))
	if s.Verdict != verdict.Pass {
		t.Errorf("seed 1, with another cause: got %s %s", s.Verdict, s.Reason)
	}
}

func TestAHuntAsksToCorrectAWrongDescriptionAndNotToAcceptIt(t *testing.T) {
	s, _, _ := hunted(t, healthy, inThirdRun(func(r *verdict.Result) {
		r.Verdict = verdict.Environment
		r.Obstacle = record.WrongDescription
		r.Reason = "invalid option: line 7"
		r.Exits = []logs.Exit{{Node: "n1", Code: 2, Line: "panic"}} // it must not hide the description
	}))

	if s.Verdict != verdict.Unknown || !strings.Contains(s.Reason, "invalid option: line 7") || strings.Contains(s.Page(), "no verdict: ") {
		t.Errorf("seed 1: got %s %s\n%s", s.Verdict, s.Reason, s.Page())
	}
}

func TestAnInterruptedHuntIsUnknown(t *testing.T) {
	s, dir, _ := hunted(t, healthy, func(_ *hunt.Hunt, _ *swarm.Subject, interrupt context.CancelFunc) {
		time.AfterFunc(5*time.Minute, interrupt)
	})
	if s.Verdict != verdict.Unknown || s.ExitCode() != verdict.ExitInterrupted || !strings.HasPrefix(read(t, dir, "summary.md"), "# UNKNOWN") {
		t.Errorf("seed 1: got %s %s", s.Verdict, s.Reason)
	}
}

func TestAShortHuntBeginsNoExaminingThatItCannotPayFor(t *testing.T) {
	const budget = 20 * time.Second
	replays := 0
	s, _, _ := hunted(t, failsUnder(fault.PowerCut, "linearizable"), inVirtualTime, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.CPU = budget
		h.Parallel = 1
		h.UntilFail = true
		h.Replay = func(context.Context, string, string) (verdict.Result, error) {
			replays++
			return verdict.Result{}, nil
		}

		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			child.MeterOf(ctx)(2 * time.Second)
			return execute(ctx, file, out, within)
		}
	})

	if s.Verdict != verdict.Fail || !s.Findings[0].ShrinkingCut || replays > 0 || s.CPU.Spent() > budget {
		t.Errorf("seed 1: got %s after %d tries, %d with ordinary builds, and %v", s.Verdict, s.Examining, replays, s.CPU.Spent())
	}
}
