package docker

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/harness/polling"
	"raftlab/internal/testenv"
)

func needDisks(t *testing.T) {
	t.Helper()
	needDocker(t)
	err := CheckDisks(t.Context(), Options{RunID: fmt.Sprintf("test-%d-disks", os.Getpid()), AgentImage: image})
	if errors.Is(err, harness.ErrUnsupported) {
		testenv.Require(t, err)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestDisksInContainersPassTheConformanceTest(t *testing.T) {
	needDisks(t)
	kvdtest.Disks(t, func(t *testing.T, nodes int) (kvdtest.DiskCluster, *kvdtest.System) {
		return startWith(t, Options{Nodes: nodes, Disks: true})
	})
}

// A node runs as the user of its image, with and without a simulated disk. Nodes that are added or wiped also get a simulated disk.
func TestANodeOnASimulatedDiskRunsAsTheUserOfItsImage(t *testing.T) {
	needDisks(t)
	c, system := startWith(t, Options{Nodes: 1, Disks: true})
	if code, body := kvdtest.Call(t, c, "n1", "PUT", "/k", "v", 5*time.Second); code != 200 {
		t.Fatalf("a put returned status %d, want 200: %s", code, body)
	}
	added, err := c.Add(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := polling.AwaitReady(kvdtest.Deadline(t, 10*time.Second), c, system, added.Name); err != nil {
		t.Fatal(err)
	}
	if _, err := c.DiskCounters(t.Context(), added.Name); err != nil {
		t.Error(err)
	}
	if err := c.CutPower(t.Context(), []string{"n1"}, control.PowerCut{Keep: "all"}); err != nil {
		t.Fatal(err)
	}
	m, err := c.node("n1")
	if err != nil {
		t.Fatal(err)
	}
	copied, err := c.engine.api.CopyFromContainer(t.Context(), m.id(), client.CopyFromContainerOptions{SourcePath: diskBack + "/files/log"})
	if err != nil {
		t.Fatal(err)
	}
	defer copied.Content.Close()
	head, err := tar.NewReader(copied.Content).Next()
	if err != nil || head.Uid != 65532 || head.Gid != 65532 {
		t.Errorf("the owner of the log is %d:%d, want the user of the image, 65532:65532 (%v)", head.Uid, head.Gid, err)
	}
	if err := c.Wipe(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	if err := c.Start(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	if err := polling.AwaitReady(kvdtest.Deadline(t, 10*time.Second), c, system); err != nil {
		t.Fatal(err)
	}
	if counted, err := c.DiskCounters(t.Context(), "n1"); err != nil || counted.Cuts != 0 {
		t.Errorf("after Wipe, the new disk has the counters %+v (error %v), want no power cut", counted, err)
	}
}

func TestDiskFaultsAreRefusedWithoutSimulatedDisks(t *testing.T) {
	c, _ := startKVD(t, 1)
	for _, err := range []error{
		c.Abilities().Can(t.Context(), control.BreakDisks), c.SetDisk(t.Context(), "n1", control.Disk{Full: true}), c.CutPower(t.Context(), []string{"n1"}, control.PowerCut{Keep: "none"}),
	} {
		if !errors.Is(err, harness.ErrUnsupported) {
			t.Errorf("without simulated disks, a disk fault returned %v, want ErrUnsupported", err)
		}
	}
	if p, err := c.Probe(t.Context(), "n1"); err != nil || p.State != harness.Running {
		t.Errorf("n1 no longer runs after the refused faults: %+v, %v", p, err)
	}
}

func TestCheckDisksNamesWhatTheEngineLacks(t *testing.T) {
	needDocker(t)
	o := Options{RunID: fmt.Sprintf("test-%d-nofuse", os.Getpid()), AgentImage: image, FuseDevice: "/dev/no-such-fuse"}
	err := CheckDisks(t.Context(), o)
	if !errors.Is(err, harness.ErrUnsupported) || !strings.Contains(err.Error(), "/dev/no-such-fuse") || !strings.Contains(err.Error(), "modprobe fuse") {
		t.Errorf("CheckDisks without a FUSE device returned %v, want ErrUnsupported with the path of the device and modprobe fuse", err)
	}
	o.AgentImage = "raftlab-test/no-such:image"
	var missing ImageMissing
	if err := CheckDisks(t.Context(), o); !errors.As(err, &missing) {
		t.Errorf("CheckDisks without an image returned %v, want ImageMissing", err)
	}
	for what, hc := range map[string]*container.HostConfig{
		"SYS_ADMIN":                {Resources: container.Resources{Devices: []container.DeviceMapping{{PathOnHost: "/dev/fuse", PathInContainer: "/dev/fuse", CgroupPermissions: "rw"}}}},
		"/dev/fuse does not exist": {CapAdd: []string{"SYS_ADMIN"}},
	} {
		o := Options{RunID: fmt.Sprintf("test-%d-powerless", os.Getpid()), AgentImage: image}
		err := check(t.Context(), o, func(*Cluster) (*container.HostConfig, error) { return hc, nil }, "disk-check", checkDirectory)
		if !errors.Is(err, harness.ErrUnsupported) || !strings.Contains(err.Error(), what) {
			t.Errorf("CheckDisks returned %v, want ErrUnsupported with the text %q", err, what)
		}
	}
	for _, id := range []string{"nofuse", "powerless"} {
		if left, err := Sweep(context.Background(), fmt.Sprintf("test-%d-%s", os.Getpid(), id)); err != nil || len(left) != 0 {
			t.Errorf("CheckDisks did not remove %v (error %v); want everything removed", left, err)
		}
	}
}

// A tmpfs volume exists only while a container uses it. An idle container uses the volume until Close, so that the files
// survive a restart of the node.
func TestADiskWithASizeLimitCanBeFilledAndKeepsItsFiles(t *testing.T) {
	needDisks(t)
	c, system := startWith(t, Options{Nodes: 1, Disks: true, DiskSize: 4 << 20})
	again := func() {
		t.Helper()
		if err := c.Start(t.Context(), "n1"); err != nil {
			t.Fatal(err)
		}
		if err := polling.AwaitReady(kvdtest.Deadline(t, 10*time.Second), c, system); err != nil {
			t.Fatal(err)
		}
		if code, body := kvdtest.Call(t, c, "n1", "GET", "/k", "", 5*time.Second); code != 200 || body != "v" {
			t.Fatalf("after the restart of n1, GET /k returned status %d and %q, want 200 and v", code, body)
		}
	}
	if code, body := kvdtest.Call(t, c, "n1", "PUT", "/k", "v", 5*time.Second); code != 200 {
		t.Fatalf("a put returned status %d, want 200: %s", code, body)
	}
	if err := c.Kill(t.Context(), "n1", syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	again()
	if err := c.SetDisk(t.Context(), "n1", control.Disk{Filled: true}); err != nil {
		t.Fatal(err)
	}
	if counted, err := c.DiskCounters(t.Context(), "n1"); err != nil || counted.Room != 0 {
		t.Errorf("the disk was filled, but has %d free bytes: %v", counted.Room, err)
	}
	if code, body := kvdtest.Call(t, c, "n1", "PUT", "/k", strings.Repeat("x", 10_000), 5*time.Second); code == 200 {
		t.Errorf("a put on a full disk succeeded: %d %s", code, body)
	}
	m, err := c.node("n1")
	if err == nil {
		err = c.engine.ended(kvdtest.Deadline(t, 10*time.Second), "n1", m.id())
	}
	if err != nil {
		t.Fatal(err)
	}
	if counted, err := c.DiskCounters(t.Context(), "n1"); err != nil || counted.Refused == 0 {
		t.Errorf("after a put on a full disk, the counters are %+v (error %v); want Refused above 0", counted, err)
	}
	again()
}
