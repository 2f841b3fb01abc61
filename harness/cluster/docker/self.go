package docker

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"raftlab/internal/compose/projectcopy"
)

// This file finds the container in which the lab itself runs, as in a dev container or a CI job with the socket of the engine.

// self is zero unless the lab runs in a container of this engine.
type self struct {
	container string
	network   string // the container that owns the lab's network namespace; empty in the network of the host
}

// namesFile matches a line of mountinfo (proc(5)) for a file that the engine keeps in a folder with the id of the container. The host
// name would not do, because the user can set it.
var namesFile = regexp.MustCompile(`/([0-9a-f]{64})/(?:userdata/)?[a-z.]+ /etc/(?:hostname|hosts|resolv\.conf) `)

func (e *engine) findSelf(ctx context.Context) (self, error) {
	mountinfo, _ := os.ReadFile("/proc/self/mountinfo") // it exists only on Linux
	if !namesFile.Match(mountinfo) {
		return self{}, nil
	}
	running, err := e.api.ContainerList(ctx, client.ContainerListOptions{})
	if err != nil {
		return self{}, fmt.Errorf("docker: find the container of the lab: %w", late(err))
	}
	return selfAmong(running.Items, string(mountinfo)), nil
}

// selfAmong tells the containers of one network namespace apart by their mounts. With `network_mode: service:db`, a container has the files
// of db in /etc (initializeNetworkingPaths in Moby).
func selfAmong(running []container.Summary, mountinfo string) (found self) {
	match := namesFile.FindStringSubmatch(mountinfo)
	if match == nil {
		return found
	}
	owner := match[1]
	isAbsent := func(m container.MountPoint) bool {
		// The kernel names a place without links, and /var/run leads to /run.
		place := strings.ReplaceAll(strings.TrimPrefix(m.Destination, "/var/run"), " ", `\040`)
		return !strings.Contains(mountinfo, place+" ")
	}

	mountsMax := -1
	for _, c := range running {
		mode := container.NetworkMode(c.HostConfig.NetworkMode)
		if c.ID == owner && !mode.IsHost() {
			found.network = owner
		}
		present := len(slices.DeleteFunc(slices.Clone(c.Mounts), isAbsent))
		sharesNetwork := c.ID == owner || mode.ConnectedContainer() == owner
		if sharesNetwork && present > mountsMax {
			found.container = c.ID
			mountsMax = present
		}
	}
	return found
}

// Paths is for the lab's own copies of projects. It says where the engine finds the files of the lab.
func Paths(ctx context.Context) (projectcopy.Paths, error) {
	return withEngine(ctx, func(e *engine) (projectcopy.Paths, error) { return e.paths(ctx) })
}

func (e *engine) paths(ctx context.Context) (projectcopy.Paths, error) {
	lab, err := e.findSelf(ctx)
	if err != nil || lab.container == "" {
		return nil, err
	}
	inspected, err := e.inspect(ctx, lab.container)
	if err != nil {
		return nil, fmt.Errorf("docker: inspect the container of the lab: %w", late(err))
	}

	paths := projectcopy.Paths{}
	if driver := inspected.GraphDriver; driver != nil { // only the overlay drivers name the root of a container
		paths["/"] = driver.Data["MergedDir"]
	}
	for _, m := range inspected.Mounts {
		paths[m.Destination] = m.Source
	}
	for _, dir := range tmpfsOf(inspected) {
		paths[dir] = ""
	}
	return paths, nil
}
