package labguest

import (
	"internal/strconv"
	"math"
	"path"
	"strings"
	"syscall"
	"unsafe"

	"labguest/wire"
)

// The program sees a real directory as the root of its machine, which it cannot leave. The directory is the page cache: it answers reads,
// mappings and locks. The lab learns each change, knows which are durable, and fills the directory anew for each process.
var root, executable, assertions string

const (
	atWorkDir  = -100
	openPath   = 0x200000 // O_PATH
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
		name = pathOf("fd/"+strconv.Itoa(int(c.Arg(i-1)))) + "/" + name
	default:
		name = pathOf("cwd") + "/" + name
	}
	c.SetPointer(i, realPath(belowRoot(name)))
	return path.Clean(name)
}

// belowRoot removes each ".." that would leave the root. The kernel resolves the rest, so that "missing/.." and "file/" fail. There are no
// symbolic links that could lead elsewhere.
func belowRoot(name string) string {
	if !strings.Contains(name, "..") {
		return name
	}
	parts, depth := strings.Split(name, "/"), 0
	for i, part := range parts {
		switch {
		case part == ".." && depth == 0:
			parts[i] = "."
		case part == "..":
			depth--
		case part != "" && part != ".":
			depth++
		}
	}
	return strings.Join(parts, "/")
}

// pathOf returns the directory of a link below /proc/self. It asks the kernel, because a directory can be renamed while it is open.
func pathOf(link string) string {
	var b [4096]byte
	real := unsafe.Pointer(unsafe.StringData("/proc/self/" + link + "\x00"))
	n, err := syscall.LabReal(syscall.SYS_READLINK, uintptr(real), uintptr(unsafe.Pointer(&b)), uintptr(len(b)), 0, 0, 0)
	if err != 0 {
		return "/(no such descriptor)"
	}
	return path.Join("/", strings.TrimPrefix(string(b[:n]), root))
}

// look is locate for a call that changes nothing by the name. It also returns what kind of file has the name.
func look(c *request, i int) (string, file) {
	given := textAt(c.Pointer(i))
	name, f := locate(c, i, true), file{}
	if given == assertions { // which may be relative
		name = given
	}
	switch name {
	case "":
	case "/dev/null":
		f.kind = null
	case "/dev/zero":
		f.kind = zeros
	case "/dev/urandom", "/dev/random":
		f.kind = random
	case "/dev/stdin":
		f.kind = input
	case "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1":
		f.kind, f.stream = output, 1
	case "/dev/stderr", "/dev/fd/2", "/proc/self/fd/2":
		f.kind, f.stream = output, 2
	case assertions:
		f.kind, f.stream = output, wire.Assertions
	}
	if f.kind != stored {
		c.SetPointer(i, unsafe.Pointer(unsafe.StringData("/dev/null\x00")))
	}
	return name, f
}

// pathCall executes the calls that take a path.
func pathCall(c *request) (result uintptr, err errno, known bool) {
	name := ""
	switch c.Trap {
	case syscall.SYS_OPENAT:
		var f file
		name, f = look(c, 1)
		result, err = open(c, name, &f)
	case syscall.SYS_MKDIRAT, syscall.SYS_UNLINKAT, syscall.SYS_RENAMEAT, sysRenameat2, syscall.SYS_LINKAT:
		result, err = change(c)
	case syscall.SYS_TRUNCATE:
		err = truncate(textAt(c.Pointer(0)), int64(c.Arg(1)))
	case syscall.SYS_NEWFSTATAT:
		name, _ = look(c, 1)
		result, err = stat(c, 2)
	case sysStatx:
		name, _ = look(c, 1)
		result, err = statx(c)
	case syscall.SYS_STATFS:
		name = locate(c, 0, false)
		result, err = statfs(c)
	case syscall.SYS_READLINKAT, syscall.SYS_FACCESSAT, sysFaccessat2:
		name, _ = look(c, 1)
		if name == "/proc/self/exe" && c.Trap == syscall.SYS_READLINKAT {
			return uintptr(copy(bytesOf(c, 2), executable)), 0, true
		}
		result, err = c.Do()
	case syscall.SYS_FCHMODAT, sysFchmodat2:
		name = locate(c, 1, true)
		if name == "" {
			return 0, syscall.ENOENT, true
		}
		result, err = chmod(c, inodeAt(name), wire.Message{A: int64(c.Arg(2)), Data: []byte(name)})
	case syscall.SYS_FCHOWNAT:
		user, group := c.Arg(2), c.Arg(3)
		name = locate(c, 1, true)
		c.Set(2, math.MaxUint32) // the kernel only looks for the file
		c.Set(3, math.MaxUint32)
		if _, err = c.Do(); err == 0 {
			err = chown(user, group)
		}
	case syscall.SYS_UTIMENSAT:
		result, err = setTimes(c)
	case syscall.SYS_GETXATTR, syscall.SYS_LGETXATTR, syscall.SYS_SETXATTR, syscall.SYS_LSETXATTR,
		syscall.SYS_LISTXATTR, syscall.SYS_LLISTXATTR, syscall.SYS_REMOVEXATTR, syscall.SYS_LREMOVEXATTR:
		name = locate(c, 0, false)
		result, err = attributeCall(c)
	case syscall.SYS_CHDIR:
		name = locate(c, 0, false)
		result, err = c.Do()
	case syscall.SYS_GETCWD:
		dir := pathOf("cwd") + "\x00"
		if len(dir) > len(bytesOf(c, 0)) {
			return 0, syscall.ERANGE, true
		}
		result = uintptr(copy(bytesOf(c, 0), dir))
	default:
		return 0, 0, false
	}
	explain(name, err)
	return result, err, true
}

