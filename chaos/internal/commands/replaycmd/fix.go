package replaycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/commands/saved"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/host/scratch"
	"raftlab/internal/sets"
)

// fixTriesMax is the default of --count for the test of a fix.
const fixTriesMax = 100

// fixTest decides whether a change has fixed the findings of a failed cluster run. It tries the schedules of each finding with further
// seeds, on the original and on the changed system, until the passes rule out chance: see package retest.
type fixTest struct {
	stdout, report io.Writer
	run            saved.Run
	read           func(dir string) (saved.Run, error) // applies the flags of replay
	changes        map[string]string                   // see otherSystem
	out            string
	count          int
	untilFail      bool

	runs       map[string]saved.Run         // by retest.Situation.Run
	originals  map[originalTry]chaos.Result // a cache, so that the findings of one run share these tries
	remarks    []string                     // of the last try
	known      []known.Finding
	tested     string   // the symptom of the present finding
	others     []string // the further symptoms that have appeared
	similar    string   // a symptom that counted as the finding, although it may be another bug
	moved      string   // the moment at which a shift has found the present finding
	inPlace    bool     // the user has changed the folder of the run, so only its kept programs are the original
	built      string   // the folder in which the tries share their programs
	lastPassed string   // the directory of a try, which the next one replaces
}

// originalTry identifies one try of the original system: the failed run that it repeats, and the number of its new seed.
type originalTry struct {
	run string
	n   int
}

// testsFix reports whether a saved run can be the basis of a fix test: it's a failed cluster run, and --stop-at isn't set.
func testsFix(f saved.Run) bool {
	return len(f.Failure) > 0 && f.Result.Application == nil && f.StopTime == 0
}

// withTests reads the test of each finding and the runs that these repeat, and calls `do` with the tests.
func (x *fixTest) withTests(do func([]retest.Test) error) error {
	tests, err := retest.Read(x.run.Dir, x.run.Failure)
	if err != nil {
		return exit.Usage("%w", err)
	}

	x.runs = map[string]saved.Run{}
	x.originals = map[originalTry]chaos.Result{}
	for i := range tests {
		tests[i].Situations = slices.DeleteFunc(tests[i].Situations, func(s retest.Situation) bool {
			x.runs[s.Run], err = x.read(filepath.Join(x.run.Dir, s.Run))
			if err != nil {
				fmt.Fprintln(x.stdout, "skipping one of the finding's runs: "+humanize.OneLine(err))
			}
			return err != nil
		})
		if len(tests[i].Situations) == 0 {
			return err
		}
	}

	built, err := scratch.Make()
	if err != nil {
		return err
	}
	defer built.Close()
	x.built = built.Path()
	return do(tests)
}

// judge prints the result for each finding, and ends with the worst verdict.
func (x *fixTest) judge(ctx context.Context, original *launch.Plan) error {
	changed, err := x.change(original)
	if err != nil {
		return err
	}
	x.known, err = changed.KnownFindings()
	if err != nil {
		return err
	}
	x.inPlace = len(x.changes) == 0 || original.SameFolder(changed)
	printRedeclared(x.stdout, changed, original)

	return x.withTests(func(tests []retest.Test) error {
		isKept, err := launch.RestorePrograms(x.run.Dir, filepath.Join(x.built, string(oldVersion)))
		if err != nil {
			fmt.Fprintln(x.stdout, "skipping the saved binaries: "+humanize.OneLine(err))
		}

		worst := chaos.Pass
		for _, test := range tests {
			x.tested = test.Symptom
			x.moved = ""
			x.similar = ""
			err := x.tryChanged(ctx, &test, isKept || !x.inPlace)
			if err == nil {
				err = x.tryShifts(ctx, &test)
			}
			if err != nil {
				return err
			}

			v, reason := x.conclusion(&test, ctx.Err() != nil)
			console.New(x.stdout).Result(v, reason)
			worst = verdict.Worst(worst, v)
		}
		console.PrintRemarks(x.stdout, x.remarks)
		return exit.After(ctx, worst)
	})
}

func (x *fixTest) change(p *launch.Plan) (*launch.Plan, error) {
	if len(x.changes) == 0 {
		return p, nil
	}
	return p.With(x.changes)
}

