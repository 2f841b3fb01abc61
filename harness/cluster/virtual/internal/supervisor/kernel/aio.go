//go:build linux && amd64

package kernel

import (
	"encoding/binary"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// This file has Linux AIO, after io_setup(2), io_submit(2), io_getevents(2) and fs/aio.c. A read or a write happens during io_submit, as
// Linux does it for a file without O_DIRECT. An fsync, and a write that must be durable, end when the disk says so, while the thread goes on.

// aioContext is what io_setup creates.
type aioContext struct {
	slots   int        // for the requests whose events the program has not taken
	running int        // requests that wait for the disk
	events  []aioEvent // the oldest first
}

// iocb is that struct of linux/aio_abi.h.
type iocb struct {
	data          uint64
	key, rwFlags  uint32
	opcode, _     uint16
	fd            descriptor
	buffer        pointer
	size          uint64 // in bytes, or the number of parts
	offset        int64
	reserved      uint64
	flags         uint32
	notifiedEvent descriptor
}

// aioEvent is a struct io_event.
type aioEvent struct {
	data    uint64
	request pointer
	result  outcome
	_       int64
}

// The values of iocb.opcode.
const (
	aioRead      = 0
	aioWrite     = 1
	aioFsync     = 2
	aioFdatasync = 3
	aioPoll      = 5
	aioReadv     = 7
	aioWritev    = 8
)

const (
	aioNotifies = 1     // IOCB_FLAG_RESFD
	aioSlotsMax = 65536 // the default of fs.aio-max-nr
	aioSlotsMin = 127   // Linux rounds a context up to whole pages of events
	aioRingSize = 4096
)

// aioRequest is one that io_submit has accepted.
type aioRequest struct {
	p       *process
	context *aioContext
	event   aioEvent
	eventfd int // a copy, or negative
}

// ioSetup maps a page of zeros, because the id of a context is the address of its ring of events. Libraries such as libaio look at that
// ring, and make the system call if it lacks its magic number.
func ioSetup(t *thread, a args) outcome {
	slots := a[0].Uint()
	idAt := a[1].Pointer()

	switch {
	case tracee.Get[pointer](t, idAt) != 0 || slots == 0:
		return failure(unix.EINVAL)
	case slots > aioSlotsMax:
		return failure(unix.EAGAIN)
	}

	ring := t.instead(unix.SYS_MMAP, 0, aioRingSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS, 0, 0)
	if ring < 0 {
		return ring
	}
	tracee.Put(t, idAt, pointer(ring))

	if t.p.aio == nil {
		t.p.aio = map[pointer]*aioContext{}
	}
	t.p.aio[pointer(ring)] = &aioContext{slots: max(2*int(slots), aioSlotsMin)}
	return 0
}

func (t *thread) aioContext(id argument) *aioContext {
	context := t.p.aio[id.Pointer()]
	if context == nil {
		panic(unix.EINVAL)
	}
	return context
}

// ioDestroy waits for the requests that run, since none can be cancelled.
func ioDestroy(t *thread, a args) outcome {
	id := a[0]

	if t.aioContext(id).running > 0 {
		return t.wait()
	}
	delete(t.p.aio, id.Pointer())
	t.p.wakeAIO()
	return t.instead(unix.SYS_MUNMAP, id, aioRingSize)
}

// ioCancel fails, as it does on Linux for each request to a regular file.
func ioCancel(t *thread, a args) outcome {
	tracee.Get[iocb](t, a[1].Pointer())
	return failure(unix.EINVAL)
}

func ioGetevents(t *thread, a args) outcome {
	context := t.aioContext(a[0])
	least := a[1].Long()
	most := a[2].Long()
	eventsAt := a[3].Pointer()
	d := t.timespec(a[4].Pointer())

	if least < 0 || most < least {
		return failure(unix.EINVAL)
	}
	ready := context.events[:min(int64(len(context.events)), most)]
	isShort := int64(len(ready)) < least
	interrupted := isShort && t.interrupted()
	if isShort && !interrupted && !t.expired(d) {
		return t.wait()
	}

	switch {
	case len(ready) > 0:
		tracee.Put(t, eventsAt, ready...)
		context.events = context.events[len(ready):]
		return outcome(len(ready))
	case interrupted:
		return failure(unix.EINTR)
	}
	return t.inVain(0)
}

// ioSubmit returns the error of a request only if it is the first.
func ioSubmit(t *thread, a args) outcome {
	context := t.aioContext(a[0])
	count := a[1].Long()
	listAt := a[2].Pointer()

	if count < 0 {
		return failure(unix.EINVAL)
	}
	t.rounds = 0
	t.busy = 0

	for int64(t.progress) < count {
		err := faulted(func() outcome { return t.submit(context, tracee.Get[pointer](t, listAt+pointer(8*t.progress))) })
		if err < 0 {
			return t.partly(err)
		}
		t.progress++
	}
	return outcome(t.progress)
}

// faulted returns the error with which a part of a handler panics, such as EFAULT.
func faulted(do func() outcome) (result outcome) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case unix.Errno:
			result = failure(cause)
		default:
			panic(cause)
		}
	}()
	return do()
}

