package virtual

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

func appendToSection(t *testing.T, dir, line string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "docker-compose.yml"))
	if err != nil {
		t.Fatal(err)
	}
	e2e.WriteFiles(t, dir, map[string]string{"docker-compose.yml": string(text) + "  " + line + "\n"})
}

func TestATeamAcceptsAFindingMeetsANewOneAndMendsBoth(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := e2e.ExampleProject(t, "", true)
	out := filepath.Join(dir, "runs")
	saved := filepath.Join(dir, "findings")
	hunt := []string{"hunt", dir, "--faults", "kill store,step-kill-sender worker", "--until", "list", "--parallel", "1"}
	regression := []string{"run", "--system", dir, "--schedule", saved}

	expect := func(mistakes string, command []string, code int, want string) {
		t.Helper()
		e2e.WriteFiles(t, dir, map[string]string{".env": "MISTAKE=" + mistakes})
		got := e2e.Invoke(t, slices.Concat(command, inVirtualTime, []string{"--converge-within", "10s", "--out", out})...)
		if got.Code != code || !strings.Contains(got.Stdout, want) {
			t.Fatalf("seed 1, with %q: exit code %d, want %d and %q\n%s%s", mistakes, got.Code, code, want, got.Stdout, got.Stderr)
		}
	}

	expect("dead-connection", hunt, verdict.ExitFail, "worker does not recover after kill at store")
	for _, name := range []string{"known.yml", "findings"} {
		if err := os.Rename(filepath.Join(out, "latest-hunt", name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	appendToSection(t, dir, "known: known.yml")

	expect("dead-connection", hunt, verdict.ExitPass, "no new findings, 2 known")
	expect("dead-connection", regression, verdict.ExitFail, "worker-works-again")
	expect("dead-connection,ships-twice", hunt, verdict.ExitFail, "1 new finding, 2 known")
	expect("", hunt, verdict.ExitPass, `"worker works again" no longer occurs`)
	expect("", regression, verdict.ExitPass, "worker-works-again")
}

func TestAReportOfShardsExitsLikeAHunt(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := e2e.ExampleProject(t, "", false)
	report := []string{"report", "--out", filepath.Join(dir, "merged")}
	for i, want := range []int{verdict.ExitUnknown, verdict.ExitPass} {
		out := t.TempDir()
		shard := e2e.Invoke(t, append([]string{"hunt", dir, "--faults", "kill", "--shard", fmt.Sprint(i+1, "/2"), "--out", out}, inVirtualTime...)...)

		report = append(report, filepath.Join(out, "latest-hunt"))
		if got := e2e.Invoke(t, report...); got.Code != want {
			t.Errorf("seed 1: exit code %d with %d of 2 shards\n%s%s%s", got.Code, i+1, shard.Stdout, got.Stdout, got.Stderr)
		}
	}
}

func TestASetupThatFailsEndsTheRunWithItsOutput(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := e2e.ExampleProject(t, "", true)
	appendToSection(t, dir, "setup: {store: [/orders, ask, ping], api: [/orders, nonsense]}")
	got := e2e.Invoke(t, append([]string{"run", "--system", dir, "--out", t.TempDir()}, inVirtualTime...)...)
	if got.Code != verdict.ExitEnvironment || !regexp.MustCompile("the setup in api failed with .*usage").MatchString(got.Stderr) {
		t.Errorf("seed 1: exit code %d\n%s%s", got.Code, got.Stdout, got.Stderr)
	}
}
