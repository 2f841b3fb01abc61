// Package docker runs the nodes of a test in containers, with testcontainers. Begin with package chaostest: a system that has only an image
// gets this backend by default. Set a [Backend] yourself for its [Options], or to pass options of testcontainers with [Backend.With].
// All other names serve the command raftlab.
//
// A missing image is pulled. The name raftlab/node:lab stands for the current source of raftd: see [RaftdImage]. The nodes follow your
// testcontainers settings, like any other container. Where Ryuk can't be pulled, set TESTCONTAINERS_RYUK_DISABLED=true.
//
// Every container, network, volume and image that this package creates for a run has the label raftlab.run, so that Sweep finds the objects
// of a killed lab. To cut the links of a node, an agent (chaos/agent) runs in the network namespace of this node.
package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"
	"golang.org/x/sync/errgroup"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/internal/harness/control"
)

// Options configure a cluster. A field that is zero has its default value.
type Options struct {
	Nodes int           // number of nodes, default 5, at most 200
	RunID string        // value of the label raftlab.run; two clusters must not share it. The function Start requires it
	Port  int           // port on which every node listens, default 8000
	Data  string        // directory of the node's volume in the container, default /data
	Grace time.Duration // n1 starts first; the other nodes start when n1 is ready, or after Grace (default 3 s)
	// AgentImage contains the agent at AgentPath, by default /raftlab-agent. Without an AgentImage, Start takes the image of the first
	// node if that has the agent. Otherwise, it compiles the agent with the local Go into an image raftlab/agent, which it keeps for later
	// runs. Without Go or the source of raftlab, it takes raftlab/node:lab.
	AgentImage string
	AgentPath  string
	// If Disks is true, each node stores its data on a simulated disk: see CheckDisks. The simulated disk stores its files
	// in the volume of the node, below /raftlab-disk.
	Disks bool
	// DiskSize is the size of each simulated disk in bytes. A disk with a limited size is a tmpfs, so that the lab can fill
	// it. The files of a tmpfs survive a restart of the node, but not Close. If DiskSize is zero, the disk is an ordinary
	// volume.
	DiskSize   int64
	FuseDevice string // path on the engine's machine, default /dev/fuse
	// OldImage, if set, is the image of an older build of the store. The nodes start with this build, so that the lab can
	// upgrade them during the run: see control.Upgrader.
	OldImage string
	// If Start fails, it copies the logs of the nodes to the directory Run. Run may be nil.
	Run *harness.RunDir

	customizers *customizers // see Backend.With; a pointer keeps Options comparable
}

func (o *Options) defaults() error {
	o.Nodes = cmp.Or(o.Nodes, 5)
	o.Port = cmp.Or(o.Port, 8000)
	o.Grace = cmp.Or(o.Grace, cluster.Grace)
	o.Data = cmp.Or(o.Data, "/data")
	o.AgentPath = cmp.Or(o.AgentPath, defaultAgentPath)
	o.FuseDevice = cmp.Or(o.FuseDevice, "/dev/fuse")

	if o.RunID == "" || o.Nodes < 0 || o.Nodes > nodesMax {
		return fmt.Errorf("docker: Options needs a RunID and 1 to %d nodes, but has the RunID %q and %d nodes", nodesMax, o.RunID, o.Nodes)
	}
	return nil
}

// Backend starts clusters in containers. Nodes, RunID and Run are by default those of the test.
type Backend struct{ Options }

