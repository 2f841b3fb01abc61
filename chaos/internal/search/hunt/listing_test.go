package hunt

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
	"raftlab/internal/sleep"
)

// app stands in for the runs of an application, which judge each group before the next.
type app struct {
	application.Record
	// breaks reports whether the invariant is violated after these groups of a run, at this time.
	breaks func(groups []string, at time.Duration) bool
	// unused reports whether a fault has no evidence.
	unused func(schedule.Event) bool
	// later changes the record of a run with faults.
	later func(*application.Record)

	mu   sync.Mutex
	runs [][]string // the groups that each run has begun
	said []string
}

const invariant = "jobs are done"

func newApp() *app {
	a := &app{}
	for _, name := range []string{"db", "api", "worker"} {
		a.Containers = append(a.Containers, application.Container{Name: name, Service: name})
	}
	a.Links = []application.Link{{Client: "api", Server: "db"}}
	a.Invariants = []application.Invariant{{Rule: application.Rule{Name: invariant}}}
	return a
}

var firstPassOfApp = []string{"kill at api", "kill at worker", "kill at db", "reset at api → db"}

func (a *app) execute(ctx context.Context, file, out string, within time.Duration) (r verdict.Result, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return r, err
	}
	run, err := schedule.ParseSchedule(strings.NewReader(string(text)))
	if err != nil {
		return r, err
	}

	seen := a.Record
	seen.Invariants = slices.Clone(a.Invariants)
	if a.later != nil && len(run.Events) > 0 {
		a.later(&seen)
	}
	r.Dir, r.Verdict, r.Application = out, verdict.Pass, &seen

	var groups []string
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.runs = append(a.runs, groups)
	}()

	began := time.Now()
	holds := func(wait time.Duration) bool {
		rule := &seen.Invariants[0]
		switch {
		case !sleep.For(ctx, wait):
			r.Verdict, r.Interrupted = verdict.Unknown, true
		case a.breaks != nil && a.breaks(groups, time.Since(began)):
			rule.Output, rule.At = "17", time.Since(began)
			r.Verdict, r.Reason = verdict.Fail, invariant+": 17"
			r.Checks = []verdict.Check{{Name: invariant, Verdict: verdict.Fail, Class: verdict.Safety, Reason: "17"}}
		default:
			rule.HeldAt = time.Since(began)
		}
		return r.Verdict == verdict.Pass
	}

	if !holds(30 * time.Second) {
		return r, nil
	}
	for _, group := range seen.Groups(run.Events) {
		if within > 0 && time.Since(began) > 30*time.Second+within {
			break
		}
		groups = append(groups, group.String())
		for number := group.First; number <= group.Last; number++ {
			r.Faults = append(r.Faults, a.inject(number, run.Events[number-1], time.Since(began)))
		}

		healed := run.Events[group.Last-1].For
		seen.Recoveries = append(seen.Recoveries, application.Recovery{Fault: group.Last, From: time.Since(began) + healed, Took: time.Second})
		if !holds(healed + judgeTime) {
			return r, nil
		}
	}

	lastWatch := 30 * time.Second
	if len(run.Events) == 0 {
		lastWatch += run.End
	}
	seen.Invariants[0].Final = holds(lastWatch)
	return r, nil
}

func (a *app) inject(number int, e schedule.Event, at time.Duration) fault.Record {
	f := fault.Record{Number: number, Fault: e.Fault, Nodes: e.Fault.Target.Names(), From: at, To: at + e.For, HealedAt: at + e.For}
	f.Evidence.Outcome = fault.Verified
	if a.unused != nil && a.unused(e) {
		f.Evidence.Outcome = fault.Indeterminate
	}
	return f
}

