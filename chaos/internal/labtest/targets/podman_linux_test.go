package targets

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/labtest/effects"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/testenv"
)

// usePodman starts a Podman with its own storage, and makes it the engine of the test. It returns a function that runs its commands.
func usePodman(t *testing.T) (podman func(args ...string) string) {
	t.Helper()
	testenv.Long(t)
	_, err := exec.LookPath("podman")
	testenv.Require(t, err)
	dir, err := os.MkdirTemp("/tmp", "podman") // Podman refuses a long runroot, such as one in TMPDIR
	if err != nil {
		t.Fatal(err)
	}
	// By default, Podman asks for higher limits than some machines allow: containers.conf(5).
	err = os.WriteFile(dir+"/containers.conf", []byte("[containers]\ndefault_ulimits = ['nofile=1024:1024', 'nproc=4096:4096']\n"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("CONTAINERS_CONF", dir+"/containers.conf")
	options := []string{"--root", dir + "/root", "--runroot", dir + "/run", "--tmpdir", dir + "/tmp", "--network-config-dir", dir + "/networks",
		"--storage-driver", "vfs", "--cgroup-manager", "cgroupfs", "--events-backend", "file"}
	socket := "unix://" + filepath.Join(dir, "socket")
	service := exec.Command("podman", append(options, "system", "service", "--time", "0", socket)...)
	service.Stderr, service.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	err = service.Start()
	if err != nil {
		t.Fatal(err)
	}
	podman = func(args ...string) string {
		said, err := exec.Command("podman", append(options, args...)...).Output()
		if err != nil {
			t.Errorf("podman %v: %v", args, err)
		}
		return strings.TrimSpace(string(said))
	}
	t.Cleanup(func() {
		podman("rm", "--all", "--force", "--time", "0")
		service.Process.Signal(syscall.SIGTERM)
		service.Wait()
		os.RemoveAll(dir)
	})
	t.Setenv("DOCKER_HOST", socket)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for docker.Available(ctx) != nil && ctx.Err() == nil {
		<-time.After(100 * time.Millisecond)
	}
	return podman
}

// With CNI networks, Podman resolves names only if the plugin dnsname is installed.
const withSidecar = `
services:
  a: {image: IMAGE, command: [--peers, b], ports: ["127.0.0.1::8000"]}
  b: {image: IMAGE, command: [--peers, a], ports: ["127.0.0.1::8000"]}
  sidecar: {image: IMAGE, command: [--job, done], network_mode: "service:a"}
`

func TestARunWithPodmanCleansUpAndGetsItsVerdict(t *testing.T) {
	podman := usePodman(t)
	o := optionsOf(t, withSidecar, "a", "b")
	run := test(t, compose.Backend{Options: o}, "partition a", 3*time.Second)
	run.StartTimeout = 3 * time.Minute
	result, err := run.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	effects.Want(t, result.Dir)
	if c := checkOf(result, "nothing left behind"); c.Verdict != chaos.Pass {
		t.Errorf("got %+v", c)
	}
	if left := podman("ps", "--all", "--format", "{{.Names}}"); left != "" {
		t.Errorf("these containers remain: %s", left)
	}
}