func (b Backend) Start(ctx context.Context, system harness.System, nodes int, run *harness.RunDir) (harness.Cluster, error) {
	if b.Nodes != 0 && b.Nodes != nodes {
		return nil, fmt.Errorf("%w: docker.Options has %d Nodes, but the test has %d; set only those of the test", control.ErrOption, b.Nodes, nodes)
	}
	b.Nodes = nodes
	b.RunID = cmp.Or(b.RunID, run.ID())
	b.Run = cmp.Or(b.Run, run)

	c, err := Start(ctx, system, b.Options)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Cluster is a set of containers that Start has created, on one network.
type Cluster struct {
	Containers
	cluster.Builds // by image id
	system         harness.System
	options        Options
	images         sync.Map // see obtainImage
	subnet         netip.Prefix
	network        *testcontainers.DockerNetwork
	created        sync.Map // each *testcontainers.DockerContainer by its id, including those that were replaced
}

var (
	_ harness.Backend          = Backend{}
	_ harness.Cluster          = (*Cluster)(nil)
	_ control.ResizableCluster = (*Cluster)(nil)
	_ control.Upgrader         = (*Cluster)(nil)
)

const defaultAgentPath = "/raftlab-agent"

// nodesMax is the largest number of nodes in one run. Nodes that Drop has removed count too, because no later node gets
// their addresses.
const nodesMax = 200

// closeTimeout is the longest time that Close takes. Close ignores the deadline of its context.
const closeTimeout = 60 * time.Second

// Start starts all nodes and returns when every node is ready. If Start fails, it removes everything that it has created.
func Start(ctx context.Context, system harness.System, o Options) (*Cluster, error) {
	if err := o.defaults(); err != nil {
		return nil, err
	}
	if v, ok := harness.Capability[harness.Validator](system); ok {
		if err := v.Validate(); err != nil {
			return nil, err
		}
	}

	e, err := connectForNodes(ctx)
	if err != nil {
		return nil, err
	}
	c := &Cluster{system: system, options: o}
	c.init(e, o.RunID, o.AgentImage, o.AgentPath)
	c.sessionLabels = testcontainers.GenericLabels()

	err = c.create(ctx)
	if err == nil {
		err = c.startNodes(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, control.CollectLogs(ctx, o.Run, c), c.Close(ctx))
	}
	return c, nil
}

// findImages pulls the images that are missing, and chooses that of the agent.
func (c *Cluster) findImages(ctx context.Context) error {
	// The address of the node is not known yet.
	first := harness.Node{Name: "n1", Listen: fmt.Sprintf("0.0.0.0:%d", c.options.Port), Data: c.options.Data}
	wanted, err := c.options.customized(c.system.Spec(first, []harness.Node{first}))
	if err != nil {
		return err
	}
	if wanted.Image == "" {
		return fmt.Errorf("docker: %s has no image, so it can only run as a process: %w", c.system.Name(), harness.ErrUnsupported)
	}

	image, err := c.obtainImage(ctx, wanted.Image, wanted.ContainerRequest)
	if err != nil {
		return err
	}
	if c.agentImage == "" {
		c.chooseAgentImage(ctx, image)
	} else {
		c.agentImage, err = c.obtainImage(ctx, c.agentImage, wanted.ContainerRequest)
	}
	if err != nil || c.options.OldImage == "" {
		return err
	}

	c.Builds, err = cluster.FindBuilds(c.options.OldImage, wanted.Image, func(name string) (string, error) {
		local, err := c.obtainImage(ctx, name, wanted.ContainerRequest)
		if err != nil {
			return "", err
		}
		found, err := c.engine.findImage(ctx, local)
		return found.ID, err
	})
	return err
}

// create creates the network, the volumes and the containers, but does not start the nodes.
func (c *Cluster) create(ctx context.Context) (err error) {
	if err := c.findImages(ctx); err != nil {
		return err
	}
	if c.options.Disks {
		if err := c.prepareDisks(ctx); err != nil {
			return err
		}
	}
	if c.self, err = c.engine.findSelf(ctx); err != nil {
		return err
	}
	if err := c.checkDistant(ctx); err != nil {
		return err
	}
	if err := c.createNetwork(ctx); err != nil {
		return err
	}

	for range c.options.Nodes {
		place, err := c.newNode()
		if err != nil {
			return err
		}
		c.Put(place)
	}

	var creating errgroup.Group // the engine mounts each new container and starts a process to copy files into it
	for _, place := range c.Nodes() {
		m := c.known[place.Name]
		spec := c.system.Spec(place, c.Nodes())
		if c.options.OldImage != "" {
			m.build = control.OldBuild
		}
		creating.Go(func() error { return c.prepare(ctx, m, spec) })
	}
	return creating.Wait()
}

// newNode chooses a name and an address that no earlier node of this run has used.
func (c *Cluster) newNode() (harness.Node, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.known) + 1
	if n > nodesMax {
		return harness.Node{}, fmt.Errorf("docker: no address is left: this run has had %d nodes", nodesMax)
	}
	m := &node{name: fmt.Sprintf("n%d", n), port: c.options.Port, address: host(c.subnet, 10+n)}
	if c.options.Disks {
		m.diskAgent = diskAgent
	}
	c.known[m.name] = m
	c.SetAddresses(m.name, []netip.Addr{m.address})
	return harness.Node{Name: m.name, Address: fmt.Sprintf("%s:%d", m.address, m.port), Listen: fmt.Sprintf("0.0.0.0:%d", m.port),
		Data: c.options.Data}, nil
}

// prepare creates a new volume and a container for a node.
func (c *Cluster) prepare(ctx context.Context, m *node, spec harness.Spec) error {
	m.spec = spec
	m.volume = c.objectName(m.name)
	if n := len(m.earlier); n > 0 {
		m.volume += fmt.Sprintf(".%d", n+1)
	}

	if err := c.createVolume(ctx, m.volume, m.name); err != nil {
		return fmt.Errorf("docker: create the volume of %s: %w", m.name, err)
	}
	return c.createContainer(ctx, m)
}

