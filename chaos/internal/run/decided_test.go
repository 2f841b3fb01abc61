package run

import (
	"context"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/linearizability"
)

func TestARunThatHasLostAWriteWaitsForNoBoundUnlessItKeepsGoing(t *testing.T) {
	for _, keepGoing := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			stallsAt := time.Now().Add(3 * time.Second)
			forgetful := store{answer: func() linearizability.Outcome {
				if time.Now().After(stallsAt) {
					return linearizability.Failed
				}
				return linearizability.OK
			}}

			s := parsed(t, "seed 1\nload rate=20 keys=1\nat 100ms crash n1 for 100ms\nend 30s")
			r, err := Test{System: forgetful, Cluster: newSlowCluster(0, 0), Schedule: s, Out: t.TempDir(), KeepGoing: keepGoing}.Run(t.Context())
			if err != nil {
				t.Fatal(err)
			}

			endedEarly := r.Decided != nil && r.Took < 15*time.Second
			blamesWaits := slices.ContainsFunc(r.Checks, func(c verdict.Check) bool { return c.Verdict == verdict.Fail && !c.Is(verdict.Safety) })
			if r.Failure != "safety" || endedEarly == keepGoing || blamesWaits != keepGoing {
				t.Errorf("seed 1, KeepGoing %v: %s after %v: %s", keepGoing, r.Verdict, r.Took, r.Reason)
			}
		})
	}
}

type panickedAtStart struct{ slowCluster }

const panicAtStart = "panic: cannot join\n\ngoroutine 1 [running]:\nmain.main()\n\t/src/main.go:9 +0x1d\n"

func (panickedAtStart) Log(_ context.Context, _ string, w io.Writer) error {
	_, err := io.WriteString(w, panicAtStart)
	return err
}

func TestAPanicWhileTheClusterFormedEndsARunEarly(t *testing.T) {
	p := opened(t, Test{System: store{}, Cluster: panickedAtStart{newSlowCluster(0, 0)}})
	defer p.observer.Close()

	if p.watcher.FailedCheck(t.Context()) == "" {
		t.Error("the panic failed no check")
	}
}
