package virtual

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/disk"
	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/harness/cluster/virtual/internal/network"
	agent "raftlab/internal/disk"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
	"raftlab/internal/testenv"
	"raftlab/node/storage/vfs"
)

// sockets returns a connection on the loopback interface.
func sockets(t *testing.T) (c connection) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	c.near, err = net.Dial("tcp", listener.Addr().String())
	must(t, err)
	c.far, err = listener.Accept()
	must(t, err)
	for _, end := range []net.Conn{c.near, c.far} {
		end.SetDeadline(time.Now().Add(time.Minute))
		t.Cleanup(func() { end.Close() })
	}
	c.killFar = func() { // gives the socket to a process, which is then its only owner
		file, err := c.far.(*net.TCPConn).File()
		must(t, err)
		owner := exec.Command("sleep", "60")
		owner.ExtraFiles = []*os.File{file}
		must(t, owner.Start())
		must(t, errors.Join(file.Close(), c.far.Close(), owner.Process.Kill()))
		owner.Wait()
	}
	c.dropAt = func(end net.Conn) func() { // with a filter of this one socket, which needs no privilege (socket(7))
		raw, err := end.(*net.TCPConn).SyscallConn()
		must(t, err)
		nothing := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
		must(t, raw.Control(func(fd uintptr) {
			err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &nothing)
		}))
		testenv.Require(t, err)
		return func() {
			raw.Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0) })
		}
	}
	c.setNear = func(o network.Options) {
		near := c.near.(*net.TCPConn)
		must(t, near.SetKeepAliveConfig(net.KeepAliveConfig{Enable: o.KeepAlive, Idle: o.Idle, Interval: o.Interval, Count: o.Probes}))
		raw, err := near.SyscallConn()
		must(t, err)
		must(t, raw.Control(func(fd uintptr) {
			must(t, unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(o.UserTimeout.Milliseconds())))
		}))
	}
	return c
}

func inVirtualTime(t *testing.T, test func(*testing.T, connection)) {
	synctest.Test(t, func(t *testing.T) {
		n := network.New(1, time.Millisecond, network.Window, &limit.Set{})
		a, b := n.Start("a"), n.Start("b")
		listener, err := b.Listen("tcp", ":80")
		must(t, err)
		near, err := a.Dial(t.Context(), "tcp", "b:80")
		must(t, err)
		far, err := listener.Accept()
		must(t, err)
		to := map[net.Conn]control.Link{near: {From: "b", To: "a"}, far: {From: "a", To: "b"}}
		test(t, connection{near, far, b.Kill, func(end net.Conn) func() {
			cut, _ := n.Cut(t.Context(), []control.Link{to[end]})
			return func() { cut.Heal(context.Background()) }
		}, near.(*network.Conn).SetOptions})
	})
}

// fuse is the simulated disk of real processes.
type fuse struct{}

func newFUSE(t *testing.T) fuse {
	testenv.Require(t, agent.Check(t.TempDir()))
	return fuse{}
}

// end runs a shell script on a new disk until it has printed a line, and then ends it with a power cut. The test program is the disk:
// see agent.RunCommand.
func (fuse) end(t *testing.T, script, text string, cut diskfault.PowerCut) []byte {
	dir := testenv.SocketDir(t)
	back, mount, socket := filepath.Join(dir, "back"), filepath.Join(dir, "mount"), filepath.Join(dir, diskfault.Socket)
	must(t, errors.Join(os.Mkdir(back, 0o755), os.Mkdir(mount, 0o755)))
	self, err := os.Executable()
	must(t, err)
	cmd := exec.Command(self, "disk", "--back", back, "--mount", mount, "--control", socket, "--", "sh", "-c", script, mount+"/file", text)
	cmd.Stderr = os.Stderr
	output, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	if _, err = bufio.NewReader(output).ReadString('\n'); err == nil {
		_, err = diskfault.Ask(t.Context(), socket, diskfault.Request{Cut: &cut})
	}
	if err != nil {
		cmd.Process.Kill()
	}
	cmd.Wait()
	must(t, err)
	content, err := os.ReadFile(filepath.Join(back, "files", "file"))
	must(t, err)
	return content
}

