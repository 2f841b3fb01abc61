// Package inject takes a running system through the faults of a schedule. Package fault knows how to apply, heal and verify each kind of
// fault. This package decides when and where, and records the result.
//
//	err := injector.Open()
//	result := injector.Run(ctx) // returns when all faults are healed, also after an interrupt
//
// Each line of the schedule is a [Scheduled] fault with a goroutine of its own. It waits for its trigger (triggers.go), selects its targets
// (targets.go), and is then injected, held and healed (lifecycle.go). Only that goroutine changes the fault; the others wait on its
// channels. The waits that differ between a cluster and an application belong to the [Subject].
//
// The injector is the only part that changes the list of faults in package active, and the journal faults.jsonl. A fault is in the journal
// before it touches a node, and is healed even if its injection fails.
//
// # How a schedule stretches
//
//   - A fault at the leader stays until another node is the leader, and clients have been served. A fault that is shorter than 1 s is never
//     extended.
//   - After a heal, the run waits until the nodes are ready. It does not wait if the next fault is due within 500 ms, or has the trigger
//     `when heal` or `when restart`.
//   - A fault that is planned to begin 1 s into another one begins 1 s after that one has taken effect.
//   - A fault that finds no leader, or no node without a fault, waits for a heal.
package inject

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"raftlab/chaos/internal/child"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/active"
	"raftlab/chaos/internal/run/audit"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/internal/run/problems"
	"raftlab/chaos/internal/run/processes"
	"raftlab/chaos/schedule"
	"raftlab/internal/sleep"
)

// Subject is what the faults hit: a cluster or an application. The injector calls its methods in this order.
type Subject interface {
	// UntilBroken returns a context that ends when further faults would only blur a failure.
	UntilBroken(ctx context.Context) (context.Context, context.CancelFunc)
	// Spared returns the nodes that a fault stops only if it names them.
	Spared() []string
	// Strike precedes each injection.
	Strike(t *Scheduled)
	// Outlast follows at the planned end of a fault, which stays in force until Outlast returns.
	Outlast(ctx context.Context, t *Scheduled)
	// Recover follows each heal, whose error is `healed`. It waits for the recovery, unless t.Unsettled says that another fault is due.
	Recover(ctx context.Context, t *Scheduled, healed error)
	// Extend follows the last fault of a schedule that began at `start`. It may add further faults, and reports whether it has.
	Extend(ctx context.Context, start time.Time) bool
	// EndSchedule waits until the load has shown the effect of the faults. It returns a schedule that repeats the run.
	EndSchedule(ctx context.Context, result Result) string
}

// Injector runs the schedule of one run.
type Injector struct {
	Schedule *schedule.Schedule // only Subject.Extend changes it
	Subject  Subject
	Observer *live.Observer
	Faults   *active.Faults
	Pace     *pace.Pace
	Console  *console.Console
	Keeper   *processes.Keeper
	Clients  *clients.Driver
	Auditor  *audit.Auditor
	Agents   *Agents
	Problems *problems.Log

	journal *fault.Journal // nil before Open
	start   time.Time      // from which the times of the schedule count
}

// Result is what has become of a schedule.
type Result struct {
	From         time.Duration    // its start, on the clock of the history
	Nodes        []string         // the nodes at that time
	Faults       []fault.Record   // in the order of the schedule, including those that were skipped
	Overlaps     []record.Overlap // those that the schedule has planned
	LimitReached time.Duration    // the limit of the schedule if it has ended the faults, and otherwise zero
}

// LastPhase is the phase of the load after the last heal.
const LastPhase = "after the last fault"