// tryChanged tries the changed system until the finding recurs, or enough tries have passed. It measures the original system only after the
// first try, so that a fix which doesn't work is known early.
func (x *fixTest) tryChanged(ctx context.Context, test *retest.Test, hasOriginal bool) error {
	measures := hasOriginal && test.NextBefore() != nil
	if !measures {
		x.announce(test)
	}

	for n := 1; n <= x.count && test.Next() != nil && ctx.Err() == nil; n++ {
		s := test.Next()
		result, err := x.try(ctx, s, n-1, newVersion, nil) // with one seed, two situations would begin with the same run
		if err != nil {
			return err
		}

		x.remarks = result.Remarks()
		recurs := x.tell(result, test)
		if recurs || test.Reaches(result, x.runs[s.Run].Result) {
			s.Now.Add(recurs)
		} else {
			s.Missed++
		}
		if recurs || x.untilFail && len(x.others) > 0 {
			return nil
		}

		if n == 1 && measures {
			if err := x.tryOriginal(ctx, test); err != nil {
				fmt.Fprintln(x.stdout, "skipping the original system: "+humanize.OneLine(err))
			}
			x.announce(test)
		}
	}
	return nil
}

// announce says how many tries the test needs.
func (x *fixTest) announce(test *retest.Test) {
	before, _, _ := test.Totals()
	needed := test.PassesNeeded()
	text := fmt.Sprintf("it failed %s before, so %d tries must pass", before, needed)
	switch {
	case needed == 0:
		text = "the original is not known to fail a second time, so these tries can show the bug but cannot prove a fix"
	case needed > x.count:
		text += fmt.Sprintf(", which needs --count %d or more", needed)
	}
	fmt.Fprintln(x.stdout, "plan    "+text)
}

// tryShifts repeats a fault that hits the nth call of a node with other values of n, because a change can move the bug to another call.
// It does nothing if the seeds have found the bug or have used up --count.
func (x *fixTest) tryShifts(ctx context.Context, test *retest.Test) (err error) {
	_, now, _ := test.Totals()
	goesOn := func() bool {
		return x.moved == "" && err == nil && ctx.Err() == nil && !(x.untilFail && len(x.others) > 0)
	}
	if now.Failed > 0 || test.Next() != nil && !test.Convinces() {
		return nil
	}

	tried := map[string]bool{}
	for _, s := range test.Situations {
		failed := x.runs[s.Run]
		for _, shift := range test.Shifts(failed.Schedule, failed.Result) {
			if tried[shift.String()] || !goesOn() {
				continue
			}
			tried[shift.String()] = true
			fmt.Fprintf(x.stdout, "also    %s, in case the change moved the bug to another call\n", shift)

			shift.Each(s.SeedsOfShift(), func(run schedule.Schedule, nth, seed int) (result chaos.Result, _ bool) {
				result, err = x.try(ctx, &s, seed, newVersion, &shiftedRun{nth, run.Events})
				if err == nil && x.tell(result, test) {
					x.moved = fmt.Sprintf("%s, N=%d", shift, nth)
				}
				return result, goesOn()
			})
		}
	}
	return err
}

// shiftedFile has the last schedule of a shift, for the command in the report of its run.
const shiftedFile = "swept.txt"

// shiftedRun is a schedule whose fault hits another call of a node than in the failed run: see tryShifts.
type shiftedRun struct {
	nth    int
	events []schedule.Event
}

// tryOriginal measures how often the original system fails. It runs only the tries that are needed beyond those that the hunt has stored.
func (x *fixTest) tryOriginal(ctx context.Context, test *retest.Test) error {
	if x.inPlace { // the fix may be in the compose file, which the kept programs get too
		result, err := x.tryOnce(ctx, &test.Situations[0], 0)
		if !x.shows(result, test) {
			return cmp.Or(err, errors.New("its saved binaries do not fail in the changed project"))
		}
	}

	for n := 0; n < x.count && test.NextBefore() != nil && ctx.Err() == nil; n++ {
		if err := x.measure(ctx, test, test.NextBefore()); err != nil {
			return err
		}
	}
	return nil
}

