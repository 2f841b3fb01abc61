package run

import (
	"context"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/harness"
	"raftlab/internal/harness/control"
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
	dir, err := harness.CreateRunDir(t.TempDir(), "test", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	test := Test{System: store{}, Cluster: panickedAtStart{newSlowCluster(0, 0)}, Dir: dir}
	p := &run{Test: test, pace: newPace(harness.Pace{}, store{})}
	p.recorder, err = linearizability.Create(dir.Path(harness.HistoryFile), linearizability.Header{})
	if err != nil {
		t.Fatal(err)
	}
	defer p.recorder.Close()

	if p.failedCheck(t.Context()) == "" {
		t.Error("the panic failed no check")
	}
}

func TestOnlyTheNodeThatWasCutOffGetsNewTimeAtTheHeal(t *testing.T) {
	var p run
	cut := fault.Effect{Cut: []control.Link{{From: "n1", To: "n2"}}}
	p.active.over = []fault.Record{{Number: 1, Nodes: []string{"n1"}, Effect: cut, From: time.Second, To: time.Minute, HealedAt: time.Minute}}

	for node, want := range map[string]time.Duration{"n1": time.Minute, "n2": 0} {
		if got := p.reconnectedAt(node); got != want {
			t.Errorf("the wait of %s counts from %v, want %v", node, got, want)
		}
	}
}
