package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

func create(name, text string) *os.File {
	f := must(os.Create(name))
	must(f.WriteString(text))
	return f
}

func paths() {
	create("plain", "")
	must(0, os.MkdirAll("dir/sub", 0o755))
	for _, name := range []string{"plain/", "plain/.", "plain/../plain", "missing/../plain", "dir/../plain", "dir/sub/", "dir//sub/.."} {
		say("open "+name, "", second(os.Open(name)))
		say("stat "+name, "", second(os.Stat(name)))
	}
	say("create with a slash", "", second(os.Create("new/")))
	say("remove with a slash", "", syscall.Unlink("plain/"))
	say("rename with a slash", "", syscall.Rename("plain", "other/"))
	say("truncate with a slash", "", os.Truncate("plain/", 0))
	say("remove a dot", "", syscall.Rmdir("dir/sub/."))
	must(0, os.Link("plain", "same"))
	say("rename a link over its file", "", errors.Join(syscall.Rename("same", "plain"), os.Remove("same"), os.Remove("plain")))
	must(0, os.Chdir("dir/sub"))
	must(0, os.Rename("../../dir", "../../moved"))
	say("create in a renamed working directory", filepath.Base(filepath.Dir(must(syscall.Getwd()))), second(os.Create("f")))
	must(0, os.Chdir("../.."))
	say("stat of /dev/null", must(os.Stat("/dev/null")).Mode().Type(), nil)
	b := []byte("xx")
	must(must(os.Open("/dev/zero")).Read(b))
	say("/dev/zero", b, nil)
}

func vectors() {
	f := create("vectors", "0123456789")
	fd, parts := int(f.Fd()), [][]byte{[]byte("ab"), []byte("c")}
	say("pwritev", must(unix.Pwritev(fd, parts, 1)), nil)
	say("pwritev2 at the end", must(unix.Pwritev2(fd, parts, 0, unix.RWF_APPEND|unix.RWF_DSYNC)), nil)
	say("the position stays", must(f.Seek(0, io.SeekCurrent)), nil)
	must(unix.Preadv(fd, parts, 3))
	say("preadv", fmt.Sprintf("%s", parts), nil)
	say("negative offset", "", second(unix.Pwrite(fd, parts[0], -1)))
	must(f.Seek(0, io.SeekStart))
	must(unix.FcntlInt(f.Fd(), unix.F_SETFL, unix.O_APPEND))
	must(f.WriteString("end"))
	show("vectors")
	say("a long write", must(syscall.Write(fd, make([]byte, 5<<20))), nil)
	synced := must(os.OpenFile("vectors", os.O_WRONLY|os.O_SYNC, 0))
	say("O_SYNC is reported", must(unix.FcntlInt(synced.Fd(), unix.F_GETFL, 0))&unix.O_SYNC != 0, nil)
}

func holes() {
	fd := int(create("holes", "0123456789").Fd())
	say("punch a hole", "", unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 2, 3))
	say("punch without keeping the size", "", unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE, 2, 3))
	say("allocate nothing", "", unix.Fallocate(fd, 0, 0, 0))
	show("holes")
}

func times() {
	modified := func(name string) time.Time { return must(os.Stat(name)).ModTime() }
	f, old := create("times", ""), time.Unix(1e9, 0)
	say("a new file is young", time.Since(modified("times")).Abs() < 30*time.Second, nil)
	for _, change := range []func(){
		func() {},
		func() { must(f.WriteString("x")) },
		func() { must(0, f.Truncate(0)) },
		func() { must(0, f.Chmod(0o600)) },
		func() { must(0, os.Chtimes("times", time.Now(), time.Time{})) },
		func() { must(0, os.Remove(create("brief", "").Name())) },
	} {
		must(0, errors.Join(os.Chtimes("times", old, old), os.Chtimes(".", old, old)))
		change()
		say("the times of a file and its directory stay", fmt.Sprint(modified("times").Equal(old), modified(".").Equal(old)), nil)
	}
}

func locks() {
	for _, lock := range []func(*os.File) error{
		func(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX) },
		func(f *os.File) error {
			return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLKW, &unix.Flock_t{Type: unix.F_WRLCK})
		},
	} {
		first, other := create("lock", ""), create("lock", "")
		must(0, lock(first))
		var released atomic.Bool
		time.AfterFunc(time.Millisecond, func() {
			released.Store(true)
			first.Close()
		})
		err := lock(other)
		say("a lock waits for its release", released.Load(), errors.Join(err, other.Close()))
	}
}

func mappings() {
	memory := must(unix.Mmap(int(create("mapped", "x").Fd()), 0, 8192, unix.PROT_READ, unix.MAP_SHARED))
	say("msync within a page", "", unix.Msync(memory[1:], unix.MS_SYNC))
	say("msync in both ways", "", unix.Msync(memory, unix.MS_SYNC|unix.MS_ASYNC))
	say("msync", "", unix.Msync(memory, unix.MS_SYNC))
}

