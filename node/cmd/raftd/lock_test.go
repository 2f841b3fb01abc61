//go:build unix

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/host/programfile"
	"raftlab/internal/testenv"
)

// holding starts raftd lock with a script, and returns when the script runs.
func holding(t *testing.T, nodes []*member, ttl, script string) (cmd *exec.Cmd, group, token int, next func() string) {
	t.Helper()
	cmd = asClient(t, nodes, "lock", "job", "--ttl", ttl, "--", "sh", "-c", strings.Replace(script, "READY", "echo $$ $RAFTD_LOCK_TOKEN", 1))
	next = output(t, cmd)
	line := next()
	if _, err := fmt.Sscan(line, &group, &token); err != nil {
		t.Fatalf("raftd lock printed %q", line)
	}
	return cmd, group, token, next
}

func exitCode(cmd *exec.Cmd) int {
	_ = cmd.Wait()
	return cmd.ProcessState.ExitCode()
}

// ending waits for a process, and returns a text such as "exit status 7" or "signal: interrupt". It kills the process after a minute.
func ending(cmd *exec.Cmd) string {
	defer time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() }).Stop()
	_ = cmd.Wait()
	return cmd.ProcessState.String()
}

// stubborn has a child, and both ignore SIGTERM.
const stubborn = `trap '' TERM; sleep 600 & READY; wait`

// afterCommand lets a background step of a script wait until the script has ended.
const afterCommand = `while kill -0 $$ 2>/dev/null; do sleep 0.01; done`

func TestAProcessThatOutlivesTheCommandFinishesUnderTheLock(t *testing.T) {
	t.Parallel()
	script := `(` + afterCommand + `; "$0" lock --no-wait job -- true 2>/dev/null; echo $?) &`
	cmd := asClient(t, cluster(t, 1), "lock", "job", "--grace", "1h", "--", "sh", "-c", script, program(t))
	next := output(t, cmd)
	if line, end := next(), ending(cmd); line != strconv.Itoa(exitLocked) || end != "exit status 0" {
		t.Errorf("got the line %q and %s; want the code of a taken lock, and the status 0", line, end)
	}
}

func TestLockSaysWhichSignalsItSendsAfterTheGrace(t *testing.T) {
	t.Parallel()
	cmd := asClient(t, cluster(t, 1), "lock", "job", "--grace", "10ms", "--", "sh", "-c", `trap '' TERM; sleep 600 & exit 7`)
	next := output(t, cmd)
	first, second := next(), next()
	if end := ending(cmd); !strings.Contains(first, "sent SIGTERM") || !strings.Contains(second, "sent SIGKILL") || end != "exit status 7" {
		t.Errorf("got the lines %q and %q, and %s", first, second, end)
	}
}

func TestAJobThatIsCutOffAfterItsCommandDoesNotEndInSuccess(t *testing.T) {
	t.Parallel()
	script := `(` + afterCommand + `; "$0" delete "$("$0" list job/)"; exec sleep 600) &`
	cmd := asClient(t, cluster(t, 1), "lock", "job", "--ttl", "1h", "--grace", "1h", "--", "sh", "-c", script, program(t))
	output(t, cmd)
	if end := ending(cmd); end != fmt.Sprint("exit status ", exitLost) {
		t.Errorf("got %s, want the code %d", end, exitLost)
	}
}

func TestASignalOfTheCommandToItsParentReachesLock(t *testing.T) {
	t.Parallel()
	cmd, _, _, _ := holding(t, cluster(t, 1), "1h", `READY; kill $PPID; exec sleep 600`)
	if end := ending(cmd); end != "signal: terminated" {
		t.Errorf("got %s, want SIGTERM", end)
	}
}

