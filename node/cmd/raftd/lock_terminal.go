//go:build unix

package main

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

// terminal is the controlling terminal of raftd lock. Only its foreground process group may read it or change its settings, and only this
// group gets the signal of Ctrl-C (POSIX, General Terminal Interface). The command has a group of its own, so it must borrow the terminal.
type terminal struct {
	fd   int // -1 without a terminal, so that each ioctl fails
	lent bool

	witness *exec.Cmd // see observe; may be nil
}

func openTerminal() *terminal {
	fd, _ := unix.Open("/dev/tty", unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	return &terminal{fd: fd}
}

func ownGroup() int {
	own, _ := unix.Getpgid(0) // cannot fail for the caller
	return own
}

// foreground returns 0 if the descriptor is not the controlling terminal.
func foreground(fd int) int {
	group, _ := unix.IoctlGetInt(fd, unix.TIOCGPGRP)
	return group
}

// lendsAtOnce reports whether the command gets the terminal before it asks. In a pipeline, a later program such as less needs it more.
func lendsAtOnce() bool {
	out, err := os.Stdout.Stat()
	inForeground := ownGroup() != 0 && foreground(0) == ownGroup() // a group from outside the PID namespace has the id 0
	return inForeground && err == nil && out.Mode()&os.ModeNamedPipe == 0
}

// lend continues a group that was stopped because it has used the terminal. It returns false while raftd lock is in the background.
func (t *terminal) lend(group int) bool {
	if now := foreground(t.fd); now != ownGroup() && now != group {
		return false
	}
	t.giveTo(group)
	t.lent = true
	_ = unix.Kill(-group, unix.SIGCONT)
	return true
}

// giveTo must ignore SIGTTOU, because the caller may be in the background (tcsetpgrp(3)).
func (t *terminal) giveTo(group int) {
	signal.Ignore(unix.SIGTTOU)
	_ = unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, group) // the terminal may have hung up
}

// takeBack takes the terminal from a group, or from one that has ended, but not from a shell that has taken it meanwhile. `group` is 0 if
// the command could not start.
func (t *terminal) takeBack(group int) {
	now := foreground(t.fd)
	abandoned := now > 1 && errors.Is(unix.Kill(-now, 0), unix.ESRCH)
	if t.lent && (group == 0 || now == group || abandoned) {
		t.giveTo(ownGroup())
		_ = unix.Kill(0, unix.SIGCONT) // another program of the pipeline may have asked for it
	}
}

func (t *terminal) close() { _ = unix.Close(t.fd) }

// observe puts an idle process into a group. It dies of a Ctrl-C for this group, which raftd lock would miss if the command catches it.
func (t *terminal) observe(group int) {
	if t.fd < 0 {
		return
	}

	witness := exec.Command("/bin/cat")
	witness.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	_, err := witness.StdinPipe()
	if err == nil && witness.Start() == nil {
		t.witness = witness
	}
}

// sawInterrupt ends the observation, and reports whether the group has got SIGINT.
func (t *terminal) sawInterrupt() bool {
	if t.witness == nil {
		return false
	}

	_ = t.witness.Process.Kill()
	_ = t.witness.Wait() // reports the signal
	state := t.witness.ProcessState
	return state != nil && state.Sys().(syscall.WaitStatus).Signal() == unix.SIGINT
}

// passInterrupt gives a Ctrl-C that only the command has got to the script that has called raftd lock. The leader of a session has no such
// caller.
func (l *locker) passInterrupt() {
	session, _ := unix.Getsid(0)
	if l.ctrlC && session != os.Getpid() && !signal.Ignored(unix.SIGINT) {
		_ = unix.Kill(0, unix.SIGINT)
	}
}
