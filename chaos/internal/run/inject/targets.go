package inject

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/run/active"
	"raftlab/chaos/internal/run/audit"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/poll"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
	"raftlab/internal/virtual/bubble"
)

// This file takes a fault whose trigger has fired to the point at which it has targets, and is in the list of faults in force. It only
// asks the nodes, and changes only that list and the record of this fault. The audit before a closing restart runs from here too.

// awaitTarget selects the targets of a new fault. If the faults in force prevent the new fault, awaitTarget waits until one of them
// ends, and tries again. For example, a fault on the leader must wait while the cluster has no leader. After an error, the fault is skipped.
func (in *Injector) awaitTarget(ctx context.Context, t *Scheduled) error {
	if err := in.awaitReadyForFault(ctx, t); err != nil {
		return err
	}
	if t.Event.When.On == schedule.AtTime && !t.prompt() && !in.Faults.Disturbed(t.Number) {
		in.Observer.AwaitProgress(ctx, in.Observer.Nodes()...)
	}
	if audit.AwaitsRecovery(t.Fault) {
		if err := in.Auditor.AwaitRecovered(ctx, t.Number); err != nil {
			return err
		}
	}

	var previous []string
	if t.Fault.Target.NeedsPrevious() {
		previous = t.previousNodes(ctx)
	}

	for waited := false; ; waited = true {
		bubble.Apart(t.Cluster, "fault", t.Number)
		end := in.Faults.NextEnd()
		v := in.view(ctx, t)
		err := in.findLeader(ctx, t, v.Members)
		v.Leader = t.Leader
		v.Previous = previous
		t.Learners = sets.Without(in.Observer.NodesWith(roster.Learner), t.Leader)
		if err == nil {
			err = in.Faults.Activate(v, &t.Injection)
		}
		if !errors.Is(err, active.ErrNotNow) {
			return err
		}

		if !waited {
			why := strings.TrimPrefix(humanize.Error(err), active.ErrNotNow.Error()+": ")
			in.Console.Say("fault #%d (%s) delayed: %s", t.Number, console.FaultName(t.Record), why)
		}
		t.obstructed.Store(true)
		if !closed(ctx, end) {
			return err
		}
		t.obstructed.Store(false)
	}
}

// awaitReadyForFault waits until no member says that the system must do something before it can tolerate another fault. It returns an error
// if this takes longer than the nodes may need to agree after a heal.
func (in *Injector) awaitReadyForFault(ctx context.Context, t *Scheduled) error {
	// A system cannot become ready during most faults, but it can while its clients are idle.
	prevents := func(f fault.Record) bool { return f.Fault.Kind != fault.Idle && active.Disturbs(f) }
	if !in.Observer.HasMonitor() || in.Faults.Any(prevents) {
		return nil
	}

	bound := in.Pace.Patience().Converge
	said := false
	for began := time.Now(); ctx.Err() == nil; sleep.For(ctx, 10*poll.Interval) {
		if t.prompt() && !said && len(unreadyIn(in.Observer.Statuses())) == 0 { // a node that is starting could delay a new request
			return nil
		}

		statuses, _, _ := polling.InspectAll(ctx, t.Cluster, t.System) // without an answer, the fault waits for a leader if it needs one
		unready := sets.Intersect(unreadyIn(statuses), in.Observer.Members())

		switch {
		case len(unready) == 0:
			return nil
		case time.Since(began) > bound:
			return fmt.Errorf("the system was not ready for another fault within %v, according to %s", bound, humanize.List(unready))
		case !said:
			in.Console.Say("fault #%d (%s) delayed: the system is not ready for another fault, according to %s",
				t.Number, t.Event.Fault, humanize.List(unready))
			said = true
		}
	}
	return nil
}

func unreadyIn(statuses map[string]harness.Status) []string {
	return sets.Filter(slices.Sorted(maps.Keys(statuses)), func(node string) bool { return statuses[node].Unready })
}

// view returns the nodes, services and machines among which a fault selects its targets.
func (in *Injector) view(ctx context.Context, t *Scheduled) fault.View {
	t.Services = control.Services(t.Cluster)
	v := fault.View{Members: in.Observer.Nodes(), Services: t.Services, LeaderHidden: !in.Observer.HasMonitor()}
	if len(t.Fault.Target.Names()) == 0 && t.Impact().StopsProcess() {
		v.Members = sets.Except(v.Members, in.Subject.Spared())
	}
	if c, ok := t.Cluster.(control.Machines); ok && t.Fault.Kind == fault.PowerOff {
		v.Machines = map[string]string{}
		for _, m := range v.Members {
			v.Machines[m], _ = c.Machine(ctx, m) // empty if the pod of the node does not run on a machine yet
		}
	}
	return v
}

// besideTimeout limits the wait for a leader if other faults are active and the new fault does not need a leader.
const besideTimeout = time.Second

// findLeader sets t.Leader and t.Term. Without an error, they stay empty only if the fault can do without them, or there is no monitor.
func (in *Injector) findLeader(ctx context.Context, t *Scheduled, members []string) error {
	o := in.Observer
	if !o.HasMonitor() {
		return nil
	}

	// A prompt fault does not wait for a leader, unless it aims at one or asks it to do something.
	needsLeader := t.Fault.Target.NeedsLeader() || fault.Target(t.Fault.Params["from"]).NeedsLeader()
	inner := slices.ContainsFunc(t.others(), t.inside) && in.Faults.Disturbed(t.Number)
	prompt := t.prompt() || inner || t.Fault.Kind == fault.Idle
	if prompt && !needsLeader && !isProcedure(t.Fault) {
		t.Leader, t.Term = o.AgreedLeader(members)
		return nil
	}

	others := !in.Faults.None()
	timeout := in.Pace.ElectionMax()
	if others && !needsLeader {
		timeout = besideTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer o.Waiting("a leader before fault #%d, at most %v", t.Number, timeout)()

	t.obstructed.Store(needsLeader && !in.Faults.Effect().Quorum(o.NodesWith(roster.Voter)))
	node, status, err := o.AwaitLeader(ctx)
	t.obstructed.Store(false)
	t.Leader = node
	t.Term = status.Term

	switch {
	case timeout == besideTimeout:
		return nil
	case err != nil && others:
		return fmt.Errorf("%w: %w", active.ErrNotNow, err)
	}
	return err
}
