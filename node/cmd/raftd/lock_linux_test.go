package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"raftlab/internal/testenv"
)

// atTerminal runs a script of sh in a session with a new terminal (pts(4)), and returns its keyboard. In the script, $0 is raftd. Its
// standard output is a pipe, and the descriptor 0 is the terminal.
func atTerminal(t *testing.T, nodes []*member, script string) (shell *exec.Cmd, keyboard *os.File, next func() string) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { keyboard.Close() })
	_ = unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0) // after an error of these two, the next call fails
	number, _ := unix.IoctlGetUint32(int(keyboard.Fd()), unix.TIOCGPTN)
	device, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer device.Close()
	shell = exec.CommandContext(t.Context(), "sh", "-c", script, program(t))
	shell.Env, shell.Stdin, shell.SysProcAttr = asClient(t, nodes).Env, device, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	return shell, keyboard, output(t, shell)
}

func TestTheCommandCanAskAtTheTerminalWhereverItsStreamsGo(t *testing.T) {
	nodes := cluster(t, 1)
	for _, script := range []string{
		`"$0" lock job -- head -n 1 | cat`,
		`true | "$0" lock job -- head -n 1 /dev/tty`,
		`"$0" lock job -- sh -c 'stty -echo; head -n 1' | cat`,
	} {
		_, keyboard, next := atTerminal(t, nodes, script+`; head -n 1`)
		fmt.Fprint(keyboard, "inside\nafter\n")
		if inside, after := next(), next(); inside != "inside" || after != "after" {
			t.Errorf("%s: the command has read %q, and the next one %q", script, inside, after)
		}
	}
}

func TestTheTerminalCannotStopTheWitnessOfCtrlC(t *testing.T) {
	const job = `until witness=$(pgrep -g $$ -x cat); do :; done; grep SigIgn /proc/$witness/status`
	_, _, next := atTerminal(t, cluster(t, 1), `"$0" lock job -- sh -c '`+job+`'`)

	const stops = 1<<(unix.SIGTSTP-1) | 1<<(unix.SIGTTIN-1) | 1<<(unix.SIGTTOU-1) // see proc_pid_status(5)
	var ignored uint64
	line := next()
	_, err := fmt.Sscanf(line, "SigIgn: %x", &ignored)
	if err != nil || ignored&stops != stops {
		t.Errorf("the witness has %q, want the bits %x", line, stops)
	}
}

func TestCtrlCEndsTheScriptAroundLockAndLeavesNoKey(t *testing.T) {
	nodes := cluster(t, 1)
	_, keyboard, next := atTerminal(t, nodes, `"$0" lock job -- sh -c 'echo ready >&3; exec sleep 600' 3>&1 >&0; echo went on`)
	next()
	fmt.Fprint(keyboard, "\x03")
	if line, keys := next(), nodes[0].ask(200, "GET", "/v1/kv?prefix=job/", ""); line != "" || strings.Contains(keys, `"key"`) {
		t.Errorf("after Ctrl-C, the script printed %q, and the lock has the keys %s", line, keys)
	}
}

func TestASignalEndsACommandThatIsStopped(t *testing.T) {
	cmd, group, _, next := holding(t, cluster(t, 1), "1h", `READY; kill -STOP $$`)
	await(t, func() string {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", group))
		if !strings.Contains(string(stat), ") T ") {
			return fmt.Sprintf("the command is not stopped: %s", stat)
		}
		return ""
	})
	_ = cmd.Process.Signal(syscall.SIGTERM)
	if line, end := next(), ending(cmd); line != "" || end != "signal: terminated" {
		t.Errorf("got the line %q and %s, want no line and SIGTERM", line, end)
	}
}

func TestCtrlCEndsTheScriptAroundACommandOfRaftd(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 1)
	const job = `sh -c 'echo ready; exec sleep 600'`
	for _, line := range []string{
		`lock pipe -- ` + job,
		`lock file -- ` + job + ` </dev/null`,
		`lock trap -- sh -c 'trap "exit 0" INT; echo ready; while :; do sleep 1; done'`,
		`lock lent -- sh -c 'trap "exit 1" INT; until pgrep -g $$ cat >/dev/null; do :; done; echo ready >&3; while :; do sleep 1; done' 3>&1 >&0`,
		`lock behind --grace 1h -- sh -c '(echo ready; exec sleep 600) & wait'`,
		`watch`,
	} {
		shell, keyboard, next := atTerminal(t, nodes, `exec bash -c '"$0" "$@"; echo went on' "$0" `+line)
		next()
		fmt.Fprint(keyboard, "\x03")
		if end := ending(shell); end != "signal: interrupt" {
			t.Errorf("after Ctrl-C, the script around raftd %s ended with %s", line, end)
		}
	}
}
