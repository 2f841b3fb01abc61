package apphunt

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/schedule"
)

const (
	violated   = `the invariant "jobs are done" is violated`
	deadWorker = "worker does not recover"
)

func TestOneCopyGoesThroughTheWholeFirstPass(t *testing.T) {
	a := newApp()
	s, _ := a.hunt(t, untilFirstPass)

	wantResult(t, s, verdict.Pass)
	if len(a.copies) != 1 || !slices.Equal(a.copies[0], []string{killOfAPI, killOfWorker, killOfDB, resetOfLink}) {
		t.Errorf("the copies had %q", a.copies)
	}
}

func TestSeveralCopiesTryEachEntryOnceAndEndWithTheList(t *testing.T) {
	s, _ := newApp().withSteps().hunt(t, func(h *hunt.Hunt, _ *swarm.Subject) { h.Parallel = 3 })

	for _, c := range s.Table.Cells {
		if c.Proven != 1 || !c.Listed {
			t.Errorf("%+v", c)
		}
	}
	if want := fmt.Sprintf("no new findings; %d of %[1]d entries passed in ", len(s.Table.Cells)); !strings.HasPrefix(s.Reason, want) {
		t.Errorf("the last line is %q", s.Reason)
	}
}

func TestAHuntWithOnlyATimeGoesOnAfterItsList(t *testing.T) {
	s, _ := newApp().hunt(t, lasting(40*time.Minute), func(h *hunt.Hunt, _ *swarm.Subject) { h.Until = huntlist.UntilDeadline })

	isRepeated := func(c huntlist.Cell) bool { return c.Proven > 1 }
	if s.Verdict != verdict.Pass || s.Table.Alike > 0 || !slices.ContainsFunc(s.Table.Cells, isRepeated) {
		t.Errorf("%s, with %+v", s.Reason, s.Table)
	}
}

func TestAHuntThatIsTooShortSaysSoAtOnceAndNamesATimeThatSuffices(t *testing.T) {
	a := newApp()
	s, _ := a.hunt(t, lasting(100*time.Second))

	wantResult(t, s, verdict.Unknown)
	needed, err := time.ParseDuration(strings.TrimPrefix(s.Table.Needs, "about --for "))
	if err != nil || !a.hasSaid("not enough time for the first pass") {
		t.Fatalf("%s; the hunt said %q", s.Reason, a.said)
	}
	s, _ = a.hunt(t, lasting(needed))
	wantResult(t, s, verdict.Pass)
}

func TestAnEntryDoesNotPassInACopyThatIsCutBeforeALateFailureCouldShow(t *testing.T) {
	a := newApp()
	s, _ := a.hunt(t, lasting(115*time.Second))

	if got := statusesOf(s)["kill at db"]; got != ledger.Pending || !slices.Contains(a.copies[0], resetOfLink) {
		t.Errorf("the kill is %s after %q", got, a.copies)
	}
}

func TestAFailedEntryIsConfirmedAloneAndTheRestGoesOn(t *testing.T) {
	a := newApp().failing(after(killOfDB), workerWorks)
	s, _ := a.hunt(t)

	wantResult(t, s, verdict.Fail, deadWorker+" after kill at db")
	if !slices.Equal(a.copies[1], []string{killOfDB}) || len(huntlist.WithStatus(s.Table.Cells, ledger.Passed)) != len(s.Table.Cells)-1 {
		t.Errorf("%s; the copies had %q", s.Reason, a.copies)
	}
}

func TestAFailureThatShowsLateIsBlamedOnItsOwnEntry(t *testing.T) {
	longAfterKill := func(c *fakeCopy) bool {
		i := slices.Index(c.had, killOfAPI)
		return i >= 0 && c.now() > c.Faults[i].HealedAt+50*time.Second
	}
	s, _ := newApp().failing(longAfterKill, apiWorks).hunt(t, untilFirstPass)
	wantResult(t, s, verdict.Fail, "api does not recover after kill at api")
}

func TestAFailureThatNeedsEarlierEntriesIsNotLost(t *testing.T) {
	s, _ := newApp().failing(after(killOfAPI, killOfDB), workerWorks).hunt(t, untilFirstPass)

	wantResult(t, s, verdict.Fail, deadWorker+" after kill at db")
	if f := s.Findings[0]; f.Alone || !strings.Contains(f.Schedule, "kill api") {
		t.Errorf("the finding says %q, with\n%s", f.Evidence(), f.Schedule)
	}
}

func onlyOnce(when func(*fakeCopy) bool) func(*fakeCopy) bool {
	var done atomic.Bool
	return func(c *fakeCopy) bool { return when(c) && !done.Swap(true) }
}

