package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
	"raftlab/internal/virtual/bubble"
)

type scheduledFault struct {
	fault.Injection
	event  schedule.Event
	begun  chan struct{} // closed when the injection begins or the fault is skipped
	moment               // at which `begun` was closed
	hit    []string      // the targets, when `begun` is closed
	once   sync.Once
	done   chan struct{} // closed when the fault is healed or skipped
	ended  time.Time     // time at which `done` was closed

	effective   chan struct{} // closed when the fault has taken effect, has failed to, or is skipped
	effectiveAt time.Time     // time at which `effective` was closed
	due         atomic.Bool   // the trigger has fired
	obstructed  atomic.Bool   // the fault cannot begin until a fault in force ends

	before, after []*scheduledFault // the other lines of the schedule
	restarted     bool              // the fault has started a process again; set before the fault ends
	untriggered   string            // says that the fault began without its event, or is empty
}

// moment is the state of a run from which triggers with `when` count.
type moment struct {
	at       time.Time
	term     uint64        // the highest term
	recorded time.Duration // `at` on the clock of the history
	past     int           // number of faults that have ended
}

func (p *run) moment() moment {
	return moment{time.Now(), p.term(), p.recorder.Now(), len(p.active.past())}
}

func (t *scheduledFault) begin(now moment) {
	t.once.Do(func() {
		t.moment = now
		t.hit = t.Nodes
		close(t.begun)
	})
}

const lastPhase = "after the last fault"

func (p *run) runSchedule(ctx context.Context) {
	p.start = time.Now()
	p.opsBefore = p.completedOperations()
	began := p.recorder.Now()
	initial := control.Names(p.Cluster)
	p.record.ScheduleFrom = began

	limited, release := p.withinLimit(ctx)
	defer release()
	beginning, stop := child.WhileFaultsBegin(limited)
	defer stop()
	beginning, stopEarly := p.subject.untilBroken(beginning)
	defer stopEarly()
	ending, cancel := context.WithDeadline(beginning, p.start.Add(p.Schedule.End))
	defer cancel()

	random := schedule.Random(p.Schedule.Seed, schedule.TargetStream)
	var all []*scheduledFault
	for more := true; more; more = p.subject.extend(beginning) {
		ended := len(all)
		all = p.addFaults(all, random)

		var running sync.WaitGroup
		for _, t := range all[ended:] {
			running.Go(func() {
				defer p.retire(t)

				until := ending
				if bounded(t.event.When) {
					until = beginning // this fault may begin after the planned end of the schedule
				}
				if p.awaitTrigger(until, t.before, t) {
					t.due.Store(true)
					p.runFault(ctx, t)
				}
			})
		}
		running.Wait()
	}

	p.load.Phase(lastPhase)
	end := p.start.Add(p.Schedule.End)
	for _, t := range all { // a fault can last longer than planned, but the time after it does not become shorter
		if quiet := t.ended.Add(p.Schedule.Quiet()); quiet.After(end) {
			end = quiet
		}
	}
	sleep.For(beginning, time.Until(end))
	p.noteLimit(limited)

	p.record.Faults = p.active.over
	slices.SortFunc(p.record.Faults, func(a, b fault.Record) int { return cmp.Compare(a.Number, b.Number) })
	p.record.Overlaps = overlapsOf(all)

	executed := p.subject.endSchedule(ctx, began, initial)
	if err := p.Dir.WriteFile(ExecutedFile, []byte(executed)); err != nil {
		p.say("%s was not written: %s", ExecutedFile, humanize.Error(err))
	}
}

