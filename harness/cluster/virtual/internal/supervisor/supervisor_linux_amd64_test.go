package supervisor

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/kernel"
	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/wire"
)

// succeeded returns the output of a probe that has ended well.
func (l *lab) succeeded(t *testing.T) string {
	t.Helper()
	if l.broken != "" || l.exits[protocol.Main] != 0 {
		t.Fatalf("seed %d: exit code %d, %s\n%s%s", l.seed, l.exits[protocol.Main], l.broken, l.output[protocol.Main], l.output[-1])
	}
	return l.output[protocol.Main]
}

// onLinux returns what the probe prints without a supervisor.
func onLinux(t *testing.T, mode string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(image, "probe"), mode)
	cmd.Dir = t.TempDir()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

func TestProbeSeesWhatItSeesOnLinux(t *testing.T) {
	testenv.Long(t)
	spec := probe(t, "compare")
	want := onLinux(t, "compare")
	for seed := range int64(3) {
		spec.Layer = probe(t).Layer
		l := run(t, spec, seed)
		diff := cmp.Diff(strings.Split(want, "\n"), strings.Split(l.succeeded(t), "\n"))
		if diff != "" || !slices.Equal(l.limits, []string{"io_uring in probe"}) {
			t.Fatalf("seed %d: limits %q; -Linux +supervisor:\n%s", seed, l.limits, diff)
		}
	}
}

func TestProbeHasEachEmulatedCall(t *testing.T) {
	testenv.Long(t)
	_, list, _ := strings.Cut(run(t, probe(t, "list"), 1).succeeded(t), "calls:")
	for _, number := range kernel.Emulated() {
		if !slices.Contains(strings.Fields(list), strconv.Itoa(number)) {
			t.Errorf("the probe does not make the call %d", number)
		}
	}
}

func TestSeedDecidesAllThatProgramSees(t *testing.T) {
	first, again, other := run(t, probe(t, "chance"), 1), run(t, probe(t, "chance"), 1), run(t, probe(t, "chance"), 2)
	if diff := cmp.Diff(first.succeeded(t), again.succeeded(t)); diff != "" || first.hash != again.hash {
		t.Errorf("seed 1 has the hashes %x and %x\n%s", first.hash, again.hash, diff)
	}
	for line := range strings.Lines(first.succeeded(t)) {
		if strings.HasPrefix(line, "seeded") && strings.Contains(other.succeeded(t), line) {
			t.Errorf("seeds 1 and 2 both have %s", line)
		}
	}
}

func TestUnknownCallIsNamedWithItsProgram(t *testing.T) {
	l := run(t, probe(t, "unknown"), 1)
	want := []string{"the system call mount in probe", "the system call 500 in probe"}
	if got := l.succeeded(t); !slices.Equal(l.limits, want) || got != "ENOSYS\nENOSYS\n" {
		t.Errorf("got %q and the limits %q, want %q", got, l.limits, want)
	}
}

// The comparison with Linux has the same calls in the cases that they cover, and names none of them.
func TestPartialAnswerIsNamed(t *testing.T) {
	t.Parallel()
	l := run(t, probe(t, "gaps"), 1)
	l.succeeded(t)

	want := []string{
		"a timer of CPU time in probe",
		"a timer that shares its signal with another in ", // no program runs when a timer expires
		"the overrun of a timer in a signalfd in ",
		"the report of a stopped process to its parent in probe",
		"a real-time priority in probe",
		"the priority of a process group or a user in probe",
		"a semop in which only some operations may wait in probe",
		"a pseudo-terminal in probe",
		"SIGIO in probe",
		"the count of unacknowledged bytes (SIOCOUTQ) in probe",
		"MSG_WAITALL together with MSG_PEEK in probe",
		"a listen after a shutdown or a failed connect in probe",
		"the queue of errors of a socket (MSG_ERRQUEUE) in probe",
	}
	if diff := cmp.Diff(want, l.limits); diff != "" {
		t.Errorf("seed 1: -wanted +named:\n%s", diff)
	}
}

func TestUserForFilesChangesOnlyToPermittedOne(t *testing.T) {
	t.Parallel()
	expectOutput(t, probe(t, "fsuid"), "0\n7\n8\n8\n")
}

func TestSpinIsParkedUntilAnotherThreadEndsIt(t *testing.T) {
	first, again := run(t, probe(t, "spin"), 1), run(t, probe(t, "spin"), 1)
	if got := first.succeeded(t); got != again.succeeded(t) || first.hash != again.hash {
		t.Errorf("seed 1 gave %q with the hash %x, and %q with %x", got, first.hash, again.succeeded(t), again.hash)
	}
}

