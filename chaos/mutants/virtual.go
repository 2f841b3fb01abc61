package mutants

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/verdict"
	"raftlab/internal/bubble"
	"raftlab/internal/overlay"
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
		if i := slices.Index(words, "--workload"); i > 0 {
			test = append(test, "-workload="+words[i+1])
		}
	}
	binary, err := m.unpatchedTests(ctx, virtualPackage) // the tests contain no code of the node
	planted := filepath.Join(dir, "raftd")
	if err == nil {
		err = m.buildVirtual(ctx, changes, planted)
	}
	if err != nil {
		f.Trouble = err.Error()
		return f
	}
	for seed := 1; seed <= virtualRuns && ctx.Err() == nil && !f.Found; seed++ {
		check, took := m.virtualRun(ctx, binary, filepath.Join(dir, "runs"), append(test, "-program="+planted), seed)
		f.Tries, f.Seconds = seed, f.Seconds+took.Seconds()
		if check == "" {
			continue
		}
		if control, _ := m.virtualRun(ctx, binary, filepath.Join(dir, "runs"), test, seed); control != "" {
			f.Trouble = fmt.Sprintf("seed %d also fails without the bug: %s", seed, control)
			return f
		}
		f.Found, f.Hits, f.Check = true, 1, check
	}
	f.Command = fmt.Sprintf("raftlab bugs %s --layers virtual", mutant.ID)
	return f
}

// buildVirtual compiles raftd for virtual time. `changes` is the file from Mutant.Overlay.
func (m *Suite) buildVirtual(ctx context.Context, changes, to string) error {
	var list struct{ Replace map[string]string }
	text, err := os.ReadFile(changes)
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	if err != nil {
		return err
	}
	return overlay.Build(ctx, overlay.Program{Dir: m.Root, Package: "./node/cmd/raftd", Flags: []string{"-tags", "lab"}, Replace: list.Replace}, to)
}

// virtualRun returns the check that failed, or that a node has stopped the clock. An UNKNOWN verdict is no finding.
// The directory `out` exists only during the call.
func (m *Suite) virtualRun(ctx context.Context, binary, out string, test []string, seed int) (check string, took time.Duration) {
	defer os.RemoveAll(out)
	args := append([]string{fmt.Sprintf("RAFTLAB_SEED=%d", seed), bubble.OutVariable + "=" + out, binary, "-test.v", "-test.run=^TestRaftdKeepsItsPromise$"}, test...)
	output, took, err := m.run(ctx, virtualPackage, "env", virtualTimeout, args...)
	result, _ := verdict.ReadResult(filepath.Join(out, "latest")) // a run that has ended the test program has no checks
	switch failed := slices.IndexFunc(result.Checks, func(c verdict.Check) bool { return c.Verdict == verdict.Fail }); {
	case err == nil, ctx.Err() != nil:
		return "", took
	case failed >= 0:
		c := result.Checks[failed]
		if anomaly, _, _ := strings.Cut(c.Reason, ": "); c.Name == serializable {
			return c.Name + ": " + anomaly, took
		}
		return c.Name, took
	case strings.Contains(output, overlay.ErrStuck.Error()):
		return "virtual time stands still", took
	}
	return "", took
}