// addFaults adds the lines of the schedule that `all` lacks. None of `all` may be in progress.
func (p *run) addFaults(all []*scheduledFault, random *rand.Rand) []*scheduledFault {
	for _, event := range p.Schedule.Events[len(all):] {
		t := &scheduledFault{event: event, begun: make(chan struct{}), effective: make(chan struct{}), done: make(chan struct{})}
		t.Injection = fault.Injection{
			Record:  fault.Record{Number: len(all) + 1, Fault: event.Fault, Text: event.Fault.String(), Brief: event.For < briefBelow},
			Cluster: p.Cluster, System: p.System, Front: p.front, Load: p.load, Monitor: p.monitor,
			Patience: p.stallMax, IsOverdue: p.isOverdue, Past: p.active.past,
			Commands: p.commands,
			// Each fault has its own random numbers, so that its targets do not depend on earlier faults.
			Random: schedule.Random(random.Uint64(), schedule.TargetStream),
		}
		all = append(all, t)
	}

	for i, t := range all {
		t.before = all[:i]
		t.after = all[i+1:]
	}
	return all
}

// retire lets the faults go on that wait for t, whether t was injected or not.
func (p *run) retire(t *scheduledFault) {
	t.begin(p.moment())
	t.takeEffect()

	t.ended = time.Now()
	close(t.done)
	p.active.wake()
}

// awaitServed waits until clients have called each function of the workload, such as get or put, successfully in this phase.
func (p *run) awaitServed(ctx context.Context, phase string, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer p.waitingForClients(phase, timeout.String())()
	p.awaitCondition(ctx, func() bool { return p.servedIn(phase) })
}

func (p *run) completedOperations() uint64 { return uint64(p.load.Counts().Total.Operations) }

func (p *run) runFault(ctx context.Context, t *scheduledFault) {
	bubble.Apart(p.Cluster, "trigger", t.Number)
	limited, release := p.withinLimit(ctx)
	defer release()

	if err := p.awaitTarget(limited, t); err != nil {
		p.skip(t, err)
	} else {
		p.inject(ctx, t)
		p.active.end(t.Record)
	}
	p.load.Phase(p.active.phase(t.Number))
}

// errNotNow means that a new fault must wait until one of the faults in force has ended.
var errNotNow = errors.New("blocked by active faults")

// awaitTarget selects the targets of a new fault. If the faults in force prevent the new fault, awaitTarget waits until one of them
// ends, and tries again. For example, a fault on the leader must wait while the cluster has no leader.
func (p *run) awaitTarget(ctx context.Context, t *scheduledFault) error {
	if err := p.awaitReadyForFault(ctx, t); err != nil {
		return err
	}
	if t.event.When.On == schedule.AtTime && !t.prompt() && !p.active.disturbed(t.Number) {
		p.awaitProgress(ctx, control.Names(p.Cluster)...)
	}
	if awaitsRecovery(t.Fault) {
		if err := p.awaitRecovered(ctx, t); err != nil {
			return err
		}
	}

	var previous []string
	if t.Fault.Target.NeedsPrevious() {
		previous = t.previousNodes(ctx)
	}

	for waited := false; ; waited = true {
		bubble.Apart(p.Cluster, "fault", t.Number)
		end := p.active.nextEnd()
		v, err := p.view(ctx, t)
		v.Previous = previous
		t.Learners = sets.Except(p.nodesWith(roster.Learner), []string{t.Leader})
		if err == nil {
			err = p.active.activate(v, &t.Injection)
		}
		if !errors.Is(err, errNotNow) {
			return err
		}

		if !waited {
			p.say("fault #%d (%s) delayed: %s", t.Number, inWords(t.Record), strings.TrimPrefix(humanize.Error(err), errNotNow.Error()+": "))
		}
		t.obstructed.Store(true)
		if !closed(ctx, end) {
			return err
		}
		t.obstructed.Store(false)
	}
}

// besideTimeout limits the wait for a leader if other faults are active and the new fault does not need a leader.
const besideTimeout = time.Second

