//go:build linux

package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Trace applies the faults of the disk to the calls of a running thread, with ptrace. Trace returns when the thread is traced.
// Only SyncDelay, SyncHang, SyncError and WriteError have an effect. When the agent ends, the kernel releases the thread.
func (d *Disk) Trace(thread int) error {
	attached := make(chan error)
	go func() {
		runtime.LockOSThread() // only the thread that has attached can trace
		signal, err := attach(thread)
		attached <- err
		if err == nil {
			d.follow(thread, signal)
		}
	}()
	return <-attached
}

// attach stops a thread. If a signal has stopped the thread first, attach returns this signal, and the caller must deliver it.
func attach(thread int) (signal int, err error) {
	if err := unix.PtraceSeize(thread); err != nil {
		return 0, err
	}
	if err := unix.PtraceInterrupt(thread); err != nil && !errors.Is(err, unix.ESRCH) {
		return 0, err
	}
	status, err := wait(thread)
	if err != nil {
		return 0, err
	}
	if err = unix.PtraceSetOptions(thread, unix.PTRACE_O_TRACESYSGOOD); errors.Is(err, unix.ESRCH) {
		_, err = wait(thread)
	}
	return caught(status), err
}

// caught returns the signal that has stopped a thread, or 0 if PtraceInterrupt has stopped it.
func caught(status unix.WaitStatus) int {
	if int(status)>>16 == unix.PTRACE_EVENT_STOP {
		return 0
	}
	return int(status.StopSignal())
}

// wait returns when the thread has stopped. If the thread has ended, the error is ESRCH. Call wait also after another call has failed
// with ESRCH, because the thread was killed then: the kernel keeps a traced process until its tracer has waited for each thread.
func wait(thread int) (status unix.WaitStatus, err error) {
	for {
		_, err = unix.Wait4(thread, &status, unix.WALL, nil)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err == nil && !status.Stopped() {
			err = unix.ESRCH
		}
		return status, err
	}
}

// failure describes a system call that must fail.
type failure struct {
	result   unix.Errno // zero if the call must not fail
	argument uint64     // the first argument that the thread has passed
}

// follow delivers a signal, and then stops the thread at the start and at the end of each system call.
func (d *Disk) follow(thread, signal int) {
	var failing failure
	for {
		if err := unix.PtraceSyscall(thread, signal); err != nil && !errors.Is(err, unix.ESRCH) {
			return
		}
		status, err := wait(thread)
		if err != nil {
			return
		}
		if signal = caught(status); signal == int(unix.SIGTRAP|0x80) { // a system call, because of PTRACE_O_TRACESYSGOOD
			signal, failing = 0, d.intercept(thread, failing)
		}
	}
}

// intercept delays the system call that the thread has begun. If the call must fail, intercept gives it an invalid first argument: a file
// descriptor, an address or an AIO context. intercept then returns the failure. When the system call ends, the caller passes this
// failure to intercept again, and intercept sets the result of the system call. If the agent is killed before it sets the result, the
// kernel returns EBADF or EINVAL. The thread therefore never takes the call for a success.
func (d *Disk) intercept(thread int, failing failure) (next failure) {
	var r unix.PtraceRegs
	if unix.PtraceGetRegs(thread, &r) != nil {
		return next // the thread has ended
	}
	if failing.result != 0 {
		r.Rax, r.Rdi = uint64(-int64(failing.result)), failing.argument
		_ = unix.PtraceSetRegs(thread, &r) // ignore the error: the thread has ended
		return next
	}
	if int64(r.Rax) != -int64(unix.ENOSYS) { // the kernel sets ENOSYS at the start of a call
		return next
	}
	var err error
	requests := requestsOf(thread, &r)
	if r.Orig_rax == unix.SYS_MSYNC && r.Rdx&unix.MS_SYNC != 0 || slices.ContainsFunc(requests, func(q request) bool { return q.syncs(thread) }) {
		err = d.hold(func() bool { return false })
	}
	d.mu.Lock()
	if r.Orig_rax == unix.SYS_SYNC { // the call reports no errors, so it can only be slow
		d.delay(func() bool { return false })
	}
	if err == nil && d.faults.WriteError != "" && slices.ContainsFunc(requests, func(q request) bool { return q.writes && toFile(thread, q.descriptor) }) {
		err = d.admit()
	}
	d.mu.Unlock()
	if errors.As(err, &next.result) {
		next.argument, r.Rdi = r.Rdi, ^uint64(0)
		_ = unix.PtraceSetRegs(thread, &r)
	}
	return next
}

// request describes what a system call does with one file.
type request struct {
	descriptor uint64
	writes     bool
	durable    bool // the data is durable after the request, even if the file was opened without O_DSYNC
}

// requestsOf returns the requests of a system call that writes to files or makes them durable.
func requestsOf(thread int, r *unix.PtraceRegs) []request {
	const durable = unix.RWF_DSYNC | unix.RWF_SYNC
	switch r.Orig_rax {
	case unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_SYNCFS, unix.SYS_SYNC_FILE_RANGE:
		return []request{{descriptor: r.Rdi, durable: true}}
	case unix.SYS_WRITE, unix.SYS_WRITEV, unix.SYS_PWRITE64, unix.SYS_PWRITEV:
		return []request{{descriptor: r.Rdi, writes: true}}
	case unix.SYS_PWRITEV2:
		return []request{{descriptor: r.Rdi, writes: true, durable: r.R9&durable != 0}}
	case unix.SYS_IO_SUBMIT: // io_submit(context, count, array of pointers to struct iocb)
		requests := make([]request, min(r.Rsi, 1<<10))
		for i := range requests {
			var address [8]byte
			var block [24]byte
			_, _ = unix.PtracePeekData(thread, uintptr(r.Rdx)+8*uintptr(i), address[:]) // ignore errors: the block then contains zeros, which mean a read
			_, _ = unix.PtracePeekData(thread, uintptr(binary.NativeEndian.Uint64(address[:])), block[:])
			flags, command := binary.NativeEndian.Uint32(block[12:]), binary.NativeEndian.Uint16(block[16:])
			requests[i] = request{
				descriptor: uint64(binary.NativeEndian.Uint32(block[20:])),
				writes:     command == 1 || command == 8,                       // IOCB_CMD_PWRITE, IOCB_CMD_PWRITEV
				durable:    command == 2 || command == 3 || flags&durable != 0, // IOCB_CMD_FSYNC, IOCB_CMD_FDSYNC
			}
		}
		return requests
	}
	return nil
}

// syncs reports whether data of a file is durable after the request.
func (q request) syncs(thread int) bool {
	if !q.durable && q.writes {
		var flags int
		info, _ := os.ReadFile(fmt.Sprintf("/proc/%d/fdinfo/%d", thread, q.descriptor)) // ignore the error: the descriptor is invalid, so the call fails anyway
		_, after, _ := strings.Cut(string(info), "flags:")
		_, _ = fmt.Sscanf(after, "%o", &flags)
		q.durable = flags&unix.O_DSYNC != 0
	}
	return q.durable && toFile(thread, q.descriptor)
}

// toFile reports whether a file descriptor belongs to a file, and not to a socket, a pipe or a device.
func toFile(thread int, descriptor uint64) bool {
	path, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", thread, descriptor))
	return strings.HasPrefix(path, "/") && !strings.HasPrefix(path, "/dev/")
}