func TestWrongDataIsAFindingEvenIfItNeverComesAgain(t *testing.T) {
	s, _ := newApp().failing(onlyOnce(after(killOfDB)), invariant).hunt(t, untilFirstPass)
	wantResult(t, s, verdict.Fail, violated+" after kill at db")
}

func TestASlowRecoveryThatNeverComesAgainIsUnknownUntilItIsAccepted(t *testing.T) {
	for _, kill := range []string{killOfAPI, killOfDB} {
		rare := func() *app { return newApp().failing(onlyOnce(after(kill)), workerWorks) }
		red, dir := rare().hunt(t, untilFirstPass)
		green, _ := rare().hunt(t, untilFirstPass, accepting(knownOf(t, dir)...))
		if red.Verdict != verdict.Unknown || green.Verdict != verdict.Pass {
			t.Errorf("after %s: %s %s, and then %s %s", kill, red.Verdict, red.Reason, green.Verdict, green.Reason)
		}
	}
}

func TestASlowRecoveryOnAnOverloadedMachineThatNeverComesAgainIsOnlyASuspicion(t *testing.T) {
	busy := func(h *hunt.Hunt, _ *swarm.Subject) { h.Overloaded = func() bool { return true } }
	s, _ := newApp().failing(onlyOnce(after(killOfDB)), workerWorks).hunt(t, untilFirstPass, busy)
	if s.Verdict != verdict.Pass || !strings.Contains(s.Reason, "1 inconclusive observation") {
		t.Errorf("%s %s", s.Verdict, s.Reason)
	}
}

func TestAnUnfinishedListIsUnknownOnlyIfTheUserHasAskedForIt(t *testing.T) {
	for demanded, want := range map[bool]verdict.Verdict{false: verdict.Pass, true: verdict.Unknown} {
		s, _ := newApp().hunt(t, lasting(5*time.Minute), func(h *hunt.Hunt, _ *swarm.Subject) { h.DemandsList = demanded })
		if s.Verdict != want || strings.Contains(s.Reason, "the list is not finished") != demanded {
			t.Errorf("%s %s; want %s", s.Verdict, s.Reason, want)
		}
	}
}

func TestASlowRecoveryOnAnOverloadedMachineIsUnknown(t *testing.T) {
	overload := func(h *hunt.Hunt, _ *swarm.Subject) { h.Overloaded = func() bool { return true } }
	s, _ := newApp().failing(after(killOfDB), workerWorks).hunt(t, untilFirstPass, overload)
	wantResult(t, s, verdict.Unknown)
}

func TestAFailureIsUnknownIfTheTimeEndsBeforeItsConfirmation(t *testing.T) {
	s, _ := newApp().failing(after(resetOfLink), workerWorks).hunt(t, lasting(115*time.Second))
	if s.Verdict != verdict.Unknown || statusesOf(s)["reset at api → db"] != ledger.Suspected {
		t.Errorf("%s %s, with %v", s.Verdict, s.Reason, statusesOf(s))
	}
}

func TestAFindingNamesTheOneStepOfItsBatchThatFailsAlone(t *testing.T) {
	s, _ := newApp().withSteps().failing(after(lostUpdate), invariant).hunt(t)

	wantResult(t, s, verdict.Fail, violated+" if UPDATE from api to db is lost with a reset")
	if len(huntlist.WithStatus(s.Table.Cells, ledger.Passed)) != len(s.Table.Cells)-1 {
		t.Errorf("the entries are %v", statusesOf(s))
	}
}

func TestNoStepIsBlamedThatHasNotFailedAlone(t *testing.T) {
	s, _ := newApp().withSteps().failing(after(lostUpdate, "step-close COMMIT"), invariant).hunt(t, untilFirstPass)
	if s.Verdict != verdict.Fail || s.Findings[0].Step != nil {
		t.Errorf("%s, with %+v", s.Reason, s.Findings)
	}
}

func TestTheTitleHasTheMostOrdinaryFaultEvenIfAStepFailsFirst(t *testing.T) {
	a := newApp().withSteps().failing(after(lostUpdate), workerWorks).failing(after(killOfDB), workerWorks)
	s, _ := a.hunt(t, func(h *hunt.Hunt, _ *swarm.Subject) { h.UntilFail = true })
	wantResult(t, s, verdict.Fail, deadWorker+" after kill at db")
}

func TestTwoServicesThatFailIndependentlyAreTwoFindings(t *testing.T) {
	s, _ := newApp().failing(after(killOfDB), workerWorks, apiWorks).hunt(t, untilFirstPass)
	wantResult(t, s, verdict.Fail, deadWorker+" after kill at db", "api does not recover after kill at db")
}

