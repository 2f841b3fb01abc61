package chaostest

import (
	"slices"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/internal/text/suggest"
)

// Scenarios runs the scenarios with which a hunt begins, each as a subtest with its name. With `names`, it runs only those. newTest must
// return a new System each time, and no Schedule.
//
// A subtest is skipped, with the reason, if its scenario does not fit the store or the backend. It is also skipped if all checks of the store
// pass, but its situation did not arise: PreVote prevents some. A scenario in `names` fails instead, and so does t if all are skipped.
func Scenarios(t *testing.T, newTest func(t *testing.T) chaos.Test, names ...string) {
	t.Helper()
	var known []string
	for _, scenario := range scenarios.All() {
		known = append(known, scenario.Name)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			t.Fatalf("the list has no scenario %q; %s", name, suggest.Hint(name, known, ""))
		}
	}

	untested := (*testing.T).Fatalf
	if len(names) == 0 {
		names = known
		untested = (*testing.T).Skipf
	}

	var subtests []*testing.T
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			subtests = append(subtests, t)
			scenario, _ := scenarios.Named(name)
			runScenario(t, newTest(t), scenario, untested)
		})
	}

	t.Cleanup(func() { // newTest may call t.Parallel
		hasTested := slices.ContainsFunc(subtests, func(subtest *testing.T) bool { return !subtest.Skipped() })
		if len(subtests) > 0 && !hasTested && !testing.Short() {
			t.Error("every scenario was skipped, so nothing was tested; go test -v prints the reasons")
		}
	})
}

// runScenario calls `untested` if the scenario does not fit, or if its situation did not arise.
func runScenario(t *testing.T, test chaos.Test, scenario scenarios.Scenario, untested func(*testing.T, string, ...any)) {
	t.Helper()
	if !draws(test, chaos.Pass) {
		t.Fatal("a scenario needs a test with a System and one of the lab's backends, and without a Schedule or a Cluster")
	}
	space, err := spaceOf(t.Context(), test)
	if err != nil {
		t.Fatal(err)
	}

	why := space.Unfit(scenario)
	if why != "" {
		untested(t, "not covered: %s", why)
	}

	t.Log(scenario.Does)
	test.Scenario = scenario.Name
	test.Schedule = fitted(test, space, space.ScenarioRun(scenario, test.Schedule.Seed, false).Schedule)
	run(t, test, chaos.Pass, func(result chaos.Result) {
		why, reached := scenario.Reached(test.Schedule.Load, result.Faults)
		if !reached && (result.Verdict == chaos.Pass || swarm.Partly(result)) && !hasBrokenFault(result) {
			untested(t, "inconclusive: no violation, but the situation did not occur with seed %d: %s\nrun: %s", result.Seed, why, result.Dir)
		}
	})
}

// hasBrokenFault reports whether the lab has failed to inject or to prove a fault. The store is no excuse for that.
func hasBrokenFault(result chaos.Result) bool {
	return slices.ContainsFunc(result.Faults, func(f fault.Record) bool { return f.Evidence.Outcome == fault.Indeterminate })
}
