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
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

const (
	// The scenarios are made for systems that elect a leader within usualElection. For slower systems, the lab extends the faults
	// that cause elections.
	usualElection = 2 * time.Second
	// If the system does not declare how long a failover takes, the lab measures the first one. It waits at least measureMax before it
	// gives up.
	measureMax = 30 * time.Second
	// If no new leader serves clients within slowerThanPlanned after the planned end of a fault, the lab extends the fault.
	slowerThanPlanned = 500 * time.Millisecond
)

// pace has the times that the system needs for a failover and for a start. Each is declared, or measured from the same kind of event.
type pace struct {
	declared harness.Pace

	// The lab measures these before the first fault.
	firstStart    time.Duration // for which the nodes were not ready
	firstElection time.Duration // from then until their first leader

	mu              sync.Mutex
	failover        time.Duration // the first plain one; zero if there was none yet
	failoverFailed  bool          // a wait for one has timed out
	recoveryHasHung atomic.Bool   // a wait for ready nodes after a heal has timed out
}

func newPace(declared harness.Pace, system harness.System) *pace {
	if s, ok := harness.Capability[harness.Pacer](system); ok {
		own := s.Pace()
		declared.Election = cmp.Or(declared.Election, own.Election)
		declared.Recovery = cmp.Or(declared.Recovery, own.Recovery)
		declared.NoFailover = declared.NoFailover || own.NoFailover
	}
	return &pace{declared: declared}
}

// now returns the declared pace, with the measured failover if it has no time for an election.
func (p *pace) now() harness.Pace {
	p.mu.Lock()
	defer p.mu.Unlock()

	now := p.declared
	now.Election = cmp.Or(now.Election, p.failover)
	return now
}

// measured stores how long a failover took, and reports whether the bounds follow it. Only the first one counts, so that no wait allows a
// longer one.
func (p *pace) measured(took time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.declared.Election > 0 || p.failover > 0 {
		return false
	}
	p.failover = took
	return true
}

func (p *pace) noteFailedFailover() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failoverFailed = true
}

// awaitsFailover reports whether the lab has yet to learn how long a failover takes.
func (p *pace) awaitsFailover() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.declared.Election == 0 && p.failover == 0 && !p.failoverFailed
}

// slowStart returns record.Record.SlowStart.
func (p *pace) slowStart() time.Duration {
	took := p.firstStart + p.firstElection
	if p.declared.Recovery > 0 || took <= usualElection {
		return 0
	}
	return took
}

// restart returns the time that the rule of progress gives a node to start.
func (p *pace) restart() time.Duration { return cmp.Or(p.declared.Recovery, p.slowStart()) }

// bounds returns the bounds of the availability check. Test.Bounds overrides the defaults, which depend on how fast the system
// elects a leader. If the load is so low that each client pauses between its operations, a client needs more time to try all nodes.
func (p *run) bounds() record.Bounds { return p.boundsOr(p.Bounds, p.pace.now()) }

// patience returns how long the lab itself waits for the system: the bounds, but at least their defaults. A bound that is shorter than the
// default changes only the verdict. It must not make the lab skip a fault, or end a fault before an election that is too slow.
func (p *run) patience() record.Bounds {
	suspected := p.pace.now()
	suspected.Election = cmp.Or(suspected.Election, p.pace.firstElection) // the judge may have to ask whether a failover is as slow

	b := p.bounds()
	usual := p.boundsOr(record.Bounds{}, suspected)
	return record.Bounds{Leader: max(b.Leader, usual.Leader), Client: max(b.Client, usual.Client), Converge: max(b.Converge, usual.Converge)}
}

func (p *run) boundsOr(set record.Bounds, pace harness.Pace) record.Bounds {
	members := len(control.Names(p.Cluster))
	b := set.Or(members, pace)
	if set.Client == 0 && p.Rate > 0 {
		b.Client += time.Duration(members) * max(0, p.interval()-operationMax)
	}
	if set.Client == 0 { // a client may wait so long at each node
		b.Client += 2 * time.Duration(members) * max(0, p.OperationTimeout-operationMax)
	}
	return b
}

