package virtual

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

func TestLeaderCannotReceiveFindsAMissingCheckQuorum(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for promised, want := range map[string]verdict.Verdict{"asymmetric-partitions": verdict.Fail, "none": verdict.Pass} {
		r, output := scenarioResult(t, storeWithClassicBugs, "leader-cannot-receive", "--promised", promised)

		var got []fault.Mechanism
		for _, f := range r.Timeline().Injections {
			got = append(got, f.Mechanism)
		}
		hasBoth := slices.Equal(got, []fault.Mechanism{fault.DropsPackets, fault.HoldsMessages})
		if r.Verdict != want || !hasBoth || !strings.Contains(output, "CheckQuorum") {
			t.Errorf("--promised %s, seed 1: want %s after both mechanisms, got %v:\n%s", promised, want, got, output)
		}
	}
}

// The example store has neither PreVote nor CheckQuorum, so some of these runs fail.
func TestAFaultHasOneVerdictAsALineAndAsAnActionOrPackageChainSaysWhyNot(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	comment, err := os.ReadFile("../../fault/chain/doc.go")
	if err != nil {
		t.Fatal(err)
	}
	_, differences, _ := strings.Cut(string(comment), "// # A line or a step")
	differences, _, _ = strings.Cut(differences, "// # ")

	lines := []string{"one-way leader direction=in", "bridge follower"}
	for _, kind := range fault.Kinds() {
		if kind != fault.Chain && kind != fault.Idle && !kind.FollowsGuide() { // a plan cannot have them
			lines = append(lines, string(kind)+" leader")
		}
	}

	// These must be possible, so that the test cannot pass without a run.
	needed := []string{"crash leader", "partition leader", "disk-hang leader", "leave leader"}

	for _, line := range lines {
		t.Run(line, func(t *testing.T) {
			asLine := exitCodeUnder(t, line+" for 4s")
			if asLine > verdict.ExitCode(verdict.Unknown) { // this store or virtual time cannot have the fault
				if slices.Contains(needed, line) {
					t.Errorf("seed 1: the line has the exit code %d", asLine)
				}
				return
			}

			action := strings.ReplaceAll(strings.Replace(line, " ", ":", 1), " ", "+")
			asAction := exitCodeUnder(t, "chain all plan="+action+",serve:all for 100ms")
			isNamed := strings.Contains(differences, "`"+action+"`")
			if asLine != asAction && !isNamed {
				t.Errorf("seed 1: exit code %d as a line and %d as an action, but the comment of package chain names no difference", asLine, asAction)
			}
		})
	}
}

// exitCodeUnder runs the example store under one fault, with all promises.
func exitCodeUnder(t *testing.T, line string) int {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "schedule.txt")
	err := os.WriteFile(file, []byte("seed 1\nload clients=10 keys=4 rate=40\nat 200ms "+line+"\nend 5s\n"), 0o644)
	if err != nil {
		t.Fatal(err)
	}

	var said strings.Builder
	args := []string{"run", "--schedule", file, "--system", storeWithClassicBugs, "--backend", "virtual", "--promised", "all", "--out", dir}
	code := run(t, args, &said)
	if code != 0 {
		t.Logf("%s:\n%s", line, &said)
	}
	return code
}
