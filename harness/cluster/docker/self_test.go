package docker

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
)

func TestTheLabFindsItsOwnContainer(t *testing.T) {
	owner := strings.Repeat("a", 64)
	running := func(id, mode, mounted string) container.Summary {
		c := container.Summary{ID: id, Mounts: []container.MountPoint{{Destination: mounted}}}
		c.HostConfig.NetworkMode = mode
		return c
	}
	inside := "9 8 8:1 /var/lib/docker/containers/" + owner + "/hosts /etc/hosts rw - ext4 /dev/sda1 rw\n" +
		"10 8 0:5 /docker.sock /run/docker.sock rw - tmpfs tmpfs rw\n"
	onHost := "9 8 0:9 / /var/lib/docker/containers/" + owner + "/mounts/shm rw - tmpfs shm rw\n"
	const socket = "/var/run/docker.sock"

	for name, c := range map[string]struct {
		mountinfo string
		running   []container.Summary
		want      self
	}{
		"on the host":           {onHost, []container.Summary{running(owner, "bridge", socket)}, self{}},
		"under another engine":  {inside, []container.Summary{running("other", "bridge", socket)}, self{}},
		"on a bridge":           {inside, []container.Summary{running(owner, "bridge", socket)}, self{owner, owner}},
		"in the host's network": {inside, []container.Summary{running(owner, "host", socket)}, self{owner, ""}},
		"in a service's network": {inside, []container.Summary{running(owner, "bridge", "/data"), running("dev", "container:"+owner, socket)},
			self{"dev", owner}},
	} {
		if got := selfAmong(c.running, c.mountinfo); got != c.want {
			t.Errorf("%s, the lab finds %+v, want %+v", name, got, c.want)
		}
	}
}
