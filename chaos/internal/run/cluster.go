package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/application/watch"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/audit"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/run/decision"
	"raftlab/chaos/internal/run/final"
	"raftlab/chaos/internal/run/inject"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/problems"
	"raftlab/chaos/internal/run/processes"
	"raftlab/chaos/internal/run/warmup"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sleep"
)

// equalNodes is the subject of a run that tests a cluster, whose clients record a history. It calls the other parts in the right order.
// Its only state is `healthy`. It also fits the test's schedule to the cluster in start, and fills in the record in settle. For the waits
// around each fault, see takeover.
type equalNodes struct {
	test     *Test
	observer *live.Observer
	keeper   *processes.Keeper
	clients  *clients.Driver
	agents   *inject.Agents
	gate     *warmup.Gate
	watcher  *decision.Watcher
	auditor  *audit.Auditor
	reader   *final.Reader
	problems *problems.Log

	healthy []string // the services beside the cluster that passed a health check before the faults
}

// start fits the schedule to the cluster, waits until every node is ready, and prepares the workload. It returns the version of each node.
func (c *equalNodes) start(ctx context.Context, system *startingSystem) (map[string]string, error) {
	o := c.observer
	if err := c.test.fitSchedule(o); err != nil {
		return nil, err
	}
	c.agents.StartFor(o.Cluster, c.test.Schedule.Planned())

	defer o.Console.Waiting(system.why, "the nodes to be ready")()
	ctx, cancel := context.WithTimeout(ctx, c.test.StartTimeout)
	defer cancel()
	if err := c.keeper.AwaitJoined(ctx); err != nil {
		return nil, err
	}
	if err := polling.AwaitReady(ctx, o.Cluster, system); err != nil {
		return nil, err
	}
	if err := c.keeper.ProbeStarts(ctx, o.Nodes()...); err != nil {
		return nil, err
	}
	return versions(ctx, o.Cluster, o.System), c.clients.Prepare(c.test.Keys)
}

// versions maps the name of each node to its version, for the report. If a version cannot be read, the value is the error.
func versions(ctx context.Context, c harness.Cluster, s harness.System) map[string]string {
	system, ok := harness.Capability[harness.Versioner](s)
	if !ok {
		return nil
	}

	reported := make(map[string]string)
	for _, node := range control.Names(c) {
		ctx, cancel := context.WithTimeout(ctx, record.OperationMax)
		endpoint, err := c.Endpoint(ctx, node)
		if err == nil {
			reported[node], err = system.Version(ctx, endpoint)
		}
		cancel()
		if err != nil {
			reported[node] = "unknown: " + humanize.Error(err)
		}
	}
	return reported
}

// warmUp starts the clients, and takes the cluster through the tests of package warmup.
func (c *equalNodes) warmUp(ctx context.Context, config loadgen.LoadConfig) (unjoined []string, err error) {
	t := c.test
	declared, _ := t.declaredExits() // checkOptions has reported the error
	defer c.keeper.RecordExits(ctx, declared, nil)()

	if slices.ContainsFunc(t.Schedule.Planned(), fault.Fault.HitsClients) {
		c.clients.AddFront()
	}
	if err := c.gate.TryAdapter(ctx); err != nil {
		return nil, err
	}

	config.LeaderClients = t.AtLeader
	config.Readers = t.Schedule.Load.Readers
	if err := c.clients.Start(ctx, config); err != nil {
		return nil, err
	}
	if err := c.gate.AwaitClients(ctx); err != nil || ctx.Err() != nil {
		return nil, err
	}

	c.auditor.NoteBaseline()
	if host, ok := c.observer.Cluster.(containers.Host); ok && len(t.Schedule.Events) > 0 {
		c.healthy, err = watch.Healthy(ctx, host.Inside(), control.Services(c.observer.Cluster))
		if err != nil {
			return nil, err
		}
	}
	if err := c.gate.AwaitStatus(ctx); err != nil {
		return nil, err
	}
	return c.gate.AwaitFormed(ctx), c.checkMembership(ctx)
}

// checkMembership returns an error if the schedule changes the membership, and a user's Go adapter fails the check of its membership
// commands. Runs of the raftlab command skip this: their adapters are the lab's own, or use a project's commands, which a hunt tries in its
// first runs.
func (c *equalNodes) checkMembership(ctx context.Context) error {
	system := c.observer.System
	ofCommand := len(c.test.About.Argv) > 0
	planned := c.test.Schedule.Planned()
	changes := slices.ContainsFunc(planned, func(f fault.Fault) bool { return f.Kind.Type().Impact.Members != fault.Unchanged })
	_, lists := harness.Capability[harness.Membership](system)
	tells := lists || harness.Performs(system, harness.MemberTask)
	if ofCommand || !changes || !tells {
		return nil
	}

	wipes := slices.ContainsFunc(planned, func(f fault.Fault) bool { return f.Kind == fault.Wipe })
	err := operator.Operator{Cluster: c.observer.Cluster, System: system}.CheckAdapter(ctx, wipes)
	if err == nil || ctx.Err() != nil {
		return nil
	}
	if errors.Is(err, control.ErrEnvironment) {
		return err
	}
	return fmt.Errorf("%w: cannot change the membership of %s: %w", control.ErrOption, system.Name(), err)
}

func (c *equalNodes) watchExits(ctx context.Context) { c.keeper.Watch(ctx) }

// settle audits the cluster and stops the clients. It then waits until all nodes have the same state, and reads every key on every node.
func (c *equalNodes) settle(ctx context.Context, r *record.Record) {
	if left := c.observer.BackOff(); left > 0 {
		look, end := c.watcher.LastLook(ctx)
		sleep.For(look, left)
		end()
	}
	look, end := c.watcher.LastLook(ctx)
	c.observer.AskForLastVoters(look)
	end()

	c.auditor.Audit(ctx, false)
	c.clients.Stop()

	r.Converged = c.reader.Converge(ctx)
	r.Final, r.Copies = c.reader.ReadAll(ctx)
	r.Unchecked = c.reader.Unchecked
	r.Beside = c.awaitHealthy(ctx)
	r.Healed = c.survivors(ctx) // after these steps, because a node may crash during them
	r.RaftLogs, r.NoRaftLogs = c.reader.ReadLogs(ctx)
}

// awaitHealthy waits until the services beside the cluster pass their health checks again. It returns nil if none passed before the faults.
func (c *equalNodes) awaitHealthy(ctx context.Context) *application.Record {
	if len(c.healthy) == 0 {
		return nil
	}

	o := c.observer
	usual := record.Bounds{}.Or(0, harness.Pace{}).Converge // the nodes have recovered already, so their pace doesn't count
	bound := cmp.Or(c.test.Bounds.Converge, max(usual, c.test.Pace.Recovery))
	defer o.Console.Waiting(nil, "the health checks of %s, at most %v", humanize.List(c.healthy), bound)()
	return watch.AwaitHealthy(ctx, o.Cluster.(containers.Host).Inside(), c.healthy, bound, o.Zero)
}

// survivors returns the processes of the nodes after the last heal, and what is wrong with them.
func (c *equalNodes) survivors(ctx context.Context) *record.Healed {
	nodes, err := c.keeper.Survivors(ctx)
	if err != nil {
		c.problems.BlameLab(err, "reading the state of each node")
		c.problems.NoteUnhealed("cannot read the state of at least one node: " + humanize.Error(err))
	}
	return &record.Healed{Nodes: nodes, Problems: c.problems.Unhealed}
}

// stop returns nil, because a cluster has no application record. The history and the monitor already have all its results.
func (*equalNodes) stop(context.Context) *application.Record { return nil }