// hunt hunts in the application for an hour, with one copy at a time.
func (a *app) hunt(t *testing.T, change func(*Hunt, *swarm.Subject)) (Summary, string) {
	t.Helper()
	summary, dir, err := hunted(t, healthy, func(h *Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		*subject = swarm.Subject{Application: &a.Record, Possible: subject.Possible}
		h.Execute, h.Parallel, h.Deadline = a.execute, 1, time.Now().Add(time.Hour)
		h.Say = func(line string) { a.said = append(a.said, line) }
		if change != nil {
			change(h, subject)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return summary, dir
}

func lasting(d time.Duration) func(*Hunt, *swarm.Subject) {
	return func(h *Hunt, _ *swarm.Subject) { h.Deadline = time.Now().Add(d) }
}

func cellsOf(s Summary) map[string]string {
	cells := map[string]string{}
	for _, c := range s.Table.Cells {
		if c.Listed {
			cells[c.name()] = c.text(s.Findings)
		}
	}
	return cells
}

// testsOf returns pass, failure, error or skipped for each test of junit.xml, by its class and name.
func testsOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	var suite struct {
		Cases []struct {
			Class   string                       `xml:"classname,attr"`
			Name    string                       `xml:"name,attr"`
			Results []struct{ XMLName xml.Name } `xml:",any"`
		} `xml:"testcase"`
	}
	if err := xml.Unmarshal([]byte(read(t, dir, "junit.xml")), &suite); err != nil {
		t.Fatal(err)
	}

	tests := map[string]string{}
	for _, c := range suite.Cases {
		result := "pass"
		if len(c.Results) > 0 && c.Results[0].XMLName.Local != "system-out" {
			result = c.Results[0].XMLName.Local
		}
		tests[c.Class+": "+c.Name] = result
	}
	return tests
}

func TestOneCopyGoesThroughTheWholeFirstPass(t *testing.T) {
	t.Parallel()
	a := newApp()
	s, _ := a.hunt(t, func(h *Hunt, _ *swarm.Subject) { h.Runs, h.Parallel = 1, 3 })
	if s.Verdict != verdict.Pass || !slices.Equal(a.runs[1], firstPassOfApp) {
		t.Errorf("%s: %s; the runs had %q", s.Verdict, s.Reason, a.runs)
	}
}

func TestSeveralCopiesDivideTheListAndTryEachEntryOnce(t *testing.T) {
	t.Parallel()
	a := newApp()
	s, _ := a.hunt(t, func(h *Hunt, _ *swarm.Subject) {
		h.Deadline = time.Now().Add(7 * time.Minute) // one copy would need 13 minutes
		h.Room = func() (int, string) { return 4, "" }
	})
	for name, text := range cellsOf(s) {
		if text != "1.0" {
			t.Errorf("%s has %q, after the runs %q", name, text, a.runs)
		}
	}
}

func TestAHuntThatEndsBeforeItsFirstPassIsUnknownAndNamesWhatItNeeds(t *testing.T) {
	t.Parallel()
	for _, given := range []time.Duration{20 * time.Second, 130 * time.Second} { // in the first run, and in the first pass
		s, _ := newApp().hunt(t, func(h *Hunt, subject *swarm.Subject) {
			space, _ := swarm.New(*subject)
			h.Unseen, h.Deadline = space.List, time.Now().Add(given)
		})
		named := regexp.MustCompile(`needs about --for (\d+m)`).FindStringSubmatch(s.Reason)
		if s.ExitCode() != verdict.ExitCode(verdict.Unknown) || named == nil {
			t.Fatalf("with --for %v: %s: %s", given, s.Verdict, s.Reason)
		}

		need, _ := time.ParseDuration(named[1])
		if s, _ := newApp().hunt(t, lasting(need)); s.Verdict != verdict.Pass {
			t.Errorf("with the named --for %v: %s: %s", need, s.Verdict, s.Reason)
		}
	}
}

func TestARunThatIsCutCountsOnlyTheEntriesThatItHasFinished(t *testing.T) {
	t.Parallel()
	s, dir := newApp().hunt(t, lasting(135*time.Second))
	cells, tests := cellsOf(s), testsOf(t, dir)
	if cells["kill at api"] != "1.0" || cells["kill at db"] != "–" {
		t.Errorf("the cells are %q", cells)
	}

	for name, want := range map[string]string{"kill at api": "pass", "kill at db": "skipped", "pause at db": "skipped", "hunt": "error"} {
		if got := tests["raftlab.hunt: "+name]; got != want {
			t.Errorf("the test %q has %q, want %s; all tests: %q", name, got, want, tests)
		}
	}
}

func TestAFailedEntryIsConfirmedAloneAndTheRestGoesOnInANewCopy(t *testing.T) {
	t.Parallel()
	a := newApp()
	a.breaks = func(groups []string, _ time.Duration) bool { return slices.Contains(groups, "kill at worker") }
	s, dir := a.hunt(t, func(h *Hunt, _ *swarm.Subject) { h.Runs = 2 })

	var withoutFaults []string // the first run, and the control for the violation
	want := [][]string{withoutFaults, firstPassOfApp[:2], withoutFaults, {"kill at worker"}, firstPassOfApp[2:]}
	if !slices.EqualFunc(a.runs, want, slices.Equal) || len(s.Findings) != 1 || s.Findings[0].Repeated != 1 {
		t.Fatalf("%s: %s; the runs had %q", s.Verdict, s.Reason, a.runs)
	}
	if tests := testsOf(t, dir); tests["raftlab.hunt: kill at worker"] != "failure" || tests["raftlab.hunt: kill at db"] != "pass" {
		t.Errorf("the tests are %q", tests)
	}
}

func TestAFindingIsNamedByWhatHasFailedAndNotByItsOutput(t *testing.T) {
	t.Parallel()
	a := newApp()
	a.breaks = func(groups []string, _ time.Duration) bool { return slices.Contains(groups, "kill at db") }
	s, dir := a.hunt(t, func(h *Hunt, _ *swarm.Subject) { h.UntilFail = true })

	all := strings.Join(a.said, "\n") + read(t, dir, PageFile) + read(t, dir, "junit.xml")
	title := s.Findings[0].title()
	if title != `Finding 1: the invariant "jobs are done" is violated, after kill at db` || strings.Contains(all, "jobs are done: 17") {
		t.Errorf("the title is %q, in\n%s", title, all)
	}
}

func TestAFailureThatNeedsEarlierEntriesIsNotLost(t *testing.T) {
	t.Parallel()
	a := newApp()
	a.breaks = func(groups []string, _ time.Duration) bool {
		return slices.Contains(groups, "kill at db") && slices.Contains(groups, "kill at worker")
	}
	s, _ := a.hunt(t, func(h *Hunt, _ *swarm.Subject) { h.UntilFail = true })
	if s.Verdict != verdict.Fail || s.Findings[0].Repeated == 0 || !strings.Contains(s.Findings[0].Schedule, "crash db") {
		t.Errorf("%s: %s; the runs had %q", s.Verdict, s.Reason, a.runs)
	}
}

func TestAConnectionThatALaterRunShowsJoinsTheFirstPass(t *testing.T) {
	t.Parallel()
	for runs, want := range map[int]verdict.Verdict{1: verdict.Unknown, 2: verdict.Pass} {
		a := newApp()
		a.later = func(r *application.Record) {
			r.Links = append(slices.Clone(r.Links), application.Link{Client: "worker", Server: "db"})
		}
		s, _ := a.hunt(t, func(h *Hunt, _ *swarm.Subject) { h.Runs = runs })

		namesCount := strings.Contains(s.Reason, "--count")
		if s.Verdict != want || namesCount != (want == verdict.Unknown) || cellsOf(s)["long cut at worker → db"] == "" {
			t.Errorf("after %d runs: %s: %s; the cells are %q", runs, s.Verdict, s.Reason, cellsOf(s))
		}
	}
}

func TestAResetWithoutEvidenceGetsALongerSecondTryAndThenPreventsAPass(t *testing.T) {
	t.Parallel()
	for period, want := range map[time.Duration]verdict.Verdict{time.Minute: verdict.Pass, time.Hour: verdict.Unknown} {
		a := newApp()
		a.unused = func(e schedule.Event) bool { return e.Fault.Kind == fault.Reset && e.For < period }
		s, _ := a.hunt(t, func(h *Hunt, _ *swarm.Subject) { h.Runs = 3 })

		named := strings.Contains(s.Reason, "no result for reset at api → db")
		if s.Verdict != want || named != (want == verdict.Unknown) {
			t.Errorf("with a request each %v: %s: %s", period, s.Verdict, s.Reason)
		}
	}
}

func TestShardsDivideTheListEvenIfTheyKnowDifferentConnections(t *testing.T) {
	t.Parallel()
	whole, _ := newApp().hunt(t, func(h *Hunt, _ *swarm.Subject) { h.Runs = 1 })

	const count = 3
	owners := map[string]int{}
	for number := 1; number <= count; number++ {
		a := newApp()
		if number == 1 {
			a.Links = append([]application.Link{{Client: "worker", Server: "db"}}, a.Links...)
		}
		s, _ := a.hunt(t, func(h *Hunt, _ *swarm.Subject) { h.Runs, h.Shard = 1, Shard{number, count} })
		if s.Verdict != verdict.Pass || !strings.Contains(s.Reason, fmt.Sprintf("shard %d/%d", number, count)) {
			t.Errorf("shard %d: %s: %s", number, s.Verdict, s.Reason)
		}
		for name := range cellsOf(s) {
			owners[name]++
		}
	}

	for name := range cellsOf(whole) {
		if owners[name] != 1 {
			t.Errorf("%d shards have %s", owners[name], name)
		}
	}
}

func TestAFailureThatNeedsNoFaultAndThatContainersLackIsEnvironment(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		after      time.Duration // in the first run, or only in a longer one
		containers bool          // fail too
		want       verdict.Verdict
	}{
		{time.Second, false, verdict.Environment}, {65 * time.Second, false, verdict.Environment}, {time.Second, true, verdict.Fail},
	} {
		a := newApp()
		a.breaks = func(_ []string, at time.Duration) bool { return at > c.after }
		s, _ := a.hunt(t, func(h *Hunt, subject *swarm.Subject) {
			subject.Virtual, h.Runs = true, 3
			h.Replay = func(context.Context, string, string) (r verdict.Result, _ error) {
				r.Verdict = verdict.Pass
				if c.containers {
					r.Verdict, r.Checks = verdict.Fail, []verdict.Check{{Name: invariant, Verdict: verdict.Fail, Class: verdict.Safety}}
				}
				return r, nil
			}
		})

		if s.Verdict != c.want || strings.Contains(s.Table.section(s.Findings), "| FAIL") {
			t.Errorf("%+v: %s: %s; the cells are %q", c, s.Verdict, s.Reason, cellsOf(s))
		}
	}
}

func TestAServiceWithoutASignOfWorkGetsNoTimeOfRecovery(t *testing.T) {
	t.Parallel()
	a := newApp()
	a.Containers[2].NotObserved = true
	s, _ := a.hunt(t, func(h *Hunt, _ *swarm.Subject) { h.Runs = 1 })
	if cells := cellsOf(s); cells["kill at worker"] != "not observed" || cells["kill at db"] != "1.0" || s.Verdict != verdict.Pass {
		t.Errorf("%s: %s; the cells are %q", s.Verdict, s.Reason, cells)
	}
}

func TestAServiceThatOnlyLaterRunsSeeAtWorkCountsAsObserved(t *testing.T) {
	t.Parallel()
	a := newApp()
	working := slices.Clone(a.Containers)
	a.Containers[0].NotObserved = true
	a.later = func(r *application.Record) { r.Containers = working }

	_, dir := a.hunt(t, func(h *Hunt, _ *swarm.Subject) {
		h.Runs = 1
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := a.execute(ctx, file, out, within)
			check := verdict.Check{Name: "db works again", Verdict: verdict.Pass}
			if len(r.Faults) == 0 {
				check.Verdict = verdict.Nothing
			}
			r.Checks = append(r.Checks, check)
			return r, err
		}
	})

	page := read(t, dir, PageFile)
	if strings.Contains(page, "for lack of a sign of work") || strings.Contains(page, "Not checked") {
		t.Errorf("the summary doubts that db was observed:\n%s", page)
	}
}

