package apphunt

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/wire/steps"
)

var hitMayBeLost = known.Finding{Check: invariant, Requests: known.Hit, Entries: []string{known.All}}

// losing returns an application that loses the requests which some faults hit.
func losing(faults ...string) *app {
	a := newApp().withSteps()
	a.Invariants[0].Eventually = true
	a.loses = faults
	return a
}

var manyLosses = []string{lostUpdate, "step-close UPDATE", "step-reset COMMIT", "step-close COMMIT", killOfAPI, killOfDB}

func TestKnownLossesCostNoFurtherCopy(t *testing.T) {
	correct := losing()
	correct.hunt(t)

	for _, accepted := range []known.Finding{hitMayBeLost, {Check: invariant, Entries: []string{known.All}}} {
		a := losing(manyLosses...)
		s, _ := a.hunt(t, accepting(accepted))

		wantResult(t, s, verdict.Pass)
		lossy := len(huntlist.WithStatus(s.Table.Cells, ledger.Known))
		passed := len(huntlist.WithStatus(s.Table.Cells, ledger.Passed))
		if len(a.copies) != len(correct.copies) || lossy != len(manyLosses) || lossy+passed != len(s.Table.Cells) {
			t.Errorf("%d copies instead of %d, with %v", len(a.copies), len(correct.copies), statusesOf(s))
		}
	}
}

func TestTheIdsTellEachEntryOfALossWithoutAProbe(t *testing.T) {
	s, _ := losing(manyLosses...).hunt(t)

	wantResult(t, s, verdict.Fail, violated+" after kill at api")
	const controlStepAndKill = 3
	if len(s.Findings[0].Entries) != len(manyLosses) || s.Examining > controlStepAndKill {
		t.Errorf("%d copies have examined %q", s.Examining, s.Findings[0].Entries)
	}
}

func TestTheFileOfAShortHuntAcceptsTheLossesOfOtherEntries(t *testing.T) {
	_, dir := losing(lostUpdate).hunt(t, untilFirstPass)
	s, _ := losing(manyLosses...).hunt(t, accepting(knownOf(t, dir)...))
	wantResult(t, s, verdict.Pass)
}

func TestTheFileOfAHuntAcceptsOtherWrongDataOnlyUnderItsEntries(t *testing.T) {
	a := losing(killOfDB)
	a.Invariants[0].Eventually = false
	_, dir := a.hunt(t, untilFirstPass)

	if got := knownOf(t, dir); !reflect.DeepEqual(got, []known.Finding{{Check: invariant, Entries: []string{"kill at db"}}}) {
		t.Errorf("the file has %+v", got)
	}
}

func TestAHuntDoesNotWidenTheLossesThatTheTeamHasNarrowed(t *testing.T) {
	narrow := hitMayBeLost
	narrow.Entries = []string{"kill at db"}
	_, dir := losing(killOfAPI, killOfDB).hunt(t, untilFirstPass, accepting(narrow))

	if got := knownOf(t, dir); len(got) != 2 || !slices.Equal(got[1].Entries, []string{"kill at api"}) || !got[1].OnlyHit() {
		t.Errorf("the file has %+v", got)
	}
}

func TestKnownLossesHideNoLossOfOtherRequests(t *testing.T) {
	a := losing(manyLosses...).failing(after(killOfDB), invariant)
	s, dir := a.hunt(t, untilFirstPass, accepting(hitMayBeLost))
	wantResult(t, s, verdict.Fail, violated+" after kill at db")

	s, _ = a.hunt(t, untilFirstPass, accepting(knownOf(t, dir)...))
	wantResult(t, s, verdict.Pass)
}

func TestKnownLossesUnderAllEntriesAreNotCalledKnownUnderOthers(t *testing.T) {
	s, _ := losing().failing(after(killOfDB), invariant).hunt(t, untilFirstPass, accepting(hitMayBeLost))
	if said := s.KnownLines()[0]; !strings.Contains(said, "does not cover the new finding") {
		t.Error(said)
	}
}