// interval returns the time between two operations of one client.
func (p *run) interval() time.Duration {
	return time.Duration(float64(p.Clients) / p.Rate * float64(time.Second))
}

// electionMax returns how long the lab waits for an election.
func (p *run) electionMax() time.Duration {
	if p.pace.awaitsFailover() {
		return max(measureMax, p.patience().Leader)
	}
	return p.patience().Leader
}

// Extension returns how much longer than scheduled a partition, a pause, or another fault at the leader lasts in a system with this pace.
func Extension(p harness.Pace) time.Duration { return max(p.Election-usualElection, 0) }

// faultDuration returns the duration of a fault. If the system elects slowly, a fault at the leader lasts longer than the schedule
// says.
func (p *run) faultDuration(t *scheduledFault) time.Duration {
	impact := t.Fault.Kind.Type().Impact
	if !t.Brief && (t.HitLeader && t.Quorum || impact.Cut != nil || impact.Nodes == fault.Paused) {
		return t.event.For + Extension(p.pace.now())
	}
	return t.event.For
}

// awaitTakeover waits at the planned end of a fault until another node leads and serves clients. If this takes long, awaitTakeover
// extends the fault, so that clients use the new leader for some time. It does not extend the fault while the faults in force can
// prevent a correct store from serving clients: they leave no majority, or make a majority very slow.
func (p *run) awaitTakeover(ctx context.Context, t *scheduledFault) {
	plannedEnd := p.recorder.Now()
	majority := func() bool { return p.active.atWorst().Quorum(t.Voters()) }
	if !majority() || !p.awaitElection(ctx, t.Record) || p.active.idle() {
		return
	}

	limited, cancel := context.WithTimeout(ctx, p.patience().Leader+max(0, p.OperationTimeout-operationMax))
	defer cancel()
	phase := p.active.phase(t.Number)
	served := p.waitingForClients(phase, p.patience().Leader.String())
	p.awaitCondition(limited, func() bool {
		return p.active.phase(t.Number) != phase || p.servedIn(phase) || !majority() || p.active.idle()
	})
	served()
	p.awaitProgress(ctx)

	late := p.recorder.Now() - plannedEnd
	isDecided := p.monitor != nil && p.active.phase(t.Number) == phase && !p.servedIn(phase)
	if late > slowerThanPlanned && majority() && !isDecided {
		sleep.For(ctx, max(t.event.For-usualElection, time.Second))
	}

	mayHaveHitLeader := t.HitLeader || t.Leader == ""
	if mayHaveHitLeader && p.servedIn(phase) {
		p.awaitCoverage(ctx, t.Record, phase)
	}
}

// rateSpare is the factor by which the rate without a fault can exceed the planned one, because clients read a quarter of their writes again.
const rateSpare = 1.25

// awaitCoverage extends a fault after a takeover until enough operations have succeeded for the check "coverage". This check measures the
// rate over the whole fault, so an election that ends just before the heal leaves a correct store too little time. A store that serves too few
// clients under its new leader never gets there, and awaitCoverage gives up.
func (p *run) awaitCoverage(ctx context.Context, f fault.Record, phase string) {
	ctx, cancel := context.WithTimeout(ctx, p.patience().Leader)
	defer cancel()

	// Only the end of the run shows the rate without a fault. It is that of the load, unless the warm-up has shown that the store is slower.
	// A calm rate is no bound, because the clients can hurry for all the time between two faults.
	reached := float64(p.opsBefore) / p.WarmUp.Seconds()
	usual := rateSpare * min(p.Rate, reached)

	p.awaitCondition(ctx, func() bool {
		counts, _ := p.load.Counts().Phase(phase)
		overlapped := len(p.active.since(f.From, f.Number)) > 0
		return overlapped || !verdict.Starved(counts.Total.OK, p.recorder.Now()-f.InForce, usual)
	})
}