func TestASuspicionIsListedOnceWithItsEntryAndChangesNoVerdict(t *testing.T) {
	t.Parallel()
	a := newApp()
	a.later = func(r *application.Record) {
		r.Suspicions = []application.Suspicion{{Fault: 1, Container: "api", Text: "has not connected again"}}
	}
	s, dir := a.hunt(t, func(h *Hunt, _ *swarm.Subject) { h.Runs = 3 })

	var end strings.Builder
	s.Print(&end, dir)
	for _, text := range []string{strings.Join(a.said, "\n"), end.String(), read(t, dir, PageFile)} {
		once := strings.Count(text, "has not connected") == 1
		if s.Verdict != verdict.Pass || !once || !strings.Contains(text, "after kill at api, api: has not connected") {
			t.Errorf("%s, with\n%s", s.Verdict, text)
		}
	}
}

func TestAHuntSaysHowLongItsListTakesAndWhatItWaitsFor(t *testing.T) {
	t.Parallel()
	a := newApp()
	a.hunt(t, func(h *Hunt, _ *swarm.Subject) { h.Runs = 1 })

	said := strings.Join(a.said, "\n")
	for _, want := range []string{"the first pass has 4 entries and needs about 2 min", "20s  waiting for 1 run, at most until 59m50s", "(kill at api; "} {
		if !strings.Contains(said, want) {
			t.Errorf("want %q in\n%s", want, said)
		}
	}
}