func TestLookForSpinSwallowsNoTrap(t *testing.T) {
	testenv.Long(t)
	usual := environment
	environment = append(slices.Clone(usual), oftenVariable+"=1")
	defer func() { environment = usual }()
	expectOutput(t, probe(t, "traps"), "")
}

func TestWaitInRealKernelEndsRunWithItsCause(t *testing.T) {
	testenv.Long(t)
	usual := environment
	environment = append(slices.Clone(usual), patienceVariable+"=300ms")
	defer func() { environment = usual }()

	const want = "probe waits in the real kernel, in the system call read"
	if l := run(t, probe(t, "stuck"), 1); !strings.Contains(l.broken, want) {
		t.Errorf("got %q, want %q", l.broken, want)
	}
}

func TestNothingReachesRealSocket(t *testing.T) {
	shared := testenv.SocketDir(t)
	tcp, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	local, err := net.Listen("unix", filepath.Join(shared, "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer local.Close()
	spec := probe(t, "reach", strconv.Itoa(tcp.Addr().(*net.TCPAddr).Port), "/shared/s")
	out, err := exec.Command(filepath.Join(image, "probe"), "reach", spec.Main.Args[2], local.Addr().String()).Output()
	if string(out) != "0\n0\n" {
		t.Fatalf("without a supervisor, the probe does not reach them either: %q, %v", out, err)
	}
	spec.Mounts = []protocol.Mount{{Source: shared, Target: "/shared", ReadOnly: true}}
	l := run(t, spec, 1)
	if got := l.succeeded(t); got != "ECONNREFUSED\nECONNREFUSED\n" || !slices.Contains(l.limits,
		"a Unix socket of another service or of the real machine in probe") {
		t.Errorf("got %q and the limits %q", got, l.limits)
	}
	spec.Main.Args[3] = "/proc/self/root/shared/s"
	if got := run(t, spec, 1).succeeded(t); got != "ECONNREFUSED\nENOENT\n" {
		t.Errorf("through /proc: got %q", got)
	}
}

func TestNothingIsWrittenOutsideOfLayer(t *testing.T) {
	shared := t.TempDir()
	if err := os.Symlink(shared, filepath.Join(shared, "link")); err != nil {
		t.Fatal(err)
	}
	spec := probe(t, "write", "/new", "/../up", "/shared/new", "/shared/link/new", "/proc/self/comm")
	spec.Mounts = []protocol.Mount{{Source: shared, Target: "/shared", ReadOnly: true}}
	if got, want := run(t, spec, 1).succeeded(t), "0\n0\nEROFS\nENOENT\nEROFS\n"; got != want {
		t.Errorf("with a layer: got %q, want %q", got, want)
	}
	client := protocol.Spec{Image: "/", Main: protocol.Command{Args: []string{filepath.Join(image, "probe"), "write",
		filepath.Join(shared, "new")}}}
	if got := run(t, client, 1).succeeded(t); got != "EROFS\n" {
		t.Errorf("on the files of the machine: got %q, want EROFS", got)
	}
	for dir, want := range map[string]int{image: 1, shared: 1} {
		if names, err := os.ReadDir(dir); len(names) != want {
			t.Errorf("%s has %v, %v", dir, names, err)
		}
	}
	if _, err := os.Stat(filepath.Join(spec.Layer, "upper", "up")); err != nil {
		t.Error(err)
	}
}

// imageVariable makes the test binary a lab that waits to be killed.
const imageVariable = "PROBE_IMAGE"

func beLab() {
	l, err := newLab(protocol.Spec{Image: "/", Main: protocol.Command{Args: []string{filepath.Join(image, "probe"), "stay"}}}, 1)
	if err != nil {
		panic(err)
	}
	l.settle()
	fmt.Println(strings.TrimSpace(l.output[protocol.Main] + l.broken))
	_, _ = os.Stdin.Read(make([]byte, 1))
	os.Exit(1)
}

// descendants returns a pidfd for each process below one.
func descendants(t *testing.T, pid int) (found []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		text, _ := os.ReadFile(list)
		for word := range strings.FieldsSeq(string(text)) {
			child, _ := strconv.Atoi(word)
			fd, err := unix.PidfdOpen(child, 0)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { unix.Close(fd) })
			found = append(append(found, fd), descendants(t, child)...)
		}
	}
	return found
}

