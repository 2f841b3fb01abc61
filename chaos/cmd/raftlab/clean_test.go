package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/cluster/process"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/host/scratch"
	"raftlab/internal/testenv"
)

// If Docker does not answer, `raftlab clean` cannot know whether faults in containers are healed, so it must not mark them as
// healed.
func TestCleanLeavesFaultsOpenIfDockerDoesNotAnswer(t *testing.T) {
	out := t.TempDir()
	journals := make(map[string]string)
	for _, backend := range []string{"docker", "process"} {
		dir := filepath.Join(out, "20260101-000000-default-"+backend)
		journals[backend] = filepath.Join(dir, "faults.jsonl")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		j, err := fault.CreateJournal(journals[backend])
		if err != nil {
			t.Fatal(err)
		}
		intent := fault.JournalEntry{Step: fault.Intent, Record: fault.Record{Number: 2, Fault: fault.Fault{Kind: fault.Pause, Target: fault.Leader}, Nodes: []string{"n3"}}, Backend: backend}
		if err := j.Write(intent); err != nil {
			t.Fatal(err)
		}
		if err := j.Close(); err != nil {
			t.Fatal(err)
		}
	}
	open := func(backend string, want int) {
		t.Helper()
		if got, err := fault.Unfinished(journals[backend]); err != nil || len(got) != want {
			t.Errorf("the journal of the %s run lists %d open faults, want %d (%v)", backend, len(got), want, err)
		}
	}
	noDocker := []string{"DOCKER_HOST=unix:///nonexistent/docker.sock"}
	got := invoke(t, noDocker, "clean", "--out", out)
	if got.code != verdict.ExitEnvironment || !strings.Contains(got.stderr, "1 fault in containers could not be healed, because Docker is unreachable; start Docker and run raftlab clean again") {
		t.Errorf("raftlab clean without Docker: exit code %d, want %d and a message about the open fault; stderr: %q", got.code, verdict.ExitEnvironment, got.stderr)
	}
	for _, want := range []string{
		"fault #2 pause leader on n3 (docker) was not healed by the run; Docker is not responding; start Docker and run raftlab clean again",
		"fault #2 pause leader on n3 (process) was not healed by the run; its nodes no longer exist",
	} {
		if !strings.Contains(got.stdout, want) {
			t.Errorf("%q is missing in\n%s", want, got.stdout)
		}
	}
	open("docker", 1)
	open("process", 0)
	if err := os.Remove(journals["docker"]); err != nil {
		t.Fatal(err)
	}
	if got := invoke(t, noDocker, "clean", "--out", out); got.code != verdict.ExitPass {
		t.Errorf("without a journal of faults in containers, the exit code is %d, want 0: %s", got.code, got.stderr)
	}
}

// An active run heals its own faults, so clean must not mark them as healed.
func TestCleanLeavesFaultsOfAnActiveRunOpen(t *testing.T) {
	temp, out := t.TempDir(), t.TempDir()
	t.Setenv("TMPDIR", temp)
	dir := filepath.Join(out, "20260101-000000-default-1")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	journal := filepath.Join(dir, fault.JournalName)
	intent := fault.JournalEntry{Step: fault.Intent, Record: fault.Record{Number: 1, Fault: fault.Fault{Kind: fault.Pause, Target: fault.Leader}, Nodes: []string{"n1"}}, Backend: "process"}
	if err := fault.NoteIntent(journal, intent); err != nil {
		t.Fatal(err)
	}
	goesOn, err := scratch.Hold(dir)
	if err != nil {
		t.Fatal(err)
	}
	env := []string{"DOCKER_HOST=unix:///nonexistent/docker.sock", "TMPDIR=" + temp}
	for _, want := range []int{1, 0} { // one open fault while the run is active, and none after the run has ended
		if got := invoke(t, env, "clean", "--out", out); got.code != verdict.ExitPass {
			t.Errorf("raftlab clean: exit code %d, want 0:\n%s%s", got.code, got.stdout, got.stderr)
		}
		if open, err := fault.Unfinished(journal); err != nil || len(open) != want {
			t.Errorf("the journal lists %d open faults, want %d (%v)", len(open), want, err)
		}
		goesOn.Release() // releases the lock of the run, as the kernel does when the process ends
	}
}

// busy is a schedule in which three faults are in force at the same time, for almost the whole run.
const busy = `seed 9
at 100ms pause follower for 30s
at 200ms delay all delay=20ms for 30s
at 300ms partition follower for 30s
end 31s
`