// awaitRecovery waits after a heal until every node is ready, so that the next fault does not hit a cluster without a majority.
// It gives up as soon as a new fault may prevent the recovery.
func (p *run) awaitRecovery(ctx context.Context, number int) {
	limit := p.patience().Converge
	if p.pace.recoveryHasHung.Load() { // a node may never be ready again
		limit = usualElection
	}
	limited, cancel := context.WithTimeout(ctx, limit+p.pace.restart())
	defer cancel()

	alone := func() bool { return !p.active.disturbed(number) }
	system := &startingSystem{System: p.System}
	defer p.waiting("the nodes to recover", system.why)()
	go func() {
		p.awaitCondition(limited, func() bool { return !alone() })
		cancel()
	}()

	err := polling.AwaitReady(limited, p.Cluster, system, p.members()...)
	if err != nil && alone() {
		p.pace.recoveryHasHung.Store(true)
	}
}

// awaitSuccess waits after a restart until an operation succeeds, but no longer than an election takes. A node is often ready before it
// serves clients, and a kill shows little if no write is on its way.
func (p *run) awaitSuccess(ctx context.Context, number int) {
	ctx, cancel := context.WithTimeout(ctx, max(usualElection, p.pace.now().Election))
	defer cancel()
	before := p.load.Counts().Total.OK
	p.awaitCondition(ctx, func() bool { return p.load.Counts().Total.OK > before || p.active.disturbed(number) || p.active.idle() })
}

// awaitReadyForFault waits until no node says that the system must do something before it can tolerate another fault. It returns an error
// if this takes longer than the nodes may need to agree after a heal.
func (p *run) awaitReadyForFault(ctx context.Context, t *scheduledFault) error {
	// A system cannot become ready during most faults, but it can while its clients are idle.
	prevents := func(f fault.Record) bool { return f.Fault.Kind != fault.Idle && disturbs(f) }
	if p.monitor == nil || slices.ContainsFunc(p.active.now(), prevents) {
		return nil
	}

	bound := p.patience().Converge
	said := false
	for began := time.Now(); ctx.Err() == nil; sleep.For(ctx, 10*pollInterval) {
		if t.prompt() && !said && !anyUnready(p.monitor.Observed()) { // a node that is starting could delay the next request
			return nil
		}

		var unready []string
		statuses, _, _ := polling.InspectAll(ctx, p.Cluster, p.System) // without an answer, the fault waits for a leader if it needs one
		for node, status := range statuses {
			if status.Unready && slices.Contains(p.members(), node) {
				unready = append(unready, node)
			}
		}
		slices.Sort(unready)

		switch {
		case len(unready) == 0:
			return nil
		case time.Since(began) > bound:
			return fmt.Errorf("the system was not ready for another fault within %v, according to %s", bound, humanize.List(unready))
		case !said:
			p.say("fault #%d (%s) delayed: the system is not ready for another fault, according to %s",
				t.Number, t.event.Fault, humanize.List(unready))
			said = true
		}
	}
	return nil
}

func anyUnready(seen monitoring.Observed) bool {
	for _, sample := range seen.Last {
		if sample.Status != nil && sample.Status.Unready {
			return true
		}
	}
	return false
}

// servedIn reports whether each function of the workload, such as get or put, has succeeded at least once in a phase. A phase is
// a time in which the set of faults in force does not change.
func (p *run) servedIn(phase string) bool { return len(p.unservedIn(phase)) == 0 }

// unservedIn returns the functions of the workload that have not succeeded in a phase.
func (p *run) unservedIn(phase string) []linearizability.Kind {
	counts, _ := p.load.Counts().Phase(phase)
	return slices.DeleteFunc(slices.Clone(p.clients.Functions), func(kind linearizability.Kind) bool { return counts.Kinds[kind].OK > 0 })
}
