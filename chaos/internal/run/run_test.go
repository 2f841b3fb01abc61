package run_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

func TestACorrectClusterPassesWithEvidenceForEveryFault(t *testing.T) {
	x := virtualTest(t, raftd(t), `seed 1
at 100ms partition leader for 3s
at 4s crash leader for 3s
at 8s pause follower for 1.5s
end 10s`)
	result := judged(t, x)
	if result.Verdict != chaos.Pass || result.ExitCode != 0 {
		t.Errorf("the verdict is %s (%s), want PASS", result.Verdict, result.Reason)
	}
	if len(result.Observed.Elections) < 3 || result.Dropped == 0 {
		t.Errorf("%d elections and %d dropped packets; want at least 3 elections and 1 dropped packet", len(result.Observed.Elections), result.Dropped)
	}
	for _, name := range []string{"run.json", "check.json", "summary.md", "history.jsonl", "faults.jsonl", "nodes/n1/log", "nodes/n1/status.jsonl", "report.html", "junit.xml", "../latest/run.json"} {
		if info, err := os.Stat(x.Dir.Path(name)); err != nil || info.Size() == 0 {
			t.Errorf("the file %s is missing or empty: %v", name, err)
		}
	}
	allKeys := fmt.Sprintf("%d of %[1]d keys checked by porcupine", len(result.Linearizable.Keys))
	for _, name := range []string{"summary.md", "check.json", "report.html"} {
		if text, err := os.ReadFile(x.Dir.Path(name)); err != nil || !strings.Contains(string(text), allKeys) {
			t.Errorf("%s does not say %q: %v", name, allKeys, err)
		}
	}
	if drawn, err := filepath.Glob(x.Dir.Path("linear-*.html")); err != nil || len(drawn) != 1 {
		t.Errorf("want porcupine's drawing of one key: %v, %v", result.Drawings, err)
	}
	// The files of the run must contain the same faults and samples as the result in memory.
	r, err := report.Read(x.Dir.Dir())
	if err != nil || len(r.Missing) > 0 || r.Verdict != "PASS" || len(r.Faults) != len(result.Faults) || len(r.Gaps) == 0 || len(r.Addresses) != len(r.Nodes) {
		t.Errorf("want a complete report with the verdict PASS; error %v, missing files %q, summary %+v", err, r.Missing, r.Summary)
	}
	for i, f := range r.Faults {
		w := result.Faults[i]
		if f.Name() != w.Fault.String() || f.HitLeader != w.HitLeader || f.From != w.From || f.To != w.To || f.Evidence.Says != w.Evidence.Says {
			t.Errorf("the report contains the fault %+v, want %+v", f, w)
		}
	}
	samples := 0
	for _, of := range r.Samples {
		samples += len(of)
	}
	if samples != result.Observed.Samples {
		t.Errorf("the run directory contains %d samples, but the monitor took %d", samples, result.Observed.Samples)
	}
	if open, err := fault.Unfinished(x.Dir.Path("faults.jsonl")); err != nil || len(open) > 0 {
		t.Errorf("faults.jsonl lists faults that were not healed: %v, %v", open, err)
	}
}

// With the mutant local-read, each node answers reads from its own memory, so the lab must report FAIL.
func TestTheLabFindsTheMutantLocalRead(t *testing.T) {
	x := virtualTest(t, mutant(t, "local-read"), "seed 1\nat 100ms partition leader for 4s\nend 5s")
	result := judged(t, x)
	c := verdictOf(t, result, "linearizable")
	if result.Verdict != chaos.Fail || result.ExitCode != 1 || c.Verdict != chaos.Fail {
		t.Fatalf("the verdict is %s (%s), want FAIL", result.Verdict, result.Reason)
	}
	byPorcupine := slices.ContainsFunc(result.Linearizable.Failing(), func(k linearizability.KeyReport) bool {
		return k.Explanation != nil && k.Porcupine == linearizability.Fail
	})
	if !byPorcupine {
		t.Errorf("want a violation that Porcupine found; the keys that failed are %v", result.Linearizable.Failing())
	}
	if drawn, err := filepath.Glob(x.Dir.Path("linear-*.html")); err != nil || len(drawn) == 0 {
		t.Errorf("the report has no drawing of a key that failed: %v, %v", result.Drawings, err)
	}
}

