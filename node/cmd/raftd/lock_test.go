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

	"raftlab/harness/testenv"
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

// stubborn has a child, and both ignore SIGTERM.
const stubborn = `trap '' TERM; sleep 600 & READY; wait`

func TestTheCommandAndItsChildrenEndIfLockIsKilled(t *testing.T) {
	cmd, _, _, next := holding(t, cluster(t, 1), "1h", stubborn)
	_ = cmd.Process.Kill()
	if line := next(); line != "" {
		t.Errorf("got the line %q, want the end of the output", line)
	}
}

func TestLockPassesASignalOnAndReleasesAfterTheLastProcess(t *testing.T) {
	nodes := cluster(t, 1)
	cmd, _, _, next := holding(t, nodes, "1h", `trap 'echo got; exit 7' USR1; (trap '' USR1; READY; exec sleep 600) & wait`)
	_ = cmd.Process.Signal(syscall.SIGUSR1)
	if line, end, code := next(), next(), exitCode(cmd); line != "got" || end != "" || code != 7 {
		t.Errorf("got the lines %q and %q, and the code %d; want got, the end, and 7", line, end, code)
	}
	if out, err := asClient(t, nodes, "lock", "--no-wait", "job", "--", "true").CombinedOutput(); err != nil {
		t.Errorf("the lock is not free: %v: %s", err, out)
	}
}

func TestASignalEndsTheWaitAndLeavesNoKey(t *testing.T) {
	nodes := cluster(t, 1)
	holding(t, nodes, "1h", stubborn)
	waiter := asClient(t, nodes, "lock", "job", "--", "true")
	output(t, waiter)
	keys := func() int { return strings.Count(nodes[0].ask(200, "GET", "/v1/kv?prefix=job/", ""), `"key"`) }
	await(t, func() string { return strings.Repeat("the waiter has no key", 2-keys()) })
	_ = waiter.Process.Signal(syscall.SIGTERM)
	if code := exitCode(waiter); code != 128+int(syscall.SIGTERM) || keys() != 1 {
		t.Errorf("the waiter has the exit code %d, and the lock has %d keys; want 143 and 1", code, keys())
	}
}

func TestAHolderThatIsCutOffStopsItsCommand(t *testing.T) {
	testenv.Slow(t)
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
	testenv.Slow(t)
	nodes := cluster(t, 1)
	cmd, group, _, next := holding(t, nodes, "3s", stubborn)
	_ = cmd.Process.Signal(syscall.SIGSTOP)
	await(t, func() string {
		state, _ := exec.Command("ps", "-o", "stat=", "-p", strconv.Itoa(group)).Output()
		if !strings.HasPrefix(strings.TrimSpace(string(state)), "Z") { // the suspended parent cannot reap it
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
	testenv.Slow(t)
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
				cmd := exec.CommandContext(looping, program, template.Args[1:]...)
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
