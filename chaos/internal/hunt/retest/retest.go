package retest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/history/models"
	"raftlab/internal/sets"
)

const (
	// luckMax is the accepted chance that a program with the bug passes.
	luckMax = 0.002
	// triesMin holds for each situation, because a change may only make a bug rarer.
	triesMin = 5
	// A situation is given up after missesMax tries that have not reached it, for each one that has.
	missesMax = 8

	// The rate of a bug is known well enough after so many failures, or too low to measure after so many tries.
	failuresEnough = 5
	measuresMax    = 20
	// With fewer failures in these tries, the test of a fix needs some 80 passes or more.
	failuresMin = 3

	// A single failure may have been luck, so it counts as one in at least so many tries.
	singleTriesMin = 3
)

// Tally counts runs.
type Tally struct {
	Failed int `json:"failed"`
	Tries  int `json:"tries"`
}

// Add counts a run.
func (t *Tally) Add(failed bool) {
	t.Tries++
	if failed {
		t.Failed++
	}
}

func (t Tally) String() string { return fmt.Sprintf("%d of %d", t.Failed, t.Tries) }

// Situation is the schedule and the settings of a failed run.
type Situation struct {
	Run    string `json:"run"` // its directory, relative to that of the file
	Before Tally  `json:"before"`

	Now    Tally `json:"-"`
	Missed int   `json:"-"` // tries of the changed program that could not have shown the bug
}

// passChance is the chance that the unchanged bug lets a try pass after so many passes. It is Laplace's rule of succession, which allows
// for the error of the measured rate. A situation that has never failed is no evidence.
func (s *Situation) passChance(passes int) float64 {
	if s.Before.Failed == 0 {
		return 1
	}

	tries := s.Before.Tries + passes
	if s.Before.Failed == 1 {
		tries = max(s.Before.Tries, singleTriesMin) + passes
	}
	return float64(tries-s.Before.Failed+1) / float64(tries+2)
}

// Test has the situations of one finding: the shrunk one, the first one, and for a rare finding another scenario.
type Test struct {
	Symptom    string      `json:"symptom"` // see failure.Symptom.Identity
	Situations []Situation `json:"situations"`
}

// IsShownBy reports whether a symptom is that of the finding, or may be, because one of the two is vague.
func (t *Test) IsShownBy(s failure.Symptom) bool {
	return failure.Compare(failure.Parse(t.Symptom).Widened().String(), s) != failure.Different
}

// Totals adds up all situations.
func (t *Test) Totals() (before, now Tally, missed int) {
	for _, s := range t.Situations {
		before = Tally{before.Failed + s.Before.Failed, before.Tries + s.Before.Tries}
		now = Tally{now.Failed + s.Now.Failed, now.Tries + s.Now.Tries}
		missed += s.Missed
	}
	return before, now, missed
}

// IsRare reports whether the whole measurement has had too few failures for a short test.
func (t *Test) IsRare() bool {
	before, _, _ := t.Totals()
	return before.Tries >= measuresMax && before.Failed < failuresMin
}

// Convinces reports whether the tries are good evidence that the symptom is gone.
func (t *Test) Convinces() bool {
	luck := 1.0
	for _, s := range t.Situations {
		if s.Now.Failed > 0 {
			return false
		}
		for passes := range s.Now.Tries {
			luck *= s.passChance(passes)
		}
	}
	return luck <= luckMax
}

// PassesNeeded returns how many tries in all must reach their situation and pass. It is 0 if no number is enough, or only a huge one.
func (t *Test) PassesNeeded() int {
	const huge = 10_000

	planned := Test{Situations: slices.Clone(t.Situations)}
	for n := 0; n < huge && planned.Next() != nil; n++ {
		planned.Next().Now.Add(false)
	}
	if !planned.Convinces() {
		return 0
	}
	_, now, _ := planned.Totals()
	return now.Tries
}

func (t *Test) situations() (all []*Situation) {
	for i := range t.Situations {
		all = append(all, &t.Situations[i])
	}
	return all
}

