package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/application/watch"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/dead"
	"raftlab/harness"
	"raftlab/harness/cluster/proxy"
	"raftlab/harness/systems/program"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sleep"
)

// equalNodes is the subject of a run that tests a cluster, whose clients record a history.
type equalNodes struct{ *run }

// start waits until every node is ready.
func (p equalNodes) start(ctx context.Context, system *startingSystem) (err error) {
	if err := p.fitSchedule(); err != nil {
		return err
	}

	if slices.ContainsFunc(p.Schedule.Planned(), needsAgent) {
		p.agents.starter, _ = p.Cluster.(control.AgentStarter)
		p.agents.start()
	}

	defer p.waiting("the nodes to be ready", system.why)()
	ready, cancel := context.WithTimeout(ctx, p.StartTimeout)
	defer cancel()
	if err := p.awaitJoined(ready); err != nil {
		return err
	}
	if err := polling.AwaitReady(ready, p.Cluster, system); err != nil {
		return err
	}

	found, err := fault.Probe(ready, p.Cluster, control.Names(p.Cluster))
	if err != nil {
		return err
	}
	p.active.recordStarts(found)
	p.record.Claims = versions(ready, p.Cluster, p.System)

	p.clients, err = loadgen.Prepare(p.clientSystem(), p.freshKeys(), p.Keys)
	return err
}

func (p equalNodes) warmUp(ctx context.Context, config loadgen.LoadConfig) (err error) {
	defer p.recordExits(ctx, nil)()

	config.Recorder = trackingRecorder{config.Recorder, p.run}
	config.Timeout = p.OperationTimeout
	config.Generator = p.clients.Generator
	config.Leader = p.leaderTarget
	config.LeaderClients = p.AtLeader
	config.Calm = p.Schedule.Load.Calm
	config.Readers = p.Schedule.Load.Readers

	reached := p.Cluster // clients connect to this cluster, which is a proxy if a fault cuts clients off from nodes
	_, cutsClients := p.Cluster.(control.ClientCutter)
	if !cutsClients && slices.ContainsFunc(p.Schedule.Planned(), fault.Fault.HitsClients) {
		p.front = proxy.NewClients(p.Cluster, p.System)
		reached = p.front
	}

	p.awaitFirstLeader(ctx)
	p.proveAdapter(ctx, p.firstAnswerMax())
	if err := p.checkAdapter(); err != nil {
		return err
	}

	p.load, err = loadgen.StartLoad(context.WithoutCancel(ctx), reached, p.clients.System, config)
	if err != nil {
		return err
	}
	if config.Calm > 0 {
		p.calmLoad.Store(p.load)
	}
	if err = p.awaitClients(ctx); err != nil || ctx.Err() != nil {
		return err
	}

	p.noteUsage(p.usage())
	if err := p.noteHealthy(ctx); err != nil {
		return err
	}
	if finder, ok := harness.Capability[harness.LeaderFinder](p.System); ok && p.monitor == nil {
		err = p.findLeader(ctx, finder)
	} else {
		err = p.checkStatus(ctx)
	}
	if err != nil {
		return err
	}
	p.awaitFormed(ctx)
	return p.checkMembers(ctx)
}

// checkStatus returns an error if the lab cannot use the status that the system declares.
func (p *run) checkStatus(ctx context.Context) error {
	if client, ok := harness.Capability[*program.LeaderSystem](p.System); ok {
		if err := client.CheckStatus(ctx, p.Cluster); err != nil {
			return err
		}
	}
	return p.awaitStatus(ctx)
}

// awaitFirstLeader spares a brief warm-up the operations that the nodes would refuse before their first election.
func (p *run) awaitFirstLeader(ctx context.Context) {
	if p.monitor == nil || p.WarmUp > briefWarmUp {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, usualElection)
	defer cancel()
	p.awaitCondition(ctx, func() bool { return p.monitor.Led() != "" })
}

// untilBroken ends no schedule, because only the judge knows whether a cluster has failed: see untilDecided.
func (equalNodes) untilBroken(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithCancel(ctx)
}

// strike notes whether a node has restarted by itself, before the fault hides this.
func (p equalNodes) strike(t *scheduledFault) {
	if t.Fault.MayRestart() {
		p.checkStarts(&t.Injection)
	}
}

func (p equalNodes) outlast(ctx context.Context, t *scheduledFault) {
	p.measureChain(t.Record)
	limited, release := p.withinLimit(ctx)
	defer release()

	p.awaitNewcomers(limited, t)
	if t.Brief {
		return
	}
	p.awaitTakeover(limited, t)
	p.awaitProgress(limited, control.Names(p.Cluster)...)
}