func TestOverlappingFaultsHaveSeparateEvidenceAndHeals(t *testing.T) {
	x := virtualTest(t, raftd(t), `seed 1
at ops 20 partition leader for 4s
when leader pause follower for 2s
at 6s delay all delay=30ms jitter=10ms for 4s
at 7s crash follower during=snapshot for 2s
at 10s client-cut follower for 1500ms
end 12s`)
	result := judged(t, x)
	if result.Verdict != chaos.Pass || len(result.Faults) != 5 {
		t.Fatalf("the verdict is %s (%s) with %d faults, want PASS with 5 faults", result.Verdict, result.Reason, len(result.Faults))
	}
	cut, paused := result.Faults[0], result.Faults[1]
	if paused.From < cut.From || paused.From > cut.To || cut.Nodes[0] == paused.Nodes[0] || paused.Leader == cut.Leader {
		t.Errorf("fault 1 must isolate the leader, and fault 2 must pause a follower of the next leader before fault 1 is healed; got\n%+v\n%+v", cut, paused)
	}
	file, err := os.Open(x.Dir.Path(chaos.ExecutedFile))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	executed, err := schedule.ParseSchedule(file)
	if err != nil || len(executed.Events) != 5 {
		t.Fatalf("executed.txt must be a valid schedule of 5 faults; error %v, schedule:\n%s", err, executed)
	}
	first := executed.Events[0]
	if first.When.On != schedule.AtTime || first.When.Time == 0 || first.Fault.Target != fault.Leader || first.For < 4*time.Second {
		t.Errorf("the first fault in executed.txt is %s; want a fault of the leader that begins at a fixed time and lasts at least 4 s", first)
	}
}

type failingCuts struct{ cluster }

func (failingCuts) Cut(context.Context, []control.Link) (control.Cut, error) {
	return nil, errors.New("nft: no such table")
}

// noCuts is a cluster that cannot cut links.
type noCuts struct {
	harness.Cluster
	control.Exact
}

func TestAFaultThatCouldNotBeInjectedMakesTheRunUnknown(t *testing.T) {
	for name, c := range map[string]struct {
		spoil   func(cluster) harness.Cluster
		outcome fault.Outcome
		want    string
	}{
		"failed":      {func(c cluster) harness.Cluster { return failingCuts{c} }, fault.Indeterminate, "nft: no such table"},
		"unsupported": {func(c cluster) harness.Cluster { return noCuts{c, c} }, fault.Skipped, "not supported"},
	} {
		t.Run(name, func(t *testing.T) {
			x := virtualTest(t, raftd(t), "seed 1\nat 100ms partition leader for 1s\nend 2s")
			result := judgedWith(t, x, func(x *chaos.Test, started cluster) { x.Cluster = c.spoil(started) })
			proven := verdictOf(t, result, "every fault proven")
			if result.Verdict != chaos.Unknown || proven.Verdict != chaos.Unknown || !strings.Contains(proven.Reason, c.want) {
				t.Errorf("the verdict is %s (%s), want UNKNOWN", result.Verdict, result.Reason)
			}
			if got := result.Faults[0].Evidence.Outcome; got != c.outcome {
				t.Errorf("the outcome is %s, want %s", got, c.outcome)
			}
		})
	}
}

type failingStarts struct{ cluster }

func (failingStarts) Start(context.Context, string) error {
	return errors.New("no space left on device")
}

// The schedule ends before the killed nodes have elected a leader, so the load must continue until operations succeed again.
func TestTheLoadContinuesUntilClientsAreServedAfterTheLastFault(t *testing.T) {
	result := judged(t, virtualTest(t, raftd(t), "seed 1\nat 1s crash all for 200ms\nend 1200ms"))
	if coverage := verdictOf(t, result, "coverage"); result.Verdict != chaos.Pass || !strings.Contains(coverage.Looked, "exempt because there was no quorum: #1 (kill all)") {
		t.Errorf("want PASS, because a cluster without running nodes cannot serve clients; got %s: %s; coverage: %s", result.Verdict, result.Reason, coverage.Looked)
	}
}

func TestANodeThatTheBackendCannotRestartMakesTheRunUnknown(t *testing.T) {
	x := virtualTest(t, raftd(t), "seed 1\nat 100ms crash follower for 1s\nend 1500ms")
	x.Bounds.Converge = time.Second
	result := judgedWith(t, x, func(x *chaos.Test, c cluster) { x.Cluster = failingStarts{c} })
	for check, want := range map[string]chaos.Verdict{
		"everything healed": chaos.Unknown, "converged": chaos.Unknown, "final reads": chaos.Unknown, "every fault proven": chaos.Unknown, "linearizable": chaos.Pass,
	} {
		if c := verdictOf(t, result, check); c.Verdict != want {
			t.Errorf("%s is %s (%s), want %s", check, c.Verdict, c.Reason, want)
		}
	}
	if result.Verdict != chaos.Unknown {
		t.Errorf("the verdict is %s (%s), want UNKNOWN", result.Verdict, result.Reason)
	}
}

// timingOut is a cluster whose container engine times out when it starts a node.
type timingOut struct{ cluster }

func (timingOut) Start(_ context.Context, node string) error {
	return fmt.Errorf("docker: start %s: %w", node, control.ErrEnvironment)
}

func TestATimeoutOfTheContainerEngineIsReportedAsEnvironment(t *testing.T) {
	x := virtualTest(t, raftd(t), "seed 1\nat 100ms crash n4 for 1s\nend 1500ms")
	x.Bounds.Converge = time.Second
	result := judgedWith(t, x, func(x *chaos.Test, c cluster) { x.Cluster = timingOut{c} })
	const want = "While the lab was healing fault #1 (kill n4) on n4, the Docker daemon did not respond in time; the machine may be overloaded."
	if result.Verdict != chaos.Environment || result.Reason != want {
		t.Errorf("want ENVIRONMENT because of the timeout, got %s: %s", result.Verdict, result.Reason)
	}
	for _, c := range result.Checks {
		if c.Verdict == chaos.Fail || strings.Contains(c.Reason, "but not by the lab") {
			t.Errorf("no check may blame the store or another program for the timeout, but %s is %s: %s", c.Name, c.Verdict, c.Reason)
		}
	}
}

