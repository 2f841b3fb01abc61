package rounds

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
)

const seed = 7

func anything[T any](T) bool { return true }

func ableCluster() Cluster {
	return Cluster{Sizes: []int{3, 5}, Allows: anything[chain.Plan], Bears: anything[schedule.Load], Rejoins: true, Spares: 3}
}

// execute lets the generator draw runs in which the items meet their conditions if `meets` says so.
func execute(g *Generator, runs int, meets func(chain.Item) bool) (all []Run) {
	random := rand.New(rand.NewPCG(seed, 0))
	for range runs {
		run := g.Next(random, 12)
		var records []*chain.Record
		for _, r := range run.Rounds {
			var executed chain.Round
			for _, item := range r.Plan {
				executed.Met = append(executed.Met, meets(item))
			}
			records = append(records, &chain.Record{Rounds: []chain.Round{executed}})
		}
		g.Add(run, records)
		all = append(all, run)
	}
	return all
}

func plansOf(c Cluster) (plans []chain.Plan) {
	for _, run := range execute(New(c, anything, nil), 24, anything) {
		for _, r := range run.Rounds {
			plans = append(plans, r.Plan)
		}
	}
	return plans
}

func TestEachValueIsInSomeFeasibleRound(t *testing.T) {
	s := newSpace(anything, true)
	for name, v := range named {
		if s.plainest(v) == nil {
			t.Errorf("no round can have the value %q", name)
		}
	}
}

func TestConstraintsNameOnlyValuesThatExist(t *testing.T) {
	for _, v := range named {
		for _, name := range slices.Concat(v.only, v.not) {
			if named[name] == nil {
				t.Errorf("%q names the unknown value %q", v.Name, name)
			}
		}
	}
}

func TestFewRoundsCoverEachFeasiblePair(t *testing.T) {
	testenv.Long(t)
	g := New(ableCluster(), anything, nil)
	execute(g, 60, anything)

	if c := g.Coverage(); len(c.Reached) != c.Pairs || c.Pairs < 1000 {
		t.Errorf("seed %d: %s", seed, c)
	}
}

func TestAPairWithoutEvidenceDoesNotCount(t *testing.T) {
	g := New(ableCluster(), anything, nil)
	execute(g, 10, func(item chain.Item) bool { return item[0] != "lose:all" })

	c := g.Coverage()
	if !slices.Contains(c.Missing, "lost") || strings.Contains(strings.Join(c.Reached, "\n"), "lost") {
		t.Errorf("seed %d: no message was lost, but only these values are missing: %v", seed, c.Missing)
	}
}

func TestTheNextHuntGoesOnWithTheRest(t *testing.T) {
	testenv.Long(t)
	first := New(ableCluster(), anything, nil)
	execute(first, 30, anything)
	done := first.Coverage().Done()

	next := New(ableCluster(), anything, done)
	execute(next, 48, anything) // a quarter of them repeat the short rounds
	if c := next.Coverage(); len(done) == c.Pairs || len(c.Done()) != c.Pairs {
		t.Errorf("seed %d: after %d pairs, %s", seed, len(done), c)
	}
}

func TestShardsWithOneSeedCoverAllPairsTogether(t *testing.T) {
	testenv.Long(t)
	var sum *Coverage
	for shard := range 3 {
		g := New(ableCluster(), func(name string) bool { return len(name)%3 == shard }, nil)
		execute(g, 36, anything)
		sum = sum.Join(g.Coverage())
	}

	if len(sum.Reached) != sum.Pairs {
		t.Errorf("seed %d: %s", seed, sum)
	}
}

func TestNoRoundHasWhatTheClusterDoesNotAllow(t *testing.T) {
	testenv.Long(t)
	for _, need := range []chain.Need{chain.Messages, chain.Commands, chain.NewNodes | chain.Successors} {
		c := ableCluster()
		c.Allows = func(p chain.Plan) bool { return !p.Needs(need) }
		for _, plan := range plansOf(c) {
			if plan.Needs(need) {
				t.Fatalf("seed %d: %s needs %b", seed, plan, need)
			}
		}
	}
}

func TestARemovedNodeReturnsOnlyIfTheStoreAllowsIt(t *testing.T) {
	c := ableCluster()
	c.Rejoins = false
	for _, plan := range plansOf(c) {
		if _, after, _ := strings.Cut(plan.String(), "remove:b"); strings.Contains(after, "add:b") {
			t.Errorf("seed %d: %s", seed, plan)
		}
	}
}

func TestTheShortRoundsHaveEachFaultInEachPartOfATransfer(t *testing.T) {
	g := New(ableCluster(), anything, nil)
	g.short = slices.DeleteFunc(g.short, func(c choice) bool { return c[ofMoment].absent })

	var all string
	for len(g.short) > 0 {
		for _, r := range execute(g, 1, anything)[0].Rounds {
			all += r.Plan.String()
		}
		g.short = slices.Concat(g.short, g.again) // so that no other round comes between
		g.again = nil
	}

	for _, fault := range []string{"kill", "power", "cut"} {
		for piece := range piecesMax {
			if step := fmt.Sprintf("%s:b@receive-%d", fault, piece+1); !strings.Contains(all, step) {
				t.Errorf("seed %d: no short round has %s", seed, step)
			}
		}
	}
}

func TestAShortRoundWithoutAVerdictGetsOneMoreTry(t *testing.T) {
	g := New(ableCluster(), anything, nil)
	g.short = g.short[:1]
	first := g.short[0]

	random := rand.New(rand.NewPCG(seed, 0))
	tries := 0
	for range 40 {
		run := g.Next(random, 1)
		g.Add(run, []*chain.Record{nil})
		if run.Rounds[0].values.equals(first) {
			tries++
		}
	}

	if tries != 2 {
		t.Errorf("seed %d: the round was tried %d times", seed, tries)
	}
}

func TestTheNextHuntStillHasEachShortRound(t *testing.T) {
	first := New(ableCluster(), anything, nil)
	want := len(first.short)
	execute(first, 20, anything)

	next := New(ableCluster(), anything, first.Coverage().Done())
	if len(next.short) > 0 || len(next.again) != want {
		t.Errorf("seed %d: of %d short rounds, %d come first, and %d beside the new pairs", seed, want, len(next.short), len(next.again))
	}
}
