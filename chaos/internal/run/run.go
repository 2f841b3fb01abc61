package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/cluster/proxy"
	"raftlab/harness/workload"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

const (
	closeTimeout = 60 * time.Second
	reportTime   = 5 * time.Second // time before Test.Deadline that is reserved for the report
	operationMax = record.OperationMax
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
	zero        time.Time // of the clock of the history
	traffic     traffic.Recorder
	journal     *fault.Journal
	commands    *operator.Log
	exits       *exits.Log        // nil before the warm-up
	earlyExits  []containers.Exit // of the nodes that the lab has started again while the cluster formed
	reviving    chan struct{}     // the lock of reviveExcused; a wait for a mutex would stop virtual time
	load        *loadgen.Load
	calmLoad    atomic.Pointer[loadgen.Load] // the value of `load` if it has a calm rate, for the goroutines of the monitor
	clients     loadgen.Clients
	trial       trial
	monitor     *monitoring.Monitor                // nil if the system does not report its state
	noMonitor   error                              // why the system cannot be monitored; nil if it can
	led         atomic.Pointer[monitoring.Monitor] // the value of `monitor`, for the goroutines of the clients
	samples     *monitoring.Samples
	endAnnounce func()         // ends the goroutine that prints elections; nil without a monitor
	saying      sync.Mutex     // locked during each call of Say
	front       *proxy.Clients // proxy that can cut clients off from a node; nil if the schedule has no such fault
	active      activeFaults
	agents      agents
	unannounced sync.Map // for the number of each fault that is being injected, the function that prints its line once
	pace        *pace
	tracker     pending.Tracker
	functions   functionTracker
	confinement confinement
	undecided   context.Context // see untilDecided; nil if the run does not end early
	subject     subject
	healthy     []string // the services beside a cluster that passed a health check before the faults
	record      record.Record
}

// startSystem starts the cluster if the test has none, and waits until the system works.
func (p *run) startSystem(ctx context.Context) (err error) {
	system := &startingSystem{System: joiningSystem{p.System, p}}
	if !isApplication(p.System) {
		system.witness = &p.traffic
	}

	began := time.Now()
	if p.Cluster == nil {
		if err := p.startBackend(ctx, system); err != nil {
			return err
		}
	}

	p.confinement.watch(ctx, p.Cluster)
	p.active.started = map[string]time.Time{}
	err = p.subject.start(ctx, system)
	p.pace.firstStart = system.unreadyFor()
	if _, isExact := p.Cluster.(control.Exact); isExact { // in real time, the machine may be to blame
		p.record.FirstStart = time.Since(began)
	}
	return err
}

// preparer is a backend with work that StartTimeout does not limit, such as a pull.
type preparer interface {
	Prepare(context.Context, harness.System) error
}

func (p *run) prepareBackend(ctx context.Context) error {
	backend, ok := p.Backend.(preparer)
	if !ok {
		return nil
	}
	defer p.waiting("the node and agent images", nil)()
	return backend.Prepare(ctx, p.System)
}

func (p *run) startBackend(ctx context.Context, system *startingSystem) (err error) {
	if err := p.prepareBackend(ctx); err != nil {
		return fmt.Errorf("the test could not start: %w", err)
	}

	defer p.waiting("the nodes to be ready", system.why)()
	starting, cancel := context.WithTimeout(ctx, p.StartTimeout)
	defer cancel()

	p.Cluster, err = p.Backend.Start(starting, system, p.Nodes, p.Dir)
	switch {
	case err != nil && isInterrupted(ctx):
		return fmt.Errorf("interrupted while the cluster was starting: %w", err)
	case err != nil:
		return fmt.Errorf("the test could not start: %w", err) // the cluster may have run before
	}
	return p.supported(func(f fault.Fault) error { return f.Supports(p.Cluster, p.System) })
}

// fitSchedule leaves out the faults that need other nodes. It returns an error if the schedule names a target that is not there.
func (p *run) fitSchedule() error {
	nodes := control.Names(p.Cluster)
	services := control.Services(p.Cluster)

	var cannot []string
	p.Schedule, cannot = p.Schedule.FittedTo(nodes, services...)
	for _, text := range cannot {
		p.say("skipped: %s", text)
	}
	return cmp.Or(p.Schedule.Avoids(control.Bystanders(p.Cluster), slices.Concat(nodes, services)), p.Schedule.Fits(nodes, services...))
}

// startLoad creates the files of the run, starts the monitor and the clients, and waits for the end of the warm-up.
func (p *run) startLoad(ctx context.Context) (err error) {
	if p.recorder, err = linearizability.Create(p.Dir.Path(harness.HistoryFile), p.header()); err != nil {
		return err
	}
	p.zero = time.Now().Add(-p.recorder.Now())
	p.commands = operator.NewLog(p.zero)
	p.reviving = make(chan struct{}, 1)
	if p.journal, err = fault.CreateJournal(p.Dir.Path(fault.JournalName)); err != nil {
		return err
	}

	// After an interrupt, clients and monitor continue until the faults are healed, so that pending operations can complete.
	p.samples = monitoring.NewSamples(p.Dir)
	if err = p.watch(context.WithoutCancel(ctx)); err != nil {
		return err
	}

	seed := schedule.Random(p.Schedule.Seed, schedule.WorkloadStream).Uint64()
	return p.subject.warmUp(ctx, loadgen.LoadConfig{Seed: seed, Clients: p.Clients, Rate: p.Rate, Recorder: p.recorder})
}

// header returns the first line of the history.
func (p *run) header() linearizability.Header {
	header := linearizability.Header{Seed: int64(p.Schedule.Seed), Meta: map[string]string{
		"scenario": p.Scenario, "system": p.System.Name(), "backend": p.Cluster.Backend()}}
	if p.Workload.Level != "" {
		header.Meta["level"] = p.Workload.Level
	}
	p.noteModel(header)

	changesTimers := func(f fault.Fault) bool { return f.Kind == fault.ClockJump || f.Kind == fault.ClockRate }
	// A lock that the lab builds from registers expires by the clock of the lab.
	usesOwnTimers := p.Workload.Apply == nil || slices.Contains(harness.Kinds(p.System), workload.Acquire)
	if slices.ContainsFunc(p.Schedule.Planned(), changesTimers) && usesOwnTimers {
		header.Meta["timers"] = "changed" // see judge.WithHeader
	}
	return header
}

func (p *run) awaitCondition(ctx context.Context, met func() bool) {
	for ctx.Err() == nil && !met() {
		sleep.For(ctx, pollInterval)
	}
}

// settle looks at the healed system, unless the run was interrupted.
func (p *run) settle(ctx context.Context) {
	if ctx.Err() != nil {
		if isInterrupted(ctx) {
			p.say("interrupted: all faults are healed; checking the operations recorded so far")
		}
		p.record.Interrupted = true
		return
	}

	p.load.Phase("healed")
	p.subject.settle(ctx)
	p.record.Interrupted = ctx.Err() != nil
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
