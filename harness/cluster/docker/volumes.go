package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/client"
	"golang.org/x/sync/errgroup"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/sets"
)

const (
	// labelDisk marks a container of a compose project that has a simulated disk. Its value is the path of the agent.
	labelDisk = "raftlab.disk"
	// volumeAgent is in the volume of the disk, because the root directory of the container may be read-only.
	volumeAgent = diskBack + "/agent"
)

// PutOnDisks replaces the containers of the nodes, which compose has created but not started, by copies whose volumes are on a
// simulated disk. The copies have the same names and labels, so that `docker compose up --no-recreate` starts them.
//
// The disk begins with a copy of the volumes.
func PutOnDisks(ctx context.Context, a Adoption) error {
	if a.Project != ProjectName(a.RunID) {
		return fmt.Errorf("docker: the project %s does not belong to this run, so the lab does not replace its containers",
			a.Project)
	}

	return onEngine(ctx, func(e *engine) error {
		c := e.containersFor(a, cmp.Or(a.AgentPath, defaultAgentPath))
		nodes, others, err := e.created(ctx, a)
		if err != nil {
			return err
		}

		chosen := make([][]string, len(nodes))
		for i, n := range nodes {
			if chosen[i], err = ownVolumes(n, nodes, others); err != nil {
				return fmt.Errorf("docker: %s: %w", n.Config.Labels[composeService], err)
			}
		}

		if err := c.prepareDisks(ctx); err != nil {
			return err
		}

		var replacing errgroup.Group
		for _, o := range others {
			if slices.ContainsFunc(nodes, func(n container.InspectResponse) bool { return refersTo(o.HostConfig, n.ID) }) {
				replacing.Go(func() error { return e.removeAgent(ctx, o.ID) }) // compose creates it again
			}
		}

		for i, n := range nodes {
			replacing.Go(func() error {
				if err := c.replace(ctx, n, chosen[i]); err != nil {
					return fmt.Errorf("docker: put %s on a simulated disk: %w", n.Config.Labels[composeService], late(err))
				}
				return nil
			})
		}
		return replacing.Wait()
	})
}

// created returns the containers of a project.
func (e *engine) created(ctx context.Context, a Adoption) (nodes, others []container.InspectResponse, err error) {
	containers, err := e.containersOf(ctx, a.Project)
	if err != nil {
		return nil, nil, err
	}
	a.partial = true // Adopt reports a wrong name
	for _, found := range containers {
		inspected, err := e.inspect(ctx, found.ID)
		if err != nil {
			return nil, nil, fmt.Errorf("docker: %s: %w", found.Labels[composeService], late(err))
		}
		service := found.Labels[composeService]
		if chosen, _ := a.Select([]string{service}); isReplica(found.Labels) && (chosen[service] || len(a.Services) == 0) {
			nodes = append(nodes, inspected)
		} else {
			others = append(others, inspected)
		}
	}
	return nodes, others, nil
}

// refersTo reports whether a container uses a namespace or the volumes of the container with this id.
func refersTo(hc *container.HostConfig, id string) bool {
	return slices.ContainsFunc(append([]string{string(hc.NetworkMode), string(hc.PidMode), string(hc.IpcMode)}, hc.VolumesFrom...),
		func(text string) bool { return strings.Contains(text, id) })
}

// ErrNoVolume means that the lab does not know where a node of a compose project keeps its data.
var ErrNoVolume = fmt.Errorf("%w: disk faults need a writable volume that no other node uses; "+
	"add one for the data directory, such as `volumes: [/data]`, or list the nodes with --nodes",
	harness.ErrUnsupported)

// ownVolumes returns the directories of a node that go on its disk. No other container sees what the node writes there. So a volume that
// another service uses, such as a job that prepares it, counts only if the node has no other.
func ownVolumes(n container.InspectResponse, nodes, others []container.InspectResponse) (dirs []string, err error) {
	// A hook has all volumes of its service.
	others = sets.Filter(others, func(o container.InspectResponse) bool { return isReplica(o.Config.Labels) })
	for _, rivals := range [][]container.InspectResponse{slices.Concat(nodes, others), nodes} {
		for _, m := range n.Mounts {
			sameVolume := func(p container.MountPoint) bool { return p.Source == m.Source && p.Name == m.Name }
			alsoMounts := func(o container.InspectResponse) bool {
				return o.ID != n.ID && slices.ContainsFunc(o.Mounts, sameVolume)
			}
			isData := m.RW && m.Type == mount.TypeVolume && m.Destination != containers.SpareDir
			if isData && !slices.ContainsFunc(rivals, alsoMounts) {
				dirs = append(dirs, m.Destination)
			}
		}
		if len(dirs) > 0 {
			return dirs, nil
		}
	}
	return nil, ErrNoVolume
}