// In the first pass, the worker seems dead on an overloaded machine. Meanwhile, the other copy begins a run that lasts until the end.
func TestARepetitionThatNeedsAQuietMachineStopsALongRun(t *testing.T) {
	t.Parallel()
	a := newApp()
	a.breaks = func(groups []string, _ time.Duration) bool { return slices.Contains(groups, "kill at db") }

	var executing atomic.Int32
	var hung atomic.Bool
	s, _ := a.hunt(t, func(h *Hunt, _ *swarm.Subject) {
		h.Parallel = 3
		h.Deadline = time.Now().Add(15 * time.Minute)
		h.Overloaded = func() bool { return executing.Load() > 0 }
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			executing.Add(1)
			defer executing.Add(-1)

			if beyondFirstPass := within > 0; beyondFirstPass && !hung.Swap(true) {
				<-ctx.Done()
				time.Sleep(time.Second) // to remove the copy, on the fake clock
			}
			r, err := a.execute(ctx, file, out, within)
			for i := range r.Checks {
				r.Checks[i].Class = verdict.Recovery
			}
			return r, err
		}
	})

	if s.Verdict != verdict.Fail {
		t.Errorf("%s: %s\n%s", s.Verdict, s.Reason, strings.Join(a.said, "\n"))
	}
}

