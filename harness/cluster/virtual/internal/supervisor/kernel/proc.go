//go:build linux && amd64

package kernel

import (
	"fmt"
	"path"
	"strings"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/procfs"
	"raftlab/harness/cluster/virtual/internal/supervisor/sandbox"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
	"raftlab/harness/cluster/virtual/internal/supervisor/vdso"
)

// This file shows programs the /proc that package procfs describes. No mount can remove a file from the real one, so the supervisor looks at
// each path that a program opens or asks about.

// isFreeLookup reports whether the thread has stopped only because its call might have named a missing file, and it does not. Such a stop
// takes no virtual time, and is no place to switch threads.
func (t *thread) isFreeLookup(status unix.WaitStatus) bool {
	if tracee.Event(status) != unix.PTRACE_EVENT_SECCOMP {
		return false
	}
	t.Load()
	number := t.Regs.Orig_rax
	a := t.Args()

	var onlyReads bool
	switch number {
	case unix.SYS_OPEN:
		onlyReads = argsOfOpen(a).flags&changingFlags == 0
	case unix.SYS_OPENAT:
		onlyReads = argsOfOpenat(a).flags&changingFlags == 0
	case unix.SYS_ACCESS, unix.SYS_FACCESSAT, unix.SYS_FACCESSAT2:
		onlyReads = true
	}
	return onlyReads && t.missingFile(number, a) == ""
}

// missingFile returns the procfs.Name of the file that a call looks for, if only the real /proc has it.
func (t *thread) missingFile(number uint64, a args) (name string) {
	var sought location
	switch number {
	case unix.SYS_OPEN, unix.SYS_ACCESS, unix.SYS_STAT, unix.SYS_LSTAT:
		sought = location{currentDir, a[0].Pointer()}
	case unix.SYS_OPENAT, unix.SYS_FACCESSAT, unix.SYS_FACCESSAT2, unix.SYS_NEWFSTATAT:
		sought = location{a[0].FD(), a[1].Pointer()}
	default:
		return ""
	}

	defer func() {
		cause := recover()
		if _, badArgument := cause.(unix.Errno); cause != nil && !badArgument { // the call itself reports a bad argument
			panic(cause)
		}
	}()

	given := t.Text(sought.path)
	if given == "" { // the call is about a descriptor
		return ""
	}
	below, inProc := strings.CutPrefix(path.Clean(t.absolute(sought.dir, given)), "/proc/")
	if !inProc {
		return ""
	}

	// The supervisor has no id in the service, so it cannot follow the links to a process.
	switch first, rest, _ := strings.Cut(below, "/"); first {
	case "self":
		below = fmt.Sprintf("%d/%s", t.p.id, rest)
	case "thread-self":
		below = fmt.Sprintf("%d/task/%d/%s", t.p.id, t.id, rest)
	case "net":
		below = fmt.Sprintf("%d/net/%s", t.p.id, rest)
	}

	name = procfs.Name(below)
	if !procfs.IsMissing(name) {
		return ""
	}
	s, err := t.k.lstat("/proc/" + below)
	if err != nil || s.Mode&unix.S_IFMT != unix.S_IFREG || s.Dev != t.k.files.procDevice {
		return ""
	}
	return name
}

func (t *thread) refuseFile(name string) outcome {
	return t.refuse("the file /proc/"+name, unix.ENOENT)
}

// listProc is getdents in a directory of /proc, whose order repeats.
func (t *thread) listProc(dir *file, listAt pointer) outcome {
	for {
		result := t.real()
		if result <= 0 {
			return result
		}

		var list []byte
		for _, e := range entriesIn(tracee.GetAll[byte](t, listAt, int(result))) {
			missing := e.raw[typeAt] == unix.DT_REG && procfs.IsMissing(procfs.Name(pathOf(dir.fd)+"/"+e.name))
			if !missing {
				list = append(list, e.raw...)
			}
		}

		if len(list) > 0 { // an empty list would mean the end
			t.Write(listAt, append(list, make([]byte, int(result)-len(list))...))
			return outcome(len(list))
		}
	}
}

func (t *thread) readProc(f *file, m message) outcome {
	k := t.k
	name := procfs.Name(pathOf(f.fd))
	switch {
	case procfs.IsSteady(name):
		return pass
	case procfs.IsLabel(name):
		return failure(unix.EINVAL)
	case strings.HasSuffix(name, deleted): // its process has ended
		return failure(unix.ESRCH)
	case procfs.IsMissing(name): // the program has come through a symbolic link of its own
		return t.refuseFile(name)
	}

	view := procfs.View{
		Cores: sandbox.Cores, Uptime: k.now - k.spec.Boot, Boot: k.spec.Boot + k.skew, BootID: k.bootID, Random: k.randomID,
		UID: t.ids[ofUser].effective, GID: t.ids[ofGroup].effective, Groups: t.groups, Mounts: k.spec.Mounts, Library: vdso.Address,
		Sockets: func(udp bool) string { return k.network.Table(udp, t.ids[ofUser].effective) },
		Real: func() string {
			text, _ := tracee.ReadFile(ownPath(f.fd)) // the file of a process that has ended is empty
			return string(text)
		},
	}
	text := view.Text(name)

	at, err := unix.Seek(f.fd, 0, unix.SEEK_CUR)
	if err != nil {
		return resultOf(0, err)
	}
	n := t.scatter(m.parts, 0, []byte(text[min(int(at), len(text)):]))
	_, err = unix.Seek(f.fd, at+int64(n), unix.SEEK_SET)
	return resultOf(n, err)
}