// NextBefore returns the situation to try with the unchanged program, or nil if there were enough tries.
func (t *Test) NextBefore() *Situation {
	before, _, _ := t.Totals()
	if before.Failed >= failuresEnough || before.Tries >= measuresMax {
		return nil
	}
	return slices.MinFunc(t.situations(), func(a, b *Situation) int { return a.Before.Tries - b.Before.Tries })
}

// Next returns the situation to try with the changed program, or nil if no further try can change the result.
func (t *Test) Next() *Situation {
	_, now, _ := t.Totals()
	open := sets.Filter(t.situations(), func(s *Situation) bool { return s.Missed < missesMax*(s.Now.Tries+1) })
	if now.Failed > 0 || len(open) == 0 {
		return nil
	}

	rarest := slices.MinFunc(open, func(a, b *Situation) int { return a.Now.Tries - b.Now.Tries })
	if rarest.Now.Tries < triesMin {
		return rarest
	}

	best := slices.MinFunc(open, func(a, b *Situation) int { return cmp.Compare(a.passChance(a.Now.Tries), b.passChance(b.Now.Tries)) })
	if t.Convinces() || best.Before.Failed == 0 {
		return nil
	}
	return best
}

// Reseeded returns the schedule for the nth further try in virtual time. It lifts a limit with which shrinking has cut the run.
func Reseeded(run schedule.Schedule, n int) schedule.Schedule {
	const apart = 100_003 // the runs of a hunt have consecutive seeds

	run.Seed = (run.Seed + uint64(n)*apart) % (1 << 63)
	if run.Limit > 0 && n > 0 {
		run.Limit = max(run.Limit, swarm.LimitOf(run, 0))
	}
	return run
}

// The saved schedule of a finding must pass with so many seeds. Ten show a bug that fails every second run in 999 of 1,000 cases.
const (
	GuardSeeds         = 10
	guardSeedsRealTime = 3
)

// Guard returns the schedule of a failed run as a regression test for one of its symptoms.
func Guard(run schedule.Schedule, failed verdict.Result, symptom string) schedule.Schedule {
	run.Needs = NeedsOf(failed, symptom)
	run.Seeds = GuardSeeds
	if failed.Fingerprint == "" {
		run.Seeds = guardSeedsRealTime
	}

	chosen, _ := failed.Options["model"].(string)
	for model := range strings.FieldsSeq(strings.ReplaceAll(chosen, ",", " ")) {
		if run.Model == "" && (run.Workload == "" || models.Fits(model, run.Workload)) {
			run.Model = model
		}
	}
	return run
}

// FileName is in the directory of a run, and has a test for each of its findings.
const FileName = "failure-rates.json"

// Write stores the tests of a run.
func Write(dir string, tests []Test) error {
	text, err := json.MarshalIndent(tests, "", "  ")
	if err != nil {
		return err
	}
	return harness.ReplaceFile(dir, FileName, text)
}

// Read returns the tests of a run with these symptoms. Without a file, the run itself is the only sample.
func Read(dir string, symptoms failure.Failure) (tests []Test, _ error) {
	text, err := harness.ReadFile(dir, FileName)
	if errors.Is(err, fs.ErrNotExist) {
		return []Test{{Symptom: symptoms[0].Identity(), Situations: []Situation{{Run: ".", Before: Tally{Failed: 1, Tries: 1}}}}}, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &tests)
	}
	if err == nil && (len(tests) == 0 || slices.ContainsFunc(tests, isInvalid)) {
		err = errors.New("a situation is missing, or a count is invalid")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use %s of %s: %w", FileName, dir, err)
	}
	return tests, nil
}

func isInvalid(t Test) bool {
	isImpossible := func(s Situation) bool { return s.Before.Failed < 0 || s.Before.Failed > s.Before.Tries }
	return len(t.Situations) == 0 || slices.ContainsFunc(t.Situations, isImpossible)
}
