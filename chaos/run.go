package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
	"raftlab/harness"
	"raftlab/harness/cluster/proxy"
	"raftlab/harness/workload"
	"raftlab/internal/models"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

const (
	closeTimeout = 60 * time.Second
	reportTime   = 5 * time.Second // time before Test.Deadline that is reserved for the report
	operationMax = verdict.OperationMax
	pollInterval = 10 * time.Millisecond
)

// warmUp is the phase of the load before the first fault.
const warmUp = "warm up"

// run is the state of one call of Test.Run.
type run struct {
	Test
	began       time.Time
	start       time.Time // start of the schedule, which is the end of the warm-up
	opsBefore   uint64    // number of operations that ended during the warm-up
	peeked      int64     // number of reads of the nodes' own copies
	peekedValue bool      // one of them has returned a value
	recorder    *linearizability.Recorder
	journal     *fault.Journal
	load        *harness.Load
	calmLoad    atomic.Pointer[harness.Load] // the value of `load` if it has a calm rate, for the goroutines of the monitor
	clients     harness.Clients
	monitor     *harness.Monitor                // nil if the system does not report its state
	noMonitor   error                           // why the system cannot be monitored; nil if it can
	led         atomic.Pointer[harness.Monitor] // the value of `monitor`, for the goroutines of the clients
	samples     *harness.Samples
	endAnnounce func()         // ends the goroutine that prints elections; nil without a monitor
	saying      sync.Mutex     // locked during each call of Say
	front       *proxy.Clients // proxy that can cut clients off from a node; nil if the schedule has no such fault
	active      activeFaults
	pace        *pace
	app         *application.Watch // nil for a cluster
	healthy     []string           // the services beside a cluster that passed a health check before the faults
	record      verdict.Record
}

// startCluster starts the cluster if the test has none, and waits until every node is ready.
func (p *run) startCluster(ctx context.Context) (err error) {
	system := &startingSystem{System: p.System}
	started := sync.OnceFunc(p.waiting("the nodes to be ready", system.why))
	defer started()
	if p.Cluster == nil {
		starting, cancel := context.WithTimeout(ctx, p.StartTimeout)
		defer cancel()
		if p.Cluster, err = p.Backend.Start(starting, system, p.Nodes, p.Dir); ctx.Err() != nil && err != nil {
			return fmt.Errorf("interrupted while the cluster was starting: %w", err)
		} else if err != nil {
			return fmt.Errorf("the test could not begin: %w", err) // the cluster may have run before
		}
		if err := p.supported(func(f fault.Fault) error { return f.Supports(p.Cluster, p.System) }); err != nil {
			return err
		}
	}
	if isApplication(p.System) {
		started()
		if err := p.awaitApplication(ctx); err != nil {
			return err
		}
	}
	var cannot []string
	nodes, services := harness.Names(p.Cluster), harness.Services(p.Cluster)
	p.Schedule, cannot = p.Schedule.FittedTo(nodes, services...)
	for _, text := range cannot {
		p.say("left out: %s", text)
	}
	err = cmp.Or(p.Schedule.Avoids(harness.Bystanders(p.Cluster), slices.Concat(nodes, services)), p.Schedule.Fits(nodes, services...))
	if err != nil {
		return err
	}
	if p.app != nil {
		p.active.started = map[string]time.Time{}
		return nil
	}
	ready, cancel := context.WithTimeout(ctx, p.StartTimeout)
	defer cancel()
	if err := harness.AwaitReady(ready, p.Cluster, system); err != nil {
		return err
	}
	found, err := fault.Probe(ready, p.Cluster, harness.Names(p.Cluster))
	if err != nil {
		return err
	}
	p.active.started = map[string]time.Time{}
	p.active.recordStarts(found)
	p.record.Claims = versions(ready, p.Cluster, p.System)
	return nil
}