func TestAViolationOutweighsATimeoutOfTheContainerEngine(t *testing.T) {
	x := virtualTest(t, mutant(t, "local-read"), "seed 1\nat 100ms partition leader for 4s\nat 5s crash follower for 1s\nend 6500ms")
	x.Bounds.Converge = time.Second
	result := judgedWith(t, x, func(x *chaos.Test, c cluster) { x.Cluster = timingOut{c} })
	if result.Verdict != chaos.Fail || !strings.HasPrefix(result.Reason, "linearizable: ") {
		t.Errorf("the verdict is %s (%s), want FAIL", result.Verdict, result.Reason)
	}
}

// failingDisks is a cluster whose simulated disks fail during a power cut, so that fsynced data is lost.
type failingDisks struct{ cluster }

func (s failingDisks) CutPower(ctx context.Context, nodes []string, c control.PowerCut) error {
	err := s.cluster.CutPower(ctx, nodes, c)
	for _, node := range nodes {
		err = errors.Join(err, s.Wipe(ctx, node))
	}
	return errors.Join(err, fmt.Errorf("rename: %w", control.ErrBrokenDisk))
}

type failingHeals struct{ cluster }

type stuckCut struct{ control.Cut }

func (s failingHeals) Cut(ctx context.Context, links []control.Link) (control.Cut, error) {
	c, err := s.cluster.Cut(ctx, links)
	return stuckCut{c}, err
}

func (stuckCut) Heal(context.Context) error { return errors.New("nft: the agent is gone") }

func TestTheStoreIsNotBlamedForALinkThatStaysCut(t *testing.T) {
	x := virtualTest(t, raftd(t), "seed 1\nat 100ms partition follower for 1s\nend 1500ms")
	x.Bounds.Converge = time.Second
	result := judgedWith(t, x, func(x *chaos.Test, c cluster) { x.Cluster = failingHeals{c} })
	for _, check := range []string{"everything healed", "converged", "every fault proven"} {
		if c := verdictOf(t, result, check); c.Verdict != chaos.Unknown || !strings.Contains(c.Reason, "nft: the agent is gone") && check != "converged" {
			t.Errorf("%s is %s (%s), want UNKNOWN because the link stays cut", check, c.Verdict, c.Reason)
		}
	}
	if result.Verdict != chaos.Unknown {
		t.Errorf("the verdict is %s (%s), want UNKNOWN", result.Verdict, result.Reason)
	}
}

// afterSignal says how the lab judges a node that has received a signal from another program.
var afterSignal = map[syscall.Signal]struct {
	verdict chaos.Verdict
	reason  string
}{
	syscall.SIGQUIT: {chaos.Fail, "exited unexpectedly with code 2"}, // the Go runtime prints all goroutines on SIGQUIT and exits with code 2
	syscall.SIGKILL: {chaos.Unknown, "was killed by a signal (killed)"},
	syscall.SIGSTOP: {chaos.Unknown, "was paused, but not by the lab"},
}

// afterTheHeal returns a function for Test.Say that calls `do` when the first fault is healed.
func afterTheHeal(t *testing.T, do func() error) func(string) {
	return func(line string) {
		t.Log(line)
		if !strings.Contains(line, "healed #1") {
			return
		}

		err := do()
		if err != nil {
			t.Error(err)
		}
	}
}

func TestTheStoreIsBlamedForANodeThatEndsWithoutAFaultOrSignal(t *testing.T) {
	for signal, want := range afterSignal {
		t.Run(signal.String(), func(t *testing.T) {
			x := virtualTest(t, raftd(t), "seed 1\nat 100ms pause leader for 1s\nend 1500ms")
			x.Bounds.Converge = time.Second
			result := judgedWith(t, x, func(x *chaos.Test, c cluster) {
				x.Say = afterTheHeal(t, func() error {
					if signal == syscall.SIGSTOP {
						return c.Pause(context.Background(), "n2")
					}
					return c.Kill(context.Background(), "n2", signal)
				})
			})

			for _, check := range []string{"everything healed", "converged", "final reads"} {
				if c := verdictOf(t, result, check); c.Verdict != want.verdict {
					t.Errorf("%s is %s (%s), want %s", check, c.Verdict, c.Reason, want.verdict)
				}
			}
			if c := verdictOf(t, result, "everything healed"); result.Verdict != want.verdict || !strings.Contains(c.Reason, "n2 "+want.reason) {
				t.Errorf("the verdict is %s, want %s; the reason is %q, want one that contains \"n2 %s\"", result.Verdict, want.verdict, c.Reason, want.reason)
			}
		})
	}
}
