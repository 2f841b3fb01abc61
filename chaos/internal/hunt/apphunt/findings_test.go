package apphunt

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/wire/steps"
)

const dbWorks = "db works again"

func printed(s summary.Summary) string {
	var console strings.Builder
	s.Print(&console, "")
	return strings.Join(strings.Fields(console.String()), " ")
}

// withComplainingDB lets api fail while db only logs errors.
func withComplainingDB() *app {
	a := newApp().failing(after(killOfDB), apiWorks, dbWorks)
	a.symptoms = map[string]application.Symptom{"db": application.Complains}
	return a
}

func TestAFindingListsTheClientOfItsBrokenServer(t *testing.T) {
	s, _ := newApp().failing(after(killOfDB), apiWorks, dbWorks).hunt(t, untilFirstPass)
	if !strings.Contains(printed(s), `only as a consequence: "api works again"`) {
		t.Error(printed(s))
	}
}

func TestAFailureWithTheSameProbableCauseIsListedBelowAFindingAndStaysACheck(t *testing.T) {
	s, dir := withComplainingDB().hunt(t, untilFirstPass)
	merged, err := summary.Merge([]string{dir}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []summary.Summary{s, merged} {
		wantResult(t, s, verdict.Fail, "db does not recover after kill at db")
		if strings.Count(printed(s), "api does not recover") != 1 {
			t.Error(printed(s))
		}
	}

	s, _ = withComplainingDB().hunt(t, untilFirstPass, accepting(knownOf(t, dir)...))
	wantResult(t, s, verdict.Pass)
	s, _ = withComplainingDB().hunt(t, untilFirstPass, accepting(known.Finding{Check: dbWorks, Entries: []string{"*"}}))
	wantResult(t, s, verdict.Fail, "api does not recover after kill at db")
}

func TestAClientThatAlsoFailsByItselfKeepsItsFinding(t *testing.T) {
	s, _ := withComplainingDB().failing(after(resetOfLink), apiWorks).hunt(t, untilFirstPass)
	if len(s.Findings) != 2 {
		t.Error(printed(s))
	}
}

func TestAFindingShowsNoDiagramOfAnotherRun(t *testing.T) {
	s, dir := newApp().withSteps().failing(after(lostUpdate), workerWorks).failing(after(killOfDB), workerWorks).hunt(t)
	s.Findings[0].Step.Lines = []steps.Line{{Sender: "api", Receiver: "db", Message: "BRPOP", Fault: true}}
	if err := s.Write(dir); err != nil {
		t.Fatal(err)
	}

	if strings.Contains(printed(s)+read(t, dir, summary.PageFile)+read(t, dir, summary.IndexFile), "BRPOP") {
		t.Error(printed(s))
	}
}

func TestEachResultOfAHuntHasTheHintOfItsFinding(t *testing.T) {
	s, dir := newApp().failing(after(resetOfLink), apiWorks).hunt(t, untilFirstPass)

	for _, text := range []string{printed(s), read(t, dir, summary.PageFile), read(t, dir, summary.IndexFile), read(t, dir, "junit.xml")} {
		if !strings.Contains(text, "fixes.md#reconnect") {
			t.Errorf("no hint in\n%s", text)
		}
	}
}

func TestAKnownFindingUnderOtherEntriesIsNotCalledUnjudged(t *testing.T) {
	elsewhere := known.Finding{Check: workerWorks, Entries: []string{"long-kill at db"}}
	s, _ := newApp().failing(after(killOfDB), workerWorks).hunt(t, untilFirstPass, accepting(elsewhere))
	if !strings.Contains(printed(s), "does not list the entries") {
		t.Error(printed(s))
	}
}

func TestOnlyTheExampleOfAFindingGetsAnOvertime(t *testing.T) {
	a := newApp().failing(after(killOfDB), workerWorks).failing(after("crash db 1m5s"), workerWorks)
	s, _ := a.hunt(t)
	if !slices.Equal(a.overtimes, []string{s.Findings[0].Dir}) {
		t.Errorf("the example is %s, and the overtimes were in %q", s.Findings[0].Dir, a.overtimes)
	}
}

func TestAHuntNamesTheErrorOfItsBaselineAndKeepsItsFirstRun(t *testing.T) {
	a := newApp()
	a.Containers[1].UsualError = application.Error{Example: "WORKER TIMEOUT", Count: 46}
	s, _ := a.hunt(t, untilFirstPass)

	_, err := os.Stat(filepath.Join(filepath.Dir(s.Table.FirstRun), summary.ScheduleFile))
	if err != nil || !a.hasSaid("WORKER TIMEOUT") || !strings.Contains(printed(s), "WORKER TIMEOUT") {
		t.Errorf("the error is %v, and the hunt says %q\n%s", err, a.said, printed(s))
	}
}

func TestAHuntInVirtualTimeOrdersNoOvertimeShortlyBeforeItsDeadline(t *testing.T) {
	for deadline, want := range map[time.Duration]int{3 * time.Minute: 0, time.Hour: 1} {
		a := newApp().failing(after(killOfDB), workerWorks)
		a.hunt(t, untilFirstPass, lasting(deadline), func(_ *hunt.Hunt, subject *swarm.Subject) { subject.Virtual = true })

		isProbe := func(had []string) bool { return slices.Equal(had, []string{killOfDB}) }
		if !slices.ContainsFunc(a.copies, isProbe) {
			t.Fatalf("the copies had %q", a.copies)
		}
		if len(a.overtimes) != want {
			t.Errorf("a hunt of %v has had %d overtimes", deadline, len(a.overtimes))
		}
	}
}
