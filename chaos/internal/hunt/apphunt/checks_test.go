package apphunt

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/applist"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
)

func wantNotHeld(t *testing.T, s summary.Summary, why string) {
	t.Helper()
	if notes := strings.Join(append(s.Table.UncoveredLines(), s.Table.DataText()), "\n"); strings.Contains(notes, "held") || !strings.Contains(notes, why) {
		t.Errorf("the notes are\n%s", notes)
	}
}

func TestAnInvariantWithoutAnAnswerNeverPassesEvenIfItHappensOnce(t *testing.T) {
	a := newApp().withSteps()
	a.later = func(r *application.Record) {
		if len(a.copies) == 2 {
			r.Invariants[0].Problem = "AssertionError"
		}
	}

	s, _ := a.hunt(t)
	wantResult(t, s, verdict.Unknown)
	wantNotHeld(t, s, "AssertionError")
}

func TestAnInvariantBehindAKnownFindingMustBeAcceptedByItself(t *testing.T) {
	a := newApp().failing(after(killOfDB), workerWorks)
	a.later = func(r *application.Record) {
		if len(r.Troubles()) > 0 {
			r.Invariants[0].Problem = "it printed 17"
		}
	}

	s, dir := a.hunt(t, untilFirstPass, accepting(deadAfterKill))
	wantResult(t, s, verdict.Unknown)

	s, _ = a.hunt(t, untilFirstPass, accepting(knownOf(t, dir)...))
	wantResult(t, s, verdict.Pass)
	wantNotHeld(t, s, "not checked after kill at db")
}

func TestAKnownFailureInACopyThatIsCutShortDecidesNoEntry(t *testing.T) {
	testenv.Long(t)
	a := newApp().failing(after(killOfDB), workerWorks)
	cutsFailures := func(h *hunt.Hunt, _ *swarm.Subject) {
		h.Guided = func(ctx context.Context, file, out string, guide application.Guide) (verdict.Result, error) {
			r, err := a.guided(ctx, file, out, guide)
			r.Interrupted = r.Verdict == verdict.Fail
			return r, err
		}
	}

	s, _ := a.hunt(t, untilFirstPass, accepting(deadAfterKill), cutsFailures)
	wantResult(t, s, verdict.Unknown)
}

func TestAnInvariantThatACopyIgnoresHasNotHeld(t *testing.T) {
	a := newApp()
	a.later = func(r *application.Record) { r.Invariants[0].IgnoredFrom = 1 }

	s, _ := a.hunt(t, untilFirstPass)
	wantResult(t, s, verdict.Pass)
	wantNotHeld(t, s, application.WhyIgnored)
}

func TestASavedScheduleNamesItsCheckAndItsEntry(t *testing.T) {
	const check = `job  #1 is "done"`
	a := newApp().failing(after(killOfDB), check)
	a.Invariants[0].Name = check
	_, dir := a.hunt(t, untilFirstPass)

	saved, err := schedule.ParseSchedule(strings.NewReader(read(t, dir, "findings/job-1-is-done.txt")))
	if err != nil || saved.Check != check || !slices.Equal(saved.Entries, []string{"kill at db"}) {
		t.Errorf("the error is %v, and the schedule\n%s", err, saved)
	}
}

func TestEachFailureOfAMovedShardHasItsOwnCommand(t *testing.T) {
	_, dir := newApp().failing(after(killOfDB), workerWorks).failing(after(killOfAPI), apiWorks).hunt(t, untilFirstPass)
	moved := filepath.Join(t.TempDir(), "shard")
	if err := os.Rename(dir, moved); err != nil {
		t.Fatal(err)
	}

	s, err := summary.Merge([]string{moved}, dir)
	if err != nil || len(s.Findings) != 2 {
		t.Fatal(s.Reason, err)
	}
	for _, f := range s.Findings {
		_, failure, _ := strings.Cut(read(t, dir, "junit.xml"), ">"+f.Subject())
		failure, _, _ = strings.Cut(failure, "</failure>")
		_, err := os.Stat(strings.TrimPrefix(f.Repeat, "raftlab run --schedule "))
		if err != nil || !strings.Contains(failure, f.Repeat) {
			t.Errorf("%s: %v; the failure has %q", f.Repeat, err, failure)
		}
	}
}

func TestAShardThatCannotStartLeavesItsResults(t *testing.T) {
	h := hunt.Hunt{Dir: t.TempDir(), Parallel: 1, Deadline: time.Now().Add(time.Hour), Shard: summary.Shard{Number: 1, Count: 2}}
	h.Say = func(string) {}
	h.Overloaded = func() bool { return false }
	h.Unseen = &applist.List{}
	h.Guided = func(context.Context, string, string, application.Guide) (verdict.Result, error) {
		return verdict.Result{}, errors.New("mailer has ended")
	}
	if _, err := Run(t.Context(), h); err == nil || testsOf(t, h.Dir)["raftlab.hunt: hunt"] != "error" {
		t.Fatalf("the error is %v, and the tests are %v", err, testsOf(t, h.Dir))
	}

	s, err := summary.Merge([]string{h.Dir, newApp().shards(t, 2)[1]}, t.TempDir())
	if err != nil || s.Verdict != verdict.Environment || s.Reason != "mailer has ended" {
		t.Errorf("%s %s, with the error %v", s.Verdict, s.Reason, err)
	}
}

func TestAnInterruptedShardIsUnknown(t *testing.T) {
	s, dir := newApp().hunt(t, untilFirstPass)
	s.Interrupted = true
	s.Conclude()
	wantResult(t, s, verdict.Unknown)
	if err := s.Write(dir); err != nil {
		t.Fatal(err)
	}

	s, err := summary.Merge([]string{dir}, t.TempDir())
	if err != nil || s.Verdict != verdict.Unknown || !strings.Contains(s.Reason, "shard 1/1") {
		t.Errorf("%s %s, with the error %v", s.Verdict, s.Reason, err)
	}
}