func (x *fixTest) measure(ctx context.Context, test *retest.Test, s *retest.Situation) error {
	total, _, _ := test.Totals()
	result, err := x.tryOnce(ctx, s, total.Tries+1)
	switch {
	case err != nil || result.Interrupted:
		return err
	case x.run.Settings.Virtual() && !maps.Equal(result.Tested, x.run.Result.Tested):
		return errors.New("its binary has changed")
	}

	s.Before.Add(x.shows(result, test))
	return nil
}

// shows reports whether a try of the original has failed with the finding. What an accepted bug explains does not count for the changed
// system, so it must not raise the rate of the original either.
func (x *fixTest) shows(result chaos.Result, test *retest.Test) bool {
	return slices.ContainsFunc(failure.Of(result), func(s failure.Symptom) bool { return test.IsShownBy(s) && !x.isKnown(s, result) })
}

// tryOnce tries the original system, unless the test of another finding has made the same try.
func (x *fixTest) tryOnce(ctx context.Context, s *retest.Situation, n int) (chaos.Result, error) {
	result, isTried := x.originals[originalTry{s.Run, n}]
	if isTried {
		return result, nil
	}

	result, err := x.try(ctx, s, n, oldVersion, nil)
	if err == nil {
		x.originals[originalTry{s.Run, n}] = result
	}
	return result, err
}

// storeRates measures how often the unchanged system fails with further seeds, and stores that rate in the run directory for a later fix
// test.
func (x *fixTest) storeRates(ctx context.Context, p *launch.Plan) (err error) {
	x.known, err = p.KnownFindings()
	if err != nil {
		return err
	}

	return x.withTests(func(tests []retest.Test) error {
		for _, test := range tests {
			x.tested = test.Symptom
			for n := 1; n < x.count && ctx.Err() == nil; n++ {
				err := x.measure(ctx, &test, &test.Situations[n%len(test.Situations)])
				if err != nil {
					return err
				}
			}

			total, _, _ := test.Totals()
			fmt.Fprintf(x.stdout, "%s: failed %s; a fix will be compared with this rate\n", test.Symptom, total)
		}
		return cmp.Or(retest.Write(x.run.Dir, tests), exit.After(ctx, chaos.Fail))
	})
}

// systemVersion is one of the two systems.
type systemVersion string

const (
	oldVersion systemVersion = "before"
	newVersion systemVersion = "now"
)

// try repeats a failed run on one of the two systems. In virtual time, it uses the nth new seed; in real time, the timing differs anyway.
// If `other` is not nil, its events replace those of the run.
func (x *fixTest) try(ctx context.Context, s *retest.Situation, n int, v systemVersion, other *shiftedRun) (result chaos.Result, _ error) {
	p, err := x.runs[s.Run].Plan(x.out)
	if err == nil && v == newVersion {
		p, err = x.change(p)
	}
	if err != nil {
		return result, err
	}

	label := string(v)
	if other != nil {
		label = fmt.Sprint("N=", other.nth)
		p.Schedule.Events = other.events
		p.ScheduleFile = filepath.Join(x.run.Dir, s.Run, shiftedFile)
		if err := harness.ReplaceFile(filepath.Dir(p.ScheduleFile), shiftedFile, []byte(p.Schedule.String())); err != nil {
			return result, err
		}
	}
	if p.Virtual() {
		p.Schedule = retest.Reseeded(p.Schedule, n)
		defer os.Setenv(launch.BuiltVariable, os.Getenv(launch.BuiltVariable))
		built := filepath.Join(x.built, string(v))
		err = errors.Join(os.MkdirAll(built, 0o700), os.Setenv(launch.BuiltVariable, built))
	}
	if err == nil {
		result, err = execute.Run(ctx, x.report, p)
	}
	if err != nil {
		return result, err
	}

	err = os.RemoveAll(x.lastPassed)
	x.lastPassed = ""
	line := fmt.Sprintf("%-8sseed %d: %s  %s", label, p.Schedule.Seed, result.Verdict, result.Reason)
	if x.showsOnlyKnown(result) {
		line = fmt.Sprintf("%-8sseed %d: KNOWN  only an accepted bug: %s", label, p.Schedule.Seed, failure.Of(result)[0].Identity())
	}
	if result.Verdict == chaos.Pass {
		x.lastPassed = result.Dir
		line = humanize.Shorten(line, humanize.LineMax)
	} else {
		line += "   " + result.Dir
	}
	fmt.Fprintln(x.stdout, line)
	return result, err
}