// explain names the failure of a call with a path, if the call would have succeeded for root in a container. A machine without control
// groups has no limits, which is true here.
func explain(name string, err errno) {
	top, _, _ := strings.Cut(strings.TrimPrefix(name, "/"), "/")
	switch {
	case err == syscall.EACCES && realUser != 0:
		refuse("the rights of root over a file", err)
	case err != syscall.ENOENT, strings.Contains(name, "/cgroup"), name == "/proc/self/mountinfo":
	case name == "/proc/sys/net/core/somaxconn": // see socket.listen
	case name == "/proc" && strings.HasPrefix(caller(isOwn), "github.com/prometheus/procfs"): // only the metrics of the process are missing
	case top == "proc" || top == "sys" || top == "dev":
		report(wire.Message{Op: wire.Refused, A: 1}, "the files of /"+top)
	}
}

// change executes a call that changes names, and tells the lab if it has succeeded.
func change(c *request) (uintptr, errno) {
	const noReplace = 1
	names, m := []string{locate(c, 1, true)}, wire.Message{}
	switch c.Trap {
	case syscall.SYS_MKDIRAT:
		m.Op = wire.Mkdir
	case syscall.SYS_UNLINKAT:
		m.Op = wire.Remove
	case syscall.SYS_LINKAT:
		m.Op, names = wire.Link, append(names, locate(c, 3, true))
	default:
		m.Op, names = wire.Rename, append(names, locate(c, 3, true))
	}
	switch {
	case c.Trap == sysRenameat2 && c.Arg(4)&^noReplace != 0:
		return refuseValue("renameat2 with the flags", c.Arg(4), syscall.EINVAL)
	case m.Op == wire.Link && names[0] == "" && c.Arg(4) != 0:
		return refuse("a link to a file descriptor", syscall.ENOENT)
	}
	m.Data = []byte(strings.Join(names, "\x00"))
	if err := intend(m); err != 0 {
		return 0, err
	}
	if _, err := c.Do(); err != 0 {
		return 0, err
	}
	if m.Op == wire.Rename && names[0] != names[1] && statAt(names[0]).Ino != 0 { // both names are links to one file: see rename(2)
		return 0, 0
	}
	if m.Op == wire.Mkdir {
		m.B = created(names[0])
	}
	if m.Op == wire.Link {
		names = names[1:]
	}
	for _, name := range names {
		inodeAt(path.Dir(name)).touch()
	}
	tell(m)
	return 0, 0
}

func open(c *request, name string, f *file) (uintptr, errno) {
	f.flags = c.Arg(2)
	if f.flags&openNoName != 0 {
		return refuse("a file without a name (O_TMPFILE)", syscall.EOPNOTSUPP)
	}
	if f.flags&openPath != 0 { // the kernel ignores the other flags
		f.flags = openPath
	}
	creates := f.kind == stored && f.flags&syscall.O_CREAT != 0 && statAt(name).Ino == 0
	if creates {
		if err := intend(wire.Message{Op: wire.Open, Data: []byte(name)}); err != 0 {
			return 0, err
		}
	}
	c.Set(2, c.Arg(2)&^simulated)
	fd, err := c.Do()
	if err != 0 {
		return 0, err
	}
	f.fd = int(fd)
	files[f.fd] = f
	if f.kind != stored {
		return fd, 0
	}
	m := wire.Message{Op: wire.Open, ID: f.fd, Data: []byte(name)}
	if creates {
		m.A, m.B = 1, created(name)
	}
	tell(m)
	f.inode = inodeOf(statOf(f.fd).Ino)
	if !creates && f.flags&syscall.O_TRUNC != 0 {
		f.inode.touch()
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
