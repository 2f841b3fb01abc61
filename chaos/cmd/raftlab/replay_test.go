package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/mutants"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/overlay"
)

// The test plants the bug local-read in raftd, so that every run fails.
// In real time, the planted bug does not show in each short run, so the speed of the machine would decide what shrinking keeps.
func TestAFailedRunCanBeReplayedAndShrunk(t *testing.T) {
	testenv.Long(t)
	testenv.Require(t, overlay.Supported())
	root, err := mutants.ModuleRoot(".") // raftlab builds the mutant from the source in this directory
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(root)
	out := filepath.Join(t.TempDir(), "runs")
	schedule := filepath.Join(t.TempDir(), "canary.txt")
	const text = "seed 5\nat 500ms crash all for 500ms\nat 4s pause follower for 500ms\nend 6s\n"
	if err := os.WriteFile(schedule, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	run := func(want int, args ...string) string {
		t.Helper()
		said.Reset()
		if code := run(args, &said, &said); code != want {
			t.Fatalf("raftlab %v: exit code %d, want %d\n%s", args, code, want, said.String())
		}
		return said.String()
	}
	run(verdict.ExitFail, "run", "--schedule", schedule, "--backend", "virtual", "--mutant", "forgets-on-restart", "--out", out)
	first, err := filepath.EvalSymlinks(filepath.Join(out, "latest"))
	if err != nil {
		t.Fatal(err)
	}
	if text := run(verdict.ExitFail, "replay", first, "--out", out); !strings.Contains(text, "identical run, fingerprint") {
		t.Errorf("raftlab replay does not report that the run failed again:\n%s", text)
	}

	link := filepath.Join(out, "latest") // which each try moves
	replayed, err := filepath.EvalSymlinks(link)
	if err != nil {
		t.Fatal(err)
	}
	text2 := run(verdict.ExitPass, "shrink", link, "--tries", "1", "--rate", "1", "--out", out)
	shrunk, err := os.ReadFile(filepath.Join(replayed, "shrunk.txt"))
	if err != nil || !strings.Contains(string(shrunk), "kill") || strings.Contains(string(shrunk), "pause") {
		t.Errorf("the shrunk schedule must contain the crash, but not the pause: %v\n%s\noutput:\n%s", err, shrunk, text2)
	}
}

func TestReplayNeedsAVerdictAndShrinkNeedsAFailure(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"run.json": `{"verdict":"PASS","options":{"nodes":5}}`, "check.json": `{"checks":[]}`,
		chaos.ExecutedFile: "seed 1\nat 1s crash n1 for 1s\nend 3s\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	hunted := t.TempDir()
	if err := os.WriteFile(filepath.Join(hunted, "hunt.json"), []byte(`{"verdict": "PASS"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	unfinished, err := saved.CreateHunt(t.TempDir(), 0, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	unfinished = filepath.Join(filepath.Dir(unfinished), "latest-hunt")
	for _, c := range []struct{ args, want string }{
		{"replay " + t.TempDir(), "is not the directory of a finished run"},
		{"replay " + dir + " --count 0", "--count 0 must be from 1"},
		{"replay " + dir + " --stop-at 1s", "--stop-at needs a run with --backend virtual"},
		{"replay " + dir + " --converge-within 0s", "--converge-within 0s must be from"},
		{"replay " + hunted, "is a hunt, not a run"},
		{"report " + hunted, "its summary is " + filepath.Join(hunted, "summary.md")},
		{"check " + hunted, "is a hunt, not a run"},
		{"export --edn " + hunted, "is a hunt, not a run"},
		{"report " + unfinished, "still running or stopped early"},
		{"shrink " + dir, "none of its checks failed"},
		{"shrink " + t.TempDir(), "is not the directory of a finished run"},
		{"run --count 0", "--count 0 must be from 1"},
	} {
		if got := call(t, strings.Fields(c.args)...); got.code != verdict.ExitUsage || !strings.Contains(got.stderr, c.want) {
			t.Errorf("%s: exit %d, %q; want %q", c.args, got.code, got.stderr, c.want)
		}
	}
}
