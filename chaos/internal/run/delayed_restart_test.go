package run_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// delaying is a platform that delays the restart of each node, as the kubelet does after several restarts.
type delaying struct{ cluster }

func (delaying) Start(_ context.Context, node string) error {
	return fmt.Errorf("kubernetes: %s is not yet running: %w", node, control.EnvironmentError("the kubelet delayed the restart"))
}

func (delaying) Grace(string) time.Duration { return time.Second }

func (d delaying) Restart(ctx context.Context, node string, signal syscall.Signal) (ended harness.Probe, err error) {
	err = d.Kill(ctx, node, signal)
	for err == nil && ended.State != harness.Exited {
		time.Sleep(10 * time.Millisecond) // of virtual time
		ended, err = d.Probe(ctx, node)
	}
	return ended, errors.Join(err, d.Start(ctx, node))
}

// After SIGTERM, a node exits with code 0, as if it had ended by itself.
func TestTheStoreIsNotBlamedIfThePlatformDelaysTheRestartOfANode(t *testing.T) {
	x := virtualTest(t, raftd(t), "seed 1\nat 100ms rolling n4 signal=TERM for 1s\nend 1500ms")
	x.Bounds.Converge = time.Second
	const want = "While the lab was injecting fault #1 (rolling n4 signal=TERM) on n4, the kubelet delayed the restart."
	result := judgedWith(t, x, func(x *chaos.Test, c cluster) { x.Cluster = delaying{c} })
	if result.Verdict != chaos.Environment || result.Reason != want {
		t.Errorf("the verdict is %s (%s), want ENVIRONMENT (%s)", result.Verdict, result.Reason, want)
	}
}

func TestANodeThatTheLabDidNotRestartMakesTheRunUnknown(t *testing.T) {
	x := virtualTest(t, raftd(t), "seed 1\nat 100ms pause leader for 1s\nend 1500ms")
	result := judgedWith(t, x, func(x *chaos.Test, c cluster) {
		x.Say = afterTheHeal(t, func() error {
			ctx := context.Background()
			return errors.Join(c.Kill(ctx, "n2", syscall.SIGKILL), c.Start(ctx, "n2"))
		})
	})
	if c := verdictOf(t, result, "everything healed"); result.Verdict != chaos.Unknown || !strings.Contains(c.Reason, "n2 was killed by a signal") {
		t.Errorf("want UNKNOWN because of the restart of n2, got %s: %s", result.Verdict, c.Reason)
	}
}