func TestAClientOfABrokenServerIsNoFinding(t *testing.T) {
	s, _ := newApp().failing(after(killOfDB), apiWorks, "db works again").hunt(t, untilFirstPass)
	wantResult(t, s, verdict.Fail, "db does not recover after kill at db")
}

func isOld(c *fakeCopy) bool { return c.now() > time.Minute }

func TestAFailureThatTheControlHasTooIsBlamedOnNoEntry(t *testing.T) {
	s, _ := newApp().failing(isOld, workerWorks).hunt(t)
	wantResult(t, s, verdict.Fail, deadWorker+" without any fault")
}

func TestAFailureWithoutFaultsInVirtualTimeNeedsItsTryInContainers(t *testing.T) {
	for want, err := range map[verdict.Verdict]error{verdict.Environment: nil, verdict.Unknown: errors.New("no engine")} {
		s, _ := newApp().failing(isOld, invariant).hunt(t, func(h *hunt.Hunt, subject *swarm.Subject) {
			subject.Virtual = true
			h.Replay = func(context.Context, string, string) (verdict.Result, error) {
				return verdict.Result{Summary: record.Summary{Verdict: verdict.Pass}}, err
			}
		})
		wantResult(t, s, want)
	}
}

func TestOneControlServesAllFindings(t *testing.T) {
	a := newApp().failing(after(killOfDB), workerWorks).failing(after(resetOfLink), apiWorks)
	s, _ := a.hunt(t)

	if withoutFaults := s.Ended() + s.Examining - len(a.copies); len(s.Findings) != 2 || withoutFaults != 2 {
		t.Errorf("%s; %d copies had no fault, want the first run and one control", s.Reason, withoutFaults)
	}
}

func TestNoFurtherCopyStartsWhileTheCoresAreBusy(t *testing.T) {
	copies := func(busy float64) int {
		a := newApp().withSteps()
		a.hunt(t, func(h *hunt.Hunt, _ *swarm.Subject) {
			h.Room = func() (int, string) { return 8, "" }
			h.Busy = func(time.Duration) float64 { return busy }
		})
		return a.mostRunning - 1 // without the control
	}
	if idle, busy := copies(0.1), copies(1); busy != parallelRunsMin || idle <= busy {
		t.Errorf("%d copies run with idle cores, and %d with busy ones", idle, busy)
	}
}

func TestTwoCopiesAndTheControlLeaveRoomIfEachNeedsAFifthOfTheCores(t *testing.T) {
	a := newApp().withSteps()
	a.hunt(t, func(h *hunt.Hunt, _ *swarm.Subject) {
		h.Room = func() (int, string) { return 8, "" }
		h.Busy = func(time.Duration) float64 { return 0.6 }
	})

	if copies := a.mostRunning - 1; copies <= parallelRunsMin {
		t.Errorf("only %d copies have run beside the control", copies)
	}
}

func TestOnlyAnOverloadThatFillsTheCoresEndsACopy(t *testing.T) {
	for busy, want := range map[float64]bool{0.8: false, 1: true} {
		a := newApp().withSteps()
		a.hunt(t, func(h *hunt.Hunt, _ *swarm.Subject) {
			h.Parallel = 3
			h.Overloaded = func() bool { return true }
			h.Busy = func(time.Duration) float64 { return busy }
		})
		if said := strings.Join(a.said, "\n"); strings.Contains(said, "overloaded") != want {
			t.Errorf("with %v of the cores busy, the hunt says:\n%s", busy, said)
		}
	}
}

func TestAConnectionThatALaterCopyShowsJoinsTheFirstPass(t *testing.T) {
	a := newApp()
	a.later = func(r *application.Record) { r.Links = []application.Link{{Client: "worker", Server: "db"}} }
	s, _ := a.hunt(t, untilFirstPass)

	if statusesOf(s)["reset at worker → db"] != ledger.Passed {
		t.Errorf("the entries are %v", statusesOf(s))
	}
}

func TestAResetWithoutEvidenceGetsALongerSecondTryAndThenPreventsAPass(t *testing.T) {
	for needed, want := range map[time.Duration]verdict.Verdict{time.Minute: verdict.Pass, time.Hour: verdict.Unknown} {
		a := newApp()
		a.unused = func(e schedule.Event) bool { return e.Fault.Kind == fault.Reset && e.For < needed }
		s, _ := a.hunt(t, untilFirstPass)
		wantResult(t, s, want)
	}
}

func TestAnEntryDoesNotPassIfAnInvariantWasNotCheckedAfterIt(t *testing.T) {
	a := newApp()
	a.later = func(r *application.Record) { r.Invariants[0].HeldAt = 0 }
	s, _ := a.hunt(t, untilFirstPass)
	wantResult(t, s, verdict.Unknown)
}