// startLoad creates the files of the run, starts the monitor and the clients, and waits for the end of the warm-up.
func (p *run) startLoad(ctx context.Context) (err error) {
	if p.app == nil {
		if p.clients, err = harness.Prepare(p.clientSystem(), p.freshKeys(), p.Keys); err != nil {
			return err
		}
	}
	header := linearizability.Header{Seed: int64(p.Schedule.Seed), Meta: map[string]string{
		"scenario": p.Scenario, "system": p.System.Name(), "backend": p.Cluster.Backend()}}
	if p.Workload.Level != "" {
		header.Meta["level"] = p.Workload.Level
	}
	p.noteModel(header)
	changesTimers := func(e schedule.Event) bool { return e.Fault.Kind == fault.ClockJump || e.Fault.Kind == fault.ClockRate }
	// A lock that the lab builds from registers expires by the clock of the lab.
	if slices.ContainsFunc(p.Schedule.Events, changesTimers) && (p.Workload.Apply == nil || slices.Contains(harness.Kinds(p.System), workload.Acquire)) {
		header.Meta["timers"] = "changed" // see judge.WithHeader
	}
	if p.recorder, err = linearizability.Create(p.Dir.Path(harness.HistoryFile), header); err != nil {
		return err
	}
	if p.journal, err = fault.CreateJournal(p.Dir.Path(fault.JournalName)); err != nil {
		return err
	}
	// After an interrupt, clients and monitor continue until the faults are healed, so that pending operations can complete.
	uncancelled := context.WithoutCancel(ctx)
	p.samples = p.Dir.Samples()
	if err = p.watch(uncancelled); err != nil {
		return err
	}
	config := harness.LoadConfig{
		Seed: schedule.Random(p.Schedule.Seed, schedule.WorkloadStream).Uint64(), Clients: p.Clients, Rate: p.Rate, Recorder: p.recorder,
	}
	if p.app != nil {
		return p.startApplicationLoad(ctx, config)
	}
	config.Timeout, config.Generator, config.Leader, config.LeaderClients = p.OperationTimeout, p.clients.Generator, p.leaderTarget, p.AtLeader
	reached := p.Cluster // clients connect to this cluster, which is a proxy if a fault cuts clients off from nodes
	if _, cuts := p.Cluster.(harness.ClientCutter); !cuts && slices.ContainsFunc(p.Schedule.Events, func(e schedule.Event) bool { return e.Fault.HitsClients() }) {
		p.front = proxy.NewClients(p.Cluster, p.System)
		reached = p.front
	}
	config.Calm = p.Schedule.Load.Calm
	p.load, err = harness.StartLoad(uncancelled, reached, p.clients.System, config)
	if err != nil {
		return err
	}
	if config.Calm > 0 {
		p.calmLoad.Store(p.load)
	}
	if err = p.warmUp(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	if err := p.noteHealthy(ctx); err != nil {
		return err
	}
	if finder, ok := harness.Capability[harness.LeaderFinder](p.System); ok && p.monitor == nil {
		return p.findLeader(ctx, finder)
	}
	return p.awaitStatus(ctx)
}

// warmUp waits until clients have executed each function of the workload, and at least for the time WarmUp.
func (p *run) warmUp(ctx context.Context) (err error) {
	p.load.Phase(warmUp)
	defer p.hurryFor(true)()
	starting, cancel := context.WithTimeout(ctx, p.StartTimeout)
	defer cancel()
	started := p.waiting(fmt.Sprintf("the first answer to each client, at most %v", p.StartTimeout), p.lastErrors)
	p.awaitCondition(starting, p.load.Started)
	started()
	sleep.For(ctx, p.WarmUp)
	serving, cancel := context.WithTimeout(ctx, p.StartTimeout)
	defer cancel()
	limits := fmt.Sprintf("%v, or %v if no operation succeeds", p.StartTimeout, min(p.StartTimeout, humanize.Duration(p.firstAnswerMax())))
	defer p.waitingForClients(warmUp, limits)()
	began := time.Now()
	p.awaitCondition(serving, func() bool { // the replies of the store may reveal an error of the adapter
		err = cmp.Or(p.checkAdapter(), p.unserved(ctx, time.Since(began)))
		return err != nil || p.servedIn(warmUp)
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
	for _, node := range harness.Names(c) {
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

// freshKeys returns the workload of the test. If the cluster was already running before this test, the store may contain keys of
// earlier runs. The names of all keys then begin with a new prefix.
func (p *run) freshKeys() workload.Workload {
	w := p.Workload
	if c, ok := p.Cluster.(harness.Adopter); ok && !c.Started() {
		w.New = func(c workload.Config) (workload.Generator, error) {
			c.Prefix = strconv.FormatInt(p.began.UnixMilli(), 36) + "-"
			return p.Workload.New(c)
		}
	}
	return w
}

func (p *run) awaitCondition(ctx context.Context, met func() bool) {
	for ctx.Err() == nil && !met() {
		sleep.For(ctx, pollInterval)
	}
}

// settle waits until all nodes of the healed cluster have the same applied index and state hash. Then settle runs the final
// operations of the workload at every node, such as a read of every key.
func (p *run) settle(ctx context.Context) {
	if ctx.Err() != nil {
		p.say("interrupted: all faults are healed; the lab checks the operations recorded so far")
		p.record.Interrupted = true
		return
	}
	p.load.Phase("healed")
	if p.app != nil {
		p.settleApplication(ctx)
		return
	}
	if left := p.backOff(); left > 0 {
		sleep.For(ctx, left)
	}
	p.stopLoad()
	p.record.Converged, p.record.Final = p.converge(ctx), p.readAll(ctx)
	p.awaitHealthy(ctx)
	p.record.Healed = p.survivors(ctx) // last, because a node may crash during the other steps
	p.readLogs(ctx)
	p.record.Interrupted = ctx.Err() != nil
}

func (p *run) converge(ctx context.Context) *verdict.Converged {
	var seen harness.Observed
	if p.monitor != nil {
		seen = p.monitor.Observed()
	}
	p.record.NoMonitor, p.record.NoState = unsupported(p.noMonitor), unsupported(harness.ReportsState(p.System))
	nodes := p.Cluster.Nodes()
	c := &verdict.Converged{Nodes: len(nodes), Hashes: seen.Hashes > 0, Bound: p.bounds().Converge}
	if c.Unreported = p.record.Unreported("converged", seen); c.Unreported != "" {
		return c
	}
	c.From = p.recorder.Now()
	limited, cancel := context.WithTimeout(ctx, c.Bound)
	defer cancel()
	agreed := p.waiting(fmt.Sprintf("the nodes to agree, at most %v", c.Bound), p.lastStatuses)
	go func() {
		p.awaitCondition(limited, p.diverged)
		cancel()
	}()
	statuses, err := harness.AwaitConverged(limited, p.Cluster, p.System)
	agreed()
	c.To = p.recorder.Now()
	if err != nil && p.diverged() {
		return &verdict.Converged{Nodes: c.Nodes, Unreported: "the nodes have different states at one applied index, which no wait mends"}
	}
	if err != nil {
		c.Error, c.Interrupted = humanize.Error(err), ctx.Err() != nil
		c.Unreadable = strings.Join(p.unreadable(ctx), " ")
		return c
	}
	status, hash := statuses[nodes[0].Name], ""
	if c.Hashes {
		p.awaitHashes(ctx, status.Applied)
	}
	if status.Hash != "" {
		hash = " and state hash " + status.Hash
	}
	p.say("healed: all %d nodes have applied index %s%s after %v", len(statuses), humanize.Thousands(status.Applied), hash, humanize.Duration(c.To-c.From))
	return c
}

// diverged reports whether two nodes have had different states at one applied index.
func (p *run) diverged() bool {
	return slices.ContainsFunc(p.monitor.Observed().Findings, func(f harness.Finding) bool { return f.Rule == harness.EqualStateHash })
}

// The final operations together may take finalReadsFactor times as long as the longest wait for one of them. A correct store can
// need minutes if a long run has used many keys.
const finalReadsFactor = 20

func (p *run) readAll(ctx context.Context) *verdict.FinalReads {
	f := &verdict.FinalReads{Nodes: harness.Names(p.Cluster), Bound: p.bounds().Converge}
	f.From = p.recorder.Now()
	limited, cancel := context.WithTimeoutCause(ctx, finalReadsFactor*f.Bound, fmt.Errorf("the final operations took longer than %v", finalReadsFactor*f.Bound))
	defer cancel()
	first, end := context.WithCancelCause(limited)
	defer end(nil)
	final := &finalOperations{Generator: p.clients.Generator, load: p.load, bound: f.Bound, end: end, executed: map[string]linearizability.Kind{}}
	defer p.waiting("the final reads on every node", nil)()
	counts, err := harness.ReadAll(first, p.Cluster, p.clients.System, p.recorder, final, p.Clients, p.OperationTimeout, f.Bound)
	f.To = p.recorder.Now()
	f.OK, f.Complete, f.Error = counts.Total.OK, final.complete, humanize.Error(err)
	f.Late = ctx.Err() == nil && errors.Is(err, harness.ErrNotInTime)
	f.Enough = errors.Is(err, errOneNodeSuffices) || errors.Is(err, harness.ErrNotInTime) && final.suffices()
	f.OneAtATime = final.oneAtATime()
	switch {
	case f.Error != "" && !f.Enough:
	case models.IsEventual(p.Workload.Promise):
		p.awaitAgreement(limited, f)
	case len(final.differ.reads) > 0:
		p.say("the nodes returned different values for %s, so the lab reads them again", humanize.Count(len(final.differ.reads), "key"))
		p.readAgain(limited, final.differ.reads, time.Millisecond, f)
	}
	if f.Error == "" || f.Enough {
		p.record.Copies = p.compareCopies(ctx, final.differ.registers)
	}
	return f
}

// readLogs reads the Raft logs of the nodes for the log order check. The check also works if some logs are missing.
func (p *run) readLogs(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, p.bounds().Converge)
	defer cancel()
	logs, failed, err := harness.ReadLogs(ctx, p.Cluster, p.System)
	p.unpadLogs(logs)
	p.record.RaftLogs = logs
	if errors.Is(err, harness.ErrUnsupported) {
		p.record.NoRaftLogs = "the system does not report its Raft logs"
		return
	}
	var missing []string
	for _, node := range harness.Names(p.Cluster) {
		if err := failed[node]; err != nil {
			missing = append(missing, fmt.Sprintf("the log of %s could not be read: %s", node, humanize.Error(err)))
		}
	}
	p.record.NoRaftLogs = strings.Join(missing, "; ")
}

func (p *run) say(format string, args ...any) {
	if p.Say == nil {
		return
	}
	p.saying.Lock()
	defer p.saying.Unlock()
	at := "" // the clock of the run starts with its history
	if p.recorder != nil {
		at = fmt.Sprintf("%.1fs", p.recorder.Now().Seconds())
	}
	p.Say(fmt.Sprintf("%7s  %s", at, fmt.Sprintf(format, args...)))
}
