package mutants

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftlab/internal/host/scratch"
	"raftlab/internal/testenv"
)

// Each layer must find a mutant, and must report no finding for a patch that only adds a comment.
func TestLayersReportOnlyRealBugs(t *testing.T) {
	testenv.Long(t)
	root, err := ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	planted, err := Find("no-log-check")
	if err != nil {
		t.Fatal(err)
	}
	comment, err := ParsePatch("--- a/raft/log.go\n+++ b/raft/log.go\n@@ -1,1 +1,2 @@\n package raft\n+// This changes nothing.\n")
	if err != nil {
		t.Fatal(err)
	}
	harmless := Mutant{ID: "harmless", Kind: Trap, Patch: comment}
	m := &Suite{Root: root, Tries: 1, Seeds: 2000, Bound: "-members 3 -terms 2 -crashes 0 -heartbeats 0"}
	defer func() { _ = m.Close() }()
	for _, c := range []struct {
		mutant Mutant
		checks map[string]string // for each layer, the start of the expected check; empty if the layer must find nothing
	}{
		{planted, map[string]string{"scripts": "raft TestScripts/", "explorer": "leader completeness: "}},
		{harmless, map[string]string{"scripts": "", "explorer": ""}},
	} {
		findings, err := m.Show(t.Context(), c.mutant, []string{"scripts", "explorer"})
		if err != nil || len(findings) != len(c.checks) {
			t.Fatalf("%s: Show returned the findings %+v and the error %v; want %d findings", c.mutant.ID, findings, err, len(c.checks))
		}
		for _, f := range findings {
			want := c.checks[f.Layer]
			if f.Found != (want != "") || !strings.HasPrefix(f.Check, want) || f.Trouble != "" {
				t.Errorf("%s: got the finding %+v; want a check that begins with %q", c.mutant.ID, f, want)
			}
		}
	}
}

func TestTheNameOfTheFailedTestIsFoundInTheOutput(t *testing.T) {
	for output, want := range map[string]string{
		"=== RUN   TestA\n--- PASS: TestA\n=== RUN   TestB\n--- FAIL: TestB (0.00s)\n    --- FAIL: TestB/x/y (0.00s)\n": "TestB/x/y",
		"=== RUN   TestA\n=== RUN   TestA/sub\npanic: oh\n":                                                             "TestA/sub",
		"panic: oh\n": "panic: oh",
		"":            "",
	} {
		if got := failedTest(output); got != want {
			t.Errorf("failedTest(%q) = %q, want %q", output, got, want)
		}
	}
}

