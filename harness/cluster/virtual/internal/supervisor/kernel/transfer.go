//go:build linux && amd64

package kernel

import (
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// file is a copy of a descriptor of a program. If the program has no such descriptor, fd is negative, and the kernel will tell it.
type file struct {
	fd int
	unix.Stat_t
}

func (t *thread) file(fd descriptor) (f file) {
	f.fd = tracee.Borrow(t.p.pidfd, fd)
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
func (f *file) blocks(flags uint32) bool {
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
func (t *thread) await(f *file, event int16, flags uint32) outcome {
	if !f.blocks(flags) {
		return t.partly(failure(unix.EAGAIN))
	}

	d := t.k.timeoutOf(f, event)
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

// timeoutOf returns how long a call waits for an event of the file. Only a socket can have a limit.
func (k *kernel) timeoutOf(f *file, event int16) timeout {
	option := unix.SO_RCVTIMEO
	if event == unix.POLLOUT {
		option = unix.SO_SNDTIMEO
	}

	var length int64
	if s := k.socketOf(f); s != nil {
		length = s.Timeout(option)
	} else if f.is(unix.S_IFSOCK) {
		v, err := unix.GetsockoptTimeval(f.fd, unix.SOL_SOCKET, option)
		tracee.Check("read the timeout of a socket", err)
		length = v.Nano()
	}

	if length <= 0 {
		return forever
	}
	return timeout{length: length}
}

// partly returns the bytes that the call has transferred, or else the result.
func (t *thread) partly(result outcome) outcome {
	if t.progress > 0 {
		return outcome(t.progress)
	}
	return result
}

// part is a struct iovec.
type part struct {
	address pointer
	size    uint64
}

// message is the common form of the calls that read and write.
type message struct {
	parts  []part
	offset int64 // of a write in a file

	needsSocket bool // the call is one for sockets, which have the following fields
	flags       uint32
	to          part        // the address of the receiver
	from        sizedResult // the place for that of the sender
	header      pointer     // to a struct msghdr, or zero
}

// presentOffset is the offset of a call that has no argument for it.
const presentOffset = -1

// transferMax is MAX_RW_COUNT.
const transferMax = 0x7ffff000

func (m message) size() int {
	var sum uint64
	for _, p := range m.parts {
		sum += min(p.size, transferMax)
	}
	return int(min(sum, transferMax))
}

// partsMax is UIO_MAXIOV.
const partsMax = 1024

func (t *thread) vector(address pointer, count uint32) []part {
	if count > partsMax {
		panic(unix.EINVAL)
	}
	return tracee.GetAll[part](t, address, int(count))
}

// msghdr is that struct.
type msghdr struct {
	name           pointer
	nameSize, _    uint32
	parts          pointer
	count          uint64
	_, controlSize uint64 // the first is msg_control
	_, _           uint32 // the first is msg_flags
}

// messageAt reads a struct msghdr.
func (t *thread) messageAt(header pointer, flags uint32) message {
	h := tracee.Get[msghdr](t, header)
	return message{
		parts:       t.vector(h.parts, uint32(h.count)),
		offset:      presentOffset,
		needsSocket: true,
		flags:       flags,
		to:          part{h.name, uint64(h.nameSize)},
		from:        sizedResult{h.name, header + pointer(unsafe.Offsetof(h.nameSize))},
		header:      header,
	}
}

// copyParts calls do for the pieces of data, which lies in the parts after so many bytes.
func copyParts(parts []part, skip int, data []byte, do func(address pointer, piece []byte)) (n int) {
	for _, p := range parts {
		skipped := min(uint64(skip), p.size)
		size := int(min(p.size-skipped, uint64(len(data)-n)))
		do(p.address+pointer(skipped), data[n:n+size])

		skip -= int(skipped)
		n += size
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

func read(t *thread, a args) outcome {
	fd := a[0].FD()
	buffer := part{a[1].Pointer(), a[2].Ulong()}

	return t.input(fd, func() message { return message{parts: []part{buffer}} })
}

func readv(t *thread, a args) outcome {
	fd := a[0].FD()
	vectorAt := a[1].Pointer()
	count := a[2].Uint()

	return t.input(fd, func() message { return message{parts: t.vector(vectorAt, count)} })
}

func recvfrom(t *thread, a args) outcome {
	fd := a[0].FD()
	buffer := part{a[1].Pointer(), a[2].Ulong()}
	flags := a[3].Uint()
	from := sizedResult{a[4].Pointer(), a[5].Pointer()}

	return t.input(fd, func() message { return message{parts: []part{buffer}, needsSocket: true, flags: flags, from: from} })
}

func recvmsg(t *thread, a args) outcome {
	fd := a[0].FD()
	header := a[1].Pointer()
	flags := a[2].Uint()

	return t.input(fd, func() message { return t.messageAt(header, flags) })
}

// input is each call that reads from the present offset. It does not decode the message for a file that the kernel can read at once.
func (t *thread) input(fd descriptor, decode func() message) outcome {
	f := t.file(fd)
	defer f.close()

	switch s := t.k.socketOf(&f); {
	case s != nil:
		defer s.Show(f.fd)
		return t.receive(s, &f, decode())

	case t.k.isTimerfd(&f):
		return t.readTimer(&f, decode())

	case f.is(unix.S_IFCHR) && slices.Contains(randomDevices[:], f.Rdev):
		return t.fillRandom(decode())

	case f.is(unix.S_IFREG) && f.Dev == t.k.files.procDevice:
		return t.readProc(&f, decode())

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
	return t.readWhenReady(fd, &f, decode())
}

// readWhenReady holds the read of a real pipe, Unix socket, eventfd or the like until the kernel would not wait in it.
func (t *thread) readWhenReady(fd descriptor, f *file, m message) outcome {
	mayWait := f.blocks(m.flags) && f.flags()&unix.O_ACCMODE != unix.O_WRONLY
	wantsAll := m.flags&unix.MSG_WAITALL != 0 && f.is(unix.S_IFSOCK)
	switch {
	case !mayWait || t.hasSignalAt(fd):
		return pass
	case wantsAll && f.has(unix.POLLIN) && !f.has(unix.POLLRDHUP):
		return t.receiveAll(f, m)
	case f.has(unix.POLLIN):
		return pass
	}

	// It may still end at once: without any bytes to read, or for a named pipe that has never had a writer.
	isNamedPipe := f.is(unix.S_IFIFO) && f.Dev != t.k.files.pipeDevice
	if m.size() == 0 || isNamedPipe {
		result := f.withoutWaiting(func() outcome { return t.real() })
		if result != failure(unix.EAGAIN) {
			return result
		}
	}
	return t.await(f, unix.POLLIN, m.flags)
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

func write(t *thread, a args) outcome {
	fd := a[0].FD()
	buffer := part{a[1].Pointer(), a[2].Ulong()}

	return t.output(fd, message{parts: []part{buffer}, offset: presentOffset})
}

func writev(t *thread, a args) outcome {
	fd := a[0].FD()
	vectorAt := a[1].Pointer()
	count := a[2].Uint()

	return t.output(fd, message{parts: t.vector(vectorAt, count), offset: presentOffset})
}

func pwrite(t *thread, a args) outcome {
	fd := a[0].FD()
	buffer := part{a[1].Pointer(), a[2].Ulong()}
	offset := a[3].Long()

	if offset < 0 {
		return failure(unix.EINVAL)
	}
	return t.output(fd, message{parts: []part{buffer}, offset: offset})
}

func pwritev(t *thread, a args) outcome {
	fd := a[0].FD()
	vectorAt := a[1].Pointer()
	count := a[2].Uint()
	offset := a[3].Long()

	parts := t.vector(vectorAt, count)
	if offset < 0 {
		return failure(unix.EINVAL)
	}
	return t.output(fd, message{parts: parts, offset: offset})
}

func sendto(t *thread, a args) outcome {
	fd := a[0].FD()
	buffer := part{a[1].Pointer(), a[2].Ulong()}
	flags := a[3].Uint()
	to := part{a[4].Pointer(), a[5].Ulong()}

	return t.output(fd, message{parts: []part{buffer}, offset: presentOffset, needsSocket: true, flags: flags, to: to})
}

func sendmsg(t *thread, a args) outcome {
	fd := a[0].FD()
	header := a[1].Pointer()
	flags := a[2].Uint()

	return t.output(fd, t.messageAt(header, flags))
}

// output is each call that writes.
func (t *thread) output(fd descriptor, m message) outcome {
	f := t.file(fd)
	defer f.close()
	t.rounds = 0

	switch s := t.k.socketOf(&f); {
	case s != nil && m.offset == presentOffset:
		defer s.Show(f.fd)
		return t.send(s, &f, m)

	case t.k.isTimerfd(&f):
		return failure(unix.EINVAL)

	case f.is(unix.S_IFREG) && !m.needsSocket:
		return t.writeFile(&f, m.offset, m.size(), func(size int) []byte { return t.gather(m.parts, 0, size) })

	case f.is(unix.S_IFSOCK) && m.to.address != 0:
		t.checkTarget(m.to)
		if !f.blocks(m.flags) {
			return pass
		}

	case f.is(unix.S_IFREG), f.is(unix.S_IFCHR), m.offset != presentOffset, !f.blocks(m.flags):
		return pass

	case t.progress == 0 && m.size() <= atomicMax && f.has(unix.POLLOUT):
		return pass
	}
	return t.writeInSteps(&f, m)
}

// writeInSteps is a write that could wait in the middle. The program begins it, because it may pass descriptors. The supervisor writes the
// rest.
func (t *thread) writeInSteps(f *file, m message) outcome {
	const stepMax = 256 << 10
	result := f.withoutWaiting(func() outcome {
		if t.progress == 0 {
			return t.real()
		}
		data := t.gather(m.parts, t.progress, min(m.size()-t.progress, stepMax))
		return resultOf(unix.Write(f.fd, data))
	})
	if result < 0 && result != failure(unix.EAGAIN) {
		return t.partly(result)
	}
	t.progress += int(max(result, 0))

	isStream := f.is(unix.S_IFIFO) || f.is(unix.S_IFSOCK)
	isComplete := t.progress == m.size() || !isStream
	switch {
	case result >= 0 && isComplete:
		return outcome(t.progress)
	case result < 0 && f.has(unix.POLLOUT): // the queue of another socket is full
		return t.tryLater()
	}
	return t.await(f, unix.POLLOUT, m.flags)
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
	toFD := a[0].FD()
	fromFD := a[1].FD()
	offsetAt := a[2].Pointer()
	count := a[3].Ulong()

	to := t.file(toFD)
	defer to.close()
	from := t.file(fromFD)
	defer from.close()

	s := t.k.socketOf(&to)
	toTCP := s != nil && !s.UDP
	fromPlainFile := from.is(unix.S_IFREG) && from.Dev != t.k.files.procDevice
	switch {
	case to.fd < 0 || from.fd < 0:
		return failure(unix.EBADF)
	case !toTCP || !fromPlainFile:
		return failure(unix.EINVAL)
	}
	defer s.Show(to.fd)

	offset, err := unix.Seek(from.fd, 0, unix.SEEK_CUR)
	if offsetAt != 0 {
		offset = tracee.Get[int64](t, offsetAt)
	}
	size, refusal := s.Room(int(min(count, transferMax)))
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

	if offsetAt != 0 {
		tracee.Put(t, offsetAt, offset+int64(n))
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
