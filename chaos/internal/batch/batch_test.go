package batch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/observe/overload"
)

// requested returns the request for these arguments of `raftlab run`.
func requested(t *testing.T, scenario string, args ...string) Request {
	t.Helper()
	flags := launch.NewFlags()
	flags.Scenario = scenario
	if err := flags.Set.Parse(append([]string{"--backend", "process", "--seed", "7"}, args...)); err != nil {
		t.Fatal(err)
	}
	p, err := flags.Plan()
	if err != nil {
		t.Fatal(err)
	}
	return Of(p)
}

func passes(_ context.Context, row *Row) error {
	row.Verdict = chaos.Pass
	return nil
}

func names(table Table) string {
	var all []string
	for _, row := range table {
		all = append(all, fmt.Sprintf("%s/%d/%s", row.Name, row.Plan.Schedule.Seed, row.Verdict))
	}
	return strings.Join(all, " ")
}

func TestEachTryHasTheSameSeedInAllScenariosAtAnyParallel(t *testing.T) {
	both := []Request{requested(t, "default"), requested(t, "kill-all")}
	for seeding, want := range map[Seeding]string{
		NewSeeds: "default/7/PASS kill-all/7/PASS default/8/PASS kill-all/8/PASS",
		SameSeed: "default/7/PASS kill-all/7/PASS default/7/PASS kill-all/7/PASS",
	} {
		for _, parallel := range []int{1, 3} {
			table := Batch{Requests: Repeated(both, 2, seeding), Parallel: parallel, Execute: passes}.Run(t.Context())
			if names(table) != want {
				t.Errorf("with %d at a time, got %s, want %s", parallel, names(table), want)
			}
		}
	}
}

func TestRunsOverlapButTheSimulatorWaitsForAll(t *testing.T) {
	real := requested(t, "default")
	meeting := make(chan struct{})
	ended := make(chan struct{}, 2)
	execute := func(ctx context.Context, row *Row) error {
		if row.SimulatorSeeds > 0 {
			if len(ended) != 2 {
				return errors.New("began too early")
			}
			return passes(ctx, row)
		}

		defer func() { ended <- struct{}{} }()
		select {
		case meeting <- struct{}{}:
		case <-meeting:
		case <-time.After(time.Minute):
			return errors.New("ran alone")
		}
		return passes(ctx, row)
	}

	table := Batch{Requests: []Request{real, real, Simulator(real.Plan, 1)}, Parallel: 3, Execute: execute}.Run(t.Context())
	if len(table.With(chaos.Pass)) != 3 {
		t.Errorf("got %s", names(table))
	}
}

func TestAllBuildsComeFirstAndRealTimeRunsAlone(t *testing.T) {
	real := requested(t, "default")
	virtual := real
	virtual.Where = "virtual time"
	virtual.OwnCore = true

	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var events []string
		note := func(event string) {
			mu.Lock()
			defer mu.Unlock()
			events = append(events, event)
		}

		b := Batch{Requests: []Request{virtual, real}, Parallel: 3}
		b.Build = func(context.Context, *launch.Plan) { note("build") }
		b.Execute = func(ctx context.Context, row *Row) error {
			if row.OwnCore {
				note("virtual begins")
			} else {
				synctest.Sleep(time.Minute)
				note("real ends")
			}
			return passes(ctx, row)
		}
		b.Run(t.Context())

		if want := []string{"build", "build", "real ends", "virtual begins"}; !slices.Equal(events, want) {
			t.Errorf("got %q, want %q", events, want)
		}
	})
}

func TestOnlyASecondRunDecidesARowThatAnOverloadLeftInconclusive(t *testing.T) {
	busy := overload.Sign{Load: 39, Cores: 2}
	for name, c := range map[string]struct {
		sign     overload.Sign
		verdicts []chaos.Verdict // of each run that must take place
	}{
		"the second run passes":       {busy, []chaos.Verdict{chaos.Unknown, chaos.Pass}},
		"the second run fails":        {busy, []chaos.Verdict{chaos.Unknown, chaos.Fail}},
		"there is no third run":       {busy, []chaos.Verdict{chaos.Unknown, chaos.Unknown}},
		"a failure is not repeated":   {busy, []chaos.Verdict{chaos.Fail}},
		"an idle machine is no cause": {overload.Sign{}, []chaos.Verdict{chaos.Unknown}},
	} {
		t.Run(name, func(t *testing.T) {
			runs, postponed, ended := 0, 0, 0
			b := Batch{Requests: []Request{requested(t, "default")}, Postpone: func(Row) { postponed++ }}
			b.Execute = func(_ context.Context, row *Row) error {
				row.Verdict = c.verdicts[min(runs, len(c.verdicts)-1)]
				row.Overload = c.sign
				runs++
				return nil
			}
			b.Enough = func(Row) bool { ended++; return false }

			row := b.Run(t.Context())[0]
			repeats := len(c.verdicts) - 1
			if runs != 1+repeats || row.Verdict != c.verdicts[repeats] || postponed != repeats || len(row.Warnings) != repeats || ended != 1 {
				t.Errorf("got %s after %d runs, %d postponed, %d ended, and the warnings %q", row.Verdict, runs, postponed, ended, row.Warnings)
			}
		})
	}
}

func TestNoRunStartsAfterEnough(t *testing.T) {
	b := Batch{Requests: Repeated([]Request{requested(t, "default")}, 5, NewSeeds), Execute: passes}
	b.Enough = func(row Row) bool { return row.Seed == 8 }
	if got := names(b.Run(t.Context())); got != "default/7/PASS default/8/PASS" {
		t.Errorf("got %s", got)
	}
}

func TestAPlanThatCannotStartIsTriedOnceAndStopsNoOther(t *testing.T) {
	b := Batch{Requests: Repeated([]Request{requested(t, "default"), requested(t, "kill-all")}, 2, NewSeeds)}
	b.Execute = func(ctx context.Context, row *Row) error {
		if row.Name == "default" {
			row.Result = chaos.Result{}
			return errors.New("no image")
		}
		return passes(ctx, row)
	}

	table := b.Run(t.Context())
	hasCommand := slices.Contains(strings.Fields(table[0].Again), "default")
	if names(table) != "default/7/ENVIRONMENT kill-all/7/PASS kill-all/8/PASS" || table[0].Seed != 7 || !hasCommand {
		t.Errorf("got %s, and the command %q", names(table), table[0].Again)
	}
}

func TestDifferentSeedsGiveTheSimulatorDisjointRanges(t *testing.T) {
	first := func(seed string) uint64 { return Simulator(requested(t, "default", "--seed", seed).Plan, 1).seed() }
	for _, pair := range [][2]string{{"0", "1"}, {"1", "2"}, {"999999", "1000000"}} {
		if first(pair[0])+SeedsMax > first(pair[1]) {
			t.Errorf("with --seed %s and %s, the simulator begins at %d and %d", pair[0], pair[1], first(pair[0]), first(pair[1]))
		}
	}
}