// After SIGKILL to raftlab, no process of a node may remain, and `raftlab clean` must remove everything else.
func TestCleanRemovesEverythingThatAKilledLabHasLeft(t *testing.T) {
	testenv.Long(t)
	const moments = 2
	tested := []string{"process"}
	if _, err := docker.FindImage(t.Context(), slowImage()); err == nil {
		tested = append(tested, "docker")
	}

	schedule := filepath.Join(t.TempDir(), "busy.txt")
	faults := busy
	if err := process.CheckDisks(t.Context(), []string{lab}); err == nil {
		faults = strings.Replace(busy, "end ", "at 400ms disk-slow follower for 30s\nend ", 1) // disk faults make raftlab mount simulated disks, which clean must unmount
	} else {
		t.Logf("this test runs without disk faults: %v", err)
	}
	if err := os.WriteFile(schedule, []byte(faults), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, backend := range tested {
		t.Logf("the test kills raftlab %d times while it runs with the backend %s", moments, backend)
		for range moments {
			after := time.Duration(rand.Int64N(int64(6 * time.Second)))
			out := filepath.Join(t.TempDir(), "runs")
			args := []string{"run", "--schedule", schedule, "--backend", backend, "--nodes", "5", "--out", out}
			if backend == "docker" {
				args = append(args, "--image", slowImage())
			}
			cmd := exec.Command(lab, args...)
			cmd.Stdout, cmd.Stderr = io.Discard, io.Discard
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(after) // kill the lab at a random time, not in a chosen state
			cmd.Process.Kill()
			cmd.Wait()
			await(t, "no process is left", func() bool { return len(processesOf(out)) == 0 })
			if backend == "docker" {
				sweepRuns(t, out)
				continue
			}
			// Disable Docker, so that clean does not remove containers of other runs on this machine.
			got := invoke(t, []string{"DOCKER_HOST=unix:///nonexistent/docker.sock"}, "clean", "--out", out)
			if got.code != verdict.ExitPass {
				t.Fatalf("raftlab was killed after %v; raftlab clean then ended with exit code %d, want 0:\n%s%s", after, got.code, got.stdout, got.stderr)
			}
			journals, _ := filepath.Glob(filepath.Join(out, "2*", "faults.jsonl"))
			for _, path := range journals {
				if open, err := fault.Unfinished(path); err != nil || len(open) > 0 {
					t.Errorf("raftlab was killed after %v: %d faults are not healed after `raftlab clean`, %v", after, len(open), err)
				}
			}
		}
	}
}

func slowImage() string {
	if image := os.Getenv("RAFTLAB_IMAGE"); image != "" {
		return image
	}
	return raftkv.DefaultImage
}

// sweepRuns removes the containers, networks and volumes of the runs in the directory `out`, but not of other runs.
func sweepRuns(t *testing.T, out string) {
	t.Helper()
	runs, _ := filepath.Glob(filepath.Join(out, "2*"))
	for _, run := range runs {
		if _, err := docker.Sweep(context.Background(), harness.RunID(run)); err != nil {
			t.Fatal(err)
		}
		if left, err := docker.Sweep(context.Background(), harness.RunID(run)); err != nil || len(left) > 0 {
			t.Errorf("the first call of Sweep did not remove %v (error %v)", left, err)
		}
	}
}

// processesOf returns the running and stopped processes that have dir in their command line. Zombies have no command line, so
// processesOf does not return them.
func processesOf(dir string) (pids []int) {
	lines, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range lines {
		pid, _ := strconv.Atoi(strings.Split(path, "/")[2])
		if text, err := os.ReadFile(path); err == nil && strings.Contains(string(text), dir) && pid != os.Getpid() {
			pids = append(pids, pid)
		}
	}
	return pids
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(10 * time.Second); !done(); <-time.After(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out while waiting until %s", what)
		}
	}
}

// Each run first removes the containers and files of killed runs, even if the program or image for the new run does not exist.
func TestTheNextRunCleansUpAfterAKilledLab(t *testing.T) {
	testenv.Long(t)
	for backend, program := range map[string]string{"process": "--binary", "docker": "--image"} {
		t.Run(backend, func(t *testing.T) {
			if backend == "docker" {
				_, err := docker.FindImage(t.Context(), slowImage())
				testenv.Require(t, err)
			}
			temp, out := t.TempDir(), filepath.Join(t.TempDir(), "runs")
			journal := killMidFault(t, backend, temp, out)
			next := invoke(t, []string{"TMPDIR=" + temp}, "run", "--backend", backend, program, "/no/such:thing", "--out", out)
			if next.code != verdict.ExitEnvironment && next.code != verdict.ExitUsage {
				t.Errorf("a run without an existing program or image: exit code %d, want %d or %d:\n%s%s", next.code, verdict.ExitEnvironment, verdict.ExitUsage, next.stdout, next.stderr)
			}
			if left, err := os.ReadDir(temp); err != nil || len(left) > 0 {
				t.Errorf("temporary files of the killed lab remain: %v, %v\n%s", left, err, next.stdout)
			}
			if open, err := fault.Unfinished(journal); err != nil || len(open) > 0 {
				t.Errorf("%d faults of the killed lab were not healed: %v\n%s", len(open), err, next.stdout)
			}
			if backend == "docker" {
				if left, err := docker.Sweep(t.Context(), harness.RunID(filepath.Dir(journal))); err != nil || len(left) > 0 {
					t.Errorf("containers of the killed lab remain: %v, %v\n%s", left, err, next.stdout)
				}
			}
		})
	}
}