func TestTheRefusalNamesTheProcessAndTheMachineOfTheHolder(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, 1)
	holder, _, _, _ := holding(t, nodes, "1h", stubborn)
	machine, _ := os.Hostname()
	said, _ := asClient(t, nodes, "lock", "--no-wait", "job", "--", "true").CombinedOutput()
	if want := fmt.Sprintf("process %d on %s", holder.Process.Pid, machine); !strings.Contains(string(said), want) {
		t.Errorf("the refusal is %q, and lacks %q", said, want)
	}
}

func TestAScriptWithoutAFirstLineGetsItsArgumentsAndDescriptors(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := programfile.Write(filepath.Join(dir, "job"), `printf '[%s]' "$@" >&3`); err != nil {
		t.Fatal(err)
	}

	shell := exec.CommandContext(t.Context(), "sh", "-c", `PATH=. "$0" lock job -- job "$@" 3>&1`, program(t), "a b", "", "\xff")
	shell.Dir = dir
	shell.Env = asClient(t, cluster(t, 1)).Env
	if said, err := shell.CombinedOutput(); string(said) != "[a b][][\xff]" {
		t.Errorf("got %q and the error %v", said, err)
	}
}

func TestTheCommandAndItsChildrenEndIfLockIsKilled(t *testing.T) {
	cmd, _, _, next := holding(t, cluster(t, 1), "1h", stubborn)
	_ = cmd.Process.Kill()
	if line := next(); line != "" {
		t.Errorf("got the line %q, want the end of the output", line)
	}
}

func TestLockPassesASignalOnAndReleasesAfterTheLastProcess(t *testing.T) {
	nodes := cluster(t, 1)
	cmd, _, _, next := holding(t, nodes, "1h", `trap 'echo got; exit 7' USR1; (trap '' USR1; READY; `+afterCommand+`; echo last) & wait`)
	_ = cmd.Process.Signal(syscall.SIGUSR1)
	if line, last, code := next(), next(), exitCode(cmd); line != "got" || last != "last" || code != 7 {
		t.Errorf("got the lines %q and %q, and the code %d; want got, last, and 7", line, last, code)
	}
	if out, err := asClient(t, nodes, "lock", "--no-wait", "job", "--", "true").CombinedOutput(); err != nil {
		t.Errorf("the lock is not free: %v: %s", err, out)
	}
}

func TestASignalEndsTheWaitAndLeavesNoKey(t *testing.T) {
	nodes := cluster(t, 1)
	holding(t, nodes, "1h", stubborn)
	keys := func() int { return strings.Count(nodes[0].ask(200, "GET", "/v1/kv?prefix=job/", ""), `"key"`) }
	for s, want := range map[syscall.Signal]string{
		syscall.SIGTERM: "signal: terminated", syscall.SIGINT: "signal: interrupt", syscall.SIGQUIT: "exit status 131",
	} {
		waiter := asClient(t, nodes, "lock", "job", "--", "true")
		output(t, waiter)
		await(t, func() string { return strings.Repeat("the waiter has no key", 2-keys()) })
		_ = waiter.Process.Signal(s)
		if end := ending(waiter); end != want || keys() != 1 {
			t.Errorf("the waiter has ended with %s, and the lock has %d keys; want %s and 1", end, keys(), want)
		}
	}
}

func TestAHolderThatIsCutOffStopsItsCommand(t *testing.T) {
	testenv.Long(t)
	nodes := cluster(t, 1)
	cmd, _, _, next := holding(t, nodes, "3s", stubborn)
	nodes[0].kill()
	for next() != "" {
	}
	if code := exitCode(cmd); code != exitLost {
		t.Errorf("the exit code is %d, want %d", code, exitLost)
	}
}