// createVolume creates the volume of a node. A volume with a size limit is a tmpfs, which exists only while a container
// uses it. An idle container uses the same volume, so that the files of the tmpfs survive a restart of the node.
func (c *Cluster) createVolume(ctx context.Context, name, node string) error {
	o := client.VolumeCreateOptions{Name: name, Labels: c.labels("data", node)}
	if c.options.DiskSize > 0 {
		o.DriverOpts = map[string]string{"type": "tmpfs", "device": "tmpfs", "o": fmt.Sprintf("size=%d,mode=0755", c.options.DiskSize)}
	}
	_, err := c.engine.api.VolumeCreate(ctx, o)
	if err == nil && c.options.DiskSize > 0 {
		_, err = c.startAgent(ctx, name+"-holder", c.labels("agent", node), []string{"wait"},
			&container.HostConfig{NetworkMode: "none", CapDrop: []string{"ALL"},
				Mounts: []mount.Mount{{Type: mount.TypeVolume, Source: name, Target: diskBack}}})
	}
	return err
}

func (c *Cluster) Backend() string { return "docker" }

func (c *Cluster) Add(ctx context.Context) (harness.Node, error) {
	place, err := c.newNode()
	if err != nil {
		return harness.Node{}, err
	}
	place, all := c.Joining(place)
	m, err := c.node(place.Name)
	if err == nil {
		err = c.prepare(ctx, m, c.system.Spec(place, all))
	}
	if err == nil {
		err = c.Start(ctx, place.Name)
	}
	if err != nil {
		return harness.Node{}, err
	}
	c.Put(place)
	return place, nil
}

// Drop kills the container and removes the node from the result of Nodes. The log of a dropped node can be read until Close.
func (c *Cluster) Drop(ctx context.Context, node string) error {
	probe, err := c.Probe(ctx, node)
	if err == nil && probe.State != harness.Exited {
		err = c.Kill(ctx, node, syscall.SIGKILL)
	}
	if err == nil {
		c.Remove(node)
	}
	return err
}

// Wipe replaces the stopped container of a node by a new container with an empty volume.
func (c *Cluster) Wipe(ctx context.Context, node string) error {
	m, err := c.ended(ctx, node, "wipe")
	if err != nil {
		return err
	}
	i := slices.IndexFunc(c.Nodes(), func(n harness.Node) bool { return n.Name == node })
	if i < 0 {
		return fmt.Errorf("docker: cannot wipe %s: it was dropped", node)
	}
	fresh, all := c.Joining(c.Nodes()[i])
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := c.retire(ctx, m); err != nil {
		return err
	}
	if err := c.prepare(ctx, m, c.system.Spec(fresh, all)); err != nil {
		return err
	}
	c.Put(fresh)
	return nil
}

// SetBuild replaces the stopped container of a node by a container that runs the build `b`, with the same volume.
func (c *Cluster) SetBuild(ctx context.Context, node string, b control.Build) error {
	if err := c.Abilities().Can(ctx, control.ChangeBuild); err != nil {
		return err
	}
	m, err := c.ended(ctx, node, "change the build of")
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.build
	if before == b {
		return nil
	}
	if err := c.retire(ctx, m); err != nil {
		return err
	}
	m.build = b
	if err := c.createContainer(ctx, m); err != nil {
		m.build = before
		return err
	}
	return nil
}

func (c *Cluster) RunningBuild(ctx context.Context, node string) (control.Build, string, error) {
	m, err := c.node(node)
	if err != nil {
		return "", "", err
	}
	inspected, err := c.engine.inspect(ctx, m.id())
	switch {
	case err != nil:
		return "", "", fmt.Errorf("docker: inspect the container of %s: %w", node, err)
	case !inspected.State.Running:
		return "", "", fmt.Errorf("docker: %s is not running", node)
	}
	return c.Builds[inspected.Image], inspected.Image, nil
}

// retire renames the container of a node, so that a new container can use the name. The log of the old container can be
// read until Close. The caller must hold m.mu.
func (c *Cluster) retire(ctx context.Context, m *node) error {
	name := fmt.Sprintf("%s.%d", c.objectName(m.name), len(m.earlier)+1)
	if _, err := c.engine.api.ContainerRename(ctx, m.container, client.ContainerRenameOptions{NewName: name}); err != nil {
		return fmt.Errorf("docker: replace the container of %s: %w", m.name, err)
	}
	m.earlier = append(m.earlier, m.container)
	m.endpoint = ""
	return nil
}

// Leftovers removes the objects that Close failed to remove, and returns their names. Call Leftovers after Close.
func (c *Cluster) Leftovers(ctx context.Context) ([]string, error) {
	e, err := connectForNodes(ctx)
	if err != nil {
		return nil, err
	}
	defer e.close()
	return e.sweep(ctx, c.runID)
}
