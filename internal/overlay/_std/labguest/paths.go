package labguest

import (
	"internal/strconv"
	"path"
	"strings"
	"syscall"
	"unsafe"

	"labguest/wire"
)

// The program sees a real directory as the root of its machine, which it cannot leave. The directory is the page cache: it answers reads,
// mappings and locks. The lab learns each change, knows which are durable, and fills the directory anew for each process.
var root, workDir, executable string

const (
	atWorkDir  = -100
	openNoName = 0x400000 // part of O_TMPFILE
)

func textAt(p unsafe.Pointer) string {
	n := 0
	for p != nil && *(*byte)(unsafe.Add(p, n)) != 0 {
		n++
	}
	return string(unsafe.Slice((*byte)(p), n))
}

// realPath returns a path of the real machine, with a NUL at its end.
func realPath(name string) unsafe.Pointer {
	return unsafe.Pointer(unsafe.StringData(root + name + "\x00"))
}

// locate changes the path in argument i to the real one, and returns it as the program sees it. With `at`, the argument before is a directory.
func locate(c *request, i int, at bool) string {
	name := textAt(c.Pointer(i))
	switch {
	case name == "": // the kernel uses the descriptor, or reports the mistake
		return ""
	case path.IsAbs(name):
	case at && int32(c.Arg(i-1)) != atWorkDir:
		name = pathOf(int(c.Arg(i-1))) + "/" + name
	default:
		name = workDir + "/" + name
	}
	name = path.Clean(name)
	c.SetPointer(i, realPath(name))
	return name
}

// pathOf asks the kernel, because a directory can be renamed while it is open.
func pathOf(fd int) string {
	var b [4096]byte
	link := "/proc/self/fd/" + strconv.Itoa(fd) + "\x00"
	n, err := syscall.LabReal(syscall.SYS_READLINK, uintptr(unsafe.Pointer(unsafe.StringData(link))), uintptr(unsafe.Pointer(&b)), uintptr(len(b)), 0, 0, 0)
	if err != 0 {
		return "/(no such descriptor)"
	}
	return "/" + strings.TrimPrefix(string(b[:n]), root)
}

// pathCall executes the calls that take a path.
func pathCall(c *request) (result uintptr, err errno, known bool) {
	switch c.Trap {
	case syscall.SYS_OPENAT:
		result, err = open(c)
	case syscall.SYS_MKDIRAT:
		name := locate(c, 1, true)
		if result, err = change(c, wire.Mkdir, name); err == 0 {
			forget(name)
		}
	case syscall.SYS_UNLINKAT:
		result, err = change(c, wire.Remove, locate(c, 1, true))
	case syscall.SYS_RENAMEAT:
		result, err = change(c, wire.Rename, locate(c, 1, true)+"\x00"+locate(c, 3, true))
	case sysRenameat2:
		const noReplace = 1
		if err = syscall.EINVAL; c.Arg(4)&^noReplace == 0 {
			result, err = change(c, wire.Rename, locate(c, 1, true)+"\x00"+locate(c, 3, true))
		}
	case syscall.SYS_LINKAT:
		result, err = change(c, wire.Link, locate(c, 1, true)+"\x00"+locate(c, 3, true))
	case syscall.SYS_TRUNCATE:
		err = truncate(locate(c, 0, false), int64(c.Arg(1)))
	case syscall.SYS_NEWFSTATAT:
		locate(c, 1, true)
		result, err = stat(c, 2)
	case sysStatx:
		locate(c, 1, true)
		result, err = statx(c)
	case syscall.SYS_STATFS:
		locate(c, 0, false)
		result, err = statfs(c)
	case syscall.SYS_READLINKAT:
		if locate(c, 1, true) == "/proc/self/exe" {
			return uintptr(copy(bytesOf(c, 2), executable)), 0, true
		}
		result, err = c.Do()
	case syscall.SYS_FACCESSAT, sysFaccessat2, syscall.SYS_FCHMODAT, sysFchmodat2, syscall.SYS_FCHOWNAT, syscall.SYS_UTIMENSAT:
		locate(c, 1, true)
		result, err = c.Do()
	case syscall.SYS_CHDIR:
		name := locate(c, 0, false)
		if result, err = c.Do(); err == 0 {
			workDir = name
		}
	case syscall.SYS_GETCWD:
		result = uintptr(copy(bytesOf(c, 0), workDir+"\x00"))
	default:
		return 0, 0, false
	}
	return result, err, true
}

// change executes a call that changes names, and tells the lab if it has succeeded.
func change(c *request, op wire.Op, names string) (uintptr, errno) {
	result, err := c.Do()
	if err == 0 {
		tell(wire.Message{Op: op, Data: []byte(names)})
	}
	return result, err
}

func open(c *request) (uintptr, errno) {
	name, flags := locate(c, 1, true), c.Arg(2)
	f := &file{flags: flags}
	switch name {
	case "/dev/null":
		f.kind = null
	case "/dev/stdout":
		f.kind, f.stream = output, 1
	case "/dev/stderr":
		f.kind, f.stream = output, 2
	case "/dev/urandom", "/dev/random":
		f.kind = random
	}
	if flags&openNoName != 0 {
		return 0, syscall.EOPNOTSUPP
	}
	m := wire.Message{Op: wire.Open, Data: []byte(name)}
	if f.kind != stored {
		c.SetPointer(1, unsafe.Pointer(unsafe.StringData("/dev/null\x00")))
	} else if flags&syscall.O_CREAT != 0 {
		if _, missing := syscall.LabReal(syscall.SYS_ACCESS, uintptr(realPath(name)), 0, 0, 0, 0, 0); missing != 0 {
			m.A = 1
		}
	}
	c.Set(2, flags&^(syscall.O_SYNC|syscall.O_DIRECT)) // the real disk need not store anything
	fd, err := c.Do()
	if err != 0 {
		return 0, err
	}
	f.fd, m.ID = int(fd), int(fd)
	if files[f.fd] = f; f.kind != stored {
		return fd, 0
	}
	if tell(m); m.A == 1 {
		forget(name)
	} else if flags&syscall.O_TRUNC != 0 {
		tell(wire.Message{Op: wire.Truncate, ID: f.fd})
	}
	return fd, 0
}

func truncate(name string, size int64) errno {
	fd, err := syscall.Open(name, syscall.O_WRONLY, 0)
	if err == nil {
		err = syscall.Ftruncate(fd, size)
		syscall.Close(fd)
	}
	number, _ := err.(errno)
	return number
}