// submit returns zero if it has accepted a request. An error of the transfer itself is in the event.
func (t *thread) submit(context *aioContext, requestAt pointer) outcome {
	cb := tracee.Get[iocb](t, requestAt)
	f := t.file(cb.fd)
	defer f.close()

	switch {
	case cb.reserved != 0:
		return failure(unix.EINVAL)
	case context.running+len(context.events) >= context.slots:
		return failure(unix.EAGAIN)
	case f.fd < 0 || f.flags()&unix.O_PATH != 0:
		return failure(unix.EBADF)
	}
	if err := t.checkRequest(&cb, &f); err < 0 {
		return err
	}
	m := t.messageOf(&cb)
	tracee.Put[uint32](t, requestAt+pointer(unsafe.Offsetof(cb.key)), 0)

	r := &aioRequest{p: t.p, context: context, event: aioEvent{data: cb.data, request: requestAt}, eventfd: -1}
	if cb.flags&aioNotifies != 0 {
		r.eventfd = tracee.Borrow(t.p.pidfd, cb.notifiedEvent)
		if r.eventfd < 0 {
			return failure(unix.EBADF)
		}
		if pathOf(r.eventfd) != "anon_inode:[eventfd]" {
			tracee.Close(r.eventfd)
			return failure(unix.EINVAL)
		}
	}

	context.running++
	t.execute(r, &cb, &f, m)
	return 0
}

func (cb *iocb) reads() bool { return cb.opcode == aioRead || cb.opcode == aioReadv }

func (cb *iocb) syncs() bool { return cb.opcode == aioFsync || cb.opcode == aioFdatasync }

// checkRequest returns zero, or the error for which Linux refuses a request.
func (t *thread) checkRequest(cb *iocb, f *file) outcome {
	const knownFlags = unix.RWF_HIPRI | unix.RWF_DSYNC | unix.RWF_SYNC | unix.RWF_NOWAIT | unix.RWF_APPEND
	mode := f.flags() & unix.O_ACCMODE

	switch {
	case cb.opcode == aioPoll:
		return t.refuse("a poll with Linux AIO", unix.EINVAL)
	case cb.syncs():
		hasArguments := cb.buffer != 0 || cb.size != 0 || cb.offset != 0 || cb.rwFlags != 0
		if hasArguments || !f.is(unix.S_IFREG) && !f.is(unix.S_IFDIR) {
			return failure(unix.EINVAL)
		}
	case !slices.Contains([]uint16{aioRead, aioWrite, aioReadv, aioWritev}, cb.opcode):
		return failure(unix.EINVAL)
	case cb.rwFlags&^knownFlags != 0:
		return failure(unix.EOPNOTSUPP)
	case cb.reads() && mode == unix.O_WRONLY, !cb.reads() && mode == unix.O_RDONLY:
		return failure(unix.EBADF)
	case !f.is(unix.S_IFREG) || f.Dev == t.k.files.procDevice:
		return t.refuse("Linux AIO on something that is no regular file", unix.EINVAL)
	case cb.offset < 0 || int64(cb.size) < 0:
		return failure(unix.EINVAL)
	}
	return 0
}