func TestNoProcessSurvivesKilledLab(t *testing.T) {
	probe(t)
	lab := exec.Command("/proc/self/exe")
	lab.Env = []string{imageVariable + "=" + image}
	_, _ = lab.StdinPipe()
	out, _ := lab.StdoutPipe()
	if err := lab.Start(); err != nil {
		t.Fatal(err)
	}
	line, _ := bufio.NewReader(out).ReadString('\n')
	processes := descendants(t, lab.Process.Pid)
	_, _ = lab.Process.Kill(), lab.Wait()
	if line != "a daemon runs\n" || len(processes) != 4 {
		t.Fatalf("the lab said %q and had %d processes, want the supervisor, the spawner, the probe and its daemon", line, len(processes))
	}
	for _, fd := range processes {
		n, err := 0, error(unix.EINTR)
		for err == unix.EINTR {
			n, err = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 60_000)
		}
		if n != 1 {
			t.Errorf("a process lives a minute after the lab: %v", err)
		}
	}
}

func TestFurtherCommandsRunInService(t *testing.T) {
	l := startLab(t, probe(t, "stay"), 1)
	for i, c := range []protocol.Command{
		{Args: []string{"probe", "echo"}, Env: []string{"PATH=/nowhere:/"}, Stdin: true, UID: 7},
		{Args: []string{"missing"}}, {Args: []string{"/work"}}, {Args: []string{"/probe", "stay"}},
	} {
		l.tell(protocol.Run(i+1, c))
	}
	text := strings.Repeat("more than a pipe holds\n", 10_000)
	l.tell(wire.Message{Op: wire.Input, ID: 1, Data: []byte(text)})
	l.tell(wire.Message{Op: wire.Input, ID: 1})
	l.settle()
	l.tell(wire.Message{Op: wire.Signal, ID: 4, A: int64(syscall.SIGKILL)})
	l.settle()
	if diff := cmp.Diff(map[int]int{1: 7, 2: 127, 3: 126, 4: 137}, l.exits); diff != "" || l.output[1] != text {
		t.Errorf("%d of %d bytes came back; %s\n%s", len(l.output[1]), len(text), l.broken, diff)
	}
}

func TestCrashOfFirstProcessEndsService(t *testing.T) {
	spec := probe(t, "crash")
	spec.Init = false
	if l := run(t, spec, 1); l.exits[protocol.Main] != 139 || l.broken != "" {
		t.Errorf("exit code %d, want 139; %s", l.exits[protocol.Main], l.broken)
	}
}

func TestMissingMountIsNamed(t *testing.T) {
	spec := probe(t, "stay")
	spec.Mounts = []protocol.Mount{{Source: filepath.Join(image, "missing"), Target: "/data"}}
	if l := run(t, spec, 1); !strings.Contains(l.broken, "mount at /data") {
		t.Errorf("got %q", l.broken)
	}
}

func TestThisMachineCanRunSupervisor(t *testing.T) {
	if err := Check(); err != nil {
		t.Error(err)
	}
}

func expectOutput(t *testing.T, spec protocol.Spec, want string) {
	t.Helper()
	l := run(t, spec, 1)
	if got := l.succeeded(t); got != want || len(l.limits) > 0 {
		t.Errorf("got %q and the limits %q, want %q", got, l.limits, want)
	}
}

func TestSyncTakesTimeWithoutSimulatedDisk(t *testing.T) {
	expectOutput(t, probe(t, "syncs"), "1\n1\n1\n")
}

func TestKillFromOutsideIsNotTheEndOfProgram(t *testing.T) {
	l := startLab(t, probe(t, "stay"), 1)
	l.settle()
	all := descendants(t, os.Getpid())
	err := unix.PidfdSendSignal(all[len(all)-1], unix.SIGKILL, nil, 0)
	l.tell(wire.Message{Op: wire.Signal, A: int64(syscall.SIGTERM)})
	l.settle()
	if err != nil || !strings.Contains(l.broken, "probe was killed from outside") {
		t.Errorf("got %q, %v", l.broken, err)
	}
}

func TestThreadThatMovesBytesOfFileKeepsItsSpeed(t *testing.T) {
	testenv.Long(t)
	expectOutput(t, probe(t, "bulk"), "1\n1\n")
}

func TestOnlyMonitorOfGoGetsLongSleep(t *testing.T) {
	expectOutput(t, probe(t, "doze"), "10\n1\n")
}

func TestProgramMayAskForLimitsOfDocker(t *testing.T) {
	expectOutput(t, probe(t, "generous"), "0\n0\n0\n1\n")
}