// A test may miss a deadline on a busy machine. The layer must not report this failure as a finding, and must run the remaining
// tests.
func TestFlakyTestsAreNotFindings(t *testing.T) {
	planted, err := Find("local-read")
	if err != nil {
		t.Fatal(err)
	}
	const pass, fails = "exit 0", "exit 1"
	for name, c := range map[string]struct {
		a, b, unpatched string // shell scripts that replace TestA with the bug, the other tests, and TestA without the bug
		want            string
		trouble         bool
		only            bool // TestA is the only test
	}{
		"TestA fails because of the bug":                                 {fails, pass, pass, "x TestA", false, false},
		"TestA passes when repeated":                                     {pass, pass, pass, "", false, false},
		"TestA passes when repeated, and TestB fails because of the bug": {pass, "echo '--- FAIL: TestB (0.00s)'; exit 1", pass, "x TestB", false, false},
		"TestA also fails without the bug":                               {fails, pass, fails, "", false, false},
		"TestA is the only test, and also fails without the bug":         {fails, pass, fails, "", true, true},
	} {
		root, dir := t.TempDir(), t.TempDir()
		script := func(name, text string) string {
			path := filepath.Join(dir, name)
			if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o755); err != nil {
				t.Fatal(err)
			}
			return path
		}
		if err := os.Mkdir(filepath.Join(root, "x"), 0o755); err != nil {
			t.Fatal(err)
		}
		script("test.-x", `case "$*" in *run=^TestA*) `+c.a+`;; *run=^TestB*) exit 1;; *skip=*TestA*) `+c.b+`;; *) echo '--- FAIL: TestA (0.00s)'; exit 1;; esac`)
		unpatched := script("unpatched", `case "$*" in *run=^TestA*) `+c.unpatched+`;; esac`)
		held, err := scratch.Make()
		if err != nil {
			t.Fatal(err)
		}
		m := &Suite{Root: root, dir: held, unpatched: map[string]string{"./x": unpatched}}
		skip := notTests
		if c.only {
			skip = nil
		}
		f := m.test(t.Context(), planted, "", dir, "./x", skip)
		if f.Found != (c.want != "") || f.Check != c.want || (f.Trouble != "") != c.trouble {
			t.Errorf("%s: got the finding %+v, want the check %q", name, f, c.want)
		}
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestATestThatCompilesRaftdGetsTheBugOnlyIfItHasTheBugItself(t *testing.T) {
	root, err := ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	planted, err := Find("local-read")
	if err != nil {
		t.Fatal(err)
	}
	patched, unpatched := t.TempDir(), t.TempDir()
	overlay, err := planted.Overlay(root, patched)
	if err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]bool{patched: true, unpatched: false} {
		test := filepath.Join(dir, "test")
		if err := os.WriteFile(test, []byte("#!/bin/sh\ngo env GOFLAGS\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		flags, _, err := (&Suite{Root: root}).run(t.Context(), ".", test, time.Minute)
		if err != nil || strings.Contains(flags, "-overlay="+overlay) != want {
			t.Errorf("the go command of the test has the flags %q (error %v); want the overlay with the bug: %t", flags, err, want)
		}
	}
}

func TestEveryCanaryHasALayerThatRunsItsCode(t *testing.T) {
	for id, layer := range Canaries {
		m, err := Find(id)
		if err != nil {
			t.Error(err)
			continue
		}
		fits := false
		for _, l := range layers {
			fits = fits || l.name == layer && l.fits(m)
		}
		if !fits {
			t.Errorf("the canary %s needs a layer that runs the changed code, but names the layer %q", id, layer)
		}
	}
}

func TestRealClustersRunUntilOneRunFails(t *testing.T) {
	planted, err := Find("local-read")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		lab  string
		want Finding
	}{
		"the second run fails": {`test $9 = 2 && echo '{"checks":[{"name":"linearizable","verdict":"FAIL"}]}' > check.json && exit 1; exit 0`,
			Finding{Found: true, Check: "linearizable", Tries: 2, Hits: 1, Seconds: 2.5}},
		"no run fails":         {`test $9 != 2 || exit 2; exit 0`, Finding{Tries: clusterRuns, Unknown: 1, Seconds: 2.5 * clusterRuns}},
		"no run names a check": {`exit 1`, Finding{Tries: clusterRuns, Unknown: clusterRuns, Seconds: 2.5 * clusterRuns}},
		"there is no Docker":   {`echo no Docker; exit 3`, Finding{Tries: 1, Trouble: "exit status 3: no Docker"}},
	} {
		dir := t.TempDir()
		lab := filepath.Join(dir, "lab")
		script := "#!/bin/sh\ntest \"$1 $2 $3 $4 $5 $6 $7\" = \"run default --mutant local-read --backend process --seed\" || exit 64\nset -- x \"$@\"\nmkdir -p ${11}/latest && cd ${11}/latest\necho '{\"took_ns\":2500000000}' > run.json\n" + c.lab + "\n"
		if err := os.WriteFile(lab, []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
		m := &Suite{Root: dir, Lab: lab}
		c.want.Command = "raftlab run default --mutant local-read --backend process"
		if got := m.clusters(t.Context(), planted, dir, "process"); got != c.want {
			t.Errorf("%s: got the finding %+v, want %+v", name, got, c.want)
		}
	}
	if got := (Finding{Layer: "processes", Found: true, Check: "linearizable", Tries: 2, Hits: 1, Seconds: 2.5}).String(); got != "found after 2.5 s, in 1 of 2 runs: failed check linearizable" {
		t.Errorf("for a mutant that was found, String returned %q", got)
	}
	if got := (Finding{Layer: "processes", Tries: 3, Unknown: 1, Seconds: 7.5}).String(); got != "not found in 3 runs of 2 s, 1 UNKNOWN" {
		t.Errorf("for a mutant that was not found, String returned %q", got)
	}
}

// script writes an executable shell script and returns its path.
func script(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestASimulatorThatHangsOnlyWithTheBugIsAFinding(t *testing.T) {
	testenv.Long(t)
	root, err := ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	hangs, passes := script(t, "exec sleep 600"), script(t, "echo '    sim_test.go:49: 3 seeds'")
	for name, c := range map[string]struct {
		unpatched      string
		limit          time.Duration
		check, trouble string
	}{
		"without the bug, all seeds pass":           {passes, 4 * time.Second, "timeout: no result after 4s", ""},
		"without the bug, the simulator also hangs": {hangs, 100 * time.Millisecond, "", "timeout: no result after 100ms; the simulator also fails without the bug: timeout"},
	} {
		held, err := scratch.Make()
		if err != nil {
			t.Fatal(err)
		}
		m := &Suite{Root: root, Seeds: 3, dir: held, unpatched: map[string]string{"./node/sim": c.unpatched}}
		f := m.simulate(t.Context(), hangs, 4, c.limit)
		if f.Found != (c.check != "") || f.Check != c.check || !strings.HasPrefix(f.Trouble, c.trouble) || (f.Trouble == "") != (c.trouble == "") {
			t.Errorf("%s: got the check %q and the trouble %q; want %q and %q", name, f.Check, f.Trouble, c.check, c.trouble)
		}
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestAFailedBuildWithoutTheBugIsNotReused(t *testing.T) {
	m := &Suite{Root: t.TempDir()} // the directory contains no Go module, so every build fails
	defer func() { _ = m.Close() }()
	for range 2 {
		if binary, err := m.unpatchedTests(t.Context(), "./x"); err == nil {
			t.Errorf("unpatchedTests returned %s after a failed build, want an error", binary)
		}
	}
}

func TestSimulatorWithoutOutputGivesNoResult(t *testing.T) {
	dir := t.TempDir()
	root, err := ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	silent := script(t, "exit 2")
	for name, c := range map[string]struct {
		binary, unpatched string
		found             bool
		trouble           string
	}{
		"the simulator does not exist":                  {filepath.Join(dir, "none"), silent, false, "o such file"},
		"the simulator prints nothing":                  {silent, silent, false, "did not report its number of seeds"},
		"the simulator is killed":                       {script(t, "kill -9 $$"), silent, false, "did not report its number of seeds"},
		"without the bug, the simulator prints nothing": {script(t, "echo 'x_test.go:9: '; echo '    sim_test.go:45: seed 5: stale, after 3s: old'"), silent, false, "without the bug: "},
		"the simulator reports an error of its own":     {script(t, "echo \"    sim_test.go:45: seed $SIM_SEED: simulator, after 3s: too much\""), script(t, "echo '    sim_test.go:49: 1 seeds'"), false, ""},
		"a seed fails only with the bug":                {script(t, "echo '    sim_test.go:45: seed 5: stale, after 3s: old'"), script(t, "echo '    sim_test.go:49: 1 seeds'"), true, ""},
	} {
		m := &Suite{Root: root, Seeds: 3, unpatched: map[string]string{"./node/sim": c.unpatched}, dir: nil}
		if m.dir, err = scratch.Make(); err != nil {
			t.Fatal(err)
		}
		f := m.simulate(t.Context(), c.binary, 4, simulateTimeout)
		if f.Found != c.found || !strings.Contains(f.Trouble, c.trouble) || (f.Trouble == "") != (c.trouble == "") {
			t.Errorf("%s: got the finding %+v; want Found = %v, and a Trouble that contains %q", name, f, c.found, c.trouble)
		}
		_ = m.Close()
	}
}
