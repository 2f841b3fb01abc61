package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"raftlab/internal/testenv"
)

// step prints its process id, and runs until it gets a signal.
const step = `sh -c 'echo $$; exec sleep 600'`

// escapes are scripts whose step leaves the process group of the command.
var escapes = map[string]string{
	"timeout": `timeout 600 ` + step + `; true`,
	"set -m":  `set -m; ` + step + ` & wait`,
	"daemon":  `(env -i setsid ` + step + ` &); sleep 600`,
	"nested":  `"$0" lock "inner-$$" -- ` + step + `; true`,
}

// withStep runs a script of bash under a lock, and returns when its step runs. In the script, $0 is raftd.
func withStep(t *testing.T, nodes []*member, ttl, script string) (cmd *exec.Cmd, id int, next func() string) {
	t.Helper()
	cmd = asClient(t, nodes, "lock", t.Name(), "--ttl", ttl, "--grace", "1h", "--", "bash", "-c", script, program(t))
	next = output(t, cmd)
	return cmd, number(t, next()), next
}

func number(t *testing.T, line string) (n int) {
	t.Helper()
	if _, err := fmt.Sscan(line, &n); err != nil {
		t.Fatalf("got the line %q, want a number", line)
	}
	return n
}

func runs(id int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", id))
	return err == nil && !strings.Contains(string(stat), ") Z ")
}

func awaitGone(t *testing.T, id int) {
	t.Helper()
	await(t, func() string {
		if runs(id) {
			return fmt.Sprintf("the process %d still runs", id)
		}
		return ""
	})
}

func TestSIGTERMEndsStepsInOtherGroupsBeforeLockEnds(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, 1)
	for name, script := range escapes {
		t.Run(name, func(t *testing.T) {
			cmd, id, _ := withStep(t, nodes, "1h", script)
			_ = cmd.Process.Signal(syscall.SIGTERM)
			if end := ending(cmd); end != "signal: terminated" || runs(id) {
				t.Errorf("raftd lock ended with %s, want SIGTERM; the step runs: %t", end, runs(id))
			}
		})
	}
}

func TestStepsInOtherGroupsEndIfLockIsKilled(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, 1)
	for name, script := range escapes {
		t.Run(name, func(t *testing.T) {
			cmd, id, _ := withStep(t, nodes, "1h", script)
			_ = cmd.Process.Kill()
			awaitGone(t, id)
		})
	}
}

func TestADaemonEndsIfLockIsSuspended(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	cmd, id, _ := withStep(t, cluster(t, 1), "3s", escapes["daemon"])
	_ = cmd.Process.Signal(syscall.SIGSTOP)
	awaitGone(t, id)
}

// guardOf returns the process id and the name of the guard.
func guardOf(t *testing.T, cmd *exec.Cmd) (id int, name string) {
	t.Helper()
	children, _ := exec.Command("ps", "-o", "pid=,comm=,args=", "--ppid", fmt.Sprint(cmd.Process.Pid)).Output()
	for line := range strings.Lines(string(children)) {
		if _, err := fmt.Sscan(line, &id, &name); err == nil && strings.Contains(line, guardCommand) {
			return id, name
		}
	}
	t.Fatalf("raftd lock has the children %q", children)
	return 0, ""
}

func TestAKillByTheNameRaftdMissesTheGuard(t *testing.T) {
	t.Parallel()
	cmd, _, _ := withStep(t, cluster(t, 1), "1h", step)
	if _, name := guardOf(t, cmd); strings.Contains(name, "raftd") {
		t.Errorf("the guard has the name %s", name)
	}
}

func TestTheGroupEndsIfLockAndItsGuardAreKilled(t *testing.T) {
	t.Parallel()
	cmd, id, next := withStep(t, cluster(t, 1), "1h", `trap 'echo heard' USR1; trap '' IO; (trap '' USR1; exec `+step+`) & wait; wait`)
	guard, _ := guardOf(t, cmd)
	_ = cmd.Process.Signal(syscall.SIGUSR1)
	next() // raftd lock now knows its command

	_ = syscall.Kill(guard, syscall.SIGKILL)
	_ = cmd.Process.Kill()
	awaitGone(t, id)
}

func TestLockStillFollowsTheJobAfterItsGuardWasKilled(t *testing.T) {
	t.Parallel()
	cmd, id, next := withStep(t, cluster(t, 1), "1h", `trap 'echo heard' USR1; trap 'exit 7' TERM; setsid `+step+` & wait; wait`)
	guard, _ := guardOf(t, cmd)
	_ = cmd.Process.Signal(syscall.SIGUSR1)
	next() // raftd lock now knows its command

	_ = syscall.Kill(guard, syscall.SIGKILL)
	warning := next()
	_ = cmd.Process.Signal(syscall.SIGTERM)
	if end := ending(cmd); end != "exit status 7" || runs(id) {
		t.Errorf("after %q, raftd lock ended with %s, want the code 7; the step runs: %t", warning, end, runs(id))
	}
}

func TestAChildThatLockHasInheritedIsNoPartOfTheJob(t *testing.T) {
	t.Parallel()
	shell := exec.CommandContext(t.Context(), "bash", "-c", `exec "$0" lock job --grace 1h -- echo done > >(cat; echo flushed)`, program(t))
	shell.Env = asClient(t, cluster(t, 1)).Env
	next := output(t, shell)
	if lines := next() + " " + next(); lines != "done flushed" {
		t.Errorf("got the lines %q", lines)
	}
}
