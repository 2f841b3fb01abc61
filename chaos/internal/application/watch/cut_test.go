package watch

import (
	"context"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
)

func TestAVerdictAfterALongCutWaitsForTheRetransmission(t *testing.T) {
	for _, c := range []struct {
		cut, silence time.Duration
		fails        bool
	}{{application.Long, 50 * time.Second, false}, {application.Long, never, true}, {5 * time.Second, 50 * time.Second, true}} {
		answer := during(c.silence, failed, fine)
		for about, p := range map[string]*project{
			"an invariant": {check: during(c.silence, containers.Output{Stdout: "stale"}, fine)},
			"the load":     {load: func(_ context.Context, since time.Duration) containers.Output { return answer(since) }},
		} {
			r, _ := p.through(t, application.System{Load: buying.Load, Rules: rules[1:]}, func(ctx context.Context, w *Watch) {
				time.Sleep(-c.cut - p.since()) // in the bubble
				w.Strike([]string{"db"}, false)
				time.Sleep(c.cut)
				w.HealedCut(c.cut)
				w.Recover(ctx, 1)
			})

			if got := r.FailedChecks(); len(got) > 0 != c.fails {
				t.Errorf("%s is back %v after a cut of %v, and %q have failed", about, c.silence, c.cut, got)
			}
		}
	}
}
