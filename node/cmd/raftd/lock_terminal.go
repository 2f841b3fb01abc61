//go:build unix

package main

import (
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"
)

// terminal is the controlling terminal of raftd lock. Only its foreground process group may read it or change its settings, and only this
// group gets the signal of Ctrl-C (POSIX, General Terminal Interface). The command has a group of its own, so it must borrow the terminal.
type terminal struct {
	fd   int // -1 without a terminal, so that each ioctl fails
	lent bool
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
	return foreground(0) == ownGroup() && err == nil && out.Mode()&os.ModeNamedPipe == 0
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

// close takes the terminal back from a group, unless a shell has taken it meanwhile. `group` is 0 if the command could not start.
func (t *terminal) close(group int) {
	if t.lent && (group == 0 || foreground(t.fd) == group) {
		t.giveTo(ownGroup())
		_ = unix.Kill(0, unix.SIGCONT) // another program of the pipeline may have asked for it
	}
	_ = unix.Close(t.fd)
}

// passInterrupt gives a Ctrl-C that only the command has got to the script that has called raftd lock. raftd lock must die of the signal
// too, or bash would go on with the script (bash(1), SIGNALS). The leader of a session has no such caller.
func (l *locker) passInterrupt() {
	session, _ := unix.Getsid(0)
	if l.interrupted && session != os.Getpid() && !signal.Ignored(unix.SIGINT) {
		_ = unix.Kill(0, unix.SIGINT)
		time.Sleep(time.Second) // another thread may take the signal
	}
}
