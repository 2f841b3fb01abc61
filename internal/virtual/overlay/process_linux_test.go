package overlay

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/internal/virtual/wire"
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

func TestALoopWithShortWaitsIsEndedOnlyIfTheClockHardlyMoves(t *testing.T) {
	p, err := Start("/bin/sleep", []string{"sleep", "20"}, nil, func(page *wire.Page) { page.Now = int64(time.Hour) })
	if err != nil {
		t.Fatal(err)
	}
	defer p.End(syscall.SIGKILL)
	p.instant = p.Now
	p.look()
	p.used, p.turns = p.used-patience-time.Second, turnsPerLook-1 // as if it had computed for so long
	if err := p.Continue(); !errors.Is(err, ErrCrawls) {
		t.Errorf("within the same second: %v", err)
	}
	p.instant += int64(time.Second)
	p.look()
	if p.InSecond != 0 {
		t.Error("the CPU time of the last second counts in the next one")
	}
}
