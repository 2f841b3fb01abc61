package chaostest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
)

// draws reports whether the seed chooses the faults and the load of the test. MustFail keeps the fixed scenario of chaos.Test, because
// it must fail with every seed. A backend that cannot say what it supports keeps it too.
func draws(test chaos.Test, want chaos.Verdict) bool {
	_, able := test.Backend.(control.Able)
	unscheduled := len(test.Schedule.Events) == 0 && test.Schedule.End == 0
	startsNodes := test.System != nil && test.Cluster == nil
	knownBackend := able || test.Backend == nil
	return unscheduled && want == chaos.Pass && startsNodes && knownBackend
}

// draw returns one of the runs that a hunt would have, by the seed of the test.
func draw(ctx context.Context, test chaos.Test) (swarm.Run, error) {
	space, err := spaceOf(ctx, test)
	if err != nil {
		return swarm.Run{}, err
	}

	run := space.Sample(test.Schedule.Seed)
	run.Schedule = fitted(test, space, run.Schedule.Tolerant())
	return run, nil
}

// spaceOf returns the runs that are possible with the system and the backend of the test.
func spaceOf(ctx context.Context, test chaos.Test) (_ *swarm.Space, err error) {
	test = withDefaults(test)
	able := control.Remember(test.Backend.(control.Able))
	_, virtual := test.Backend.(bubbled)
	_, local := test.Backend.(process.Backend)
	builtIn, unknown := workload.Find(cmp.Or(test.Workload.Name, test.Schedule.Workload))
	hasOwnWorkload := unknown != nil && test.Workload.New != nil

	s := swarm.Subject{
		Clusters: [][]string{swarm.Names(max(1, cmp.Or(test.Nodes, test.Schedule.Nodes, 5)))},
		Nameless: !virtual && !local, Virtual: virtual, NoFailover: test.Pace.NoFailover,
		SmallValues: true, // an adapter may store values as numbers
		Possible: func(f fault.Fault) error {
			if f.Kind == fault.Chain && hasOwnWorkload {
				return errors.New("forced leader changes need single reads and writes, which the lab cannot tell apart in this workload")
			}
			if virtual && slices.ContainsFunc(f.Planned(), delaysDisk) {
				return errors.New("a node that holds a mutex during a slow fsync stops the virtual clock")
			}
			return f.PossibleOn(ctx, able, test.System)
		},
	}

	s.Commands = harness.Commands(test.System)
	_, s.Leader = harness.Capability[harness.Inspector](test.System)
	if unknown == nil {
		s.Workloads = []string{builtIn.Name}
	}
	if s.NotPromised, err = swarm.ParseExceptions(strings.Join(test.NotPromised, ",")); err != nil {
		return nil, fmt.Errorf("%w: NotPromised: %w", control.ErrOption, err)
	} else if slices.Contains(s.NotPromised, swarm.Availability) {
		return nil, errors.New("NotPromised: a test cannot exclude availability; raise its limits in Bounds")
	}

	s.Load = schedule.Load{Clients: test.Clients, Keys: test.Keys, Rate: test.Rate, AtLeader: test.AtLeader}.Or(test.Schedule.Load)
	return swarm.New(s)
}

// fitted returns a schedule of the space with the nodes and the limit of the test.
func fitted(test chaos.Test, space *swarm.Space, s schedule.Schedule) schedule.Schedule {
	s.Nodes = test.Schedule.Nodes
	if space.Virtual {
		bounds := test.Bounds.Or(len(space.Clusters[0]), test.Pace)
		s.Limit = cmp.Or(test.Schedule.Limit, swarm.LimitOf(s, max(bounds.Leader, bounds.Client)))
	}
	return s
}

func delaysDisk(f fault.Fault) bool { return f.Kind.DiskHarm().DelaysSyncs() }

// isOnlyDeadlocked reports whether a chain has ended in a stall that a correct store may have, and no other check doubts the system.
func isOnlyDeadlocked(result chaos.Result) bool {
	doubtsSystem := func(c chaos.Check) bool {
		isExcusedWait := c.Excused && !c.Is(verdict.Safety)
		return c.Verdict != chaos.Pass && c.Verdict != verdict.Nothing && !isExcusedWait && !c.Is(verdict.Testing)
	}
	return result.Verdict == chaos.Unknown && swarm.IsDeadlocked(result) && !slices.ContainsFunc(result.Checks, doubtsSystem)
}

// excused returns why a drawn run passes the test although its verdict is not PASS, or an empty string. All checks of what the system has
// done under the faults must have passed, and some of the faults must have tested it.
func excused(result chaos.Result) (why string) {
	if isOnlyDeadlocked(result) {
		return "random faults coincided with a change between two voters and one, after which a correct store may stop"
	}

	// A search asks what clients see. A real process would be killed, and heavy faults leave a deadlock in the shutdown of many libraries.
	if result.Backend == "virtual" && slices.Equal(failedChecks(result), []string{leftBehind}) {
		result.Checks = slices.DeleteFunc(slices.Clone(result.Checks), func(c chaos.Check) bool { return c.Name == leftBehind })
		result.Verdict = chaos.Unknown
		why = "a node did not come back at the end"
	} else if result.LimitReached > 0 {
		why = fmt.Sprintf("the faults ended at the limit of %v", result.LimitReached)
	} else {
		why = "some faults were not verified, or affected no client"
	}

	tested := func(f fault.Record) bool { return f.Evidence.Outcome == fault.Verified && f.Fault.Kind != fault.Idle }
	if !swarm.Partly(result) || !slices.ContainsFunc(result.Timeline().Injections, tested) {
		return ""
	}
	return why
}
