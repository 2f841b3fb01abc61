package docker

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"
	"golang.org/x/sys/unix"

	"raftlab/harness"
	"raftlab/harness/cluster/links"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
)

var (
	_ control.CallStopper = (*Cluster)(nil)
	_ control.FileDamager = (*Cluster)(nil)
)

// These paths exist in the container of a node with a simulated disk.
const (
	diskBack  = "/raftlab-disk"       // the volume in which the simulated disk stores its files
	diskAgent = "/raftlab-disk-agent" // a copy of the agent, because the image may not contain it
)

// onDisk puts a simulated disk between the node and its volume. The agent is the first process of the container. The agent
// mounts the disk over the node's directory, and starts the program of the image as the user of the image.
func (c *Cluster) onDisk(ctx context.Context, r *testcontainers.ContainerRequest, data, volume string) error {
	image, err := c.engine.findImage(ctx, r.Image)
	if err != nil {
		return err
	}

	program := slices.Concat(image.EntryPoint, image.Cmd)
	if len(r.Cmd) > 0 {
		program = slices.Concat(image.EntryPoint, r.Cmd)
	}

	r.Entrypoint = []string{diskAgent}
	r.Cmd = []string{"disk", "--back", diskBack, "--mount", data, "--control", path.Join(diskBack, diskfault.Socket), "--forward"}
	if image.User != "" {
		r.Cmd = append(r.Cmd, "--user", image.User)
	}
	r.Cmd = append(append(r.Cmd, "--"), program...)
	r.Mounts = testcontainers.Mounts(testcontainers.VolumeMount(volume, diskBack))

	configure, host := r.ConfigModifier, r.HostConfigModifier
	r.ConfigModifier = func(config *container.Config) {
		configure(config)
		config.User = "0:0"
	}
	r.HostConfigModifier = func(hc *container.HostConfig) {
		host(hc)
		hc.Tmpfs = map[string]string{data: ""} // the disk is mounted here
		c.disks.grant(hc, c.options.FuseDevice)
	}
	return nil
}

type disks struct {
	security []string // options that allow mount(2)
	agent    []byte   // the program of the agent, which each container gets as diskAgent
}

func (d disks) grant(hc *container.HostConfig, device string) {
	hc.Devices = append(hc.Devices, container.DeviceMapping{PathOnHost: device, PathInContainer: "/dev/fuse", CgroupPermissions: "rw"})
	hc.CapAdd = append(hc.CapAdd, "SYS_ADMIN")
	hc.SecurityOpt = append(hc.SecurityOpt, d.security...)
}

// securityFor returns the security options that allow mount(2) in a container. AppArmor and SELinux forbid mount(2) even
// with SYS_ADMIN.
func (e *engine) securityFor(ctx context.Context) ([]string, error) {
	found, err := e.api.Info(ctx, client.InfoOptions{})
	if err != nil {
		return nil, fmt.Errorf("docker: read the daemon's settings: %w", err)
	}
	var lifted []string
	for _, option := range found.Info.SecurityOptions {
		switch {
		case strings.HasPrefix(option, "name=apparmor"):
			lifted = append(lifted, "apparmor=unconfined")
		case strings.HasPrefix(option, "name=selinux"):
			lifted = append(lifted, "label=disable")
		}
	}
	return lifted, nil
}

// prepareDisks sets c.disks. To read the program of the agent, it creates a container of the agent's image, and removes it again.
func (c *Containers) prepareDisks(ctx context.Context) (err error) {
	if c.disks.security, err = c.engine.securityFor(ctx); err != nil {
		return err
	}
	c.disks.agent, err = c.readAgent(ctx)
	return err
}

// agentFile keeps the result of readAgent, which costs a container.
type agentFile struct {
	mu      sync.Mutex
	content []byte
}

// readAgent returns the program of the agent, for a container of another image.
func (c *Containers) readAgent(ctx context.Context) ([]byte, error) {
	c.agentFile.mu.Lock()
	defer c.agentFile.mu.Unlock()
	if c.agentFile.content != nil {
		return c.agentFile.content, nil
	}

	if err := c.checkAgent(ctx); err != nil {
		return nil, err
	}

	fail := func(err error) ([]byte, error) {
		return nil, fmt.Errorf("docker: read %s from the image %s: %w", c.agentPath, c.agentImage, err)
	}
	holder, err := c.engine.api.ContainerCreate(ctx, client.ContainerCreateOptions{
		Name:   c.objectName("agent"),
		Config: c.idleAgent(c.agentImage),
	})
	if err != nil {
		return fail(err)
	}
	defer c.engine.removeAgent(ctx, holder.ID)
	agent, err := c.engine.readFile(ctx, holder.ID, c.agentPath)
	if err != nil {
		return fail(err)
	}
	c.agentFile.content = agent
	return agent, nil
}

// readFile reads a file of a container, which may be stopped.
func (e *engine) readFile(ctx context.Context, id, path string) ([]byte, error) {
	copied, err := e.api.CopyFromContainer(ctx, id, client.CopyFromContainerOptions{SourcePath: path})
	if err != nil {
		return nil, err
	}
	defer copied.Content.Close()
	archived := tar.NewReader(copied.Content)
	if _, err := archived.Next(); err != nil {
		return nil, err
	}
	return io.ReadAll(archived)
}

// The method `give` copies files into a directory of a stopped container.
func (e *engine) give(ctx context.Context, id, directory string, files ...file) error {
	content, err := archive(files...)
	if err == nil {
		_, err = e.api.CopyToContainer(ctx, id,
			client.CopyToContainerOptions{DestinationPath: directory, Content: bytes.NewReader(content)})
	}
	if err != nil {
		return fmt.Errorf("docker: copy files into a container: %w", err)
	}
	return nil
}

