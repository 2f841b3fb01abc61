package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/commands/campaign"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/host/programfile"
	"raftlab/internal/testenv"
)

// huntInPods runs a hunt with two parts, and returns its exit code and its output in one line. A script replaces kubectl: `job` and `pods`
// answer the queries for the Job and its pods. The file `part` has the result of a part with the given findings.
func huntInPods(t *testing.T, job, pods string, findings []*summary.Finding, flags ...string) (int, string) {
	t.Helper()
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	packed, err := summary.Summary{Runs: map[string]int{"PASS": 3}, Faults: map[string]summary.Injections{"pause": {Proven: 2}}, Findings: findings}.Pack(campaign.HuntBytesMax)
	script := "#!/bin/sh\ncd " + dir + "\ncase \"$*\" in\n*\" create \"*) printf job;;\n*\"get job\"*) " + job + ";;\n*\"get pods\"*) " + pods + ";;\nesac\n"
	if err = errors.Join(err, campaign.Result{Failed: len(findings), Hunt: packed}.Write(filepath.Join(dir, "part")), programfile.Write(filepath.Join(dir, "kubectl"), script)); err != nil {
		t.Fatal(err)
	}
	ran := invoke(t, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}, append([]string{"hunt", "--backend", "process", "--kubernetes", "image", "--parallel", "2", "--out", dir}, flags...)...)
	return ran.code, strings.Join(strings.Fields(ran.stdout+ran.stderr), " ")
}

func TestAHuntSaysThatTheRunsOfALostPodAreNotCounted(t *testing.T) {
	code, said := huntInPods(t, "echo 'Complete: done'", `printf '0 pod a\n1 pod b\n1 pod c\n0 %s\n1 %s\n' $(cat part) $(cat part)`, nil)
	if code != verdict.ExitPass || !strings.Contains(said, "no findings in 6 runs") || !strings.Contains(said, "not counted: the runs and any findings of 1 lost pod") {
		t.Errorf("exit code %d: %s", code, said)
	}
}

func TestAHuntUntilFailWaitsForNoOtherPodAfterAFinding(t *testing.T) {
	// The Job ends only at the second query, and only then has part 1 a result.
	code, said := huntInPods(t, "[ ! -e asked ] || { echo 'Complete: done'; touch ended; }; touch asked", `echo "0 $(cat part)"; [ ! -e ended ] || echo "1 $(cat part)"`,
		[]*summary.Finding{{Repeated: 1, Tries: 1}}, "--until-fail")
	if code != verdict.ExitFail || !strings.Contains(said, "not counted: 1 part without a result") {
		t.Errorf("exit code %d: %s", code, said)
	}
}

func TestAHuntWhosePodsFailPrintsTheirError(t *testing.T) {
	code, said := huntInPods(t, "echo 'Failed: Job has failed indexes'", `case "$*" in *Failed*) printf 'progress\nraftlab: no such program\n';; esac`, nil)
	if code != verdict.ExitEnvironment || !strings.Contains(said, "a pod failed: no such program") {
		t.Errorf("exit code %d: %s", code, said)
	}
}
