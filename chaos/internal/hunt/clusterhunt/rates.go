package clusterhunt

import (
	"context"
	"path/filepath"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/schedule"
)

// This file measures how often a finding appears, because the program with the bug is gone when its author tries a fix.

const (
	// measuresMin is the number of tries that make a measurement. Shrinking leaves time for them.
	measuresMin = 4
	// otherScenariosMax limits the search for a situation in which a rare finding is frequent.
	otherScenariosMax = 20
)

// measure tries the shrunk and the first run of a finding with other seeds.
func (s *searcher) measure(ctx context.Context, v *Variant) {
	s.Lock()
	due := s.Space.Virtual && v.Confirmed() && !v.merged && !v.OnlyOrdinary
	test := s.testOf(v)
	runs := map[string]*hunt.Outcome{v.Dir: v.shown, v.FirstDir: v.first}
	s.Unlock()
	if !due || s.exceedsCount(v.shown.Run) || !s.affords(s.withReserve(v, costOf(v.shown).times(measuresMin))) {
		return
	}

	for i := range test.Situations { // the run that has found the bug would make a rare one look frequent
		test.Situations[i].Before = retest.Tally{}
	}

	// With other seeds, whole storms cost much and seldom fail.
	measured := test
	if isCrowded(v.first.Run) {
		measured.Situations = test.Situations[:1]
	}
	s.trySeeds(ctx, v, &measured, runs)
	if test.IsRare() {
		test.Situations = append(test.Situations, s.measureOtherScenario(ctx, v, test.Symptom)...)
	}

	s.Lock()
	defer s.Unlock()
	total, _, _ := test.Totals()
	if total.Tries >= measuresMin {
		v.measured = &test
	}
}

// trySeeds counts the failures of each situation. The runs have its directory as their key.
func (s *searcher) trySeeds(ctx context.Context, v *Variant, test *retest.Test, runs map[string]*hunt.Outcome) {
	for n := 1; test.NextBefore() != nil && ctx.Err() == nil; n++ {
		situation := test.NextBefore()
		failed := runs[situation.Run]
		if n > measuresMin && !s.affords(s.withReserve(v, costOf(failed))) {
			return
		}

		o := s.execute(ctx, hunt.Outcome{Run: retest.Reseeded(failed.Run, n), Model: failed.Model, Examines: true})
		v.cpu += o.CPU
		s.Lock()
		s.examined(o, v)
		s.Unlock()
		if o.Interrupted {
			return
		}
		situation.Before.Add(slices.ContainsFunc(o.Symptoms, test.IsShownBy))
	}
}

// measureOtherScenario returns the situation of the next scenario that shows a symptom, or nothing. A hunt may meet a bug by luck, before it
// comes to the scenario that aims at it.
func (s *searcher) measureOtherScenario(ctx context.Context, v *Variant, symptom string) []retest.Situation {
	for _, run := range s.otherScenarios(v) {
		if ctx.Err() != nil || !s.affords(s.withReserve(v, costOf(v.first).times(measuresMin))) {
			break
		}

		o := s.execute(ctx, hunt.Outcome{Run: run, Model: s.modelFor(run), Examines: true})
		v.cpu += o.CPU
		shows := len(o.Symptoms.Like(symptom)) > 0
		s.Lock()
		o.Kept = shows
		s.examined(o, v)
		s.Unlock()

		if shows {
			test := retest.Test{Symptom: symptom, Situations: []retest.Situation{{Run: o.Dir}}}
			s.trySeeds(ctx, v, &test, map[string]*hunt.Outcome{o.Dir: o})
			return test.Situations
		}
	}
	return nil
}

// otherScenarios plans a run of those that have not passed.
func (s *searcher) otherScenarios(v *Variant) (planned []schedule.Schedule) {
	s.Lock()
	defer s.Unlock()
	if s.list == nil {
		return nil
	}

	for _, r := range s.list.rows {
		mayShow := r.runs == 0 && !r.skipped || len(r.failures) > 0
		if mayShow && r != s.list.rowOf[v.first.Run.Seed] && len(planned) < otherScenariosMax {
			seed := s.list.nextSeed()
			s.list.rowOf[seed] = r
			planned = append(planned, s.Space.ScenarioRun(r.Scenario, seed, false).Schedule)
		}
	}
	return planned
}

// testOf returns what is known about the rate of a variant, with whole paths. The caller holds the lock.
func (s *searcher) testOf(v *Variant) retest.Test {
	if v.measured != nil {
		return retest.Test{Symptom: v.measured.Symptom, Situations: slices.Clone(v.measured.Situations)}
	}

	first := retest.Situation{Run: v.FirstDir}
	if !s.Space.Virtual {
		first.Before = retest.Tally{Failed: v.Repeated, Tries: v.Tries}
	}
	if v.atFirstTry {
		first.Before.Add(true)
	}

	test := retest.Test{Symptom: v.Symptom, Situations: []retest.Situation{first}}
	if len(v.failure.Like(v.Symptom)) == 0 {
		test.Symptom = v.failure[0].Identity()
	}
	if v.Dir != v.FirstDir {
		test.Situations = []retest.Situation{{Run: v.Dir}, first}
	}
	return test
}

// isFirstTry reports whether a run is the first of its scenario, or of the hunt. Such a run is the only sample until the rate is
// measured. Any other failed run was picked from many.
func (s *searcher) isFirstTry(o *hunt.Outcome) bool {
	if s.list == nil || s.Drawn == 0 {
		return o.Searches()
	}
	r := s.list.rowOf[o.Run.Seed]
	return o.Searches() && r != nil && r.runs == 1
}

// saveRates writes a file into both runs of a variant. Other findings may have the same run. The caller holds the lock.
func (s *searcher) saveRates(v *Variant) {
	for _, dir := range slices.Compact([]string{v.Dir, v.FirstDir}) {
		var tests []retest.Test
		for _, other := range s.variants() {
			if other.Dir == dir || other.FirstDir == dir {
				tests = append(tests, relativeTo(dir, s.testOf(other)))
			}
		}
		if dir == "" || len(tests) == 0 {
			continue
		}

		err := retest.Write(dir, tests)
		if err != nil {
			s.Say("could not save the failure rates: " + humanize.OneLine(err))
		}
	}
}

func relativeTo(dir string, test retest.Test) retest.Test {
	for i, situation := range test.Situations {
		test.Situations[i].Run, _ = filepath.Rel(dir, situation.Run) // both are below the folder of the hunt
	}
	return test
}
