package docker

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/cli/cli/config"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/testenv"
)

func TestContainersPassTheConformanceTest(t *testing.T) {
	kvdtest.Conformance(t, func(t *testing.T, nodes int) (kvdtest.Cluster, *kvdtest.System) { return startKVD(t, nodes) })
}

func TestOneProcessOfTheAgentCutsCountsAndHeals(t *testing.T) {
	c, _ := startKVD(t, 2)
	ctx := kvdtest.Deadline(t, time.Minute)
	cut, err := c.Cut(ctx, []control.Link{{From: "n1", To: "n2"}})
	if err != nil {
		t.Fatal(err)
	}
	_, err = cut.Dropped(ctx)
	if err = errors.Join(err, cut.Heal(ctx)); err != nil {
		t.Fatal(err)
	}
	found := c.engine.api.Events(ctx, client.EventsListOptions{Since: "1", Until: time.Now().Format(time.RFC3339Nano),
		Filters: client.Filters{}.Add("label", labelRun+"="+c.runID).Add("event", "exec_start")})
	var started []string
	for err == nil {
		select {
		case event := <-found.Messages:
			started = append(started, string(event.Action))
		case err = <-found.Err:
		}
	}
	if !errors.Is(err, io.EOF) || len(started) != 1 {
		t.Errorf("the engine reports %q, and then %v; want the start of one process", started, err)
	}
}

func TestACutUsesTheAgentThatWasStartedAheadAlsoAfterARestart(t *testing.T) {
	c, _ := startKVD(t, 2)
	ctx := kvdtest.Deadline(t, time.Minute)
	c.StartAgents(ctx)
	if err := errors.Join(c.Kill(ctx, "n1", syscall.SIGKILL), c.Start(ctx, "n1")); err != nil {
		t.Fatal(err)
	}
	c.StartAgents(ctx)

	c.noAgent = errors.New("the cut has started an agent")
	cut, err := c.Cut(ctx, []control.Link{{From: "n1", To: "n2"}})
	if err != nil {
		t.Fatal(err)
	}

	dropped, err := cut.Dropped(ctx)
	if err != nil || len(dropped) != 1 {
		t.Errorf("the present namespace of n1 has the rules %v (error %v), want one", dropped, err)
	}
}

func TestSweepRemovesTheObjectsOfAKilledLab(t *testing.T) {
	needDocker(t)
	id := fmt.Sprintf("test-%d-killed", os.Getpid())
	system := kvdtest.New(image, "")
	c, err := Start(kvdtest.Deadline(t, 60*time.Second), system, Options{Nodes: 2, RunID: id})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	if _, err := c.Cut(t.Context(), []control.Link{{From: "n1", To: "n2"}}); err != nil {
		t.Fatal(err)
	}
	removed, err := Sweep(t.Context(), id)
	want := []string{
		"container raftlab-" + id + "-n1", "container raftlab-" + id + "-n1-agent", "container raftlab-" + id + "-n2",
		"network " + c.network.Name, "volume raftlab-" + id + "-n1", "volume raftlab-" + id + "-n2",
	}
	if err != nil || !slices.Equal(removed, want) {
		t.Fatalf("Sweep removed %v with the error %v, want %v", removed, err, want)
	}
}

func TestSweepAbandonedKeepsRunsWhoseProcessStillRuns(t *testing.T) {
	c, _ := startKVD(t, 1)
	ended := exec.Command("true")
	if err := ended.Run(); err != nil {
		t.Fatal(err)
	}
	var names []string
	// The first run has only a volume of an ended process. The second run also has the objects of c, which belong to this process.
	for _, run := range []string{fmt.Sprintf("test-%d-abandoned", os.Getpid()), c.runID} {
		killed := &Containers{}
		killed.init(c.engine, run, image, defaultAgentPath)
		killed.owner = strings.TrimSuffix(killed.owner, fmt.Sprint(os.Getpid())) + fmt.Sprint(ended.Process.Pid)
		names = append(names, killed.objectName("volume"))
		if _, err := c.engine.api.VolumeCreate(t.Context(), client.VolumeCreateOptions{Name: names[len(names)-1], Labels: killed.labels("data", "")}); err != nil {
			t.Fatal(err)
		}
	}
	removed, kept, err := SweepAbandoned(t.Context())
	if err != nil || !slices.Contains(removed, "volume "+names[0]) || slices.Contains(removed, "volume "+names[1]) || !strings.Contains(fmt.Sprint(kept), "run "+c.runID+" is active") {
		t.Errorf("SweepAbandoned removed %v and kept %v (error %v); want it to remove volume %s and keep run %s", removed, kept, err, names[0], c.runID)
	}
	if probe, err := c.Probe(t.Context(), "n1"); err != nil || probe.State != harness.Running {
		t.Errorf("SweepAbandoned stopped the node of a running test: %+v, %v", probe, err)
	}
}