// The first run of the list is slow once, on an overloaded machine. The other copies are stopped while they start.
func TestRunsThatYieldCostNoEntryAndNoWorker(t *testing.T) {
	t.Parallel()
	a := newApp()
	var failed atomic.Bool
	a.breaks = func(groups []string, _ time.Duration) bool {
		return slices.Contains(groups, "kill at db") && !failed.Swap(true)
	}

	var stuck atomic.Int32
	s, _ := a.hunt(t, func(h *Hunt, _ *swarm.Subject) {
		h.Parallel = 8
		h.Overloaded = func() bool { return true }
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			if beyondFirstPass := within > 0; beyondFirstPass && !failed.Load() {
				stuck.Add(1)
				<-ctx.Done()
				return verdict.Result{Summary: verdict.Summary{Verdict: verdict.Environment}}, nil
			}
			r, err := a.execute(ctx, file, out, within)
			for i := range r.Checks {
				r.Checks[i].Class = verdict.Recovery
			}
			return r, err
		}
	})

	said := strings.Join(a.said, "\n")
	if stuck.Load() < brokenMax/2 || strings.Contains(said, "could not be executed") || slices.Contains(slices.Collect(maps.Values(cellsOf(s))), "–") {
		t.Errorf("%d runs have yielded, and the cells are %q:\n%s", stuck.Load(), cellsOf(s), said)
	}
}