func (f fuse) tear(t *testing.T, seed uint64, data []byte) []byte {
	return f.end(t, `: >"$0"; sync "$0" "${0%/*}"; printf %s "$1" >>"$0"; echo; exec sleep 60`, string(data), diskfault.PowerCut{Keep: "some", Seed: seed})
}

// A power cut that keeps everything is a kill.
func (f fuse) killWhileRewriting(t *testing.T, _ uint64, text string) []byte {
	return f.end(t, `printf %s "$1" >"$0"; echo; while :; do printf %s "$1" >"$0"; done`, text, diskfault.PowerCut{Keep: "all"})
}

// inMemory is Node.FS.
type inMemory struct{}

// end runs a program on a new file, and returns what the next process finds there after a fault.
func (inMemory) end(t *testing.T, seed uint64, program func(context.Context, vfs.File), fault func(context.Context, *Cluster) error) (content []byte) {
	synctest.Test(t, func(t *testing.T) {
		c := startedWith(t, Backend{Seed: seed, Disks: true, Run: func(ctx context.Context, self *Node) error {
			if file, err := self.FS.Open("file"); err == nil {
				content, _ = io.ReadAll(io.NewSectionReader(file, 0, 1<<30))
				return nil
			}
			file, _ := self.FS.Create("file")
			self.FS.SyncDir(".")
			program(ctx, file)
			<-ctx.Done()
			return nil
		}})
		must(t, fault(t.Context(), c))
		must(t, c.Start(t.Context(), "n1"))
		time.Sleep(moment)
	})
	return content
}

func (m inMemory) tear(t *testing.T, seed uint64, data []byte) []byte {
	return m.end(t, seed, func(_ context.Context, file vfs.File) { file.WriteAt(data, 0) }, func(ctx context.Context, c *Cluster) error {
		return c.CutPower(ctx, []string{"n1"}, control.PowerCut{Keep: "some"})
	})
}

func (m inMemory) killWhileRewriting(t *testing.T, seed uint64, text string) []byte {
	return m.end(t, seed, func(ctx context.Context, file vfs.File) {
		for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			file.Truncate(0)
			file.WriteAt([]byte(text), 0)
		}
	}, func(ctx context.Context, c *Cluster) error { return c.Kill(ctx, "n1", syscall.SIGKILL) })
}

func TestAKillCanEndALongWriteBetweenTwoPages(t *testing.T) {
	reaches(t, []string{"nothing", "one page", "all"}, func(seed uint64) string {
		content := inMemory{}.killWhileRewriting(t, seed, string(make([]byte, disk.PageSize+1)))
		return map[int]string{0: "nothing", disk.PageSize: "one page", disk.PageSize + 1: "all"}[len(content)]
	})
}

func TestACrashKeepsHolesHardLinksAndTimes(t *testing.T) {
	const size = 64 << 20
	modified := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	eachEnd(t, func(t *testing.T, _ context.Context, self *Node) {
		path := filepath.Join(self.Data, "sparse")
		file, _ := os.Create(path)
		_, err := file.WriteAt([]byte("x"), size/2)
		if err := errors.Join(err, file.Truncate(size), file.Close(), os.Link(path, path+"-link"), os.Chtimes(path, modified, modified)); err != nil {
			t.Error(err)
		}
	}, func(t *testing.T, _ context.Context, self *Node) {
		file, _ := os.Open(filepath.Join(self.Data, "sparse"))
		defer file.Close()
		var stat syscall.Stat_t
		text := make([]byte, 1)
		file.ReadAt(text, size/2)
		syscall.Fstat(int(file.Fd()), &stat)
		if string(text) != "x" || stat.Size != size || stat.Blocks*512 > size/8 || stat.Nlink != 2 || stat.Mtim.Nano() != modified.UnixNano() {
			t.Errorf("the file contains %q, and has the state %+v", text, stat)
		}
	})
}
