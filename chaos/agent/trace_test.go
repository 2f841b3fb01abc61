//go:build linux

package main

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"raftlab/internal/disk/diskfault"
)

// syncsTo is an environment variable with the path of a file. A process with this variable writes the file and makes it durable in
// several ways, again and again, and prints the result of each call. After a line on its standard input, it also uses io_uring.
const syncsTo = "RAFTLAB_TEST_SYNCS_TO"

func writeAndSync(path string) error {
	fd, err := unix.Open(path, unix.O_CREAT|unix.O_RDWR, 0o600)
	durable, err2 := unix.Open(path, unix.O_RDWR|unix.O_DSYNC, 0)
	socket, err3 := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err := errors.Join(err, err2, err3, unix.Ftruncate(fd, 4096)); err != nil {
		return err
	}
	mapped, err := unix.Mmap(fd, 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	var context uintptr
	if _, _, errno := unix.Syscall(unix.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&context)), 0); errno != 0 {
		return errno
	}
	var ringResult atomic.Pointer[string]
	go func() {
		fmt.Scanln()
		ring, _, _ := unix.Syscall(unix.SYS_IO_URING_SETUP, 1, uintptr(unsafe.Pointer(new([120]byte))), 0)
		entries, err := unix.Mmap(int(ring), 0x10000000, 64, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED|unix.MAP_POPULATE)
		if err == nil {
			entries[0] = 3 // IORING_OP_FSYNC
		}
		result := fmt.Sprint("io_uring: ", err)
		ringResult.Store(&result)
	}()
	block := [8]uint64{2: 3} // struct iocb with the command IOCB_CMD_FDSYNC
	binary.NativeEndian.PutUint32(unsafe.Slice((*byte)(unsafe.Pointer(&block)), 64)[20:], uint32(fd))
	blocks, event := []*[8]uint64{&block}, [4]uint64{}
	for {
		_, err := unix.Pwrite(fd, []byte("x"), 0)
		fmt.Println("pwrite:", err)
		fmt.Println("fsync:", unix.Fsync(fd))
		fmt.Println("msync:", unix.Msync(mapped, unix.MS_SYNC))
		_, err = unix.Pwrite(durable, []byte("x"), 0)
		fmt.Println("pwrite with O_DSYNC:", err)
		_, err = unix.Pwritev2(fd, [][]byte{{'x'}}, 0, unix.RWF_DSYNC)
		fmt.Println("pwritev2 with RWF_DSYNC:", err)
		if _, _, errno := unix.Syscall(unix.SYS_IO_SUBMIT, context, 1, uintptr(unsafe.Pointer(&blocks[0]))); errno != 0 {
			fmt.Println("io_submit:", errno)
		} else {
			unix.Syscall6(unix.SYS_IO_GETEVENTS, context, 1, 1, uintptr(unsafe.Pointer(&event)), 0, 0)
			fmt.Println("io_submit: <nil>")
		}
		if err := unix.Fsync(socket); err != unix.EINVAL {
			return fmt.Errorf("fsync of a socket: %w", err)
		}
		if result := ringResult.Load(); result != nil {
			fmt.Println(*result)
		}
	}
}

// repeatedLines returns the output of a process that prints the same lines again and again. If the test is not ready to receive a line,
// repeatedLines drops it, so that the process never waits for the test.
func repeatedLines(output io.Reader) <-chan string {
	said := make(chan string)
	go func() {
		defer close(said)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			select {
			case said <- lines.Text():
			default:
			}
		}
	}()
	return said
}

