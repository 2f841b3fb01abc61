package clusterhunt

import (
	"context"
	"slices"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/schedule"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/testenv"
)

func isStormy(run schedule.Schedule) bool {
	return slices.ContainsFunc(run.Events, func(e schedule.Event) bool { return e.Fault.Plan().HasStorm() })
}

func TestStormsBeginAfterTheFirstScenarios(t *testing.T) {
	var runs []schedule.Schedule
	s, _, _ := hunted(t, recording(&runs), withList, withRounds(scenariosBeforeStorms+1))

	if first := slices.IndexFunc(runs, isStormy); first != len(runs)-1 || s.Storms.Executed == 0 {
		t.Errorf("seed 1: the first run with storms is %d of %d, and the summary has %v", first+1, len(runs), s.Storms)
	}
}

func TestSoonAfterTheListEachTypeOfFaultHasBeenInjected(t *testing.T) {
	testenv.Long(t)
	likeTheExample := func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		subject.NotPromised = scope.Exceptions{"add", "remove", "replace", "wipe", "upgrade", "drain", "memory", "power-off", "bit-flip"}
	}
	s, _, _ := hunted(t, healthy, withList, likeTheExample, withRounds(2*len(scenarios.All())))

	if len(s.Untried()) > 0 || len(s.Faults) < 20 {
		t.Errorf("seed 1: %v of %d types are missing", s.Untried(), len(s.Faults))
	}
}

func TestTheNextHuntInheritsTheNumberOfStorms(t *testing.T) {
	first, dir, _ := hunted(t, healthy, withList, withRounds(scenariosBeforeStorms+1))
	next, _, _ := hunted(t, healthy, withList, withRounds(1), func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Earlier = []string{dir} })

	if next.Storms.Earlier != first.Storms.Executed || next.Storms.Earlier == 0 {
		t.Errorf("seed 1: after %v, the next hunt has %v", first.Storms, next.Storms)
	}
}

func TestEarlierHuntsLetALongHuntAgeSoonerButNoShortOne(t *testing.T) {
	for storms, want := range map[summary.Storms]int{
		{Executed: 299}: 0, {Executed: 300}: 1, {Executed: 1e6}: 3, {Executed: 300, Earlier: 1e6}: 2, {Executed: 50, Earlier: 1e6}: 0,
	} {
		if got := ageAfter(storms); got != want {
			t.Errorf("%v: got the age %d, want %d", storms, got, want)
		}
	}
}

func TestAfterATooExpensiveRunOfStormsTheNextIsShorter(t *testing.T) {
	space, err := swarm.New(swarm.Subject{Virtual: true, Leader: true, Clusters: [][]string{{"n1", "n2", "n3"}}, Possible: func(fault.Fault) error { return nil }})
	if err != nil {
		t.Fatal(err)
	}
	space.Failover = time.Second
	s := storming{State: &hunt.State{Space: space}}

	s.add(&hunt.Outcome{})
	usual := len(space.Draw(1).Schedule.Events)
	s.add(&hunt.Outcome{Expense: "too expensive"})
	s.add(&hunt.Outcome{})

	if rounds := len(space.Draw(1).Schedule.Events); usual < 4 || rounds != 1 {
		t.Errorf("seed 1: a run has %d rounds, and then %d", usual, rounds)
	}
}

func TestTheFailoverIsATypicalOne(t *testing.T) {
	const ms = time.Millisecond
	reigns := []chain.Reign{{}, {From: 1000 * ms, Elected: 1400 * ms}}
	s := storming{State: &hunt.State{Space: &swarm.Space{}}}

	for _, f := range []fault.Record{
		{Chain: &chain.Record{Election: 9000 * ms}},
		{Chain: &chain.Record{Election: 9000 * ms, Rounds: []chain.Round{{Reigns: reigns}}}},
		{InForce: 1950 * ms, Term: 1, HitLeader: true, Quorum: true},
		{InForce: 1950 * ms, Term: 1, HitLeader: true}, // all nodes were down
		{Chain: &chain.Record{}},
	} {
		var o hunt.Outcome
		o.Faults = []fault.Record{f}
		o.Observed.Elections = []monitoring.Election{{Term: 1}, {At: 2000 * ms, Term: 2}}
		s.measure(&o)
	}
	if s.Space.Failover != 400*ms {
		t.Errorf("got %v from %v, want 400ms", s.Space.Failover, s.failovers)
	}
}