// Run injects and heals the faults of the schedule, and writes ExecutedFile. If ctx ends, it heals the faults in force, and begins no other.
func (in *Injector) Run(ctx context.Context) Result {
	in.start = time.Now()
	in.Clients.EndWarmUp()
	result := Result{From: in.Observer.Now(), Nodes: in.Observer.Nodes()}

	// New faults begin until the time limit, until the hunt has enough, or until the subject is broken.
	limited, release := in.withinLimit(ctx)
	defer release()
	beginning, stop := child.WhileFaultsBegin(limited)
	defer stop()
	beginning, stopEarly := in.Subject.UntilBroken(beginning)
	defer stopEarly()
	all := in.runAll(ctx, beginning)

	in.Clients.Load.Phase(LastPhase)
	end := in.start.Add(in.Schedule.End)
	for _, t := range all { // a fault can last longer than planned, but the time after it does not become shorter
		if quiet := t.ended.Add(in.Schedule.Quiet()); quiet.After(end) {
			end = quiet
		}
	}
	sleep.For(beginning, time.Until(end))
	if errors.Is(context.Cause(limited), errLimit) {
		result.LimitReached = in.Schedule.Limit
		in.Console.Say("the schedule reached its %v time limit, so the faults were stopped", result.LimitReached)
	}

	in.Faults.SortPast()
	result.Faults = in.Faults.Past()
	result.Overlaps = overlapsOf(all)

	executed := in.Subject.EndSchedule(ctx, result)
	if err := in.Observer.Dir.WriteFile(ExecutedFile, []byte(executed)); err != nil {
		in.Console.Say("%s was not written: %s", ExecutedFile, humanize.Error(err))
	}
	return result
}

// runAll gives each line of the schedule a goroutine, and returns when all have ended. No trigger fires after the end of `beginning`.
func (in *Injector) runAll(ctx, beginning context.Context) (all []*Scheduled) {
	planned, cancel := context.WithDeadline(beginning, in.start.Add(in.Schedule.End))
	defer cancel()

	random := schedule.Random(in.Schedule.Seed, schedule.TargetStream)
	for more := true; more; more = in.Subject.Extend(beginning, in.start) {
		ended := len(all)
		all = in.addFaults(all, random)

		var running sync.WaitGroup
		for _, t := range all[ended:] {
			running.Go(func() {
				defer in.retire(t)

				until := planned
				if bounded(t.Event.When) {
					until = beginning // this fault may begin after the planned end of the schedule
				}
				if in.awaitTrigger(until, t) {
					t.due.Store(true)
					in.runFault(ctx, t)
				}
			})
		}
		running.Wait()
	}
	return all
}

// addFaults adds the lines of the schedule that `all` lacks. None of `all` may be in progress.
func (in *Injector) addFaults(all []*Scheduled, random *rand.Rand) []*Scheduled {
	o := in.Observer
	for _, event := range in.Schedule.Events[len(all):] {
		all = append(all, NewScheduled(event, fault.Injection{
			Number: len(all) + 1, Fault: event.Fault, Text: event.Fault.String(), Brief: event.For < briefBelow,
			Cluster: o.Cluster, System: o.System, Monitor: o.Monitor(), Commands: o.Commands, Front: in.Clients.Front, Load: in.Clients.Load,
			Patience: in.Pace.StallMax, IsOverdue: o.IsOverdue, Past: in.Faults.Past,
			// Each fault has its own random numbers, so that its targets do not depend on earlier faults.
			Random: schedule.Random(random.Uint64(), schedule.TargetStream),
		}))
	}

	for i, t := range all {
		t.before = all[:i]
		t.after = all[i+1:]
	}
	return all
}

// retire lets the faults go on that wait for t, whether t was injected or not.
func (in *Injector) retire(t *Scheduled) {
	t.begin(in.moment())
	t.takeEffect()

	t.ended = time.Now()
	close(t.done)
	in.Faults.Wake()
}

var errLimit = errors.New("the run reached its time limit")

// withinLimit returns a context that ends at the time limit of the schedule. It is only for the waits of the lab. The limit interrupts no
// action of a fault, such as a membership change, because the system would then be blamed for what the lab has left half done.
func (in *Injector) withinLimit(ctx context.Context) (context.Context, context.CancelFunc) {
	if in.Schedule.Limit == 0 {
		return ctx, func() {}
	}
	return context.WithDeadlineCause(ctx, in.start.Add(in.Schedule.Limit), errLimit)
}