func TestProcessHasNoSecurityLabel(t *testing.T) {
	_, err := os.Stat("/proc/self/attr/current")
	testenv.Require(t, err)
	expectOutput(t, probe(t, "label"), "EINVAL\n")
}

func TestNoFileInProcIsEmptyUnlessItCanBeOnLinux(t *testing.T) {
	t.Parallel()
	mayBeEmpty := []string{"/proc/diskstats", "/proc/self/environ", "/proc/self/net/if_inet6", "/proc/self/net/ipv6_route"}

	l := run(t, probe(t, "proc"), 1)
	for name := range strings.FieldsSeq(l.succeeded(t)) {
		if !slices.Contains(mayBeEmpty, name) {
			t.Errorf("seed 1: %s is listed, but empty or missing", name)
		}
	}
}

func TestUnknownFileInProcIsMissingAndNamed(t *testing.T) {
	t.Parallel()
	l := run(t, probe(t, "missing"), 1)

	got := l.succeeded(t)
	if got != strings.Repeat("ENOENT\n", 4) || len(l.limits) != 4 || l.limits[0] != "the file /proc/zoneinfo in probe" {
		t.Errorf("seed 1: got %q and the limits %q", got, l.limits)
	}
}

func TestProcListsTheMountsOfTheService(t *testing.T) {
	t.Parallel()
	spec := probe(t, "mounts")
	spec.Mounts = []protocol.Mount{{Source: t.TempDir(), Target: "/my data", ReadOnly: true}, {Target: "/run"}}

	got := run(t, spec, 1).succeeded(t)
	for _, want := range []string{"/dev/vda /my\\040data ext4 ro 0 0\n", "tmpfs /run tmpfs rw 0 0\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("seed 1: %q is missing in\n%s", want, got)
		}
	}
}

func TestEntrypointMayChrootToItsRootAndSetFilter(t *testing.T) {
	t.Parallel()
	l := run(t, probe(t, "entrypoint"), 1)

	want := []string{"a chroot to another directory than / in probe", "a filter of seccomp in probe"}
	if got := l.succeeded(t); got != "0\nEPERM\nEFAULT\n0\n" || !slices.Equal(l.limits, want) {
		t.Errorf("seed 1: got %q and the limits %q", got, l.limits)
	}
}

func TestNetworkHasWhatRuntimesAskFor(t *testing.T) {
	expectOutput(t, probe(t, "settings"), "1\n0\n0\n")
}

func TestSocketOfIPv6CarriesIPv4AsOnLinux(t *testing.T) {
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_STREAM, 0)
	testenv.Require(t, err)
	unix.Close(fd)
	spec := probe(t, "six")
	expectOutput(t, spec, onLinux(t, "six"))
}

func TestAQuestionForIPv6IsNoLimitButAnAddressIs(t *testing.T) {
	for port, want := range map[string][]string{"0": nil, "80": {"IPv6 in probe"}} {
		l := run(t, probe(t, "loopback6", port), 1)
		if got := l.succeeded(t); got != "EADDRNOTAVAIL\n" || !slices.Equal(l.limits, want) {
			t.Errorf("port %s: got %q and the limits %q, want the limits %q", port, got, l.limits, want)
		}
	}
}

func TestOrderOfDirectoryIsTheSameOnEachFileSystem(t *testing.T) {
	want := run(t, probe(t, "order", "/dev/shm/d"), 1).succeeded(t)
	for _, dir := range []string{"/d", "/volume/d"} {
		spec := probe(t, "order", dir)
		spec.Mounts = []protocol.Mount{{Source: t.TempDir(), Target: "/volume"}}
		expectOutput(t, spec, want)
	}
}

func TestFileInLayerKeepsItsTimeOverRestart(t *testing.T) {
	spec := probe(t, "modified", "a")
	for range 2 {
		expectOutput(t, spec, "946684805\n")
	}
}

func TestFileKeepsTimeThatLiesInOrJustBeforeRealRun(t *testing.T) {
	began := time.Unix(1_500_000_000, 500)
	for _, at := range []time.Time{began.Add(-time.Millisecond), began.Add(time.Hour).Truncate(time.Second)} {
		spec, dir := probe(t, "modified", "/volume"), t.TempDir()
		spec.Began, spec.Mounts = began.UnixNano(), []protocol.Mount{{Source: dir, Target: "/volume"}}
		err := os.Chtimes(dir, at, at)
		if err != nil {
			t.Fatal(err)
		}
		expectOutput(t, spec, fmt.Sprintln(at.Unix()))
	}
}