func TestThePageJUnitAndJSONAgreeOnEachEntry(t *testing.T) {
	a := newApp().withSteps().failing(after(killOfDB), invariant)
	a.Containers[2].NotObserved = true
	a.unused = func(e schedule.Event) bool { return e.Fault.Params["message"] == "COMMIT" }
	_, dir := a.hunt(t)
	s, err := summary.Read(dir)
	if err != nil {
		t.Fatal(err)
	}

	got := map[string]bool{}
	tests := testsOf(t, dir)
	for _, c := range s.Table.Cells {
		got[fmt.Sprintf("%s, %s, %s", c.Status, c.Class(), tests["raftlab.hunt: "+c.Name()])] = true
	}
	want := []string{"failed, found, failure", "no result, doubtful, skipped", "not observed, doubtful, skipped", "passed, recovered, pass"}
	if !slices.Equal(slices.Sorted(maps.Keys(got)), want) {
		t.Errorf("the entries appear as %v, with the tests %v", got, tests)
	}
}

func TestAServiceThatOnlyLaterCopiesSeeAtWorkCountsAsObserved(t *testing.T) {
	a := newApp()
	a.Containers[2].NotObserved = true
	a.later = func(r *application.Record) { r.Containers = newApp().Containers }
	s, _ := a.hunt(t, untilFirstPass)

	if strings.Contains(s.Table.Data, "no activity") || statusesOf(s)["kill at worker"] != ledger.Passed {
		t.Errorf("%s, with %v", s.Table.Data, statusesOf(s))
	}
}

func TestASuspicionIsListedOnceWithItsEntryAndChangesNoVerdict(t *testing.T) {
	a := newApp()
	a.later = func(r *application.Record) {
		r.Suspicions = []application.Suspicion{{Fault: 3, Container: "api", Text: "is idle"}}
	}
	s, _ := a.hunt(t)

	if got := fmt.Sprint(s.Table.Suspicions); s.Verdict != verdict.Pass || got != "[after kill at db, api: is idle]" {
		t.Errorf("%s, with %s", s.Verdict, got)
	}
}

func TestTheRunOfASuspicionIsKept(t *testing.T) {
	a := newApp()
	a.later = func(r *application.Record) {
		r.Suspicions = []application.Suspicion{{Fault: 3, Container: "api", Text: "is idle"}}
	}
	s, _ := a.hunt(t)

	dir := filepath.Dir(s.Table.Suspicions[0].Dir)
	_, err := os.Stat(filepath.Join(dir, "schedule.txt"))
	if err != nil {
		t.Errorf("the run %q is lost: %v", dir, err)
	}
}

func TestAServiceThatFailsInTwoWaysHasBothInTheSummary(t *testing.T) {
	a := newApp().failing(after(killOfDB), workerWorks).failing(after(resetOfLink), workerWorks)
	a.later = func(r *application.Record) {
		if slices.Contains(a.copies[len(a.copies)-1], resetOfLink) {
			r.Recoveries[len(r.Recoveries)-1].Troubles[0].Symptom = application.Refuses
		}
	}
	s, _ := a.hunt(t, untilFirstPass)

	if f := s.Findings[0]; len(f.Troubles) != 2 || len(f.Below) != 1 {
		t.Errorf("the finding has the ways %q, and the further runs %v", f.Troubles, f.Below)
	}
}

func TestALogGetsTheProgressAndALegendOnlyTheSignsThatOccur(t *testing.T) {
	a := newApp()
	s, _ := a.hunt(t)

	size := len(s.Table.Listed())
	hasOneSize := a.hasSaid(fmt.Sprintf("the whole list has %d entries", size)) && a.hasSaid(fmt.Sprintf(" of %d entries done, 0 findings", size))
	tables := document.Console(s.Table.Blocks(func(huntlist.Cell) string { return "" })...)
	if !hasOneSize || strings.Contains(tables, "FAIL") {
		t.Errorf("the hunt said %q, and then\n%s", a.said, tables)
	}
}

func TestAPassNamesAConnectionOnWhichOnlyALaterCopyWasBlind(t *testing.T) {
	a := newApp()
	a.later = func(r *application.Record) { r.Blind = []string{"api → db (TLS)"} }
	s, _ := a.hunt(t, untilFirstPass)

	if got := s.Table.DataText(); !strings.Contains(got, "api → db (TLS)") {
		t.Errorf("the notes are %s", got)
	}
}

func TestTwoSlowRecoveriesAtDifferentEntriesDoNotConfirmEachOther(t *testing.T) {
	a := newApp().failing(onlyOnce(after(killOfDB)), workerWorks).failing(onlyOnce(after("crash db 1m5s")), workerWorks)
	s, _ := a.hunt(t)
	wantResult(t, s, verdict.Unknown)
}