func TestAProbeThatLosesOnlyKnownRequestsExplainsNoWorseFailure(t *testing.T) {
	a := losing(killOfDB).failing(onlyOnce(after(killOfDB)), invariant)
	s, _ := a.hunt(t, untilFirstPass, accepting(hitMayBeLost))
	wantResult(t, s, verdict.Fail, violated+" after kill at db")
}

func TestALossIsNewIfItsFaultHasNotHappened(t *testing.T) {
	a := losing(lostUpdate)
	a.later = func(r *application.Record) { r.Trials = nil }
	s, _ := a.hunt(t, untilFirstPass, accepting(hitMayBeLost))
	if s.Verdict != verdict.Fail {
		t.Errorf("%s %s", s.Verdict, s.Reason)
	}
}

func TestKnownLossesExcuseNoInvariantWithoutAnAnswer(t *testing.T) {
	a := losing()
	a.later = func(r *application.Record) { r.Invariants[0].Problem = "AssertionError" }
	s, _ := a.hunt(t, untilFirstPass, accepting(hitMayBeLost))
	wantResult(t, s, verdict.Unknown)
}

func TestAKnownLossThatTheEndOfACopyInterruptsIsNeitherNewNorDone(t *testing.T) {
	a := losing().failing(after(killOfDB), invariant)
	a.later = func(r *application.Record) {
		if r.Invariants[0].Output != "" {
			r.Invariants[0].Scope = application.UnknownRequests
		}
	}

	s, _ := a.hunt(t, untilFirstPass, accepting(hitMayBeLost))
	wantResult(t, s, verdict.Unknown)
}

func TestKnownLossesOfAnEarlierHuntDoNotJoinTheFirstPass(t *testing.T) {
	a := losing("crash db 1m5s")
	_, dir := a.hunt(t)

	for day := range 2 {
		var s summary.Summary
		s, dir = a.hunt(t, continuing(1+day, dir, time.Hour), untilFirstPass, accepting(hitMayBeLost))
		if got := statusesOf(s)["long-kill at db"]; got != ledger.Pending {
			t.Errorf("on day %d, the entry is %s", day, got)
		}
	}
}

func TestAServiceThatFailsUnderManyEntriesIsConfirmedOnce(t *testing.T) {
	losesDB := func(c *fakeCopy) bool {
		return slices.ContainsFunc(c.had, func(f string) bool { return strings.HasPrefix(f, "crash db") })
	}
	s, _ := newApp().failing(losesDB, workerWorks).hunt(t)

	wantResult(t, s, verdict.Fail, deadWorker+" after kill at db")
	const controlAndKill = 2
	if len(s.Findings[0].Entries) < 4 || s.Examining != controlAndKill {
		t.Errorf("%d copies have examined %q", s.Examining, s.Findings[0].Entries)
	}
}

func TestASuspicionThatOnlyRepeatsAKnownFindingIsSilent(t *testing.T) {
	for scope, want := range map[application.Scope]int{application.HitRequests: 0, application.LaterRequests: 1} {
		a := losing()
		a.later = func(r *application.Record) {
			r.SecondCopies = []steps.SecondCopy{{Number: 1, Service: "worker", Unpromised: true}}
			r.Invariants[0].Output = "17"
			r.Invariants[0].Scope = scope
			r.SuspectSecondCopies()
		}

		s, _ := a.hunt(t, untilFirstPass, accepting(hitMayBeLost))
		if len(s.Table.Suspicions) != want {
			t.Errorf("with %s requests, the suspicions are %v", scope, s.Table.Suspicions)
		}
	}
}

