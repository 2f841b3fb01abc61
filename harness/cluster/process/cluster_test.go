package process

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"raftlab/harness"
	"raftlab/internal/backend/ports"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/testenv"
)

// programDir has the programs that the tests have compiled.
var programDir string

var (
	kvd   = lazily(kvdtest.Package)
	agent = lazily("raftlab/chaos/agent")
)

// lazily returns a function that returns the path of a program. Only its first call compiles the program.
func lazily(pkg string) func(*testing.T) string {
	build := sync.OnceValues(func() (string, error) { return kvdtest.Build(programDir, pkg) })

	return func(t *testing.T) string {
		t.Helper()
		testenv.Long(t)
		path, err := build()
		if err != nil {
			t.Fatal(err)
		}
		return path
	}
}

func TestMain(m *testing.M) {
	var err error
	programDir, err = os.MkdirTemp("", "kvd")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}

	code := m.Run()
	os.RemoveAll(programDir)
	if code == 0 {
		if err := goleak.Find(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

func TestSeparateNetworkNamespacesCutLinksWithoutAProxy(t *testing.T) {
	testenv.Linux(t)
	if os.Geteuid() != 0 {
		_, err := Start(t.Context(), kvdtest.New("", kvd(t)), Options{Nodes: 2, Dir: t.TempDir(), Separate: true})
		if !errors.Is(err, harness.ErrUnsupported) || !strings.Contains(err.Error(), "root") {
			t.Errorf("without root, Start returned %v, want ErrUnsupported and the word root", err)
		}
		t.Skip("only root can create network namespaces")
	}
	c, _ := startWith(t, Options{Nodes: 3, Separate: true})
	put := func(node string) int {
		code, _ := kvdtest.Call(t, c, node, "PUT", "/k", "v", time.Second)
		return code
	}
	link := control.Link{From: "n2", To: "n1"}
	cut, err := c.Cut(t.Context(), []control.Link{link})
	if err != nil {
		t.Fatal(err)
	}
	if code := put("n2"); code == 200 {
		t.Error("n2 reached n1, although the link was cut")
	}
	if code := put("n3"); code != 200 {
		t.Errorf("a put through n3, which is not cut off, returned status %d, want 200", code)
	}
	if err := errors.Join(c.Kill(t.Context(), "n2", syscall.SIGKILL), c.Start(t.Context(), "n2")); err != nil {
		t.Fatal(err)
	}
	address, _ := c.Endpoint(t.Context(), "n2")
	for deadline := time.Now().Add(10 * time.Second); ; {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
			break
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
	if code := put("n2"); code == 200 {
		t.Error("after a restart, n2 reached n1, although the link was cut")
	}
	if dropped, err := cut.Dropped(t.Context()); err != nil || dropped[link] == 0 {
		t.Errorf("Dropped returned %v and the error %v; want more than 0 packets from n2 to n1", dropped, err)
	}
	if err := cut.Heal(t.Context()); err != nil {
		t.Fatal(err)
	}
	// TCP can wait more than a second before it sends a dropped packet again.
	if code, _ := kvdtest.Call(t, c, "n2", "PUT", "/k", "v", 10*time.Second); code != 200 {
		t.Errorf("a put through n2 after the heal returned status %d, want 200", code)
	}
}

func startKVD(t *testing.T, nodes int) (*Cluster, *kvdtest.System) {
	t.Helper()
	return startWith(t, Options{Nodes: nodes})
}

func startWith(t *testing.T, o Options) (*Cluster, *kvdtest.System) {
	t.Helper()
	testenv.Linux(t)
	system := kvdtest.New("", kvd(t))
	o.Dir = t.TempDir()
	c, err := Start(kvdtest.Deadline(t, 20*time.Second), system, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return c, system
}

func TestProcessesPassTheConformanceTest(t *testing.T) {
	testenv.Long(t)
	kvdtest.Conformance(t, func(t *testing.T, nodes int) (kvdtest.Cluster, *kvdtest.System) { return startKVD(t, nodes) })
}

// SIGKILL also ends a paused process, so Close must return.
func TestCloseEndsPausedNodes(t *testing.T) {
	c, _ := startKVD(t, 1)
	if err := c.Pause(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	paused, err := c.Probe(t.Context(), "n1")
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(paused.PID, 0); !errors.Is(err, syscall.ESRCH) {
		t.Fatalf("process %d still exists after Close: %v", paused.PID, err)
	}
}

func TestNoOtherClusterGetsThePortOfAStoppedNode(t *testing.T) {
	c, _ := startKVD(t, 1)
	if err := c.Kill(t.Context(), "n1", syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	address, _ := c.Endpoint(t.Context(), "n1")
	if _, err := ports.Reserve(address); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("the reservation of %s returned %v, want EADDRINUSE, because n1 can start again", address, err)
	}
	if err := c.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	port, err := ports.Reserve(address)
	if err != nil {
		t.Fatalf("the address of n1 is still reserved after Close: %v", err)
	}
	port.Close()
}

func TestLeftoversReturnsTheNodesThatStillRun(t *testing.T) {
	c, _ := startKVD(t, 2)
	if err := c.Kill(t.Context(), "n2", syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if left, err := c.Leftovers(t.Context()); err != nil || len(left) != 1 || !strings.HasPrefix(left[0], "n1 (pid ") {
		t.Errorf("before Close, Leftovers returned %v and the error %v, want the process of n1", left, err)
	}
	if err := c.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if left, err := c.Leftovers(t.Context()); err != nil || len(left) != 0 {
		t.Errorf("after Close, Leftovers returned %v and the error %v, want no process and no error", left, err)
	}
}

func TestAnErrorAtTheStartContainsTheEndOfTheLog(t *testing.T) {
	testenv.Linux(t)
	system := kvdtest.New("", kvd(t))
	_, err := Start(kvdtest.Deadline(t, 20*time.Second), badFlag{system}, Options{Nodes: 2, Dir: t.TempDir()})
	if err == nil || !strings.Contains(err.Error(), "n1 ended with code 2") || !strings.Contains(err.Error(), "flag provided but not defined") {
		t.Fatalf("with an unknown flag, Start returned %v, want the exit code and the log of n1", err)
	}
}

type badFlag struct{ *kvdtest.System }

func (s badFlag) Spec(self harness.Node, all []harness.Node) harness.Spec {
	spec := s.System.Spec(self, all)
	spec.Args = append(spec.Args, "--no-such-flag")
	return spec
}

func TestTheErrorNamesAMissingBinary(t *testing.T) {
	testenv.Linux(t)
	_, err := Start(t.Context(), kvdtest.New("", "/no/such/kvd"), Options{Nodes: 1, Dir: t.TempDir()})
	if !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), "start n1") {
		t.Fatalf("with a missing binary, Start returned %v, want ErrNotExist and the name n1", err)
	}
}

func eventually(ok func() bool) bool {
	for deadline := time.Now().Add(5 * time.Second); time.Now().Before(deadline); {
		if ok() {
			return true
		}
		<-time.After(5 * time.Millisecond)
	}
	return false
}
