package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/host/programfile"
	"raftlab/internal/testenv"
)

func TestACampaignRunsEverySeedOnce(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	ran := invoke(t, nil, "campaign", "sim", "--seeds", "19", "--seed", "7", "--parallel", "1") // each part runs 2 seeds, except the last one, which runs 1
	for _, says := range []string{"the simulator  19    0", "seeds       from 7", "not covered: ", "core hours", "PASS"} {
		if ran.code != verdict.ExitPass || !strings.Contains(ran.stdout, says) {
			t.Fatalf("exit code %d, want 0 and %q:\n%s%s", ran.code, says, ran.stdout, ran.stderr)
		}
	}
}

// losesAPart is a script that replaces kubectl. It simulates a campaign of eight parts, in which the first Job finishes without a
// result for part 3.
const losesAPart = `#!/bin/sh
cd "$(dirname "$0")"
case "$*" in
*" create "*) cat >>jobs; echo >>jobs; printf job;;
*"get job"*) echo "Complete: all parts have finished";;
*"get pods"*)
	parts=0
	[ $(wc -l <jobs) = 1 ] && parts="0 1 2 4 5 6 7"
	for i in $parts; do echo "$i {\"runs\":2}"; done;;
esac
`

func TestACampaignRepeatsAPartThatFinishedInADeletedPod(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	if err := programfile.Write(filepath.Join(dir, "kubectl"), losesAPart); err != nil {
		t.Fatal(err)
	}
	ran := invoke(t, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}, "campaign", "sim", "--seeds", "16", "--seed", "1", "--parallel", "1", "--kubernetes", "image")
	if ran.code != verdict.ExitPass || !strings.Contains(ran.stdout, "the simulator  16    0") {
		t.Errorf("exit code %d, want 0 and 16 runs:\n%s%s", ran.code, ran.stdout, ran.stderr)
	}
	jobs, err := os.ReadFile(filepath.Join(dir, "jobs"))
	if err != nil || strings.Count(string(jobs), "\n") != 2 || strings.Count(string(jobs), `"--only","3"`) != 1 {
		t.Errorf("want two Jobs: the first for all parts, the second only for part 3; error %v, Jobs:\n%s", err, jobs)
	}
}

// interruptsACampaign is a script that replaces kubectl. One part of the campaign reports a failed run. The second query for the
// state of the Job interrupts raftlab.
const interruptsACampaign = `#!/bin/sh
cd "$(dirname "$0")"
case "$*" in
*" create "*) printf job;;
*"get job"*) if [ -e asked ]; then kill -INT $PPID; fi; touch asked;;
*"get pods"*) echo '0 {"runs":2,"failed":1}';;
esac
`

func TestAnInterruptedCampaignWithAFailedRunExitsWithFail(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	if err := programfile.Write(filepath.Join(dir, "kubectl"), interruptsACampaign); err != nil {
		t.Fatal(err)
	}
	ran := invoke(t, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}, "campaign", "sim", "--seeds", "16", "--seed", "1", "--parallel", "1", "--kubernetes", "image")
	if ran.code != verdict.ExitFail || !strings.Contains(ran.stdout, "7 parts without a result") {
		t.Errorf("exit code %d, want %d and 7 parts without a result:\n%s%s", ran.code, verdict.ExitFail, ran.stdout, ran.stderr)
	}
}

func TestAJobOfMissingPartsRunsTheirSeeds(t *testing.T) {
	result := filepath.Join(t.TempDir(), "result")
	ran := invoke(t, nil, "campaign", "sim", "--seeds", "17", "--seed", "1", "--parallel", "1", "--only", "3,8", "--part", "1", "--result", result)
	// With --only, --part is an index that starts at 0, so `--part 1` selects part 8. This last part has only one seed.
	text, err := os.ReadFile(result)
	if ran.code != verdict.ExitPass || err != nil || !strings.Contains(string(text), `"runs":1,`) {
		t.Errorf("exit code %d, want 0 and a result file with one run; reading the file: %v, %s; stderr: %s", ran.code, err, text, ran.stderr)
	}
}

// returnsTwoOfThree is a script that replaces kubectl. The first run passes, the second fails, and the Job fails before the third.
const returnsTwoOfThree = `#!/bin/sh
case "$*" in
*" create "*) cat >/dev/null; printf job;;
*"get job"*) echo "Failed: no room";;
*'=="Failed"'*) ;;
*"get pods"*) echo '0 {"runs":1,"seconds":7}'; echo '1 {"runs":1,"failed":1,"seconds":9,"findings":[{"verdict":"FAIL","reason":"a stale read"}]}';;
esac
`

func TestTheRunsInPodsHaveOneTableAndOneJUnitFile(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	if err := programfile.Write(filepath.Join(dir, "kubectl"), returnsTwoOfThree); err != nil {
		t.Fatal(err)
	}

	ran := invoke(t, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}, "campaign", "run", "kill-leader", "--count", "3", "--seed", "5",
		"--kubernetes", "image", "--", "--backend", "process", "--out", dir)
	junit, _ := os.ReadFile(filepath.Join(dir, "junit.xml"))
	for _, want := range []string{`tests="3" failures="1" errors="1"`, `time="9.000"`, "a stale read", "run kill-leader --seed 6 --backend process"} {
		if ran.code != verdict.ExitFail || !strings.Contains(string(junit), want) {
			t.Fatalf("exit code %d, want 1 and %q:\n%s%s%s", ran.code, want, junit, ran.stdout, ran.stderr)
		}
	}
}