var (
	workerStalls = application.Trouble{Service: "worker", Container: "worker", Symptom: application.Stalls, Detail: "asks for no work"}
	workerIsDown = application.Trouble{Service: "worker", Container: "worker", Symptom: application.Down, Detail: "has ended"}
)

// failsBy lets a service fail instead of the invariant. It needs a hunt with one copy.
func (a *app) failsBy(troubleAfter func(groups []string) application.Trouble) func(*Hunt, *swarm.Subject) {
	return func(h *Hunt, _ *swarm.Subject) {
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := a.execute(ctx, file, out, within)
			if r.Verdict != verdict.Fail {
				return r, err
			}

			groups := a.runs[len(a.runs)-1]
			trouble := troubleAfter(groups)
			class := verdict.Recovery
			if trouble.Symptom == application.Down {
				class = verdict.Safety
			}

			r.Application.Invariants[0].Output = ""
			r.Application.Recoveries[len(groups)-1].Troubles = []application.Trouble{trouble}
			r.Reason = trouble.String()
			r.Checks = []verdict.Check{{Name: trouble.Check(), Verdict: verdict.Fail, Class: class, Reason: r.Reason}}
			return r, err
		}
	}
}

func TestAServiceThatFailsInTwoWaysHasBothInTheSummary(t *testing.T) {
	t.Parallel()
	ways := map[string]application.Trouble{"kill at db": workerStalls, "pause at db": workerIsDown}
	a := newApp()
	a.breaks = func(groups []string, _ time.Duration) bool {
		return len(groups) > 0 && ways[groups[len(groups)-1]].Symptom != ""
	}

	_, dir := a.hunt(t, a.failsBy(func(groups []string) application.Trouble { return ways[groups[len(groups)-1]] }))

	page := read(t, dir, PageFile)
	for _, trouble := range ways {
		if !strings.Contains(page, trouble.Detail) {
			t.Errorf("the summary lacks that the worker %s:\n%s", trouble.Detail, page)
		}
	}
}

// huntWithAnotherWayAlone hunts in a worker that fails after a kill of db, but in another way if that is the only fault of its run.
func huntWithAnotherWayAlone(t *testing.T, afterOthers, alone application.Trouble) (Summary, string) {
	t.Helper()
	a := newApp()
	a.breaks = func(groups []string, _ time.Duration) bool { return slices.Contains(groups, "kill at db") }

	return a.hunt(t, func(h *Hunt, subject *swarm.Subject) {
		h.UntilFail = true
		a.failsBy(func(groups []string) application.Trouble {
			if len(groups) == 1 {
				return alone
			}
			return afterOthers
		})(h, subject)
	})
}

func TestShrinkingLosesNoWayInWhichAServiceFails(t *testing.T) {
	t.Parallel()
	for _, ways := range [][2]application.Trouble{{workerStalls, workerIsDown}, {workerIsDown, workerStalls}} {
		_, dir := huntWithAnotherWayAlone(t, ways[0], ways[1])

		page := read(t, dir, PageFile)
		if !strings.Contains(page, ways[0].Detail) || !strings.Contains(page, ways[1].Detail) {
			t.Errorf("the worker first %s, and alone it %s, but the summary is:\n%s", ways[0].Detail, ways[1].Detail, page)
		}
	}
}

func TestShrinkingDoesNotReplaceAServiceThatHasEndedByALateOne(t *testing.T) {
	t.Parallel()
	s, _ := huntWithAnotherWayAlone(t, workerIsDown, workerStalls)

	if len(s.Findings) != 1 || !strings.Contains(s.Findings[0].Reason, workerIsDown.Detail) {
		t.Errorf("the summary is:\n%s", s.page())
	}
}

func TestAMergeLosesNoWayInWhichAServiceFails(t *testing.T) {
	down := []string{string(application.Down)}
	stalled := OtherRun{Reason: workerStalls.String(), Dir: "runs/3"}
	kept := &Variant{Troubles: down, Dir: "runs/1"}
	removed := &Variant{Troubles: down, Dir: "runs/2", Below: []OtherRun{stalled}, otherTroubles: []string{string(application.Stalls)}}

	kept.takeOver(removed)

	if !slices.Contains(kept.Below, stalled) {
		t.Errorf("the other runs are %v", kept.Below)
	}
}

