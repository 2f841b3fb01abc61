package clusterhunt

import (
	"context"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
)

func TestStaleReadsWithoutAFaultAreOneFindingAndHideNoLostWrite(t *testing.T) {
	testenv.Long(t)
	// A run without faults is too short to show rare stale reads, so only shrinking tells that they need no fault.
	for name, from := range map[string]time.Duration{"frequent": 0, "rare": 2 * time.Second} {
		stale := system(func(run schedule.Schedule) (c verdict.Check) {
			if run.End > from {
				c = verdict.Check{Name: "linearizable", Verdict: verdict.Fail, Reason: "a stale read"}
			}
			return c
		})
		s, dir, err := hunted(t, stale, func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
			subject.Workloads = []string{"registers", "sets"}
			h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
				r, err := stale.execute(ctx, file, out, within)
				if r.Verdict == verdict.Fail && len(r.Faults) == 0 {
					r.Weaker = "eventual-registers"
				}
				return r, err
			}
			h.ExecuteAs = func(ctx context.Context, _, file, out string, within time.Duration) (verdict.Result, error) {
				return failsUnder(fault.PowerCut, "no write is lost").execute(ctx, file, out, within)
			}
		})
		var accepted, lost int
		for _, f := range s.Findings {
			if f.Model == "eventual-registers,eventual-set" && f.Repeated > 0 && !strings.Contains(f.Repeat, "--model") {
				accepted++
			} else if f.Checks[0] == "no write is lost" && f.Repeated > 0 && strings.Contains(f.Repeat, " --model eventual-") {
				lost++
			}
		}
		page := read(t, dir, "summary.md")
		if err != nil || accepted != 1 || lost == 0 || len(s.Findings) != 1+lost || !strings.Contains(page,
			"set model: eventual-registers,eventual-set") {
			t.Errorf("%s stale reads: the error is %v, and the summary:\n%s", name, err, page)
		}
	}
}

func TestAKnownFindingWeakensTheModelOnlyIfItsRepliesCannotBeSetAside(t *testing.T) {
	testenv.Long(t)
	for kind, weakens := range map[string]bool{"": true, "stale-read-at-follower": false} {
		accepted := knowing(known.Finding{Check: strings.TrimSuffix("linearizable: "+kind, ": "), Entries: []string{known.All}})
		s, _, _ := hunted(t, staleReads, withList, accepted, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
			execute := h.Execute
			h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
				r, err := execute(ctx, file, out, within)
				r.Weaker = "eventual-registers"
				r.Moments = []verdict.Moment{{Check: "linearizable", Kind: kind}}
				return r, err
			}
			h.ExecuteAs = func(ctx context.Context, _, file, out string, within time.Duration) (verdict.Result, error) {
				r, err := execute(ctx, file, out, within)
				r.Verdict, r.Checks = verdict.Pass, nil
				return r, err
			}
		})

		namesModel := strings.Contains(s.Reason, "eventual-registers")
		if s.Verdict != verdict.Pass || namesModel != weakens || statusesOf(s)[figure8] == ledger.Passed {
			t.Errorf("seed 1, with the kind %q:\n%s", kind, s.Page())
		}
	}
}