func TestTheCommandEndsIfOnlyLockIsSuspended(t *testing.T) {
	testenv.Long(t)
	nodes := cluster(t, 1)
	cmd, group, _, next := holding(t, nodes, "3s", stubborn)
	_ = cmd.Process.Signal(syscall.SIGSTOP)
	await(t, func() string {
		state, _ := exec.Command("ps", "-o", "stat=", "-p", strconv.Itoa(group)).Output()
		if len(state) > 0 {
			return fmt.Sprintf("the command has the state %q", state)
		}
		return ""
	})
	_ = cmd.Process.Signal(syscall.SIGCONT)
	for next() != "" {
	}
	if code := exitCode(cmd); code != exitLost {
		t.Errorf("the exit code is %d, want %d", code, exitLost)
	}
}

// The last write stands for one that the paused holder had already sent.
func TestTheFencingTokenProtectsAResourceFromAPausedHolder(t *testing.T) {
	testenv.Long(t)
	nodes, resource := cluster(t, 1), filepath.Join(t.TempDir(), "highest")
	write := func(token int) bool {
		text, _ := os.ReadFile(resource)
		highest, _ := strconv.Atoi(string(text))
		return token >= highest && os.WriteFile(resource, []byte(strconv.Itoa(token)), 0o600) == nil
	}
	paused, group, old, _ := holding(t, nodes, "3s", stubborn)
	before := write(old)
	_, _ = paused.Process.Signal(syscall.SIGSTOP), syscall.Kill(-group, syscall.SIGSTOP)
	_, _, token, _ := holding(t, nodes, "1h", stubborn)
	if successor, late := write(token), write(old); !before || !successor || late {
		t.Errorf("the resource accepts the token %d: %t, then %d: %t, then %[1]d again: %[5]t", old, before, token, successor, late)
	}
}

// Each command appends its token to one file, several times. If two commands overlapped, a token would come after a higher one.
func TestThreeLoopsNeverOverlapThroughKillsAndPausesOfNodes(t *testing.T) {
	testenv.Long(t)
	nodes, file := cluster(t, 3), filepath.Join(t.TempDir(), "tokens")
	const script = `for i in 1 2 3; do echo $RAFTD_LOCK_TOKEN >> "$0"; sleep 0.05; done`
	looping, stop := context.WithCancel(t.Context())
	var loops sync.WaitGroup
	defer loops.Wait()
	defer stop()
	for range 3 {
		template := asClient(t, nodes, "lock", "job", "--ttl", "3s", "--", "sh", "-c", script, file)
		loops.Go(func() {
			for looping.Err() == nil {
				cmd := exec.CommandContext(looping, template.Path, template.Args[1:]...)
				cmd.Env = template.Env
				_ = cmd.Run() // a lease may be lost
			}
		})
	}
	tokens := func() []string {
		text, _ := os.ReadFile(file)
		return strings.Fields(string(text))
	}
	awaitTurns := func() {
		enough := len(tokens()) + 9
		await(t, func() string { return strings.Repeat("no loop gets the lock; ", min(max(enough-len(tokens()), 0), 1)) })
	}
	for i, n := range nodes {
		awaitTurns()
		n.kill()
		awaitTurns()
		n = start(t, n.address, n.data)
		nodes[i] = n
		_ = n.cmd.Process.Signal(syscall.SIGSTOP)
		awaitTurns()
		_ = n.cmd.Process.Signal(syscall.SIGCONT)
	}
	highest := 0
	for i, text := range tokens() {
		token, _ := strconv.Atoi(text)
		if token < max(highest, 1) {
			t.Fatalf("line %d has the token %s after %d", i+1, text, highest)
		}
		highest = token
	}
}

func TestOnlyProcessesOfAnotherUserSurviveTheKillOfAGroup(t *testing.T) {
	for last, want := range map[error]bool{syscall.ESRCH: false, syscall.EPERM: true, nil: false} { // nil: zombies that nothing reaps
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			got := survives(func() error {
				if time.Since(began) < 20*time.Millisecond { // the own processes are still ending
					return nil
				}
				return last
			}, time.Second)
			if got != want {
				t.Errorf("a group that answers %v survives: %v, want %v", last, got, want)
			}
		})
	}
}
