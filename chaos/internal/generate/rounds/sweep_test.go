package rounds

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/backend/containers"
	"raftlab/internal/testenv"
)

// model stands for a store that replaces a numbered file in each phase.
type model struct {
	files int
	hits  []string // each names a phase, a fault and the position of its call
	lacks string   // this step never meets its condition
}

const (
	callsOfModel  = 5
	faultsOfModel = 3*callsOfModel + 2 // only the two fsyncs can hang
)

func (m *model) calls() []containers.DiskCall {
	m.files++
	file := fmt.Sprintf("data/%04d.log", m.files)
	return []containers.DiskCall{
		{Name: "create", File: file + ".tmp"}, {Name: "write", File: file + ".tmp"}, {Name: "fsync", File: file + ".tmp"},
		{Name: "rename", File: file}, {Name: "fsync", File: "data"},
	}
}

func (m *model) execute(r Round) *chain.Record {
	var executed chain.Round
	for _, item := range r.Plan {
		step, _ := item.Step()
		executed.Met = append(executed.Met, string(step.Does) != m.lacks)
	}

	for _, i := range r.injections {
		trace := chain.Trace{Item: i.item}
		counted := 0
		for _, c := range m.calls() {
			if trace.Hit {
				break
			}
			trace.Calls = append(trace.Calls, c)
			if i.fault != chain.Hang || c.Name == "fsync" {
				counted++
			}
			trace.Hit = counted == i.nth
		}

		executed.Traces = append(executed.Traces, trace)
		if trace.Hit {
			m.hits = append(m.hits, fmt.Sprintf("%s: %s at %d", i.phase.name, i.fault, len(trace.Calls)))
		}
	}
	return &chain.Record{Rounds: []chain.Round{executed}}
}

// sweep executes runs until the sweep is through, and returns their plans.
func (m *model) sweep(t *testing.T, s *Sweep, runsMax int) (plans []string) {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, 0))
	for runs := 0; runs < runsMax && !s.IsThrough(); runs++ {
		run := s.Next(random, 12)
		var records []*chain.Record
		for _, r := range run.Rounds {
			plans = append(plans, r.Plan.String())
			records = append(records, m.execute(r))
		}
		s.Add(run, records)
	}
	return plans
}

const enoughRuns = 30

func TestTheSweepTriesEachFaultAtEachCallOfEachPhase(t *testing.T) {
	s := NewSweep(ableCluster(), anything, nil)
	new(model).sweep(t, s, enoughRuns)

	c := s.Coverage()
	want := (len(phases) + 1) * faultsOfModel
	if c.Calls != callsOfModel || c.CallsTried != callsOfModel || c.Faults != want || c.FaultsTried != want || len(c.Missing) > 0 {
		t.Errorf("seed %d: %s, want all of %d; missing: %v", seed, c, want, c.Missing)
	}
}

func TestTheSweepRepeatsNothingWhileACallIsUntried(t *testing.T) {
	s := NewSweep(ableCluster(), anything, nil)
	var m model
	m.sweep(t, s, 1) // it has guessed
	guessed := len(m.hits)
	m.sweep(t, s, 10)

	for n, hit := range m.hits {
		if n >= guessed && slices.Index(m.hits, hit) < n && !strings.HasPrefix(hit, repair.name) {
			t.Errorf("seed %d: fault %d of %d repeats %s", seed, n+1, len(m.hits), hit)
		}
	}
}

func TestATrialWithoutAVerdictTriesNothing(t *testing.T) {
	s := NewSweep(ableCluster(), anything, nil)
	new(model).sweep(t, s, 1)
	before := s.Coverage().FaultsTried

	run := s.Next(rand.New(rand.NewPCG(seed, 1)), 12)
	s.Add(run, make([]*chain.Record, len(run.Rounds)))
	if c := s.Coverage(); c.FaultsTried != before {
		t.Errorf("seed %d: after %d faults, %s", seed, before, c)
	}

	new(model).sweep(t, s, enoughRuns)
	if c := s.Coverage(); c.FaultsTried != c.Faults {
		t.Errorf("seed %d: in the end, %s", seed, c)
	}
}