func TestTraceInjectsDiskFaultsIntoARunningProcess(t *testing.T) {
	if path := os.Getenv(syncsTo); path != "" {
		t.Fatal(writeAndSync(path))
	}
	if strings.HasPrefix(os.TempDir(), "/dev/") { // the agent takes no file below /dev for a file on a disk
		t.Setenv("TMPDIR", "/tmp")
	}
	program := exec.Command(os.Args[0], "-test.run", t.Name())
	program.Env = append(os.Environ(), syncsTo+"="+filepath.Join(t.TempDir(), "file"))
	output, _ := program.StdoutPipe()
	input, _ := program.StdinPipe()
	container := fmt.Sprintf("raftlab-test-%x-trace", time.Now().UnixNano())
	inCgroup(t, container[len("raftlab-test-"):], program)
	stdin, requests := io.Pipe()
	answers, stdout := io.Pipe()
	ended := make(chan error, 1)
	go func() { ended <- errors.Join(runTrace(container, stdin, stdout), stdout.Close()) }()
	lines, said := bufio.NewScanner(answers), repeatedLines(output)
	if !lines.Scan() || lines.Text() != `"ready"` {
		t.Fatalf("the agent is not ready: %v", <-ended)
	}
	ask := func(q diskfault.Request) (reply diskfault.Reply) {
		t.Helper()
		if err := json.NewEncoder(requests).Encode(q); err != nil {
			t.Fatal(err)
		}
		if !lines.Scan() || json.Unmarshal(lines.Bytes(), &reply) != nil || reply.Error != "" {
			t.Fatalf("the agent answered %q to %+v", lines.Text(), q)
		}
		return reply
	}
	await := func(want string) string {
		t.Helper()
		defer time.AfterFunc(2*time.Minute, func() { program.Process.Kill() }).Stop()
		for text := range said {
			if strings.HasPrefix(text, want) {
				return text
			}
		}
		t.Fatalf("the process has ended, or has not printed %q within two minutes", want)
		return ""
	}
	syncs := []string{"fsync", "msync", "pwrite with O_DSYNC", "pwritev2 with RWF_DSYNC", "io_submit"}
	for _, call := range syncs {
		await(call + ": <nil>")
	}
	ask(diskfault.Request{Set: &diskfault.Faults{SyncError: "EIO"}})
	for _, call := range syncs {
		await(call + ": input/output error")
	}
	await("pwrite: <nil>")
	ask(diskfault.Request{Set: &diskfault.Faults{WriteError: "EIO"}})
	await("pwrite: input/output error")
	await("fsync: <nil>")
	ask(diskfault.Request{Set: &diskfault.Faults{SyncHang: true}})
	for ask(diskfault.Request{}).Counters.HeldNow == 0 { // until the next fsync begins
	}
	if c := ask(diskfault.Request{Set: &diskfault.Faults{}}).Counters; c.Failed == 0 || c.Held == 0 {
		t.Errorf("the counters are %+v, want failed and delayed calls", c)
	}
	await("fsync: <nil>")
	if c := ask(diskfault.Request{}).Counters; c.Unseen || c.Unreadable {
		t.Errorf("the process does not use io_uring yet, but the agent reports %+v", c)
	}
	fmt.Fprintln(input)
	result := await("io_uring: ") // some machines forbid io_uring
	if c := ask(diskfault.Request{}).Counters; (c.Unseen || c.Unreadable) != (result == "io_uring: <nil>") {
		t.Errorf("the process printed %q, and the agent reports %+v; want Unseen or Unreadable only if io_uring works", result, c)
	}
	requests.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// Some programs do not write files with io_uring. Node.js, for example, uses it only to wait for events.
func TestTheEntriesOfAnIOUringShowWhetherAProcessWritesFiles(t *testing.T) {
	const maps = "00000000-00000040 rw-s 10000000 00:0f 1067    anon_inode:[io_uring]\n"
	for _, row := range []struct {
		name, memory       string
		writes, unreadable bool
	}{
		{"an fsync", "\x03" + strings.Repeat("\x00", 63), true, false},
		{"a write from several registered buffers", "\x3d" + strings.Repeat("\x00", 63), true, false},
		{"a change of an epoll instance", "\x1d" + strings.Repeat("\x00", 63), false, false},
		{"memory that cannot be read", "", false, true},
	} {
		if writes, unreadable := writesWithRing(maps, strings.NewReader(row.memory)); writes != row.writes || unreadable != row.unreadable {
			t.Errorf("the ring contains %s: got writes %v and unreadable %v, want %v and %v", row.name, writes, unreadable, row.writes, row.unreadable)
		}
	}
}