func (t *thread) messageOf(cb *iocb) message {
	if cb.opcode == aioReadv || cb.opcode == aioWritev {
		return message{parts: t.vector(cb.buffer, uint32(min(cb.size, partsMax+1))), offset: cb.offset}
	}
	return message{parts: []part{{cb.buffer, cb.size}}, offset: cb.offset}
}

// execute passes a write to the lab's disk like that of any other call.
func (t *thread) execute(r *aioRequest, cb *iocb, f *file, m message) {
	k := t.k
	switch {
	case cb.reads():
		r.complete(faulted(func() outcome { return t.readAt(f, m) }))
		return
	case cb.syncs():
		k.completeAfterSync(r, k.callOn(f, protocol.FileCall{Kind: protocol.Sync, IsFull: cb.opcode == aioFsync}), 0)
		return
	}

	flags := f.flags()
	c := k.callOn(f, protocol.FileCall{Kind: protocol.Write, Offset: m.offset})
	if flags&unix.O_APPEND != 0 || cb.rwFlags&unix.RWF_APPEND != 0 {
		c.Offset = f.Size
	}
	k.touch(&f.Stat_t)
	written := faulted(func() outcome { return k.record(c, t.gather(m.parts, 0, m.size()), flags) })

	mustBeDurable := flags&unix.O_DSYNC != 0 || cb.rwFlags&(unix.RWF_DSYNC|unix.RWF_SYNC) != 0
	if written <= 0 || !mustBeDurable {
		r.complete(written)
		return
	}
	c.Kind = protocol.Sync
	c.IsFull = flags&unix.O_SYNC == unix.O_SYNC || cb.rwFlags&unix.RWF_SYNC != 0
	c.Size = int64(written)
	k.completeAfterSync(r, c, written)
}

// readAt opens the file again, because the buffer of the supervisor is not aligned for O_DIRECT.
func (t *thread) readAt(f *file, m message) outcome {
	plain, err := unix.Open(ownPath(f.fd), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	tracee.Check("open a file for a read", err)
	defer tracee.Close(plain)

	data := t.k.space(int(min(int64(m.size()), max(0, f.Size-m.offset))))
	n, err := unix.Pread(plain, data, m.offset)
	if err != nil {
		return resultOf(0, err)
	}
	return outcome(t.scatter(m.parts, 0, data[:n]))
}

// completeAfterSync gives a request its result, or else the error of the fsync.
func (k *kernel) completeAfterSync(r *aioRequest, c protocol.FileCall, result outcome) {
	end := func(err unix.Errno) {
		if err != 0 {
			result = failure(err)
		}
		r.complete(result)
	}

	id, err := k.startSync(c)
	if id == 0 {
		end(err)
		return
	}
	k.files.afterSync[id] = end
}

func (r *aioRequest) complete(result outcome) {
	r.event.result = result
	r.context.running--
	r.context.events = append(r.context.events, r.event)
	r.p.wakeAIO()

	if r.eventfd >= 0 {
		f := file{fd: r.eventfd}
		defer f.close()
		if f.has(unix.POLLOUT) { // otherwise its counter is at the maximum, and the write would wait
			_, err := unix.Write(f.fd, binary.NativeEndian.AppendUint64(nil, 1))
			tracee.Check("notify an eventfd", err)
		}
	}
}

// wakeAIO lets the threads that wait at a context look at it again.
func (p *process) wakeAIO() {
	for _, t := range p.threads {
		if t.inCall && (t.number == unix.SYS_IO_GETEVENTS || t.number == unix.SYS_IO_DESTROY) {
			t.wake()
		}
	}
}