func TestAPhaseThatDoesNotAriseIsNamedAndGivenUp(t *testing.T) {
	s := NewSweep(ableCluster(), anything, nil)
	plans := (&model{lacks: "longer"}).sweep(t, s, enoughRuns)

	tries := strings.Count(strings.Join(plans, " "), "longer:")
	if missing := s.Coverage().Missing; !slices.Equal(missing, []string{"install over a conflict"}) || tries > failuresMax+2 {
		t.Errorf("seed %d: after %d tries, these phases are missing: %v", seed, tries, missing)
	}
}

func TestTheNextSweepGoesOnWithTheRest(t *testing.T) {
	first := NewSweep(ableCluster(), anything, nil)
	new(model).sweep(t, first, 9)
	done := first.Coverage()

	next := NewSweep(ableCluster(), anything, done)
	new(model).sweep(t, next, 10)
	if c := next.Coverage(); done.FaultsTried == done.Faults || c.FaultsTried != c.Faults {
		t.Errorf("seed %d: after %s, the next sweep has %s", seed, done, c)
	}
}

func TestShardsWithOneSeedSweepAllCallsTogether(t *testing.T) {
	var sum *DiskCoverage
	for shard := range 3 {
		s := NewSweep(ableCluster(), func(name string) bool { return len(name)%3 == shard }, nil)
		new(model).sweep(t, s, 9)
		if c := s.Coverage(); c.FaultsTried == c.Faults {
			t.Errorf("seed %d: shard %d alone has %s", seed, shard, c)
		}
		sum = sum.Join(s.Coverage())
	}

	if sum.FaultsTried != sum.Faults {
		t.Errorf("seed %d: %s", seed, sum)
	}
}

func TestNoTrialHasAWordThatTheClusterDoesNotAllow(t *testing.T) {
	testenv.Long(t)
	for _, words := range []chain.Item{{chain.Power}, {chain.Kill, chain.Power, chain.Fail}, {chain.Fail, chain.Hang}, {chain.Cut}, {chain.Remove}} {
		c := ableCluster()
		c.Allows = func(p chain.Plan) bool {
			return !slices.ContainsFunc(p.Actions(), func(s chain.Step) bool { return words.Has(s.Does) })
		}
		if words.Has(chain.Kill) {
			words = append(words, chain.Restart)
		}

		for _, plan := range new(model).sweep(t, NewSweep(c, anything, nil), 8) {
			if !c.Allows(mustParse(plan)) {
				t.Errorf("seed %d: %s has one of %v", seed, plan, words)
			}
		}
	}
}

func TestNoRunOfTheSweepNeedsMoreEmptyNodesThanThereAre(t *testing.T) {
	c := ableCluster()
	c.Rejoins = false
	c.Spares = 1

	plans := new(model).sweep(t, NewSweep(c, anything, nil), enoughRuns)
	for run := range slices.Chunk(plans, 12) {
		newcomers := 0
		for _, plan := range run {
			newcomers += mustParse(plan).Newcomers(true)
		}
		if newcomers > c.Spares {
			t.Errorf("seed %d: %d empty nodes for %q", seed, newcomers, run)
		}
	}
}

func TestFilesOfOneKindHaveOnePattern(t *testing.T) {
	for file, want := range map[string]string{
		"data/0000000a-00f3.wal.tmp": "data/*-*.wal.tmp",
		"n1/snapshot12/meta.json":    "*/snapshot*/meta.json",
		"db/tmp.XkQpZr":              "db/tmp.*",
		"db/beef12":                  "db/*",
		"db/CURRENT":                 "db/CURRENT",
	} {
		if got := patternOf(file); got != want {
			t.Errorf("%s has the pattern %s, want %s", file, got, want)
		}
	}
}
