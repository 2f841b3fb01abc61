package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/mutants"
	"raftlab/internal/testenv"
)

// The builds of a mutant need several hundred megabytes. An interrupted or killed mutation suite must not leave its builds on the
// disk.
func TestInterruptedMutationSuiteLeavesNoFiles(t *testing.T) {
	testenv.Long(t)
	root, err := mutants.ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	temp := t.TempDir()
	bugs := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), lab, append([]string{"bugs"}, args...)...)
		cmd.Dir, cmd.Env = root, append(os.Environ(), "TMPDIR="+temp)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		return cmd
	}
	left := func() []string {
		all, err := filepath.Glob(filepath.Join(temp, "*"))
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGKILL} {
		cmd := bugs("no-log-check", "--layers", "explorer", "--explore", "-members 5 -terms 9 -crashes 9 -states 100000000")
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		await(t, "the command has written the patched source", func() bool {
			overlays, _ := filepath.Glob(filepath.Join(temp, "raftlab-*", "overlay.json"))
			return len(overlays) > 0
		})
		if err := cmd.Process.Signal(sig); err != nil {
			t.Fatal(err)
		}
		_ = cmd.Wait() // the exit code is checked below
		code := cmd.ProcessState.ExitCode()
		if sig == syscall.SIGKILL {
			if code != -1 || len(left()) == 0 {
				t.Fatalf("after SIGKILL: exit code %d, remaining files %v; want exit code -1, and at least one remaining file", code, left())
			}
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // SIGKILL ended only the command itself; also kill the compiler that it started
			await(t, "the child processes of the killed command have ended", func() bool { return len(processesOf(temp)) == 0 })
			continue
		}
		if code != verdict.ExitInterrupted || len(left()) > 0 {
			t.Errorf("after the signal %v: exit code %d, want %d; remaining files %v, want none", sig, code, verdict.ExitInterrupted, left())
		}
	}
	// The explorer does not run the code that this mutant changes, so the command ends at once.
	output, err := bugs("checker-unknown-is-pass", "--layers", "explorer").Output()
	if !strings.Contains(string(output), "removed "+temp) {
		t.Errorf("the next run does not report the removed directory: %v\n%s", err, output)
	}
	for _, path := range left() {
		if strings.HasPrefix(filepath.Base(path), "raftlab-") {
			t.Errorf("the next run has not removed %s", path)
		}
	}
}

// If a layer could not run, the output must be `INCONCLUSIVE`, not `NOT FOUND`.
func TestLayerThatCannotRunGivesNoResult(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	root, err := mutants.ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"no-log-check", "--layers", ""}, verdict.ExitUsage, "--layers is empty"},
		{[]string{"no-log-check", "--explore", "-members 99"}, verdict.ExitEnvironment, "members 99 must be between 1 and 5"},
		{[]string{"no-log-check", "--explore", "-slow-disk -1"}, verdict.ExitEnvironment, "slow-disk -1 must be between 0 and 100"},
		{[]string{"no-log-check", "--explore", "-frob 3"}, verdict.ExitEnvironment, "flag provided but not defined: -frob"},
		{[]string{"duplicate-vote-skips-check", "--explore", "-frob 3"}, verdict.ExitEnvironment, "INCONCLUSIVE"}, // a harmless change of raftd
		{[]string{"checker-unknown-is-pass", "--layers", "explorer"}, verdict.ExitEnvironment, "none of these layers runs the changed code"},
	} {
		cmd := exec.CommandContext(t.Context(), lab, append([]string{"bugs"}, c.args...)...)
		cmd.Dir = root
		output, _ := cmd.CombinedOutput()
		if code := cmd.ProcessState.ExitCode(); code != c.code || !strings.Contains(string(output), c.says) || strings.Contains(string(output), "NOT FOUND") {
			t.Errorf("%q: exit code %d, want %d and %q:\n%s", c.args, code, c.code, c.says, output)
		}
	}
}
