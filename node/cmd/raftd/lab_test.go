package main

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// dependencies lists the packages in a build of raftd with the given flags.
func dependencies(t *testing.T, flags ...string) []string {
	t.Helper()
	out, err := exec.Command("go", append(append([]string{"list", "-deps"}, flags...), ".")...).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(out))
}

func TestReleaseBuildsDoNotContainTheHooksOfTheLab(t *testing.T) {
	testenv.Long(t)
	const hooks = "raftlab/node/internal/lab"
	if slices.Contains(dependencies(t), hooks) {
		t.Errorf("a release build of raftd must not contain the package %s", hooks)
	}
	if !slices.Contains(dependencies(t, "-tags", "lab"), hooks) {
		t.Errorf("a build with the tag lab does not contain %s, so this test looks for the wrong package", hooks)
	}
}

func TestReleaseBuildsRefuseTheFlagLab(t *testing.T) {
	out, err := command(t, "--lab", "--data", "new")
	if err == nil || !strings.Contains(out, "run raftd-lab") || strings.Count(out, "\n") != 1 {
		t.Errorf("raftd --lab exited with %v and printed %s; want one line that names raftd-lab", err, out)
	}
}

func TestBuildsForTheLabServeItsRoutesOnlyWithTheFlag(t *testing.T) {
	testenv.Long(t)
	binary := filepath.Join(t.TempDir(), "raftd-lab")
	if out, err := testenv.Build(binary, ".", "-tags", "lab").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}

	plain, lab := prepare(t, "", t.TempDir()), prepare(t, "", t.TempDir(), "--lab")
	for _, m := range []*member{plain, lab} {
		m.cmd.Path, m.cmd.Stderr = binary, &m.stderr
		m.run()
		m.awaitReady()
	}

	plain.ask(404, "GET", "/__pyraft/lab/clock", "")
	lab.put("k", "v")
	if writes := lab.ask(200, "GET", "/__pyraft/lab/writes", ""); !strings.Contains(writes, `"key":"k"`) {
		t.Errorf("GET /__pyraft/lab/writes replied %s, want a record of the write to key k", writes)
	}
	lab.kill()
	if !strings.Contains(lab.stderr.String(), "never use it with real data") {
		t.Error("the log of a node with --lab lacks the warning that clients can change the clock and read all writes")
	}
}

func TestLabLimitsNeedTheFlagLab(t *testing.T) {
	out, err := command(t, "--lab-limits=sessions=40", "--data", "new")
	if err == nil || !strings.Contains(out, "requires --lab") {
		t.Errorf("raftd --lab-limits exited with %v and printed %s", err, out)
	}
}
