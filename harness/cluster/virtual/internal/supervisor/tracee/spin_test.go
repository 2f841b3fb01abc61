//go:build linux && amd64

package tracee

import (
	"os/exec"
	"runtime"
	"syscall"
	"testing"
)

// The watchdog can interrupt a thread that has just stopped for another reason.
func TestParkIgnoresInterruptThatCameTooLate(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	child := exec.Command("/proc/self/exe")
	child.SysProcAttr = &syscall.SysProcAttr{Ptrace: true}
	err := child.Start()
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = child.Process.Kill()
		_ = child.Wait()
	}()
	thread := Seize(child.Process.Pid)
	thread.Regs.Orig_rax = NoCall
	thread.Poke(Pointer(thread.Regs.Rip), []byte{0xeb, 0xfe}) // again: jmp again
	thread.Interrupt()
	parked, other := thread.Park()
	if !parked {
		t.Errorf("the thread is not parked, but has the stop %#x", int(other))
	}
}
