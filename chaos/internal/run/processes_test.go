package run_test

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/labtest/effects"
	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/testenv"
)

// A test with real processes or containers asserts effects, and never PASS: see package effects. Such tests mostly wait, so they are parallel.

// inRealTime runs a test with real processes or containers. Its nodes get enough time to start and to agree on any machine, unless the test sets a bound.
func inRealTime(t *testing.T, x chaos.Test) chaos.Result {
	t.Helper()

	if x.Bounds.Converge == 0 {
		x.Bounds.Converge = 2 * time.Minute
	}
	x.StartTimeout = 3 * time.Minute
	x.Out = t.TempDir()
	if system, ok := x.System.(interface{ Close() }); ok { // a node that is removed with its network may never close its connections
		t.Cleanup(system.Close)
	}

	result, err := x.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	logResult(t, result)
	return result
}

func realRaftd(t *testing.T) *raftkv.System {
	t.Helper()
	system := raftkv.New(raftkv.Options{Binary: program(t, "raftd", ".", raftdPackage, "-tags", "lab")})
	t.Cleanup(system.Close)
	return system
}

// Package node/virtual shows that raftd passes the default scenario.
func TestARunThatSetsOnlyTheSystemInjectsTheDefaultFaultsIntoFiveProcesses(t *testing.T) {
	t.Parallel()

	result := inRealTime(t, chaos.Test{System: realRaftd(t)})

	effects.Want(t, result.Dir)
	if result.Backend != "process" || len(result.Nodes) != 5 || len(result.Faults) == 0 || result.Dir == "" {
		t.Errorf("the run had the backend %q, the nodes %v, %d faults and the directory %q", result.Backend, result.Nodes, len(result.Faults), result.Dir)
	}
}

// The verdicts of these faults are tested in virtual time, where other code injects them.
func TestFaultsOfLinksDisksBuildsAndMembersLeaveEvidenceInRealProcesses(t *testing.T) {
	t.Parallel()
	system := realRaftd(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	options := process.Options{DiskAgent: []string{self}}
	testenv.Require(t, process.CheckDisks(t.Context(), options.DiskAgent))
	options.OldBinary = program(t, "old-raftd", ".", raftdPackage, "-tags", "lab", "-ldflags", "-X main.unused=old") // has another checksum

	result := inRealTime(t, chaos.Test{System: system, Backend: process.Backend{Options: options}, Nodes: 3, Rate: lowRate, Schedule: parsed(t, `seed 1
at 100ms delay all delay=30ms jitter=10ms for 1500ms
at 2500ms client-cut follower for 1500ms
at 5s upgrade all mixed=100ms for 1s
at 7s power-cut all older=kept for 500ms
at 9s transfer leader for 500ms
at 11s replace leader for 1s
at 13s wipe follower for 1s
end 15s`)})

	effects.Want(t, result.Dir)
}

// The tests in virtual time show the verdicts that follow from these reasons.
func TestTheLabNoticesASignalThatAnotherProgramSendsToAProcess(t *testing.T) {
	t.Parallel()
	for signal, want := range afterSignal {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			system := realRaftd(t)
			c, err := process.Start(t.Context(), system, process.Options{Nodes: 3, Dir: t.TempDir()})
			if err != nil {
				t.Fatal(err)
			}

			x := chaos.Test{System: system, Cluster: c, Rate: lowRate, WarmUp: 500 * time.Millisecond}
			x.Schedule = parsed(t, "seed 1\nat 100ms pause n3 for 200ms\nend 1s")
			x.Bounds.Converge = time.Second // n2 never answers again
			x.Say = afterTheHeal(t, func() error { return signalAndWait(t, c, "n2", signal) })
			result := inRealTime(t, x)

			healed := verdictOf(t, result, "everything healed")
			if healed.Verdict != want.verdict || !strings.Contains(healed.Reason, "n2 "+want.reason) {
				t.Errorf("got %s (%s), want %s (n2 %s)", healed.Verdict, healed.Reason, want.verdict, want.reason)
			}
		})
	}
}

// signalAndWait sends a signal behind the back of the backend, and waits until the process has ended or stopped.
func signalAndWait(t *testing.T, c harness.Cluster, node string, signal syscall.Signal) error {
	found, err := c.Probe(t.Context(), node)
	if err != nil {
		return err
	}

	err = syscall.Kill(found.PID, signal)
	for deadline := time.After(time.Minute); err == nil && found.State == harness.Running; {
		select {
		case <-deadline:
			return fmt.Errorf("%s still runs after the signal %v", node, signal)
		case <-time.After(10 * time.Millisecond):
			found, err = c.Probe(t.Context(), node)
		}
	}
	return err
}
