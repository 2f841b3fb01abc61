package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
)

func TestTheOptionsOfTestcontainersReachEachNode(t *testing.T) {
	c, _ := startWith(t, Backend{Options{Nodes: 2}}.With(
		testcontainers.WithFiles(testcontainers.ContainerFile{Reader: strings.NewReader("size=1"), ContainerFilePath: "/store.conf", FileMode: 0o644}),
		testcontainers.WithEnv(map[string]string{"COLOUR": "blue"}),
		testcontainers.WithHostConfigModifier(func(hc *container.HostConfig) { hc.ShmSize = 1 << 20 }),
		testcontainers.WithWaitStrategy(wait.ForLog("listening on"), wait.ForHTTP("/readyz").WithPort("8000/tcp")),
	).Options)
	if _, err := c.Add(t.Context()); err != nil {
		t.Fatal(err)
	}

	for _, name := range []string{"n1", "n2", "n3"} {
		created := c.known[name].created
		file, err := created.CopyFileFromContainer(t.Context(), "/store.conf")
		if err != nil {
			t.Fatal(err)
		}
		content, _ := io.ReadAll(file)
		file.Close()
		found, err := created.Inspect(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		if string(content) != "size=1" || !slices.Contains(found.Config.Env, "COLOUR=blue") || found.HostConfig.ShmSize != 1<<20 {
			t.Errorf("%s has the file %q, the variables %q and %d bytes of shared memory", name, content, found.Config.Env, found.HostConfig.ShmSize)
		}
	}
}

func TestAWaitStrategyServesOneNodeAtATime(t *testing.T) {
	var inUse sync.Mutex
	strategy := wait.ForNop(func(ctx context.Context, target wait.StrategyTarget) error {
		if !inUse.TryLock() {
			return errors.New("two nodes use the strategy at once")
		}
		defer inUse.Unlock()
		return wait.ForHTTP("/readyz").WaitUntilReady(ctx, target)
	})

	startWith(t, Backend{Options{Nodes: 2}}.With(testcontainers.WithWaitStrategy(strategy)).Options)
}

func TestAWaitStrategyWithoutAPortFindsItFromAContainer(t *testing.T) {
	c, _ := startWith(t, Options{Nodes: 1})
	fromContainer := &Cluster{}
	fromContainer.self.network = "lab"
	target := waitTarget{c.known["n1"].created, fromContainer, "n1"}

	found, err := target.Inspect(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	bindings := found.NetworkSettings.Ports[network.MustParsePort("8000/tcp")]
	if len(bindings) == 0 || bindings[0].HostPort != "8000" {
		t.Errorf("the port 8000 has the bindings %v, want the port itself, because the host is the node", bindings)
	}
}

// startError returns why a node with this option does not start.
func startError(t *testing.T, option testcontainers.ContainerCustomizer) error {
	needDocker(t)
	o := Backend{Options{Nodes: 1, RunID: fmt.Sprintf("test-%d-refused", os.Getpid())}}.With(option).Options
	c, err := Start(t.Context(), kvdtest.New(image, ""), o)
	if err == nil {
		c.Close(t.Context())
	}
	return err
}

func TestAWaitStrategyThatIsNeverMetFailsTheStart(t *testing.T) {
	err := startError(t, testcontainers.WithWaitStrategyAndDeadline(time.Second, wait.ForLog("never written")))

	if err == nil || !strings.Contains(err.Error(), "n1 does not meet the wait strategy") {
		t.Errorf("Start returned %v, want an error about the strategy", err)
	}
}

func TestAModifierMayNotLetTheEngineRestartANode(t *testing.T) {
	err := startError(t, testcontainers.WithHostConfigModifier(func(hc *container.HostConfig) { hc.RestartPolicy.Name = "always" }))

	if !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), "RestartPolicy") {
		t.Errorf("Start returned %v, want a refusal of RestartPolicy", err)
	}
}

func TestAnOptionThatWouldBeLostIsRefusedByName(t *testing.T) {
	spec := harness.Spec{Image: "store", Args: []string{"-id=n1"}, Env: []string{"MODE=a"}}
	ownNetwork := testcontainers.GenericContainerRequest{ContainerRequest: testcontainers.ContainerRequest{Networks: []string{"mine"}}}

	for want, option := range map[string]testcontainers.ContainerCustomizer{
		"sets Name":       testcontainers.WithName("mine"),
		"sets Image,":     testcontainers.WithImage("other"),
		"sets Started":    testcontainers.WithNoStart(),
		"sets Networks":   testcontainers.CustomizeRequest(ownNetwork),
		"variable MODE":   testcontainers.WithEnv(map[string]string{"MODE": "b"}),
		"WithCmdArgs":     testcontainers.WithCmd("serve"),
		"label raftlab":   testcontainers.WithLabels(map[string]string{labelRun: "mine"}),
		"PostStarts":      testcontainers.WithStartupCommand(testcontainers.NewRawCommand([]string{"true"})),
		"mounts /data":    testcontainers.WithTmpfs(map[string]string{"/data/": ""}),
		"the entry point": testcontainers.WithEntrypoint("/other"),
		"file to /data/a": testcontainers.WithFiles(testcontainers.ContainerFile{ContainerFilePath: "/data/a"}),
		"is nil":          nil,
	} {
		_, err := Backend{Options{Data: "/data", Disks: true}}.With(option).customized(spec)

		if !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want a refusal with %q", err, want)
		}
	}
}

func TestTheNumberOfNodesInTheOptionsIsNotOverwritten(t *testing.T) {
	_, err := Backend{Options{Nodes: 3}}.Start(t.Context(), kvdtest.New(image, ""), 5, nil)

	if !errors.Is(err, control.ErrOption) {
		t.Errorf("Start returned %v, want a refusal", err)
	}
}
