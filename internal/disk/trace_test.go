//go:build linux && amd64

package disk

import (
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/internal/disk/diskfault"
)

// traced starts a program that the test traces, and returns when the kernel has stopped the program after exec. The caller must have
// locked the thread.
func traced(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	program := exec.Command(name, args...)
	program.SysProcAttr = &syscall.SysProcAttr{Ptrace: true}
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := wait(program.Process.Pid); err != nil {
		t.Fatal(err)
	}
	if err := unix.PtraceSetOptions(program.Process.Pid, unix.PTRACE_O_TRACESYSGOOD); err != nil {
		t.Fatal(err)
	}
	return program
}

func TestASlowDiskDelaysTheCallSync(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	program := traced(t, "sync")
	d := New(t.TempDir())
	must(t, d.Set(diskfault.Faults{SyncDelay: time.Millisecond}))
	for d.Counters().Held == 0 {
		d.intercept(program.Process.Pid, failure{})
		if err := unix.PtraceSyscall(program.Process.Pid, 0); err != nil {
			t.Fatal(err)
		}
		if _, err := wait(program.Process.Pid); err != nil {
			t.Fatalf("the program has ended, and its sync was not delayed: %v", err)
		}
	}
	_ = program.Process.Kill()
	_ = program.Wait()
}

func TestAnFsyncThatMustFailDoesNotSucceedIfTheAgentEnds(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	program := traced(t, "sync", t.TempDir()) // calls fsync for this directory
	thread := program.Process.Pid
	d := New(t.TempDir())
	if err := d.Set(diskfault.Faults{SyncError: "EIO"}); err != nil {
		t.Fatal(err)
	}
	for d.intercept(thread, failure{}).result == 0 {
		if err := unix.PtraceSyscall(thread, 0); err != nil {
			t.Fatal(err)
		}
		if _, err := wait(thread); err != nil {
			t.Fatalf("the program has ended without an fsync: %v", err)
		}
	}
	if err := unix.PtraceDetach(thread); err != nil { // as the kernel does when the agent ends
		t.Fatal(err)
	}
	if err := program.Wait(); err == nil {
		t.Error("the program has taken the fsync for a success, want an error")
	}
}
