//go:build linux && amd64

package kernel

import (
	"bytes"
	"slices"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// This file is about Unix sockets, which are real.

// unixPath returns the path in a struct sockaddr_un, or an empty string. Abstract names belong to the network of the service.
func (t *thread) unixPath(name part) string {
	raw := tracee.GetAll[byte](t, name.address, int(min(uint32(name.size), unix.SizeofSockaddrUnix)))
	if len(raw) < 2 || raw[0] != unix.AF_UNIX {
		return ""
	}

	path, _, _ := bytes.Cut(raw[2:], []byte{0})
	return string(path)
}

// checkTarget fails the call if an address leads to a socket that no program of the service has made. A read-only mount does not
// protect it.
func (t *thread) checkTarget(name part) {
	path := t.unixPath(name)
	if path == "" {
		return
	}
	s, err := t.statPath(currentDir, path)
	if err != nil { // the kernel might find more, through the links of /proc
		panic(resultOf(0, err))
	}

	// What lies in the layer or in a volume of its own was left by an earlier process, and the kernel refuses it.
	isUnknownSocket := s.Mode&unix.S_IFMT == unix.S_IFSOCK && !t.k.files.bound[inodeOf(&s)]
	if isUnknownSocket && !t.k.isOwn(t.resolve(currentDir, path, true)) {
		panic(t.refuse("a Unix socket of another service or of the real machine", unix.ECONNREFUSED))
	}
}

func (t *thread) bindUnix(name part) outcome {
	path := t.unixPath(name)
	if path == "" {
		return pass
	}

	result := t.real()
	if s, err := t.statPath(currentDir, path); result == 0 && err == nil {
		t.k.files.bound[inodeOf(&s)] = true
		t.k.changed(protocol.FileCall{Kind: protocol.Special, Path: t.resolve(currentDir, path, false), FD: -1})
	}
	return result
}

func (t *thread) connectUnix(f *file, name part) outcome {
	t.checkTarget(name)
	if !f.blocks(0) {
		return pass
	}

	result := f.withoutWaiting(func() outcome { return t.real() })
	if result == failure(unix.EAGAIN) { // the backlog is full
		return t.tryLater()
	}
	return result
}

func (t *thread) acceptUnix(f *file) outcome {
	listens, _ := unix.GetsockoptInt(f.fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN) // the kernel reports the error to the program
	if listens == 0 || f.has(unix.POLLIN) {
		return pass
	}
	return t.await(f, unix.POLLIN, 0)
}

// peerCredentials is SO_PEERCRED, with the pretended user of the peer.
func (t *thread) peerCredentials(value sizedResult) outcome {
	result := t.real()
	if result != 0 || tracee.Get[uint32](t, value.sizeAt) < unix.SizeofUcred {
		return result
	}

	peer := tracee.Get[unix.Ucred](t, value.address)
	owner := t
	if i := slices.IndexFunc(t.k.processes, func(p *process) bool { return p.id == int(peer.Pid) }); i >= 0 {
		owner = t.k.processes[i].threads[0]
	}

	peer.Uid = owner.ids[ofUser].effective
	peer.Gid = owner.ids[ofGroup].effective
	tracee.Put(t, value.address, peer)
	return 0
}