// direct contains the calls whose results depend on the file system.
func direct() {
	memory := must(unix.Mmap(-1, 0, 8192, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON))
	f := must(os.OpenFile("direct", os.O_CREATE|os.O_RDWR|unix.O_DIRECT, 0o600))
	say("aligned write", "", second(f.WriteAt(memory, 0)))
	say("write at an odd offset", "", second(f.WriteAt(memory[:4096], 1)))
	say("write of an odd length", "", second(f.WriteAt(memory[:3], 0)))
	say("write from an odd address", "", second(f.WriteAt(memory[1:4097], 0)))
	say("read of an odd length", "", second(f.ReadAt(memory[:3], 0)))
	say("read after the end", "", second(f.ReadAt(memory[:4096], 8193)))
	say("zero a range", "", unix.Fallocate(int(create("zeroed", "0123").Fd()), unix.FALLOC_FL_ZERO_RANGE, 2, 4))
	show("zeroed")
}

// durable writes to three pages of a file, and then tries to make them durable as its last argument says. The second start prints them.
func durable() {
	const page = 4096
	if text, err := os.ReadFile("file"); err == nil {
		fmt.Printf("pages: %d%d%d\n", text[0], text[page], text[2*page])
		return
	}
	f := must(os.Create("file"))
	must(0, errors.Join(f.Truncate(3*page), f.Sync(), must(os.Open(".")).Sync()))
	one := []byte{1}
	for i := range int64(3) {
		must(f.WriteAt(one, i*page))
	}
	mapped := func(f *os.File, offset int64, flags int) []byte {
		return must(unix.Mmap(int(f.Fd()), offset, 2*page, unix.PROT_READ, flags))
	}
	must(0, map[string]func() error{
		"sync":            func() error { unix.Sync(); return nil },
		"syscall.Sync":    func() error { syscall.Sync(); return nil },
		"syncfs":          func() error { return unix.Syncfs(int(f.Fd())) },
		"sync_file_range": func() error { return unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) },
		"O_DSYNC": func() error {
			return second(must(os.OpenFile("file", os.O_WRONLY|unix.O_DSYNC, 0)).WriteAt(one, page+9))
		},
		"msync":       func() error { return unix.Msync(mapped(f, page, unix.MAP_SHARED)[page:], unix.MS_SYNC) },
		"MS_ASYNC":    func() error { return unix.Msync(mapped(f, 0, unix.MAP_SHARED), unix.MS_ASYNC) },
		"MAP_PRIVATE": func() error { return unix.Msync(mapped(f, 0, unix.MAP_PRIVATE), unix.MS_SYNC) },
		"O_RDONLY":    func() error { return unix.Msync(mapped(must(os.Open("file")), 0, unix.MAP_SHARED), unix.MS_SYNC) },
		"mprotect": func() error {
			memory := mapped(f, 0, unix.MAP_SHARED)
			must(0, unix.Mprotect(memory, unix.PROT_READ|unix.PROT_WRITE))
			memory[0] = 2
			return unix.Msync(memory[:1], unix.MS_SYNC)
		},
		"munmap of a part": func() error {
			memory := mapped(f, 0, unix.MAP_SHARED)
			must(0, unix.MunmapPtr(unsafe.Pointer(&memory[0]), page))
			return unix.Msync(memory[page:], unix.MS_SYNC)
		},
		"hole": func() error {
			must(0, unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, page, page))
			return f.Sync()
		},
	}[os.Args[len(os.Args)-1]]())
}

// kept shows at each start what a restart must not change.
func kept() {
	if os.Mkdir("dir", 0o750) == nil {
		time.Sleep(10 * time.Second)
		create("dir/file", "x")
		must(0, errors.Join(os.Chmod("dir/file", 0o640), os.Link("dir/file", "link")))
	}
	dir, file := must(os.Stat("dir")), must(os.Stat("dir/file"))
	fmt.Println(dir.Mode(), dir.ModTime().Second(), file.Mode(), file.ModTime().Second(), os.SameFile(file, must(os.Stat("link"))))
}

// late creates a file after the faults have begun, and shows its time at each start.
func late() {
	if _, err := os.Stat("file"); err != nil {
		for range 100 { // a timer that is set keeps its rate
			time.Sleep(time.Second)
		}
		create("file", "x")
	}
	fmt.Println(must(os.Stat("file")).ModTime().Format("04:05"))
}

// asserts uses its file as the SDK of Antithesis does.
func asserts() {
	f := must(os.OpenFile(os.Getenv("ANTITHESIS_SDK_LOCAL_OUTPUT"), os.O_RDWR|os.O_CREATE, 0o644))
	must(0, f.Truncate(0))
	must(f.WriteString("{}\n"))
}
