package clusterhunt

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
)

func TestTheSummarySaysWhetherAFindingAppearedWithOrdinaryBuilds(t *testing.T) {
	testenv.Long(t)
	failing := func(check string) verdict.Result {
		return verdict.Result{Summary: record.Summary{Verdict: verdict.Fail, Reason: "it broke", Failure: safety}, Checks: []verdict.Check{{Name: check, Verdict: verdict.Fail}}}
	}
	passing := verdict.Result{Summary: record.Summary{Verdict: verdict.Pass}}
	for _, c := range []struct {
		tries []verdict.Result
		then  error // nil: the next try lasts until the end of the hunt
		want  string
	}{
		{[]verdict.Result{passing, failing("linearizable")}, nil, "also reproduced in real time (process backend), on attempt 2."},
		{[]verdict.Result{passing, passing, passing, failing("linearizable")}, nil, "did not reproduce in 3 attempts in real time"},
		{[]verdict.Result{failing("converged")}, nil, "varies from run to run; one attempt ended in FAIL: it broke."},
		{nil, errors.New("no Docker"), "could not be rerun in real time: no Docker."},
		{nil, nil, "was not rerun in real time, because the hunt ended"},
	} {
		s, dir, _ := hunted(t, failsUnder(fault.Pause, "linearizable"), func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
			h.Parallel, h.UntilFail = 1, true
			h.Replay = func(ctx context.Context, _, _ string) (r verdict.Result, err error) {
				if len(c.tries) > 0 {
					r, c.tries = c.tries[0], c.tries[1:]
					r.Backend = "process"
					return r, nil
				} else if c.then != nil {
					return r, c.then
				}
				<-ctx.Done()
				return r, ctx.Err()
			}
		})
		text := read(t, dir, summary.PageFile)
		if s.Verdict != verdict.Fail || !strings.Contains(strings.ReplaceAll(text, `\`, ""), c.want) {
			t.Errorf("want FAIL and %q, got:\n%s", c.want, text)
		}
	}
}

func TestAChainThatDeliversSingleMessagesIsNotTriedWithOrdinaryBuilds(t *testing.T) {
	broken := func(run schedule.Schedule) verdict.Check {
		if slices.ContainsFunc(run.Events, deliversMessages) {
			return verdict.Check{Name: "linearizable", Verdict: verdict.Fail, Reason: "it broke"}
		}
		return verdict.Check{}
	}

	tries := 0
	s, _, _ := hunted(t, broken, withList, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.UntilFail = true
		h.Replay = func(context.Context, string, string) (verdict.Result, error) {
			tries++
			return verdict.Result{Summary: record.Summary{Verdict: verdict.Pass}}, nil
		}
	})

	const want = "could not be rerun in real time: its schedule delivers individual messages"
	if tries > 0 || !strings.Contains(s.Page(), want) {
		t.Errorf("after %d tries, want none and %q, got:\n%s", tries, want, s.Page())
	}
}
