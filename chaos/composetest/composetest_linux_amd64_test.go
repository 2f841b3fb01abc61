package composetest_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/composetest"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/mutants"
	"raftlab/internal/testenv"
)

const raftd = "testdata/raftd"

func flags(t *testing.T) []string { return []string{"--seed=1", "--out=" + t.TempDir()} }

func TestRaftdPassesAChangeOfItsMembersWithOnlyADescription(t *testing.T) {
	testenv.Long(t)
	result := composetest.Run(t, composetest.Test{Project: raftd, Schedule: "at 1s replace leader for 1s\nend 4s", Flags: flags(t)})

	if len(result.Faults) != 1 || result.Faults[0].Evidence.Outcome != fault.Verified {
		t.Errorf("got the faults %+v, want one verified replacement", result.Faults)
	}
}

func TestRaftdPassesScenariosWithOnlyADescription(t *testing.T) {
	testenv.Long(t)
	for _, scenario := range []string{"deposed-leader", "change-restart", "churn-under-faults"} {
		t.Run(scenario, func(t *testing.T) {
			composetest.Run(t, composetest.Test{Project: raftd, Scenario: scenario, Flags: flags(t)})
		})
	}
}

func TestADescriptionFindsTheLocalReadsOfRaftd(t *testing.T) {
	testenv.Long(t)
	project := filepath.Join(plant(t, "local-read"), "chaos/composetest", raftd)
	result := composetest.MustFail(t, composetest.Test{Project: project, Scenario: "deposed-leader", Flags: flags(t)})

	isStale := func(c chaos.Check) bool { return c.Verdict == chaos.Fail && strings.Contains(c.Name, "linearizab") }
	if !slices.ContainsFunc(result.Checks, isStale) {
		t.Errorf("the run failed for another reason: %s", result.Reason)
	}
}

// plant returns a copy of the source of raftd that has a planted bug.
func plant(t *testing.T, bug string) string {
	const root = "../.."
	dir := t.TempDir()
	for _, folder := range []string{"raft", "node", "internal", "chaos/composetest/testdata"} {
		if err := os.CopyFS(filepath.Join(dir, folder), os.DirFS(filepath.Join(root, folder))); err != nil {
			t.Fatal(err)
		}
	}

	mutant, err := mutants.Find(bug)
	if err != nil {
		t.Fatal(err)
	}
	files, err := mutant.Apply(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"go.mod", "go.sum"} {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		files[name] = string(text)
	}

	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