var errNoDisks = fmt.Errorf("docker: the nodes have no simulated disks, because Options.Disks is not set: %w", harness.ErrUnsupported)

func (c *Containers) SetDisk(ctx context.Context, node string, d control.Disk) error {
	heals := d == control.Disk{}
	if !heals {
		err := c.suspendPolicy(ctx, node)
		if err != nil {
			return err
		}
	}

	_, err := c.askDisk(ctx, node, diskfault.Request{Set: &d})
	if !heals {
		return err
	}
	return errors.Join(err, c.restorePolicy(ctx, node))
}

func (c *Containers) CutPower(ctx context.Context, nodes []string, cut control.PowerCut) error {
	return c.endOnDisk(ctx, nodes, diskfault.Request{Cut: &cut})
}

func (c *Containers) StopAtCall(ctx context.Context, nodes []string, call diskfault.Call, cut control.PowerCut) error {
	return c.endOnDisk(ctx, nodes, diskfault.Request{Cut: &cut, At: &call})
}

func (c *Containers) DamageFiles(ctx context.Context, node string, d diskfault.Damage) error {
	n, err := c.withDisk(node)
	if err != nil {
		return err
	}
	n.setDamaged(true)
	return c.endOnDisk(ctx, []string{node}, diskfault.Request{Damage: &d})
}

func (c *Containers) RepairFiles(ctx context.Context, node string) error {
	n, err := c.withDisk(node)
	if err != nil {
		return err
	}
	n.setDamaged(false)

	probe, err := c.Probe(ctx, node)
	if err != nil {
		return err
	}
	if probe.State == harness.Exited {
		return c.engine.give(ctx, n.id(), diskBack, file{diskfault.RepairMark, 0o644, nil})
	}
	_, err = c.askDisk(ctx, node, diskfault.Request{Repair: true})
	if err != nil {
		return err
	}
	return c.restorePolicy(ctx, node)
}

// endOnDisk sends a request after which each agent exits with code 137, which ends its container. It connects to every agent first, so that
// the nodes end almost at the same time.
func (c *Containers) endOnDisk(ctx context.Context, nodes []string, q diskfault.Request) error {
	question, err := json.Marshal(q)
	if err != nil {
		return fmt.Errorf("docker: encode the request to the disks: %w", err)
	}
	err = c.suspendPolicy(ctx, nodes...)
	if err != nil {
		return err
	}

	var mu sync.Mutex
	open := map[string]*links.Session{}
	err = control.Parallel(nodes, func(node string) error {
		s, _, err := c.openDisk(ctx, node, diskfault.Request{}) // shows that a kept session still works
		mu.Lock()
		defer mu.Unlock()
		open[node] = s
		return err
	})
	if err != nil {
		for _, s := range open {
			if s != nil {
				err = errors.Join(err, s.End(ctx))
			}
		}
		return err
	}
	return control.Parallel(nodes, func(node string) error { return c.cutPower(ctx, node, open[node], question) })
}

func (c *Containers) cutPower(ctx context.Context, node string, s *links.Session, question []byte) error {
	m, err := c.node(node)
	if err != nil {
		return err
	}
	var reply diskfault.Reply
	if err := s.Ask(ctx, question, &reply); err == nil && reply.Err() != nil {
		return fmt.Errorf("docker: cut the power of %s: %w", node, errors.Join(reply.Err(), s.End(ctx)))
	}
	// A missing reply is no error, because the container may end before its agent can reply. The saved counters then show whether
	// the power cut happened.
	err = c.engine.ended(ctx, node, m.id())
	s.Close()
	m.forget()
	return err
}

// DiskCounters requests the counters from the simulated disk. If the container does not run, DiskCounters reads the saved
// counters.
func (c *Containers) DiskCounters(ctx context.Context, node string) (control.DiskCounters, error) {
	probe, err := c.Probe(ctx, node)
	if err != nil {
		return control.DiskCounters{}, err
	}
	if probe.State != harness.Exited {
		return c.askDisk(ctx, node, diskfault.Request{})
	}
	m, err := c.node(node)
	if err != nil {
		return control.DiskCounters{}, err
	}
	saved, err := c.engine.readFile(ctx, m.id(), path.Join(diskBack, diskfault.Saved))
	if errdefs.IsNotFound(err) {
		return control.DiskCounters{}, nil
	}
	if err != nil {
		return control.DiskCounters{}, fmt.Errorf("docker: read the saved disk counters of %s: %w", node, err)
	}
	return diskfault.ReadSaved(bytes.NewReader(saved))
}

// withDisk returns a node that has a simulated disk.
func (c *Containers) withDisk(name string) (*node, error) {
	n, err := c.node(name)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.diskAgent == "" {
		return nil, fmt.Errorf("docker: %s has no simulated disk; only nodes get one, and only if Options.Disks is set: %w",
			name, harness.ErrUnsupported)
	}
	return n, nil
}

// askToKill tells the agent of a simulated disk to kill the node, and reports whether there is such an agent. An agent that is
// paused or has just started does not react.
func (c *Containers) askToKill(ctx context.Context, name string) bool {
	n, err := c.withDisk(name)
	if err == nil {
		err = c.suspendPolicy(ctx, name)
	}
	if err == nil {
		_, err = c.engine.api.ContainerKill(ctx, n.id(), client.ContainerKillOptions{Signal: unix.SignalName(diskfault.KillSignal)})
	}
	return err == nil
}
