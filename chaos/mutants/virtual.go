package mutants

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/virtual/bubble"
	"raftlab/internal/virtual/overlay"
)

// virtualRuns is the number of seeds in virtual time for one mutant.
const virtualRuns = 20

// virtualTimeout ends a run that hangs. A run takes a few seconds.
const virtualTimeout = 5 * time.Minute

// serializable is the check of transactions. Its reason begins with the name of the anomaly.
const serializable = "strictly serializable"

const virtualPackage = "./node/virtual"

// virtual runs the program raftd in virtual time, with the scenario of the mutant or with random faults, until a seed fails that passes
// without the bug.
func (m *Suite) virtual(ctx context.Context, mutant Mutant, changes, dir string) (f Finding) {
	test := []string{"-scenario=everything"}
	if words := strings.Fields(mutant.Scenario); len(words) > 0 {
		test[0] = "-scenario=" + words[0]
		if words[0] == "--schedule" && len(words) > 1 {
			test[0] = "-schedule=" + filepath.Join(m.Root, words[1])
		}
		if i := slices.Index(words, "--workload"); i > 0 {
			test = append(test, "-workload="+words[i+1])
		}
	}
	binary, err := m.unpatchedTests(ctx, virtualPackage) // the tests contain no code of the node
	planted, lab := filepath.Join(dir, "raftd"), binary
	if err == nil {
		err = m.buildVirtual(ctx, changes, planted)
	}
	if err == nil && mutant.inClient() {
		lab = filepath.Join(dir, "lab")
		err = m.goTest(ctx, changes, virtualPackage, lab)
	}
	if err != nil {
		f.Trouble = err.Error()
		return f
	}
	for seed := 1; seed <= virtualRuns && ctx.Err() == nil && !f.Found; seed++ {
		check, trouble, took := m.virtualRun(ctx, lab, filepath.Join(dir, "runs"), append(test, "-program="+planted), seed)
		f.Tries, f.Seconds = seed, f.Seconds+took.Seconds()
		if f.Trouble = trouble; trouble != "" {
			return f
		} else if check == "" {
			continue
		}
		if control, trouble, _ := m.virtualRun(ctx, binary, filepath.Join(dir, "runs"), test, seed); control+trouble != "" {
			f.Trouble = fmt.Sprintf("seed %d also fails without the bug: %s", seed, control+trouble)
			return f
		}
		f.Found, f.Hits, f.Check = true, 1, check
	}
	f.Command = fmt.Sprintf("raftlab bugs %s --layers virtual", mutant.ID)
	return f
}

// buildVirtual compiles raftd for virtual time. `changes` is the file from Mutant.Overlay. The program must fit the tests, so it gets the
// overlay of the source, and not that of this raftlab, which may be older.
func (m *Suite) buildVirtual(ctx context.Context, changes, to string) error {
	build := exec.CommandContext(ctx, "go", "run", "./internal/virtual/overlay/build", to, "./node/cmd/raftd", "-tags=lab", "-overlay="+changes)
	build.Dir = m.Root
	interruptOnCancel(build)
	if output, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(output)))
	}
	return nil
}

// virtualRun returns the check that failed, or that a node has stopped the clock. An UNKNOWN verdict is no finding, and no verdict is trouble.
// The directory `out` exists only during the call.
func (m *Suite) virtualRun(ctx context.Context, binary, out string, test []string, seed int) (check, trouble string, took time.Duration) {
	defer os.RemoveAll(out)
	args := append([]string{fmt.Sprintf("RAFTLAB_SEED=%d", seed), bubble.OutVariable + "=" + out, binary, "-test.v", "-test.run=^TestRaftdKeepsItsPromise$"}, test...)
	output, took, err := m.run(ctx, virtualPackage, "env", virtualTimeout, args...)
	result, _ := verdict.ReadResult(filepath.Join(out, "latest")) // a run that was refused has no verdict
	switch failed := slices.IndexFunc(result.Checks, func(c verdict.Check) bool { return c.Verdict == verdict.Fail }); {
	case err == nil, ctx.Err() != nil:
		return "", "", took
	case failed >= 0:
		c := result.Checks[failed]
		if anomaly, _, _ := strings.Cut(c.Reason, ": "); c.Name == serializable {
			return c.Name + ": " + anomaly, "", took
		}
		return c.Name, "", took
	case strings.Contains(output, overlay.ErrStuck.Error()), strings.Contains(output, overlay.ErrCrawls.Error()):
		return "virtual time stands still", "", took
	case result.Verdict == "":
		return "", fmt.Sprintf("seed %d has no verdict (%v): %.300s", seed, err, strings.Join(strings.Fields(output), " ")), took
	}
	return "", "", took
}