func (p equalNodes) recover(ctx context.Context, t *scheduledFault, healed error) {
	if healed != nil && t.HealsAlone() {
		p.noteUnhealed(t, healed)
	}
	if healed != nil || t.Unsettled {
		return
	}

	p.awaitRecovery(ctx, t.Number)
	if t.Fault.Kind == fault.Remove { // its new nodes join during the heal
		p.awaitNewcomers(ctx, t)
	}
	if t.restarted && len(t.after) > 0 {
		p.awaitSuccess(ctx, t.Number)
	}
	t.Unsettled = p.active.disturbed(t.Number)
}

func (p equalNodes) endSchedule(ctx context.Context, began time.Duration, nodes []string) string {
	p.awaitServed(ctx, lastPhase, p.patience().Client+p.OperationTimeout) // so that the history can show a wait above the bound
	p.awaitLastProgress(ctx)
	return Executed(p.Schedule, nodes, p.record.Faults, began, p.recorder.Now())
}

// settle waits until all nodes have the same applied index and state hash. It then runs the final operations of the workload at every
// node, such as a read of every key.
func (p equalNodes) settle(ctx context.Context) {
	if left := p.backOff(); left > 0 {
		look, end := p.lastLook(ctx)
		sleep.For(look, left)
		end()
	}
	p.askForLastVoters(ctx)
	p.audit(ctx, false)
	p.stopLoad()

	p.record.Converged = p.converge(ctx)
	p.record.Final = p.readAll(ctx)
	p.awaitHealthy(ctx)
	p.record.Healed = p.survivors(ctx) // last, because a node may crash during the other steps
	p.readLogs(ctx)
}

// stop has nothing to add, because the history and the monitor have it all.
func (equalNodes) stop(context.Context) {}

// awaitClients waits until clients have executed each function of the workload, and at least for the time WarmUp.
func (p *run) awaitClients(ctx context.Context) (err error) {
	p.load.Phase(warmUp)
	defer p.hurryFor(true)()

	starting, cancel := context.WithTimeout(ctx, p.StartTimeout)
	defer cancel()
	started := p.waiting(fmt.Sprintf("each client's first reply, at most %v", p.StartTimeout), p.lastErrors)
	p.awaitCondition(starting, p.load.Started)
	started()
	sleep.For(ctx, p.WarmUp)

	serving, cancel := context.WithTimeout(ctx, p.StartTimeout)
	defer cancel()
	limits := fmt.Sprintf("%v, or %v if no operation succeeds", p.StartTimeout, min(p.StartTimeout, humanize.Duration(p.firstAnswerMax())))
	defer p.waitingForClients(warmUp, limits)()
	began := time.Now()
	var probed time.Time
	p.awaitCondition(serving, func() bool { // the replies of the store may reveal an error of the adapter
		served := p.servedIn(warmUp) && p.proveAdapter(serving, 0)
		if served || time.Since(probed) > time.Second {
			err = p.awaitJoined(serving)
			if err == nil && p.load.Counts().Total.OK == 0 {
				err = dead.CheckMajority(serving, p.Cluster)
			}
			probed = time.Now()
		}
		err = cmp.Or(err, p.checkAdapter(), p.unserved(ctx, time.Since(began)))
		return err != nil || served
	})
	return err
}

// versions maps the name of each node to its version, for the report. If a version cannot be read, the value is the error.
func versions(ctx context.Context, c harness.Cluster, s harness.System) map[string]string {
	system, ok := harness.Capability[harness.Versioner](s)
	if !ok {
		return nil
	}

	reported := make(map[string]string)
	for _, node := range control.Names(c) {
		ctx, cancel := context.WithTimeout(ctx, operationMax)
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

// noteHealthy remembers the services beside a cluster that pass a health check before the faults.
func (p *run) noteHealthy(ctx context.Context) (err error) {
	if host, ok := p.Cluster.(containers.Host); ok && len(p.Schedule.Events) > 0 {
		p.healthy, err = watch.Healthy(ctx, host.Inside(), control.Services(p.Cluster))
	}
	return err
}

// awaitHealthy waits until these services pass their checks again.
func (p *run) awaitHealthy(ctx context.Context) {
	if len(p.healthy) == 0 {
		return
	}
	bound := cmp.Or(p.Bounds.Converge, max(record.Bounds{}.Or(0, harness.Pace{}).Converge, p.Pace.Recovery)) // the nodes have recovered already
	defer p.waiting(fmt.Sprintf("the health checks of %s, at most %v", humanize.List(p.healthy), bound), nil)()
	p.record.Beside = watch.AwaitHealthy(ctx, p.Cluster.(containers.Host).Inside(), p.healthy, bound, time.Now().Add(-p.recorder.Now()))
}

func (equalNodes) spared() []string { return nil }

func (equalNodes) extend(context.Context) bool { return false }