// replace creates a container like `old` in which the agent mounts a disk over the volumes, and then starts the program as its user.
func (c *Containers) replace(ctx context.Context, old container.InspectResponse, volumes []string) error {
	config := old.Config
	hc := new(hostConfigLike(old))
	name := strings.TrimPrefix(old.Name, "/")

	config.Cmd = diskCommand(old, volumes)
	config.Entrypoint = []string{volumeAgent}
	// A check that root runs can leave files that the node cannot read.
	if h := config.Healthcheck; h != nil && len(h.Test) > 1 && config.User != "" {
		check := h.Test[1:]
		if h.Test[0] == "CMD-SHELL" {
			if len(config.Shell) == 0 {
				config.Shell = []string{"/bin/sh", "-c"}
			}
			check = slices.Concat(config.Shell, check)
		}
		h.Test = append([]string{"CMD", volumeAgent, "disk-as", config.User}, check...)
	}

	config.User, config.Labels[labelDisk] = "0:0", volumeAgent
	if config.Hostname == old.ID[:12] {
		config.Hostname = "" // the engine has chosen it
	}

	// The volume has no name, so it is removed with the container.
	hc.Mounts = append(hc.Mounts, mount.Mount{Type: mount.TypeVolume, Target: diskBack})
	c.disks.grant(hc, "/dev/fuse")
	// Docker grants these capabilities unless the file drops them.
	needed := []string{"CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID"}
	hc.CapAdd = append(hc.CapAdd, needed...)

	if err := c.engine.removeAgent(ctx, old.ID); err != nil {
		return err
	}
	id, err := c.engine.createIn(ctx, old.NetworkSettings.Networks, client.ContainerCreateOptions{Name: name, Config: config, HostConfig: hc})
	if err != nil {
		return err
	}
	return c.giveDiskAgent(ctx, id)
}

// hostConfigLike returns the settings of a container in the form that creates another one. Podman reports some in a form of its own.
func hostConfigLike(found container.InspectResponse) container.HostConfig {
	host := *found.HostConfig
	host.Ulimits = nil
	for _, limit := range found.HostConfig.Ulimits {
		name := strings.ToLower(strings.TrimPrefix(limit.Name, "RLIMIT_"))
		host.Ulimits = append(host.Ulimits, &container.Ulimit{Name: name, Soft: limit.Soft, Hard: limit.Hard})
	}

	networks := slices.Sorted(maps.Keys(found.NetworkSettings.Networks))
	if host.NetworkMode == network.NetworkBridge && len(networks) > 0 { // Podman names the driver
		host.NetworkMode = container.NetworkMode(networks[0])
	}
	return host
}

// createIn creates a container in several networks. Before API 1.44, a new container can have only one.
func (e *engine) createIn(ctx context.Context, networks map[string]*network.EndpointSettings, o client.ContainerCreateOptions) (string, error) {
	first := map[string]*network.EndpointSettings{}
	more := map[string]*network.EndpointSettings{}
	for net, s := range networks {
		s.NetworkID = ""
		if net == string(o.HostConfig.NetworkMode) || len(networks) == 1 {
			first[net] = s
		} else {
			more[net] = s
		}
	}

	o.NetworkingConfig = &network.NetworkingConfig{EndpointsConfig: first}
	created, err := e.api.ContainerCreate(ctx, o)
	if err != nil {
		return "", err
	}
	for net, s := range more {
		err = errors.Join(err, e.join(ctx, created.ID, net, s))
	}
	return created.ID, err
}

// diskCommand returns the arguments of the agent for a container.
func diskCommand(old container.InspectResponse, volumes []string) []string {
	args := []string{"disk", "--back", diskBack, "--mount", path.Join(diskBack, "mount"),
		"--control", path.Join(diskBack, diskfault.Socket),
		"--forward", "--user", old.Config.User}
	mounts := map[string]bool{}
	for dir := range old.HostConfig.Tmpfs {
		mounts[path.Clean(dir)] = true
	}
	for _, m := range old.Mounts {
		mounts[m.Destination] = true
	}
	for _, at := range slices.Sorted(maps.Keys(mounts)) {
		if slices.Contains(volumes, at) {
			args = append(args, "--volume", at)
		} else if slices.ContainsFunc(volumes, func(dir string) bool { return strings.HasPrefix(at, dir+"/") }) {
			args = append(args, "--spare", at)
		}
	}
	return slices.Concat(args, []string{"--", old.Path}, old.Args)
}
