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

func TestAHuntRunsTheSchedulesOfFixedBugs(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := e2e.ExampleProject(t, "dead-connection", true)
	e2e.WriteFiles(t, dir, map[string]string{"findings/dead-connection.txt": "at 1s kill store for 2s\n"})
	hunt := func(out string, flags ...string) e2e.Output {
		missesTheBug := []string{"hunt", dir, "--faults", "kill api", "--until", "list", "--converge-within", "10s", "--out", out}
		return e2e.Invoke(t, slices.Concat(missesTheBug, inVirtualTime, flags)...)
	}

	t.Run("a merge of shards keeps the failure", func(t *testing.T) {
		report := []string{"report", "--out", t.TempDir()}
		for _, shard := range []string{"1/2", "2/2"} {
			out := t.TempDir()
			got := hunt(out, "--shard", shard)
			if isBack := strings.Contains(got.Stdout, "a fixed bug is back"); isBack != (shard == "1/2") {
				t.Errorf("seed 1, shard %s: %+v", shard, got)
			}
			report = append(report, filepath.Join(out, "latest-hunt"))
		}

		got := e2e.Invoke(t, report...)
		junit := contentOf(t, filepath.Join(report[2], "junit.xml"))
		if got.Code != verdict.ExitFail || !strings.Contains(junit, "dead-connection.txt") || !strings.Contains(junit, "<failure") {
			t.Errorf("seed 1: %+v\n%s", got, junit)
		}
	})

	t.Run("--findings none skips them", func(t *testing.T) {
		if got := hunt(t.TempDir(), "--findings", "none"); got.Code != verdict.ExitPass {
			t.Errorf("seed 1: %+v", got)
		}
	})

	e2e.WriteFiles(t, dir, map[string]string{"findings/a-renamed.txt": "at 1s kill gone for 2s\n"})
	t.Run("one that doesn't fit keeps the hunt from passing", func(t *testing.T) {
		got := hunt(t.TempDir(), "--findings", filepath.Join(dir, "findings", "a-renamed.txt"))
		if got.Code != verdict.ExitUnknown || !strings.Contains(got.Stdout, "PASS    the search alone") {
			t.Errorf("seed 1: %+v", got)
		}
	})

	t.Run("--until-fail skips the search after a failure", func(t *testing.T) {
		got := hunt(t.TempDir(), "--until-fail")
		if got.Code != verdict.ExitFail || !strings.Contains(got.Stdout, "dead-connection.txt; --until-fail skipped the search") {
			t.Errorf("seed 1: %+v", got)
		}
	})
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
