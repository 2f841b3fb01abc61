//go:build linux

package disk

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// SyncAll implements sync(2) and syncfs(2): it makes all files and names durable.
func (d *Disk) SyncAll() error {
	err := d.hold(func() bool { return len(d.names) == 0 && len(d.unsynced()) == 0 })
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.released { // the power was cut during this call
		return syscall.EIO
	}
	if err != nil {
		for _, n := range d.inodes {
			for s, old := range n.dirty {
				n.dirty[s] = sector{old.durable, true}
			}
		}
		return err
	}
	d.counters.Syncs++
	_, err = d.writeBackAll()
	for ino, n := range d.inodes {
		if len(n.dirty) == 0 && n.wanting == 0 {
			n.file.Close()
			delete(d.inodes, ino)
		}
	}
	return err
}

// The calls sync and syncfs do not reach a FUSE file system. The kernel sends FUSE_SYNCFS only to virtiofs and, since Linux 6.18, to
// fuseblk (fuse_sync_fs in fs/fuse/inode.c). So a seccomp filter passes these two calls to the agent, see seccomp_unotify(2). Data in
// a shared memory map is not covered: it needs msync.

// notification is struct seccomp_notif, and answer is struct seccomp_notif_resp, of linux/seccomp.h.
type notification struct {
	id            uint64
	thread, flags uint32
	call          int32
	architecture  uint32
	instruction   uint64
	arguments     [6]uint64
}

type answer struct {
	id     uint64
	value  int64
	result int32 // a negative error number
	flags  uint32
}

// architectures contains the value with which the kernel marks system calls of 64-bit programs. Programs for other processors have other
// numbers for the same calls.
var architectures = map[string]uint32{
	"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64, "riscv64": unix.AUDIT_ARCH_RISCV64,
	"ppc64le": unix.AUDIT_ARCH_PPC64LE, "s390x": unix.AUDIT_ARCH_S390X,
}

// catchSyncs passes the calls sync and syncfs of this thread to the disk, and those of all programs that this thread starts later. The
// caller must have locked the thread, and must never unlock it.
func (d *Disk) catchSyncs(mount string) error {
	const (
		load       = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		equal      = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
		reply      = unix.BPF_RET | unix.BPF_K
		callAt     = 0 // offsets in struct seccomp_data
		machineAt  = 4
		flags      = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW // SPEC_ALLOW keeps the program as fast as without the filter
		oneRequest = unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV                                 // since Linux 5.19: signals do not repeat a call
	)
	var own unix.Stat_t
	if err := unix.Stat(mount, &own); err != nil {
		return err
	}
	filter := []unix.SockFilter{
		{Code: load, K: machineAt},
		{Code: equal, Jf: 3, K: architectures[runtime.GOARCH]},
		{Code: load, K: callAt},
		{Code: equal, Jt: 2, K: unix.SYS_SYNC},
		{Code: equal, Jt: 1, K: unix.SYS_SYNCFS},
		{Code: reply, K: unix.SECCOMP_RET_ALLOW},
		{Code: reply, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	install := func(flags uintptr) (uintptr, syscall.Errno) {
		listener, _, err := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
		return listener, err
	}
	listener, err := install(flags | oneRequest)
	if err == unix.EINVAL {
		listener, err = install(flags)
	}
	if err != 0 {
		return fmt.Errorf("%w: the kernel refuses a seccomp filter for the calls sync and syncfs; it needs Linux 5.0, and a security profile that allows seccomp(2): %w", ErrUnsupported, err)
	}
	go d.answerSyncs(int(listener), uint64(own.Dev))
	return nil
}

// checkSyncs returns an error if this machine does not support catchSyncs.
func (d *Disk) checkSyncs(mount string) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with this goroutine, because it is never unlocked
		result <- d.catchSyncs(mount)
	}()
	return <-result
}

// answerSyncs returns when no thread with the filter exists any more.
func (d *Disk) answerSyncs(listener int, device uint64) {
	defer unix.Close(listener)
	for {
		ready := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		if _, err := unix.Poll(ready, -1); err != nil && !errors.Is(err, unix.EINTR) || ready[0].Revents&unix.POLLIN == 0 && ready[0].Revents != 0 {
			return
		}
		var n notification
		if ready[0].Revents == 0 || control(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n)) != 0 {
			continue // a signal has interrupted the agent, or the thread was killed
		}
		go func() {
			a := d.answer(n, device)
			_ = control(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&a)) // fails if the thread was killed
		}()
	}
}

func (d *Disk) answer(n notification, device uint64) answer {
	further := answer{id: n.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE} // the kernel then executes the call
	if n.call == unix.SYS_SYNC {
		_ = d.SyncAll() // sync(2) reports no errors
		return further  // for the other file systems
	}
	file, err := os.Stat(fmt.Sprintf("/proc/%d/fd/%d", n.thread, int32(n.arguments[0])))
	if err != nil {
		return further // the kernel returns EBADF
	}
	if st, ok := file.Sys().(*syscall.Stat_t); !ok || uint64(st.Dev) != device {
		return further
	}
	a := answer{id: n.id}
	if err := d.SyncAll(); err != nil {
		failed := syscall.EIO
		errors.As(err, &failed)
		a.result = -int32(failed)
	}
	return a
}

func control(fd int, request uintptr, argument unsafe.Pointer) syscall.Errno {
	_, _, err := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(argument))
	return err
}
