package apphunt

import (
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

var deadAfterKill = known.Finding{Check: workerWorks, Entries: []string{"kill at db"}}

func accepting(findings ...known.Finding) option {
	return func(h *hunt.Hunt, _ *swarm.Subject) { h.Known = findings }
}

func knownOf(t *testing.T, dir string) []known.Finding {
	t.Helper()
	findings, err := known.Read(filepath.Join(dir, known.FileName))
	if err != nil {
		t.Fatal(err)
	}
	return findings
}

func TestTheFileOfARedHuntMakesTheNextOneGreen(t *testing.T) {
	testenv.Long(t)
	a := newApp().withSteps().failing(after(killOfDB), workerWorks).failing(after(lostUpdate), invariant)
	_, dir := a.hunt(t)
	s, _ := a.hunt(t, accepting(knownOf(t, dir)...))

	all := len(s.Table.Listed())
	if want := fmt.Sprintf("no new findings, 2 known; %d of %d", all-2, all); s.Verdict != verdict.Pass || !strings.HasPrefix(s.Reason, want) {
		t.Errorf("%s %s, want %s", s.Verdict, s.Reason, want)
	}
}

func TestAKnownFindingGetsOneCopyOfItsOwnBesideTheCount(t *testing.T) {
	a := newApp().failing(after(killOfDB), workerWorks)
	a.hunt(t, accepting(deadAfterKill), func(h *hunt.Hunt, _ *swarm.Subject) { h.Runs = 1 })

	if want := [][]string{{killOfAPI, killOfWorker, resetOfLink}, {killOfDB}}; !reflect.DeepEqual(a.copies, want) {
		t.Errorf("the copies had %q", a.copies)
	}
}

func TestTheFileOfAFirstPassHasEachFailingEntryOfABatch(t *testing.T) {
	a := newApp().withSteps().failing(after(lostUpdate), invariant).failing(after("step-close UPDATE"), invariant)
	_, dir := a.hunt(t, untilFirstPass)
	s, _ := a.hunt(t, untilFirstPass, accepting(knownOf(t, dir)...))
	wantResult(t, s, verdict.Pass)
}

func TestAKnownFindingHidesNoOther(t *testing.T) {
	for title, a := range map[string]*app{
		"api does not recover after kill at db": newApp().failing(after(killOfDB), apiWorks),
		violated + " after kill at db":          newApp().failing(after(killOfDB), invariant),
		deadWorker + " after reset at api → db": newApp().failing(after(resetOfLink), workerWorks),
	} {
		s, _ := a.failing(after(killOfDB), workerWorks).hunt(t, untilFirstPass, accepting(deadAfterKill))
		wantResult(t, s, verdict.Fail, title)
	}
}

func TestAKnownFindingIsAcceptedUntilTheEndOfItsLastDay(t *testing.T) {
	for days, want := range map[int]verdict.Verdict{0: verdict.Pass, -1: verdict.Fail} {
		s, _ := newApp().failing(after(killOfDB), workerWorks).hunt(t, untilFirstPass, func(h *hunt.Hunt, _ *swarm.Subject) {
			h.Known = []known.Finding{deadAfterKill}
			h.Known[0].Until = time.Now().AddDate(0, 0, days).Format(time.DateOnly)
		})

		said := s.KnownLines()[0]
		if s.Verdict != want || strings.Contains(said, "expired after") != (want == verdict.Fail) {
			t.Errorf("with %d days left: %s, and %s", days, s.Verdict, said)
		}
	}
}

func TestAKnownFindingIsGoneOnlyIfAllItsEntriesHavePassed(t *testing.T) {
	for pattern, isGone := range map[string]bool{"kill at db": true, "* at db": false, "kill at cache": false} {
		s, _ := newApp().hunt(t, untilFirstPass, accepting(known.Finding{Check: workerWorks, Entries: []string{pattern}}))
		if said := s.KnownLines()[0]; strings.Contains(said, "no longer occurs") != isGone {
			t.Errorf("with %s: %s", pattern, said)
		}
	}
}

func TestAHuntKeepsTheReasonsThatTheTeamHasWritten(t *testing.T) {
	explained := deadAfterKill
	explained.Reason = "see: #17"
	_, dir := newApp().failing(after(killOfDB), workerWorks, apiWorks).hunt(t, untilFirstPass, accepting(explained))

	want := []known.Finding{explained, {Check: apiWorks, Entries: explained.Entries}}
	if got := knownOf(t, dir); !reflect.DeepEqual(got, want) {
		t.Errorf("the file has %+v", got)
	}
}
