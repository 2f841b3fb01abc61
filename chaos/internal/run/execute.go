package run

import (
	"context"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/observe/overload"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/poll"
	"raftlab/chaos/schedule"
	"raftlab/internal/harness/loadgen"
)

// execute takes one copy of the system through the schedule, and returns what it has measured, also after an error. If `baseline` is not
// nil, it replaces that of an application.
func (t Test) execute(ctx context.Context, baseline *application.Baseline) (*Recorded, error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	p := t.assemble(baseline, abort)
	p.observer.Console.Interrupted = func() bool { return isInterrupted(ctx) }
	r := new(record.Record)

	// Start the system, begin the history, and let the load run until faults may begin.
	var err error
	r.Claims, r.FirstStart, err = p.startup.startSystem(ctx)
	if err == nil {
		err = p.injector.Open()
	}
	if err == nil {
		err = p.observer.Open(ctx, t.header(p.observer))
	}
	if err == nil {
		r.Unjoined, err = p.subject.warmUp(ctx, t.loadConfig())
	}
	p.injector.Agents.Await()
	if err != nil {
		return p.teardown.finish(ctx, r, err)
	}
	measureFirstElection(p.observer)
	p.observer.Commands.Exits().NoteWarmUp(ctx)

	// Keep watch in the background: on the machine's load, the members, the exits, and the verdict so far.
	stopOverload := overload.Watch()
	stopMembers := poll.InBackground(ctx, p.observer.WatchMembers)
	stopExits := poll.InBackground(ctx, p.subject.watchExits)
	undecided, stopJudging := p.watcher.Start(ctx)

	// Inject and heal the faults.
	result := p.injector.Run(undecided)
	r.ScheduleFrom = result.From
	r.Faults = result.Faults
	r.Overlaps = result.Overlaps
	r.LimitReached = result.LimitReached
	p.watcher.EndFaults()

	// Read the state of the healed system.
	if ctx.Err() == nil {
		p.clients.Load.Phase("healed")
		p.subject.settle(ctx, r)
	} else if isInterrupted(ctx) {
		p.observer.Console.Say("interrupted: all faults are healed; checking the operations recorded so far")
	}
	r.Interrupted = ctx.Err() != nil
	p.injector.Agents.Await()

	r.Decided = stopJudging()
	stopMembers()
	stopExits()
	r.Overload = t.recent(stopOverload())
	return p.teardown.finish(ctx, r, nil)
}

// subject is what a run tests: a cluster of equal nodes with clients, or an application. It has the phases that differ between the two.
type subject interface {
	// start waits until the system works, after the backend has started it. It returns the version that each node reports.
	start(ctx context.Context, system *startingSystem) (versions map[string]string, err error)
	// warmUp starts the load, and waits until faults may begin. It returns the nodes that have not joined by then.
	warmUp(ctx context.Context, config loadgen.LoadConfig) (unjoined []string, err error)
	// watchExits restarts the nodes whose exits are allowed, until ctx ends.
	watchExits(ctx context.Context)
	// settle looks at the healed system a last time, and adds what it sees to the record.
	settle(ctx context.Context, r *record.Record)
	// stop is called in any case, before the cluster is closed. It returns the record of an application, or nil.
	stop(ctx context.Context) *application.Record
}

// loadConfig returns the settings of the load that don't depend on the subject.
func (t *Test) loadConfig() loadgen.LoadConfig {
	seed := schedule.Random(t.Schedule.Seed, schedule.WorkloadStream).Uint64()
	return loadgen.LoadConfig{Seed: seed, Clients: t.Clients, Rate: t.Rate, Calm: t.Schedule.Load.Calm}
}

// overloadLingers is the time for which an overloaded machine can explain the failure of an application. Its run can last for an hour, but
// ends with its first trouble.
const overloadLingers = time.Minute

// recent returns a sign of overload, unless it is too old to count.
func (t *Test) recent(sign overload.Sign) overload.Sign {
	if isApplication(t.System) && time.Since(sign.At) >= overloadLingers {
		return overload.Sign{}
	}
	return sign
}