// neverEnds stands in for a try in containers that lasts until the end of the hunt.
func neverEnds(ctx context.Context, _, _ string) (verdict.Result, error) {
	<-ctx.Done()
	return verdict.Result{}, ctx.Err()
}

func TestAFailureThatNeedsNoFaultIsUnknownUntilContainersHaveHadTheirTry(t *testing.T) {
	t.Parallel()
	const problem = "the name db is in use"
	cannotStart := func(context.Context, string, string) (verdict.Result, error) {
		return verdict.Result{}, errors.New(problem)
	}

	for want, replay := range map[string]func(context.Context, string, string) (verdict.Result, error){
		"the hunt ended before a try could finish": neverEnds,
		problem: cannotStart,
	} {
		a := newApp()
		a.breaks = func(_ []string, at time.Duration) bool { return at > time.Second }

		s, _ := a.hunt(t, func(h *Hunt, subject *swarm.Subject) {
			subject.Virtual = true
			h.Replay = replay
		})

		if s.Verdict != verdict.Unknown || !strings.Contains(s.Reason, want) {
			t.Errorf("want UNKNOWN and %q, got %s: %s", want, s.Verdict, s.Reason)
		}
	}
}

func TestTheOnlyWorkerSearchesOnBeforeItTriesAFindingInContainers(t *testing.T) {
	t.Parallel()
	a := newApp()
	a.breaks = func(groups []string, _ time.Duration) bool { return slices.Contains(groups, firstPassOfApp[0]) }

	tried := false
	s, _ := a.hunt(t, func(h *Hunt, subject *swarm.Subject) {
		subject.Virtual = true
		h.Replay = func(ctx context.Context, run, out string) (verdict.Result, error) {
			tried = true
			return neverEnds(ctx, run, out)
		}
	})

	if cells := cellsOf(s); cells["kill at db"] != "1.0" || !tried {
		t.Errorf("the finding was tried in containers: %v; the cells are %q", tried, cells)
	}
}

func TestTheOnlyWorkerBeginsNoRunThatWouldTakeTheTimeOfTheTriesInContainers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &state{Hunt: Hunt{Deadline: time.Now().Add(6 * time.Minute)}, began: time.Now(), workers: 1}
		v := &Variant{stage: lastTries, Ordinary: &Ordinary{}}

		for longest, want := range map[time.Duration]bool{time.Minute: true, 5 * time.Minute: false} {
			s.longestSearch = longest
			if got := s.awaitsSearch(v, false); got != want {
				t.Errorf("with runs of %v in a hunt of six minutes, the search goes first: %v", longest, got)
			}
		}
	})
}

// After the first pass, the worker loses a connection for good. The hunt ends during the run without faults that must confirm this.
func TestAWeakSignWithoutItsControlPreventsAPassAndIsTold(t *testing.T) {
	t.Parallel()
	const detail = "no longer uses db"
	a := newApp()
	a.breaks = func(groups []string, _ time.Duration) bool { return slices.Contains(groups, "pause at db") }

	s, _ := a.hunt(t, func(h *Hunt, _ *swarm.Subject) {
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := a.execute(ctx, file, out, within)
			if r.Verdict != verdict.Fail {
				return r, err
			}

			seen := r.Application
			seen.Baseline = &application.Baseline{Watched: time.Minute}
			seen.Invariants[0].Output = ""
			seen.Recoveries[len(seen.Recoveries)-1].Troubles = []application.Trouble{{
				Service: "worker", Container: "worker", Symptom: application.Disconnected, Detail: detail,
				Sign: &application.Sign{Age: time.Hour, Server: "db"},
			}}
			<-ctx.Done()
			r.Verdict = verdict.Unknown
			r.Checks = nil
			return r, err
		}
	})

	if s.Verdict != verdict.Unknown || !strings.Contains(s.Reason, "after pause at db, worker "+detail) {
		t.Errorf("%s: %s", s.Verdict, s.Reason)
	}
}
