//go:build linux && amd64

package kernel

import (
	"unsafe"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// file is a copy of a descriptor of a program. If the program has no such descriptor, fd is negative, and the kernel will tell it.
type file struct {
	fd int
	unix.Stat_t
}

func (t *thread) file(fd uint64) (f file) {
	f.fd = tracee.Borrow(t.p.pidfd, int(int32(fd)))
	if f.fd >= 0 {
		_, _, _ = unix.RawSyscall(unix.SYS_FSTAT, uintptr(f.fd), uintptr(unsafe.Pointer(&f.Stat_t)), 0) // the kernel reports a failure
	}
	return f
}

func (f *file) close()              { tracee.Close(f.fd) }
func (f *file) is(kind uint32) bool { return f.Mode&unix.S_IFMT == kind }

func (f *file) control(command, value int) int {
	result, _, err := unix.RawSyscall(unix.SYS_FCNTL, uintptr(f.fd), uintptr(command), uintptr(value))
	if err != 0 {
		tracee.Check("fcntl", err)
	}
	return int(result)
}

func (f *file) flags() int { return f.control(unix.F_GETFL, 0) }

func (f *file) has(event int16) bool {
	return pollNow([]unix.PollFd{{Fd: int32(f.fd), Events: event}}) > 0
}

// blocks reports whether a call with these flags would wait if the file is not ready.
func (f *file) blocks(flags uint64) bool {
	return f.fd >= 0 && flags&unix.MSG_DONTWAIT == 0 && f.flags()&(unix.O_NONBLOCK|unix.O_PATH) == 0
}

// withoutWaiting runs a call on the file with O_NONBLOCK.
func (f *file) withoutWaiting(do func() outcome) outcome {
	old := f.flags()
	f.control(unix.F_SETFL, old|unix.O_NONBLOCK)
	defer f.control(unix.F_SETFL, old)
	return do()
}

// await holds a call until the file has the event, or ends it as Linux would: with the bytes so far, or with an error.
func (t *thread) await(f *file, event int16, flags uint64) outcome {
	d, option := forever, unix.SO_RCVTIMEO
	if event == unix.POLLOUT {
		option = unix.SO_SNDTIMEO
	}
	if !f.blocks(flags) {
		return t.partly(failure(unix.EAGAIN))
	}
	if s := t.k.socketOf(f); s != nil {
		d.length = s.Timeout(option)
	} else if f.is(unix.S_IFSOCK) {
		v, err := unix.GetsockoptTimeval(f.fd, unix.SOL_SOCKET, option)
		tracee.Check("read the timeout of a socket", err)
		d.length = v.Nano()
	}
	if d.length <= 0 {
		d = forever
	}
	switch {
	case t.expired(d):
		return t.partly(failure(unix.EAGAIN))
	case !t.interrupted():
		return t.wait(unix.PollFd{Fd: int32(f.control(unix.F_DUPFD_CLOEXEC, 0)), Events: event})
	case t.progress > 0 || d != forever:
		return t.partly(failure(unix.EINTR))
	}
	return t.interrupt()
}

// partly returns the bytes that the call has transferred, or else the result.
func (t *thread) partly(result outcome) outcome {
	if t.progress > 0 {
		return outcome(t.progress)
	}
	return result
}

// part is a struct iovec.
type part struct{ address, size uint64 }

// message is the common form of the calls that read and write.
type message struct {
	parts  []part
	flags  uint64
	name   part   // the address of the peer; for a receiver, size is the place of its size
	header uint64 // the place of a struct msghdr, or zero
	offset int64  // in a file; -1 for the present one
}

// transferMax is MAX_RW_COUNT.
const transferMax = 0x7ffff000

func (m message) size() int {
	var sum uint64
	for _, p := range m.parts {
		sum += min(p.size, transferMax)
	}
	return int(min(sum, transferMax))
}

func (t *thread) vector(address, count uint64) []part {
	const partsMax = 1024 // UIO_MAXIOV
	if uint32(count) > partsMax {
		panic(unix.EINVAL)
	}
	return tracee.GetAll[part](t, address, int(uint32(count)))
}

// msghdr is that struct.
type msghdr struct {
	name           uint64
	nameSize, _    uint32
	parts, count   uint64
	_, controlSize uint64 // the first is msg_control
	_, _           uint32 // the first is msg_flags
}

// message decodes the arguments of the present call.
func (t *thread) message(a args) message {
	m := message{parts: []part{{a[1], a[2]}}, offset: -1}
	switch t.number {
	case unix.SYS_READV, unix.SYS_WRITEV:
		m.parts = t.vector(a[1], a[2])
	case unix.SYS_PWRITE64:
		m.offset = int64(a[3])
	case unix.SYS_PWRITEV:
		m.parts, m.offset = t.vector(a[1], a[2]), int64(a[3])
	case unix.SYS_RECVFROM, unix.SYS_SENDTO:
		m.flags, m.name = uint64(uint32(a[3])), part{a[4], a[5]}
	case unix.SYS_RECVMSG, unix.SYS_SENDMSG:
		return t.messageAt(a[1], a[2])
	}
	if (t.number == unix.SYS_PWRITE64 || t.number == unix.SYS_PWRITEV) && m.offset < 0 {
		panic(unix.EINVAL)
	}
	return m
}

func (t *thread) messageAt(header, flags uint64) message {
	h := tracee.Get[msghdr](t, header)
	m := message{parts: t.vector(h.parts, h.count), flags: uint64(uint32(flags)), name: part{h.name,
		uint64(h.nameSize)}, header: header, offset: -1}
	if t.number == unix.SYS_RECVMSG || t.number == unix.SYS_RECVMMSG {
		m.name.size = header + uint64(unsafe.Offsetof(h.nameSize))
	}
	return m
}

// copyParts calls do for the pieces of data, which lies in the parts after so many bytes.
func copyParts(parts []part, skip int, data []byte, do func(address uint64, piece []byte)) (n int) {
	for _, p := range parts {
		skipped := min(uint64(skip), p.size)
		size := int(min(p.size-skipped, uint64(len(data)-n)))
		do(p.address+skipped, data[n:n+size])
		skip, n = skip-int(skipped), n+size
	}
	return n
}

func (t *thread) scatter(parts []part, skip int, data []byte) int {
	return copyParts(parts, skip, data, t.Write)
}

// gather returns bytes in the buffer of the kernel.
func (t *thread) gather(parts []part, skip, size int) []byte {
	data := t.k.space(size)
	return data[:copyParts(parts, skip, data, t.Read)]
}

var randomDevices = [2]uint64{unix.Mkdev(1, 8), unix.Mkdev(1, 9)}

// input is each call that reads from the present place.
func input(t *thread, a args) outcome {
	f := t.file(a[0])
	defer f.close()
	switch s := t.k.socketOf(&f); {
	case s != nil:
		defer s.Show(f.fd)
		return t.receive(s, &f, t.message(a))
	case f.is(unix.S_IFSOCK) && t.k.timerfds[f.Ino] != nil:
		return t.readTimer(&f, t.message(a))
	case f.is(unix.S_IFCHR) && (f.Rdev == randomDevices[0] || f.Rdev == randomDevices[1]):
		return t.fillRandom(t.message(a))
	case f.is(unix.S_IFREG) && f.Dev == t.k.files.procDevice:
		return t.readProc(&f, t.message(a))
	case f.is(unix.S_IFREG):
		// A loop that waits for a file reads at its end, or again and again from its beginning.
		at, _ := unix.Seek(f.fd, 0, unix.SEEK_CUR) // the kernel reports a failure
		if 0 < at && at < f.Size {
			t.busy = 0
		}
		return pass
	case f.is(unix.S_IFDIR) || f.is(unix.S_IFCHR) || f.fd < 0:
		return pass
	}
	m := t.message(a)
	switch {
	case !f.blocks(m.flags) || f.flags()&unix.O_ACCMODE == unix.O_WRONLY || t.hasSignalAt(int(int32(a[0]))):
		return pass
	case m.flags&unix.MSG_WAITALL != 0 && f.is(unix.S_IFSOCK) && f.has(unix.POLLIN) && !f.has(unix.POLLRDHUP):
		return t.receiveAll(&f, m)
	case f.has(unix.POLLIN):
		return pass
	}
	// It may still end at once: without any bytes to read, or for a named pipe that has never had a writer.
	if m.size() == 0 || f.is(unix.S_IFIFO) && f.Dev != t.k.files.pipeDevice {
		result := f.withoutWaiting(func() outcome { return t.real() })
		if result != failure(unix.EAGAIN) {
			return result
		}
	}
	return t.await(&f, unix.POLLIN, m.flags)
}

// receiveAll is MSG_WAITALL for a Unix socket.
func (t *thread) receiveAll(f *file, m message) outcome {
	kind, _ := unix.GetsockoptInt(f.fd, unix.SOL_SOCKET, unix.SO_TYPE) // the kernel reports the error to the program
	unread, _ := unix.IoctlGetInt(f.fd, unix.SIOCINQ)
	if kind != unix.SOCK_STREAM || unread >= m.size() {
		return pass
	}
	if m.size() > atomicMax*8 {
		tracee.Fail("%s asks for more with MSG_WAITALL than a Unix socket holds; use containers", t.p.program)
	}
	return t.tryLater()
}

// atomicMax is PIPE_BUF. A pipe or a Unix socket that is writable takes so many bytes without waiting.
const atomicMax = 4096

// output is each call that writes.
func output(t *thread, a args) outcome {
	f := t.file(a[0])
	defer f.close()
	m := t.message(a)
	t.rounds = 0
	switch s := t.k.socketOf(&f); {
	case s != nil && m.offset < 0:
		defer s.Show(f.fd)
		return t.send(s, &f, m)
	case f.is(unix.S_IFSOCK) && t.k.timerfds[f.Ino] != nil:
		return failure(unix.EINVAL)
	case f.is(unix.S_IFREG) && t.number != unix.SYS_SENDTO && t.number != unix.SYS_SENDMSG:
		return t.writeFile(&f, m.offset, m.size(), func(size int) []byte { return t.gather(m.parts, 0, size) })
	case f.is(unix.S_IFSOCK) && m.name.address != 0:
		t.checkTarget(m.name)
		if !f.blocks(m.flags) {
			return pass
		}
	case f.is(unix.S_IFREG) || f.is(unix.S_IFCHR) || m.offset >= 0 || !f.blocks(m.flags):
		return pass
	case t.progress == 0 && m.size() <= atomicMax && f.has(unix.POLLOUT):
		return pass
	}
	// The call could wait in the middle. The program begins it, because it may pass descriptors. The supervisor writes the rest.
	result := f.withoutWaiting(func() outcome {
		if t.progress == 0 {
			return t.real()
		}
		return resultOf(unix.Write(f.fd, t.gather(m.parts, t.progress, min(m.size()-t.progress, 256<<10))))
	})
	if result < 0 && result != failure(unix.EAGAIN) {
		return t.partly(result)
	}
	t.progress += int(max(result, 0))
	switch {
	case result >= 0 && (t.progress == m.size() || !f.is(unix.S_IFIFO) && !f.is(unix.S_IFSOCK)):
		return outcome(t.progress)
	case result < 0 && f.has(unix.POLLOUT): // the queue of another socket is full
		return t.tryLater()
	}
	return t.await(&f, unix.POLLOUT, m.flags)
}

// resultOf turns the result of a call of the supervisor into that for a program.
func resultOf(n int, err error) outcome {
	if number, failed := err.(unix.Errno); failed {
		return failure(number)
	}
	return outcome(n)
}

// sendfile reads and writes in the supervisor. For what it lacks, it returns EINVAL, after which programs do that themselves
// (sendfile(2)).
func sendfile(t *thread, a args) outcome {
	to, from := t.file(a[0]), t.file(a[1])
	defer to.close()
	defer from.close()
	s := t.k.socketOf(&to)
	switch {
	case to.fd < 0 || from.fd < 0:
		return failure(unix.EBADF)
	case s == nil || s.UDP || !from.is(unix.S_IFREG) || from.Dev == t.k.files.procDevice:
		return failure(unix.EINVAL)
	}
	defer s.Show(to.fd)
	offset, err := unix.Seek(from.fd, 0, unix.SEEK_CUR)
	if a[2] != 0 {
		offset = tracee.Get[int64](t, a[2])
	}
	size, refusal := s.Room(int(min(a[3], transferMax)))
	switch {
	case err != nil:
		return resultOf(0, err)
	case refusal == unix.EAGAIN:
		return t.await(&to, unix.POLLOUT, 0)
	case refusal != 0:
		return t.failSend(refusal, 0)
	}
	data := t.k.space(size)
	n, err := unix.Pread(from.fd, data, offset)
	if err != nil {
		return resultOf(0, err)
	}
	s.Send(data[:n], nil)
	if a[2] != 0 {
		tracee.Put(t, a[2], offset+int64(n))
		return outcome(n)
	}
	_, err = unix.Seek(from.fd, int64(n), unix.SEEK_CUR)
	return resultOf(n, err)
}

func (t *thread) fillRandom(m message) outcome {
	data := t.k.space(min(m.size(), 32<<20))
	_, _ = t.k.entropy.Read(data) // never fails
	return outcome(t.scatter(m.parts, 0, data))
}
