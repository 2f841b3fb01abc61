package docker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	networktypes "github.com/moby/moby/api/types/network"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/network"
	"github.com/testcontainers/testcontainers-go/wait"
	"golang.org/x/sync/errgroup"

	"raftlab/harness/cluster"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/host/ownname"
)

// This file is the life of a cluster in testcontainers: its network, and the creation, start, stop, restart and removal of its nodes.
// The Docker client does what testcontainers lacks, such as pauses, other signals and resource limits. It also runs the agents, which
// serve compose projects too.

// createNetwork creates the network of the nodes. This is also where testcontainers starts Ryuk, unless it is disabled.
func (c *Cluster) createNetwork(ctx context.Context) (err error) {
	c.subnet, err = c.engine.inFreeSubnet(ctx, func(ipam *networktypes.IPAM) (err error) {
		c.network, err = network.New(ctx, network.WithIPAM(ipam), network.WithLabels(c.labels("network", "")))
		return err
	})
	if err != nil && strings.Contains(err.Error(), "reaper") { // testcontainers has no type for this error
		return fmt.Errorf("docker: testcontainers can't start Ryuk, its cleanup container; make its image available, "+
			"or set %s=true and run `%s clean` after a killed test: %w", ryukSwitch, ownname.Command(), errors.Unwrap(err))
	}
	if err != nil {
		return err
	}
	return c.joinNetwork(ctx, c.network.Name, nil)
}

// createContainer creates the container of a node, with its volume, and does not start it.
func (c *Cluster) createContainer(ctx context.Context, m *node) error {
	request, err := c.request(ctx, m)
	if err != nil {
		return err
	}

	created, err := testcontainers.Run(ctx, request.Image,
		testcontainers.CustomizeRequest(request),
		testcontainers.WithName(c.objectName(m.name)),
		network.WithNetwork([]string{m.name}, c.network),
		testcontainers.WithNoStart(),
	)
	if created != nil { // also after an error
		c.created.Store(created.ID, created)
	}
	if err != nil {
		return fmt.Errorf("docker: create %s: %w", m.name, err)
	}
	m.created = created
	m.container = created.ID

	files := []file{{assertionsDirectory, 0o1777, nil}}
	if c.options.Disks {
		files = append(files, file{strings.TrimPrefix(diskAgent, "/"), 0o755, c.disks.agent})
	}
	return c.engine.give(ctx, m.container, "/", files...)
}

// startNodes returns when all nodes meet their wait strategies. The first node starts alone, because it may bootstrap the cluster. The
// others follow together when it is ready, or after Options.Grace: in some stores, no node is ready without a quorum.
func (c *Cluster) startNodes(ctx context.Context) error {
	starts, ctx := errgroup.WithContext(ctx)
	headStart, endHeadStart := context.WithCancel(ctx)
	defer endHeadStart()

	names := control.Names(c)
	firstIsReady := wait.ForNop(func(ctx context.Context, _ wait.StrategyTarget) error {
		defer time.AfterFunc(c.options.Grace, endHeadStart).Stop()
		err := cluster.AwaitReady(ctx, c, c.system, names[0])
		if err == nil {
			endHeadStart()
		}
		return err
	})
	starts.Go(func() error { return c.startAndWait(ctx, names[0], firstIsReady) })

	<-headStart.Done()
	for _, name := range names[1:] {
		isReady := wait.ForNop(func(ctx context.Context, _ wait.StrategyTarget) error {
			return cluster.AwaitReady(ctx, c, c.system, names[0], name) // if the first node has exited, the error must say so
		})
		starts.Go(func() error { return c.startAndWait(ctx, name, isReady) })
	}
	return starts.Wait()
}

// startAndWait starts a new node, and returns when it meets `ready` and the user's wait strategy.
func (c *Cluster) startAndWait(ctx context.Context, name string, ready wait.Strategy) error {
	m, err := c.node(name)
	if err != nil {
		return err
	}

	// A restart has no wait strategy: it ends a fault, and whether the node then recovers is for the checks to decide.
	m.created.WaitingFor = wait.ForAll(ready, c.usersStrategy(m))
	defer func() { m.created.WaitingFor = nil }()

	err = c.startProcess(ctx, m, m.created.Start)
	if missed, ok := errors.AsType[polling.Missed](err); ok {
		return missed // without the names of the hooks of testcontainers
	}
	return err
}

// stop kills a node as in a crash, and returns when it has exited. Its stop signal is SIGKILL: see killOnStop.
func stop(ctx context.Context, created *testcontainers.DockerContainer) error {
	state, err := created.State(ctx)
	if err != nil {
		return err
	}
	if !state.Running { // Stop would succeed, and the lab would take an earlier exit for its own work
		return errdefs.ErrConflict.WithMessage("the container is not running")
	}
	return created.Stop(ctx, nil)
}

// Close removes every container, network and volume of the run, even if ctx has ended.
func (c *Cluster) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()

	// The label also finds the agents and the volumes, and whatever the daemon has created after a request was canceled.
	all, unlisted := c.engine.objects(ctx, labelRun+"="+c.runID)
	for i, o := range all {
		if created, isNode := c.created.Load(o.id); isNode {
			all[i].remove = func() error { return created.(*testcontainers.DockerContainer).Terminate(ctx) }
		}
		if c.network != nil && o.id == c.network.ID {
			all[i].remove = func() error { return c.network.Remove(ctx) }
		}
	}

	_, err := removeAll(all)
	return errors.Join(unlisted, err, c.engine.close())
}
