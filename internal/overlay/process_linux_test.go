package overlay

import (
	"fmt"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"raftlab/internal/overlay/wire"
)

// The program sleep stands for a loop that never asks for its turn. If nothing kills it, it exits with 0.
func TestAProcessThatNeverWaitsEndsWithTheLab(t *testing.T) {
	p, err := Start("/bin/sleep", []string{"sleep", "20"}, nil, func(*wire.Page) {})
	if err != nil {
		t.Fatal(err)
	}
	syscall.Close(p.lifeline) // as the kernel does when the lab is killed
	p.lifeline = -1
	if exit, _ := p.End(0); exit != 128+int(syscall.SIGKILL) {
		t.Errorf("the process has ended with code %d", exit)
	}
}

func TestAProcessGetsNoDescriptorThatTheLabHasInherited(t *testing.T) {
	fd, err := unix.FcntlInt(2, unix.F_DUPFD, 100)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(fd)
	p, err := Start("/bin/sh", []string{"sh", "-c", fmt.Sprint("test ! -e /proc/self/fd/", fd)}, nil, func(*wire.Page) {})
	if err != nil {
		t.Fatal(err)
	}
	if exit, printed := p.End(0); exit != 0 {
		t.Errorf("the process has ended with code %d: %s", exit, printed)
	}
}
