package labguest

import (
	"syscall"
	"unsafe"
)

// This file reduces the calls that send and receive to one form, which is that of sendmsg and recvmsg.

// transfer answers these calls.
func (s *socket) transfer(c *request) (uintptr, errno) {
	switch c.Trap {
	case syscall.SYS_READ, syscall.SYS_READV:
		n, _, err := s.receive(vectorOf(c), 0, nil, nil)
		return n, err
	case syscall.SYS_RECVFROM:
		n, _, err := s.receive(vectorOf(c), c.Arg(3), c.Pointer(4), (*uint32)(c.Pointer(5)))
		return n, err
	case syscall.SYS_RECVMSG:
		return s.receiveMessage((*syscall.Msghdr)(c.Pointer(1)), c.Arg(2))
	case syscall.SYS_RECVMMSG:
		return eachMessage(c, s.receiveMessage)
	case syscall.SYS_WRITE, syscall.SYS_WRITEV:
		return s.send(vectorOf(c), 0, nil)
	case syscall.SYS_SENDTO:
		return s.send(vectorOf(c), c.Arg(3), c.Pointer(4))
	case syscall.SYS_SENDMSG:
		return s.sendMessage((*syscall.Msghdr)(c.Pointer(1)), c.Arg(2))
	case sysSendmmsg:
		return eachMessage(c, s.sendMessage)
	}
	return refuseCall(c)
}

// eachMessage returns the number of messages for which do has succeeded, or the error of the first.
func eachMessage(c *request, do func(*syscall.Msghdr, uintptr) (uintptr, errno)) (uintptr, errno) {
	type message struct { // struct mmsghdr
		header syscall.Msghdr
		size   uint32
	}
	all := unsafe.Slice((*message)(c.Pointer(1)), c.Arg(2))
	for i := range all {
		n, err := do(&all[i].header, c.Arg(3)&^syscall.MSG_WAITFORONE)
		if err != 0 {
			return uintptr(i), either(i == 0, err, 0)
		}
		all[i].size = uint32(n)
	}
	return uintptr(len(all)), 0
}

func (s *socket) receiveMessage(h *syscall.Msghdr, flags uintptr) (uintptr, errno) {
	n, truncated, err := s.receive(unsafe.Slice(h.Iov, h.Iovlen), flags, unsafe.Pointer(h.Name), &h.Namelen)
	if err == 0 {
		h.Controllen, h.Flags = 0, either[int32](truncated, syscall.MSG_TRUNC, 0)
	}
	return n, err
}

func (s *socket) sendMessage(h *syscall.Msghdr, flags uintptr) (uintptr, errno) {
	if h.Controllen > 0 {
		ignore("a control message")
	}
	return s.send(unsafe.Slice(h.Iov, h.Iovlen), flags, unsafe.Pointer(h.Name))
}

// idleFlags change nothing for a socket that never blocks, has no control messages, and raises no signal.
const idleFlags = syscall.MSG_DONTWAIT | syscall.MSG_WAITALL | syscall.MSG_CMSG_CLOEXEC | syscall.MSG_NOSIGNAL

func (s *socket) receive(v vector, flags uintptr, from unsafe.Pointer, size *uint32) (n uintptr, truncated bool, err errno) {
	known := uintptr(idleFlags | syscall.MSG_PEEK | either(s.udp, syscall.MSG_TRUNC, 0))
	switch {
	case flags&^known != 0:
		_, err = refuseValue("a receive with the flag", flags&^known, syscall.EOPNOTSUPP)
	case s.udp:
		return s.receiveDatagram(v, flags, from, size)
	default:
		n, err = s.read(v, flags&syscall.MSG_PEEK != 0)
		if size != nil {
			*size = 0
		}
	}
	return n, false, err
}

func (s *socket) send(v vector, flags uintptr, to unsafe.Pointer) (uintptr, errno) {
	switch {
	case flags&^idleFlags != 0:
		return refuseValue("a send with the flag", flags&^idleFlags, syscall.EOPNOTSUPP)
	case s.udp:
		return s.sendDatagram(v.gather(), to)
	}
	return s.write(v.gather())
}