// showsOnlyKnown reports whether a try has failed, but only through bugs that the team has accepted.
func (x *fixTest) showsOnlyKnown(result chaos.Result) bool {
	symptoms := failure.Of(result)
	accepted := symptoms.Accepted(func(s failure.Symptom) bool { return x.isKnown(s, result) })
	return len(symptoms) > 0 && len(accepted) == len(symptoms) && len(symptoms.Like(x.tested)) == 0
}

// isKnown reports whether the team has accepted a symptom as another bug than the one under test.
func (x *fixTest) isKnown(s failure.Symptom, result chaos.Result) bool {
	isTested := failure.Compare(failure.Parse(x.tested).Widened().String(), s) == failure.Same
	return !isTested && slices.ContainsFunc(x.known, func(f known.Finding) bool {
		isOtherBug := failure.Parse(f.Check).Widened() != failure.Parse(x.tested).Widened()
		return isOtherBug && !f.Expired(time.Now()) && f.Lists(known.Random) && f.Covers(s, result) && f.Fits(known.EvidenceIn(s, result))
	})
}

// tell reports whether a try shows the finding again. A symptom that is too vague to identify counts as the finding, unless another bug
// explains it. tell also prints the sequence of events for a new symptom, and updates x.similar and x.others.
func (x *fixTest) tell(result chaos.Result, test *retest.Test) (recurs bool) {
	symptoms := failure.Of(result)
	hasAppeared := failure.AnyOf(x.others)
	isOther := func(s failure.Symptom) bool { return hasAppeared(s) || x.isKnown(s, result) }
	for _, s := range symptoms {
		if failure.Compare(test.Symptom, s) == failure.Same || test.IsShownBy(s) && !isOther(s) {
			if failure.Compare(failure.Parse(test.Symptom).Widened().String(), s) != failure.Same {
				x.similar = s.Identity()
			}
			console.PrintStory(x.stdout, result, failure.Failure{s})
			return true
		}
	}

	accepted := symptoms.Accepted(isOther)
	further := symptoms.Primary().Without(accepted.Names())
	if len(further) > 0 {
		console.PrintOtherSymptom(x.stdout, further[0].Identity(), test.Symptom)
		console.PrintStory(x.stdout, result, further)
	}
	for _, s := range further {
		x.others = sets.With(x.others, s.Identity())
	}
	return false
}

// conclusion returns the verdict on one finding, and its reason.
func (x *fixTest) conclusion(test *retest.Test, interrupted bool) (chaos.Verdict, string) {
	earlier, present, missed := test.Totals()
	counts := fmt.Sprintf("failed %s before, %s now", earlier, present)
	if earlier.Failed == 0 && present.Failed > 0 {
		counts += "; the earlier count excludes the failed run itself"
	}
	if missed > 0 {
		counts += fmt.Sprintf("; %d more were inconclusive, because the situation did not arise", missed)
	}

	v := chaos.Unknown
	text := fmt.Sprintf("%q may still be there: %s", test.Symptom, counts)
	switch {
	case present.Failed > 0:
		v = chaos.Fail
		text = fmt.Sprintf("%q is still there: %s", test.Symptom, counts)
	case x.moved != "":
		v = chaos.Fail
		text = fmt.Sprintf("%q is still there, and has moved to %s", test.Symptom, x.moved)
	case interrupted:
	case test.Convinces():
		v = chaos.Pass
		text = fmt.Sprintf("%q is gone: %s", test.Symptom, counts)
	case earlier.Failed == 0:
		text += "; the original is not known to fail a second time, so hunt again with the changed system"
	case test.Next() != nil:
		text += fmt.Sprintf("; this may be luck, so increase --count: %d tries must pass", test.PassesNeeded())
	}

	if x.similar != "" {
		text += fmt.Sprintf("; one try showed %q, which counts because it may be the same bug", x.similar)
	}
	if len(x.others) > 0 {
		return chaos.Fail, text + "; another symptom appeared, from this bug or another: " + humanize.List(x.others)
	}
	return v, text
}