// view returns the members and the leader. After a wait of besideTimeout, the leader may be empty.
func (p *run) view(ctx context.Context, t *scheduledFault) (fault.View, error) {
	t.Services = control.Services(p.Cluster)
	v := fault.View{Members: control.Names(p.Cluster), Services: t.Services, LeaderHidden: p.monitor == nil}
	if len(t.Fault.Target.Names()) == 0 && t.Fault.Kind.Type().Impact.StopsProcess() {
		v.Members = sets.Except(v.Members, p.subject.spared())
	}
	if c, ok := p.Cluster.(control.Machines); ok && t.Fault.Kind == fault.PowerOff {
		v.Machines = map[string]string{}
		for _, m := range v.Members {
			v.Machines[m], _ = c.Machine(ctx, m) // empty if the pod of the node does not run on a machine yet
		}
	}
	if p.monitor == nil {
		return v, nil
	}

	from := fault.Target(t.Fault.Params["from"])
	needsLeader := t.Fault.Target.NeedsLeader() || from.NeedsLeader()
	inner := slices.ContainsFunc(t.others(), t.inside) && p.active.disturbed(t.Number)
	prompt := t.prompt() || inner || t.Fault.Kind == fault.Idle

	// A prompt fault does not wait for a leader, unless it asks the leader to do something.
	if prompt && !needsLeader && !isProcedure(t.Fault) {
		t.Leader, t.Term = lastLeader(p.monitor.Observed(), v.Members)
		v.Leader = t.Leader
		return v, nil
	}

	others := len(p.active.now()) > 0
	timeout := p.electionMax()
	if others && !needsLeader {
		timeout = besideTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer p.waiting(fmt.Sprintf("a leader before fault #%d, at most %v", t.Number, timeout), p.lastStatuses)()

	t.obstructed.Store(needsLeader && !effect(p.active.now()).Quorum(p.nodesWith(roster.Voter)))
	node, status, err := polling.AwaitLeader(ctx, p.commands.Roster().VotersOf(p.Cluster), presentNodes{p.System, p})
	t.obstructed.Store(false)
	v.Leader = node
	t.Leader = node
	t.Term = status.Term

	switch {
	case timeout == besideTimeout:
		err = nil
	case err != nil && others:
		err = fmt.Errorf("%w: %w", errNotNow, err)
	}
	return v, err
}

func (p *run) skip(t *scheduledFault, why error) {
	t.Evidence = skipped(why)
	t.From = p.recorder.Now()
	t.InForce = t.From
	t.To = t.From

	p.writeJournal(t, fault.Observed, nil)
	p.say("fault #%d %s skipped: %s", t.Number, inWords(t.Record), t.Evidence.Says)
	p.active.end(t.Record)
}

func skipped(why error) fault.Evidence {
	return fault.Evidence{Outcome: fault.Skipped, Says: humanize.Error(why), Missing: []string{humanize.Error(why)}}
}

// inject injects one fault, heals it, and checks its evidence. If ctx ends, inject heals the fault at once.
func (p *run) inject(ctx context.Context, t *scheduledFault) {
	uncancelled := context.WithoutCancel(ctx)
	p.reviveExcused(ctx)
	preparing := p.recorder.Now()
	prepared := t.Prepare(uncancelled)
	t.Seen.HeldBefore = stoppedNodes(p.active.since(preparing, t.Number))
	if err := p.writeJournal(t, fault.Intent, prepared); err != nil {
		t.Evidence = skipped(err) // without a journal entry, `raftlab clean` could not report the fault after a crash of the lab
		return
	}

	p.subject.strike(t)
	t.begin(p.moment())
	p.active.change(&t.Injection, func(f *fault.Record) { f.From = p.recorder.Now() })

	line := fmt.Sprintf("fault #%d %s%s%s", t.Number, inWords(t.Record), targetsInWords(t.Record), verdict.LeaderBefore(t.Record))
	announce := sync.OnceFunc(func() { p.say("%s", line) })
	p.unannounced.Store(t.Number, announce)
	defer p.unannounced.Delete(t.Number)
	if isProcedure(t.Fault) { // it acts from its first step on
		t.takeEffect()
		announce()
	}

	calm := p.hurryFor(true)
	if awaitsFsync(t.Fault) {
		defer time.AfterFunc(hurryForFsync, calm).Stop()
	}
	injected := t.Inject(uncancelled)
	if letsWritesPileUp(t) {
		enough := p.hurryFor(true)
		defer enough()
		defer time.AfterFunc(t.event.For, enough).Stop() // the lab may extend the fault
	}
	if !keepsStriking(t.Fault) {
		calm()
	}

	p.active.change(&t.Injection, func(f *fault.Record) { f.InForce = t.InForceSince(p.recorder.Now()) })
	announce()
	t.takeEffect()
	p.load.Phase(p.active.phase(t.Number))
	p.writeJournal(t, fault.Applied, injected)
	p.agents.renewFor(t.others())
	if t.Fault.Kind.Type().Impact.Nodes == fault.Ended && !t.Fault.Directs() { // a chain reads before it writes
		p.preserveKeys()
	}

	if injected == nil {
		p.hold(ctx, t)
	}
	if t.Fault.Kind.DiskHarm() == fault.SlowSyncs {
		p.active.awaitUnshared(ctx, t.Record)
	}
	calm()

	p.heal(ctx, t)
}

// hold keeps a fault in force for its planned time, and then for as long as the system or the faults inside of it need.
func (p *run) hold(ctx context.Context, t *scheduledFault) {
	if err := t.Hold(ctx, p.untilLimit(p.faultDuration(t))); err != nil {
		p.writeJournal(t, fault.Applied, err)
	}

	if t.Fault.Kind.Type().Impact.Later { // the kernel may have ended the leader at any time
		p.writeJournal(t, fault.Applied, t.Observe(context.WithoutCancel(ctx)))
		p.active.combine(&t.Injection, p.monitor == nil)
	}

	p.subject.outlast(ctx, t)
	p.awaitInner(ctx, t)
}

// heal ends a fault, and checks its evidence.
func (p *run) heal(ctx context.Context, t *scheduledFault) {
	bubble.Apart(p.Cluster, "heal", t.Number)
	uncancelled := context.WithoutCancel(ctx)
	observed := t.Observe(uncancelled)
	p.active.change(&t.Injection, func(f *fault.Record) { f.To = p.recorder.Now() })

	mayLoseData := p.active.mayLoseData(t.Record)
	if mayLoseData {
		p.load.ReadFirst(p.patience().Leader)
	}
	calm := p.hurryFor(true)
	healed := t.Heal(uncancelled)
	calm()
	p.agents.renewFor(t.others())
	p.active.change(&t.Injection, func(f *fault.Record) {
		f.HealedAt = p.recorder.Now()
		f.ResentAt = p.resentAt(*f)
	})
	if mayLoseData {
		p.load.ReadFirst(p.patience().Leader)
	}

	if t.Fault.Kind.Type().Impact.Later {
		p.active.combine(&t.Injection, p.monitor == nil)
	}
	if t.Fault.MayRestart() {
		p.active.recordStarts(t.Seen.After)
	}
	t.Seen.HeldAfter = stoppedNodes(p.active.since(t.To, t.Number))
	t.restarted = healed == nil && restarted(&t.Injection)
	p.writeJournal(t, fault.Healed, healed)

	if healed == nil {
		if err := p.slowAgain(ctx, t.Record); err != nil && ctx.Err() == nil {
			p.say("a disk is no longer slow after fault #%d: %s", t.Number, humanize.Error(err))
		}
	}
	t.Unsettled = t.awaited() || p.active.disturbed(t.Number)
	p.subject.recover(ctx, t, healed)

	t.Seen.Hushed = hushed(t.Record, p.active.since(t.From-burstGap, t.Number))
	t.Verify()
	evidence := cmp.Or(t.Evidence.Short, t.Evidence.Says)
	proven := sets.Filter(t.Parts, func(part fault.Record) bool { return part.Evidence.Outcome == fault.Verified })
	if len(proven) > 1 { // the verdict counts each of them
		evidence += fmt.Sprintf("; %d faults in total", len(proven))
	}
	if t.untriggered != "" {
		evidence += "; " + t.untriggered
		t.Evidence.Says += "; " + t.untriggered
	}
	p.writeJournal(t, fault.Observed, observed)
	p.say("healed #%d %s; %s: %s", t.Number, inWords(t.Record), t.Evidence.Outcome.Word(), evidence)
}

func (p *run) noteUnhealed(t *scheduledFault, why error) {
	t.Unhealed = true
	problem := fmt.Sprintf("fault #%d (%s) may still be active: %s", t.Number, humanize.Fault(t.Fault.String()), humanize.Error(why))

	p.active.mu.Lock()
	defer p.active.mu.Unlock()
	p.active.unhealed = append(p.active.unhealed, problem)
}

// restarted reports whether a fault that has been healed has started a process.
func restarted(i *fault.Injection) bool {
	return i.Fault.MayRestart() && slices.ContainsFunc(i.Nodes, func(node string) bool {
		return i.Seen.During[node].State == harness.Exited || i.Fault.Kind.Type().Impact.Nodes == fault.Restarting
	})
}

// carryOnMax limits the wait for an election while a leader with a broken disk still serves clients. A store that seldom calls fsync may never
// notice the fault.
const carryOnMax = 10 * time.Second

// awaitElection waits for the election that follows a fault at the leader, and returns false if no node was elected. For other
// faults, and for a system that reports no terms, it returns true at once.
func (p *run) awaitElection(ctx context.Context, f fault.Record) bool {
	if p.monitor == nil || f.Term == 0 || !f.HitLeader {
		return true
	}

	limit := p.electionMax()
	mayStall := p.mayStall()
	if mayStall {
		limit = p.patience().Leader
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer p.waiting(fmt.Sprintf("an election during fault #%d, at most %v", f.Number, limit), p.lastStatuses)()

	began := time.Now()
	next := -1
	var seen []monitoring.Election
	p.awaitCondition(ctx, func() bool {
		seen = p.monitor.Observed().Elections
		next = slices.IndexFunc(seen, func(e monitoring.Election) bool { return e.Term > f.Term })
		carriesOn := f.Fault.BreaksDisk() && time.Since(began) > carryOnMax && p.servedIn(p.active.phase(f.Number))
		return next >= 0 || !p.active.electionDue(f) || carriesOn
	})

	isInVain := losesLeaderPlainly(f) && !mayHandOver(f) && !p.active.disturbed(f.Number) && !mayStall && ctx.Err() != nil
	switch {
	case next >= 0:
		p.measureFailover(f, seen[next].At)
	case isInVain:
		p.pace.noteFailedFailover()
	}
	return next >= 0
}

// writeJournal writes the record of the fault to the journal. The parameter `failed` is the error of this step, or nil.
func (p *run) writeJournal(t *scheduledFault, step fault.Step, failed error) error {
	e := fault.JournalEntry{Record: t.Record, Step: step, At: p.recorder.Now(), Backend: p.Cluster.Backend(), Error: humanize.Error(failed)}
	err := p.journal.Write(e)

	doing := map[fault.Step]string{fault.Intent: "preparing", fault.Applied: "injecting", fault.Observed: "checking", fault.Healed: "healing"}
	p.active.blameLab(failed, "%s fault #%d (%s) on %s", doing[step], t.Number, humanize.Fault(t.Fault.String()), strings.Join(t.Nodes, " "))

	p.active.mu.Lock()
	defer p.active.mu.Unlock()
	p.active.unwritten = errors.Join(p.active.unwritten, err)
	return err
}