// killMidFault kills raftlab while a fault is active, and returns the path of the journal.
func killMidFault(t *testing.T, backend, temp, out string) (journal string) {
	t.Helper()
	schedule := filepath.Join(t.TempDir(), "busy.txt")
	if err := os.WriteFile(schedule, []byte(busy), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(lab, "run", "--schedule", schedule, "--backend", backend, "--nodes", "5", "--out", out)
	cmd.Env = append(os.Environ(), "TMPDIR="+temp)
	if backend == "docker" {
		cmd.Args = append(cmd.Args, "--image", slowImage())
	}
	said, err := os.Create(filepath.Join(t.TempDir(), "said"))
	if err != nil {
		t.Fatal(err)
	}
	defer said.Close()

	cmd.Stdout, cmd.Stderr = said, said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	for deadline := time.Now().Add(4 * time.Minute); ; <-time.After(10 * time.Millisecond) {
		if found, _ := filepath.Glob(filepath.Join(out, "2*", fault.JournalName)); len(found) == 1 {
			if open, err := fault.Unfinished(found[0]); err == nil && len(open) > 0 {
				return found[0]
			}
		}
		if time.Now().After(deadline) {
			text, _ := os.ReadFile(said.Name())
			t.Fatalf("timed out while waiting for a fault to begin:\n%s", text)
		}
	}
}

// After an interrupt during a fault, no process may remain, faults.jsonl must list the fault as healed, and there must be a
// report.
func TestAnInterruptedRunHealsWritesAReportAndExits130(t *testing.T) {
	testInterrupt(t, syscall.SIGINT)
}

func TestAClosedTerminalInterruptsARun(t *testing.T) {
	// A child inherits a signal that is ignored, as under nohup, but not one that is caught.
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGHUP)
	defer signal.Stop(caught)
	testInterrupt(t, syscall.SIGHUP)
}

func testInterrupt(t *testing.T, interrupt syscall.Signal) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), lab, "run", "pause-follower", "--backend", "process", "--nodes", "3", "--seed", "3")
	cmd.Dir = dir
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(stdout)
	var said strings.Builder
	for !strings.Contains(said.String(), "fault #1") {
		line, err := lines.ReadString('\n')
		said.WriteString(line)
		if err != nil {
			t.Fatalf("the run ended before a fault began: %v\n%s%s", err, said.String(), stderr.String())
		}
	}
	interrupted := time.Now()
	for time.Since(interrupted) < cli.SecondInterruptAfter/4 { // the command timeout(1) sends SIGINT twice; raftlab must treat both signals as one interrupt
		if err := cmd.Process.Signal(interrupt); errors.Is(err, os.ErrProcessDone) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		<-time.After(10 * time.Millisecond)
	}
	rest, err := io.ReadAll(lines)
	if err != nil {
		t.Fatal(err)
	}
	said.Write(rest)
	cmd.Wait()
	if code := cmd.ProcessState.ExitCode(); code != verdict.ExitInterrupted || stderr.Len() > 0 {
		t.Errorf("the interrupted run: exit code %d, want %d; stderr %q, want none\n%s", code, verdict.ExitInterrupted, stderr.String(), said.String())
	}
	if took := time.Since(interrupted); took > 20*time.Second {
		t.Errorf("after the interrupt, the run needed %v to heal and to write the report, want at most 20 s", took)
	}
	if !strings.Contains(said.String(), "healed #1 ") || !strings.Contains(said.String(), "interrupted") {
		t.Errorf("the output must report the heal and the interrupt, but is\n%s", said.String())
	}
	latest := filepath.Join(dir, "runs", "latest")
	if open, err := fault.Unfinished(filepath.Join(latest, "faults.jsonl")); err != nil || len(open) > 0 {
		t.Errorf("faults.jsonl lists faults that were not healed: %v, %v", open, err)
	}
	raw, err := os.ReadFile(filepath.Join(latest, "run.json"))
	if err != nil {
		t.Fatal(err)
	}
	var report struct{ Interrupted bool }
	if err := json.Unmarshal(raw, &report); err != nil || !report.Interrupted {
		t.Errorf("run.json does not say that it was interrupted: %v", err)
	}
}

func TestARunContinuesAfterItsOutputIsClosed(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), lab, "run", "--faults", "pause follower", "--for", "5s", "--backend", "process", "--nodes", "3")
	cmd.Dir = dir
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	stdout.Close()
	cmd.Wait()
	if reports, _ := filepath.Glob(filepath.Join(dir, "runs", "2*", "report.html")); len(reports) != 1 {
		t.Errorf("the run must write a report although its output was closed, but there is none; the run ended with %v", cmd.ProcessState)
	}
}