func TestNoOtherCopyStartsWhileTheFirstPassHasFaultsLeft(t *testing.T) {
	var lastOfFirstPass, firstOfOthers time.Time
	a := newApp()
	a.fails = func(c *fakeCopy) []string {
		a.mu.Lock()
		defer a.mu.Unlock()

		switch {
		case len(c.had) == 0:
		case !slices.Contains([]string{killOfAPI, killOfWorker, killOfDB, resetOfLink}, c.had[0]):
			if firstOfOthers.IsZero() || c.began.Before(firstOfOthers) {
				firstOfOthers = c.began
			}
		default:
			healed := c.began.Add(c.Faults[len(c.Faults)-1].HealedAt)
			if healed.After(lastOfFirstPass) {
				lastOfFirstPass = healed
			}
		}
		return nil
	}

	a.hunt(t, func(h *hunt.Hunt, _ *swarm.Subject) { h.Parallel = 4 })
	if firstOfOthers.Before(lastOfFirstPass) {
		t.Errorf("another copy began %v before the last heal of the first pass", lastOfFirstPass.Sub(firstOfOthers))
	}
}

func TestProbesLeaveACopyToTheFirstPass(t *testing.T) {
	books := ledger.Ledger{}
	books.AddEntries(ledger.Entry{Fault: "kill", Target: "db", Phase: ledger.FirstPassPhase}, ledger.Entry{Fault: "pause", Target: "db", Phase: ledger.MainPhase})
	paused := books.StartRun(books.Queue(ledger.ThroughList)[1:])
	failure := ledger.Failure{Check: workerWorks, Suspects: []string{"pause at db"}, NeedsRerun: true}
	books.RecordRun(&ledger.RunResult{Plan: paused, EntryResults: []ledger.EntryResult{{Outcome: ledger.FailedOrUnchecked}}, Failures: []ledger.Failure{failure}})

	for _, running := range []int{0, 1} {
		l := &appHunt{State: &hunt.State{Space: &swarm.Space{}}, ledger: books, table: &apptable.Table{}}
		l.activeRuns = slices.Repeat([]*activeRun{{plan: &ledger.Plan{}}}, running)
		l.Space.Virtual = true
		if plan := l.nextPlan(t.Context()); plan.IsRerun() != (running == 0) {
			t.Errorf("beside %d copies, the next one has %q", running, ledger.Names(plan.Entries()))
		}
	}
}

var progressLine = regexp.MustCompile(`(\d+) of \d+ entries done.*about (\d+) (s|min) left`)

// progressOf returns what each line of progress says.
func progressOf(a *app) (done []int, left []time.Duration) {
	for _, found := range progressLine.FindAllStringSubmatch(strings.Join(a.said, "\n"), -1) {
		count, _ := strconv.Atoi(found[1])
		rest, _ := time.ParseDuration(fmt.Sprint(found[2], found[3][:1]))
		done = append(done, count)
		left = append(left, rest)
	}
	return done, left
}

// slowed lets each look at a copy with faults take longer than the forecast assumes.
func slowed(by time.Duration) func(*fakeCopy) bool {
	return func(c *fakeCopy) bool {
		if len(c.had) > 0 {
			time.Sleep(by) // in the bubble
		}
		return false
	}
}

func TestProgressNeverFalls(t *testing.T) {
	a := newApp().failing(slowed(time.Minute)).failing(after(resetOfLink), workerWorks)
	a.later = func(r *application.Record) { r.Bound = time.Hour } // so that no entry before the failure is ripe
	a.hunt(t, untilFirstPass)

	if done, _ := progressOf(a); len(done) == 0 || !slices.IsSorted(done) {
		t.Errorf("the counts are %v", done)
	}
}

func TestTheForecastFollowsASlowPaceInTheFirstHalf(t *testing.T) {
	a := newApp().failing(slowed(5 * time.Minute))
	s, _ := a.hunt(t)

	_, left := progressOf(a)
	if early := left[len(left)/4]; early < s.Took*3/8 || early > s.Took*3/2 {
		t.Errorf("after a quarter of %v, the forecast is %v", s.Took, early)
	}
}