func TestAMissingImageOfTheLabMustBeBuilt(t *testing.T) {
	needDocker(t)
	_, err := Start(t.Context(), kvdtest.New("raftlab-test/no-such:image", ""), Options{Nodes: 1, RunID: "test-missing"})
	var missing ImageMissing
	if !errors.As(err, &missing) || missing.Image != "raftlab-test/no-such:image" || !strings.Contains(err.Error(), "build it") {
		t.Fatalf("with a missing image, Start returned %v, want ImageMissing", err)
	}
}

func TestAnErrorAtTheStartContainsTheEndOfTheLog(t *testing.T) {
	needDocker(t)
	system := kvdtest.New(image, "")
	run, err := harness.CreateRunDir(t.TempDir(), "flag", int64(os.Getpid()), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	_, err = Backend{}.Start(kvdtest.Deadline(t, 60*time.Second), badFlag{system}, 1, run)
	if log, unread := os.ReadFile(run.Path("nodes", "n1", "log")); !strings.Contains(string(log), "flag provided but not defined") {
		t.Errorf("the log of n1 was not saved before Start removed the container: %q, %v", log, unread)
	}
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

func TestCheckNetworkSucceedsOnThisMachine(t *testing.T) {
	needDocker(t)
	if err := CheckNetwork(t.Context(), Options{RunID: fmt.Sprintf("test-%d-check", os.Getpid()), AgentImage: image}); err != nil {
		t.Fatal(err)
	}
}

func TestAnAgentOfAnotherVersionIsRefused(t *testing.T) {
	needDocker(t)
	o := Options{RunID: fmt.Sprintf("test-%d-stale", os.Getpid()), AgentImage: image}
	err := check(t.Context(), o, func(c *Cluster) (*container.HostConfig, error) {
		c.agentCheck.wanted = "0"
		return &container.HostConfig{}, nil
	}, "check")
	if err == nil || !strings.Contains(err.Error(), "doesn't match this raftlab") {
		t.Fatalf("check returned %v, want the refusal of the agent", err)
	}
}

func TestAnAgentOfAnotherVersionCutsNoLink(t *testing.T) {
	c, _ := startKVD(t, 2)
	c.agentCheck.wanted = "0"

	_, err := c.Cut(t.Context(), []control.Link{{From: "n1", To: "n2"}})

	if err == nil || !strings.Contains(err.Error(), "doesn't match this raftlab") {
		t.Fatalf("Cut returned %v, want the refusal of the agent", err)
	}
}

// Without the capability NET_ADMIN the kernel refuses the rules that cut links. CheckNetwork must return ErrUnsupported
// in a container without NET_ADMIN.
func TestLinksCannotBeCutWithoutNetAdmin(t *testing.T) {
	needDocker(t)
	o := Options{RunID: fmt.Sprintf("test-%d-powerless", os.Getpid()), AgentImage: image}
	err := check(t.Context(), o, func(*Cluster) (*container.HostConfig, error) {
		return &container.HostConfig{CapDrop: []string{"ALL"}}, nil
	}, "check")
	if !errors.Is(err, harness.ErrUnsupported) || !strings.Contains(err.Error(), "NET_ADMIN") {
		t.Fatalf("without NET_ADMIN, check returned %v, want ErrUnsupported", err)
	}
}

func TestAnUnreachableDockerEngineIsAnErrorWithoutFallback(t *testing.T) {
	t.Setenv("DOCKER_HOST", "unix:///no/such/docker.sock")
	began := time.Now()
	err := Available(t.Context())
	if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "/no/such/docker.sock") || strings.Contains(err.Error(), "\n") {
		t.Fatalf("without an engine, Available returned %v, want ErrUnavailable with the path of the socket", err)
	}
	if _, err := Start(t.Context(), kvdtest.New(image, ""), Options{Nodes: 1, RunID: "test-none"}); !errors.Is(err, ErrUnavailable) {
		t.Fatalf("without an engine, Start returned %v, want ErrUnavailable", err)
	}
	if took := time.Since(began); took > 10*time.Second {
		t.Fatalf("without an engine, Start returned its error only after %s", took)
	}
}

func TestADockerEngineThatDoesNotAnswerIsAnEnvironmentError(t *testing.T) {
	socket := filepath.Join(testenv.SocketDir(t), "docker.sock")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	t.Setenv("DOCKER_HOST", "unix://"+socket)
	if err := Available(t.Context()); !errors.Is(err, ErrUnavailable) || !errors.Is(err, control.ErrEnvironment) || !strings.Contains(err.Error(), "no answer in time") {
		t.Fatalf("for a silent engine, Available returned %v, want ErrUnavailable and ErrEnvironment", err)
	}
}

func TestTheErrorNamesAnUnsupportedDockerAPIVersion(t *testing.T) {
	needDocker(t)
	t.Setenv("DOCKER_API_VERSION", "1.99")
	if err := Available(t.Context()); err == nil || !strings.Contains(err.Error(), "unset DOCKER_API_VERSION (now 1.99)") {
		t.Fatalf("with an unsupported API version, Available returned %v, want an error that says to unset DOCKER_API_VERSION", err)
	}
}

// writeContext returns a directory for DOCKER_CONFIG, whose current context is called far.
func writeContext(t *testing.T, host string) string {
	dir := t.TempDir()
	meta := filepath.Join(dir, "contexts", "meta", fmt.Sprintf("%x", sha256.Sum256([]byte("far"))))
	if err := os.MkdirAll(meta, 0o700); err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string]string{
		filepath.Join(dir, "config.json"): `{"currentContext": "far"}`,
		filepath.Join(meta, "meta.json"):  `{"Name": "far", "Metadata": {}, "Endpoints": {"docker": {"Host": "` + host + `"}}}`,
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestTheEngineOfTheCurrentDockerContextIsUsed(t *testing.T) {
	needDocker(t)
	config.SetDir(writeContext(t, "unix:///far/docker.sock"))
	defer config.SetDir(filepath.Join(os.Getenv("HOME"), ".docker"))
	t.Setenv("DOCKER_HOST", "")
	if err := Available(t.Context()); err == nil || !strings.Contains(err.Error(), "unix:///far/docker.sock of context far") {
		t.Errorf("Available did not try the engine of the current Docker context: %v", err)
	}
	t.Setenv("DOCKER_CONTEXT", "default")
	if err := Available(t.Context()); err != nil {
		t.Errorf("with DOCKER_CONTEXT=default, Available returned %v, want no error", err)
	}
	t.Setenv("DOCKER_CONTEXT", "missing")
	if err := Available(t.Context()); err == nil || !strings.Contains(err.Error(), `context "missing"`) {
		t.Errorf("the error does not name the missing Docker context: %v", err)
	}
}

func TestANodeWithAlmostNoCPUTimeWaitsUntilTheLimitIsRemoved(t *testing.T) {
	c, system := startKVD(t, 1)
	throttled := func() uint64 {
		times, err := c.Throttled(t.Context(), "n1")
		if err != nil {
			t.Fatal(err)
		}
		return times
	}
	work := func() {
		for range 300 {
			endpoint, err := c.Endpoint(t.Context(), "n1")
			if err == nil {
				err = system.Ready(t.Context(), endpoint)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := c.LimitCPU(t.Context(), "n1", 0.01); err != nil {
		t.Fatal(err)
	}
	work()
	limited := throttled()
	if err := c.LimitCPU(t.Context(), "n1", 0); err != nil {
		t.Fatal(err)
	}
	free := throttled()
	work()
	if limited == 0 || throttled() > free {
		t.Errorf("the node had to wait for the CPU %d times with the limit, want at least 1, and %d times without it, want 0", limited, throttled()-free)
	}
}

func (c *Cluster) limits(t *testing.T, node string) container.Resources {
	t.Helper()
	inspected, err := c.engine.api.ContainerInspect(t.Context(), c.known[node].id(), client.ContainerInspectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return inspected.Container.HostConfig.Resources
}

func TestRecoverRemovesTheCPULimitsOfAKilledLab(t *testing.T) {
	c, _ := startKVD(t, 1)
	if err := errors.Join(c.LimitCPU(t.Context(), "n1", 0.5), c.Recover(t.Context(), nil)); err != nil {
		t.Fatal(err)
	}
	if l := c.limits(t, "n1"); l.CPUQuota > 0 {
		t.Errorf("after Recover, the CPU quota is still %d µs, want no quota", l.CPUQuota)
	}
}

func TestRecoverKeepsAnOddMemoryLimitOfTheUser(t *testing.T) {
	c, _ := startKVD(t, 1)
	own := container.Resources{Memory: 322_122_547, MemorySwap: -1} // mem_limit: 0.3g
	if _, err := c.engine.api.ContainerUpdate(t.Context(), c.known["n1"].id(), client.ContainerUpdateOptions{Resources: &own}); err != nil {
		t.Fatal(err)
	}
	if err := c.Recover(t.Context(), nil); err != nil {
		t.Error(err)
	}
	if l := c.limits(t, "n1"); l.Memory != own.Memory {
		t.Errorf("Recover changed the memory limit of the user to %d bytes, want %d", l.Memory, own.Memory)
	}
}

func TestAContainerThatTheUserHasLimitedKeepsItsLimit(t *testing.T) {
	c, _ := startKVD(t, 1)
	own := container.Resources{NanoCPUs: 500_000_000}
	if _, err := c.engine.api.ContainerUpdate(t.Context(), c.known["n1"].id(), client.ContainerUpdateOptions{Resources: &own}); err != nil {
		t.Fatal(err)
	}
	if err := c.LimitCPU(t.Context(), "n1", 0.1); !errors.Is(err, harness.ErrUnsupported) {
		t.Errorf("the user has limited this container, but LimitCPU returned %v, want ErrUnsupported", err)
	}
	if err := c.LimitCPU(t.Context(), "n1", 0); err != nil { // as the lab does at the end of the fault
		t.Error(err)
	}
	if l := c.limits(t, "n1"); l.NanoCPUs != own.NanoCPUs {
		t.Errorf("LimitCPU changed the limit of the user to %d, want %d", l.NanoCPUs, own.NanoCPUs)
	}
}

// After the engine has restarted a container, the state of the container does not say why the last process ended.
func TestMemoryReportsWhetherTheKernelKilledARestartedNode(t *testing.T) {
	c, system := startKVD(t, 1)
	policy := container.RestartPolicy{Name: container.RestartPolicyUnlessStopped}
	if _, err := c.engine.api.ContainerUpdate(t.Context(), c.known["n1"].id(), client.ContainerUpdateOptions{RestartPolicy: &policy}); err != nil {
		t.Fatal(err)
	}
	ctx := kvdtest.Deadline(t, time.Minute)
	restarted := func(before harness.Probe) {
		t.Helper()
		for now := before; now.PID == 0 || now.Same(before); {
			var err error
			if now, err = c.Probe(ctx, "n1"); err != nil {
				t.Fatal(err)
			}
		}
		if err := cluster.AwaitReady(ctx, c, system); err != nil {
			t.Fatal(err)
		}
	}
	for _, byKernel := range []bool{false, true} {
		before, err := c.Probe(ctx, "n1")
		used, unread := c.Memory(ctx, "n1")
		if err := errors.Join(err, unread, c.LimitMemory(ctx, "n1", used.Used+8<<20)); err != nil {
			t.Fatal(err)
		}
		if byKernel {
			for now := before; now.Same(before); now, _ = c.Probe(ctx, "n1") {
				kvdtest.Call(t, c, "n1", "PUT", "/k"+rand.Text(), strings.Repeat("x", 1<<20), time.Second)
			}
		} else if err := syscall.Kill(before.PID, syscall.SIGTERM); err != nil { // after c.Kill, the engine would not restart the container
			t.Skipf("this test needs root on the machine of the engine: %v", err)
		}
		restarted(before)
		if now, err := c.Memory(ctx, "n1"); err != nil || now.Killed.After(before.Started) != byKernel {
			t.Errorf("Memory returned %+v (error %v), want the time of the kill in Killed: %v", now, err, byKernel)
		}
	}
}

// The log of a node fills its page cache. The kernel can free this memory, so it need not kill the node.
func TestOnlyANodeThatReachedItsLimitReportsScarceMemory(t *testing.T) {
	c, _ := startKVD(t, 2)
	before, err := c.Memory(t.Context(), "n1")
	if err == nil {
		err = c.LimitMemory(t.Context(), "n1", before.Used+4<<20)
	}
	if err != nil || before.Scarce != 0 {
		t.Fatalf("before the limit, Memory returned %+v (error %v), want no scarcity", before, err)
	}
	ctx := kvdtest.Deadline(t, time.Minute)
	for now := before; now.Scarce == 0 && now.Killed.IsZero(); {
		for _, node := range control.Names(c) {
			kvdtest.Call(t, c, node, "PUT", "/k", strings.Repeat("x", 256<<10), time.Second)
		}
		if now, err = c.Memory(ctx, "n1"); err != nil {
			t.Fatal(err)
		}
	}
	if other, err := c.Memory(ctx, "n2"); err != nil || other.Scarce != 0 {
		t.Errorf("n2 has no limit, but Memory returned %+v (error %v)", other, err)
	}
}

func TestANodeThatNeedsMoreMemoryThanItsLimitIsKilled(t *testing.T) {
	c, system := startKVD(t, 1)
	before, err := c.Memory(t.Context(), "n1")
	if err == nil {
		err = c.LimitMemory(t.Context(), "n1", before.Used+64<<10)
	}
	if err != nil {
		t.Fatal(err)
	}
	value := strings.Repeat("x", 1<<20)
	ended := func() bool {
		p, err := c.Probe(t.Context(), "n1")
		return err == nil && p.State == harness.Exited
	}
	for i := 0; !ended(); i++ { // kvd keeps all values in memory
		if i == 200 {
			t.Fatal("the node stored 200 MiB, although its memory was limited")
		}
		kvdtest.Call(t, c, "n1", "PUT", fmt.Sprintf("/k%d", i), value, time.Second)
	}
	if now, err := c.Memory(t.Context(), "n1"); err != nil || now.Killed.IsZero() {
		t.Errorf("the kernel killed the node, but Memory returned %+v, %v", now, err)
	}
	if err := errors.Join(c.LimitMemory(t.Context(), "n1", 0), c.Start(t.Context(), "n1"), cluster.AwaitReady(t.Context(), c, system)); err != nil {
		t.Fatal(err)
	}
	if l := c.limits(t, "n1"); l.Memory != noLimit|1 {
		t.Errorf("after the fault, the memory limit is %d bytes, want %d, which stands for no limit", l.Memory, noLimit|1)
	}
	own := container.Resources{Memory: 1 << 30, MemorySwap: -1}
	if _, err := c.engine.api.ContainerUpdate(t.Context(), c.known["n1"].id(), client.ContainerUpdateOptions{Resources: &own}); err != nil {
		t.Fatal(err)
	}
	if err := c.LimitMemory(t.Context(), "n1", 1<<28); !errors.Is(err, harness.ErrUnsupported) {
		t.Errorf("the user has limited this container, but LimitMemory returned %v, want ErrUnsupported", err)
	}
}
