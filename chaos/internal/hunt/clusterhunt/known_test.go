package clusterhunt

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
)

func knowing(findings ...known.Finding) change {
	return func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Known = findings }
}

func knownOf(t *testing.T, dir string) change {
	t.Helper()
	findings, err := known.Read(filepath.Join(dir, known.FileName))
	if err != nil {
		t.Fatal(err)
	}
	return knowing(findings...)
}

func staleReads(schedule.Schedule) verdict.Check {
	return verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
}

// losingWrites lets each power cut lose an acknowledged write.
func losingWrites(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
	execute := h.Execute
	h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
		r, err := execute(ctx, file, out, within)
		if slices.ContainsFunc(r.Faults, func(f fault.Record) bool { return f.Fault.Kind == fault.PowerCut }) {
			r.Missed.Lost = []string{"k1"}
		}
		return r, err
	}
}

func TestTheFileOfARedHuntMakesTheNextOneGreen(t *testing.T) {
	testenv.Long(t)
	_, dir, _ := hunted(t, staleReads, withList)
	s, _, _ := hunted(t, staleReads, withList, knownOf(t, dir))

	if s.Verdict != verdict.Pass || !strings.Contains(s.Reason, "1 known") || statusesOf(s)[figure8] != ledger.Known || s.Examining > 0 {
		t.Errorf("seed 1:\n%s", s.Page())
	}
}

func TestKnownStaleReadsHideNoLostWrite(t *testing.T) {
	testenv.Long(t)
	_, dir, _ := hunted(t, staleReads, withList)
	s, _, _ := hunted(t, staleReads, withList, knownOf(t, dir), losingWrites)

	if s.Verdict != verdict.Fail || len(s.Findings) != 1 || s.Findings[0].Symptom != "linearizable: lost-write" {
		t.Errorf("seed 1:\n%s", s.Page())
	}
}

func TestAMissedWriteNeedsItsOwnLineBesideAKnownStaleRead(t *testing.T) {
	testenv.Long(t)
	missingUnder := func(kind fault.Kind) change {
		return func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
			execute := h.Execute
			h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
				r, err := execute(ctx, file, out, within)
				r.Moments = []verdict.Moment{{Check: "linearizable", Kind: string(anomaly.StaleRead)}}
				if slices.ContainsFunc(r.Faults, func(f fault.Record) bool { return f.Fault.Kind == kind }) {
					r.Moments[0].Kind = string(anomaly.MissedWrite)
				}
				return r, err
			}
		}
	}
	_, onlyStale, _ := hunted(t, staleReads, runsAfter(10), missingUnder(""))
	_, both, _ := hunted(t, staleReads, runsAfter(10), missingUnder(fault.Pause))

	s, _, _ := hunted(t, staleReads, runsAfter(10), missingUnder(fault.Pause), knownOf(t, onlyStale))
	if s.Verdict != verdict.Fail || !strings.Contains(s.Page(), `- {check: "linearizable: missed-write"`) {
		t.Errorf("with only the stale read accepted:\n%s", s.Page())
	}
	s, _, _ = hunted(t, staleReads, runsAfter(10), missingUnder(fault.Pause), knownOf(t, both))
	if s.Verdict != verdict.Pass {
		t.Errorf("with the file of the same hunt:\n%s", s.Page())
	}
}

func TestAKnownFindingNamesTheVagueSymptomThatItHasAccepted(t *testing.T) {
	missingWrites := func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			r.Moments = []verdict.Moment{{Check: "linearizable", Kind: string(anomaly.MissedWrite)}}
			return r, err
		}
	}
	lostWrites := knowing(known.Finding{Check: "linearizable: lost-write", Entries: []string{known.All}})

	s, _, _ := hunted(t, failsUnder(fault.Pause, "linearizable"), runsAfter(10), missingWrites, lostWrites)
	if _, named, _ := strings.Cut(s.KnownLines()[0], "may be this bug"); !strings.Contains(named, "missed-write") {
		t.Errorf("seed 1: got %q", s.KnownLines())
	}
}

func TestAKnownFindingAcceptsOnlyItsScenariosUntilItsLastDay(t *testing.T) {
	testenv.Long(t)
	for _, c := range []struct {
		entry, until string
		want         verdict.Verdict
	}{
		{figure8, "", verdict.Pass},
		{figure8, "1999-01-01", verdict.Fail},
		{known.Random, "", verdict.Fail},
	} {
		broken := inFigure8(1, verdict.Check{Name: "linearizable", Verdict: verdict.Fail})
		s, _, _ := hunted(t, broken, withList, knowing(known.Finding{Check: "linearizable", Entries: []string{c.entry}, Until: c.until}))
		if s.Verdict != c.want {
			t.Errorf("seed 1, with %+v: %s %s", c, s.Verdict, s.Reason)
		}
	}
}

// exiting lets these nodes end by themselves in each run that fails.
func exiting(exits ...logs.Exit) change {
	return func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			if r.Verdict == verdict.Fail {
				r.Exits = exits
			}
			return r, err
		}
	}
}

func TestAKnownExitHidesNoNodeThatEndsWithoutAWord(t *testing.T) {
	testenv.Long(t)
	torn := logs.Exit{Node: "n1", Line: "the log is torn"}
	accepted := knowing(known.Finding{Check: verdict.HealedCheck + ": " + torn.Kind(), Entries: []string{known.All}})

	for want, exits := range map[verdict.Verdict]change{verdict.Pass: exiting(torn), verdict.Fail: exiting(torn, logs.Exit{Node: "n2"})} {
		dead := inFigure8(100, verdict.Check{Name: verdict.HealedCheck, Verdict: verdict.Fail})
		if s, _, _ := hunted(t, dead, withList, exits, accepted); s.Verdict != want {
			t.Errorf("seed 1: got %s, want %s: %s", s.Verdict, want, s.Reason)
		}
	}
}

func TestAKnownFindingIsNewWithoutTheFaultsThatItNeeds(t *testing.T) {
	testenv.Long(t)
	_, dir, _ := hunted(t, failsUnder(fault.PowerCut, "linearizable"))

	for kind, want := range map[fault.Kind]verdict.Verdict{fault.PowerCut: verdict.Pass, fault.Partition: verdict.Fail} {
		s, _, _ := hunted(t, failsUnder(kind, "linearizable"), knownOf(t, dir))
		if s.Verdict != want {
			t.Errorf("seed 1: got %s for a bug under %s, with:\n%s", s.Verdict, kind, read(t, dir, known.FileName))
		}
	}
}

func TestAKnownFindingThatAcceptsEveryLossGetsAWarning(t *testing.T) {
	for want, faults := range map[bool]known.Faults{true: nil, false: {fault.PowerCut}} {
		s, _, _ := hunted(t, healthy, knowing(known.Finding{Check: "linearizable: lost-write", Faults: faults, Entries: []string{known.All}}))
		if strings.Contains(s.KnownLines()[0], "warning") != want {
			t.Errorf("seed 1: got %q", s.KnownLines())
		}
	}
}

func inVirtualTime(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
	subject.Virtual = true
}

func TestTheFileNamesNoFaultThatOnlyCausesElections(t *testing.T) {
	testenv.Long(t)
	_, dir, _ := hunted(t, failsUnder(fault.Partition, "linearizable"))
	s, _, _ := hunted(t, failsUnder(fault.Pause, "linearizable"), knownOf(t, dir))

	if s.Verdict != verdict.Pass || !strings.Contains(s.Reason, "second bug with the same symptom") {
		t.Errorf("seed 1: got %s %s, with:\n%s", s.Verdict, s.Reason, read(t, dir, known.FileName))
	}
}

func TestAKnownSymptomIsNewIfItNeedsAFaultThatTheFileDoesNotName(t *testing.T) {
	testenv.Long(t)
	accepted := knowing(known.Finding{Check: "linearizable", Complete: true, Entries: []string{known.All}})
	everyRestart := func(run schedule.Schedule) verdict.Check {
		if has(run, fault.Crash) {
			return staleReads(run)
		}
		return failsUnder(fault.PowerCut, "linearizable")(run)
	}

	for want, bug := range map[verdict.Verdict]system{verdict.Fail: failsUnder(fault.PowerCut, "linearizable"), verdict.Pass: everyRestart} {
		s, dir, _ := hunted(t, bug, inVirtualTime, accepted)
		namesPowerCut := strings.Contains(read(t, dir, known.FileName), "faults: [power-cut]")
		if s.Verdict != want || namesPowerCut != (want == verdict.Fail) {
			t.Errorf("seed 1: want %s:\n%s\n%s", want, s.Page(), read(t, dir, known.FileName))
		}
	}
}

func TestWhatFollowsFromAKnownExitIsAcceptedButNotWithoutIt(t *testing.T) {
	testenv.Long(t)
	dies := func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			if r.Verdict == verdict.Fail {
				r.Checks = append(r.Checks, verdict.Check{Name: verdict.HealedCheck, Verdict: verdict.Fail})
				r.Exits = []logs.Exit{{Node: "n1", Line: "the log is torn"}}
			}
			return r, err
		}
	}
	behind := inFigure8(100, verdict.Check{Name: "converged", Verdict: verdict.Fail})
	_, dir, _ := hunted(t, behind, withList, dies)

	if s, _, _ := hunted(t, behind, withList, dies, knownOf(t, dir)); s.Verdict != verdict.Pass || !strings.Contains(s.KnownLines()[0], "converged") {
		t.Errorf("seed 1: want a PASS that names the consequence:\n%s", s.Page())
	}
	if s, _, _ := hunted(t, behind, withList, knownOf(t, dir)); s.Verdict != verdict.Fail {
		t.Errorf("seed 1: this file accepts a wait without an exit:\n%s", read(t, dir, known.FileName))
	}
}

func TestTheFileNamesTheSpecialFaultsOfARunThatWasNotShrunk(t *testing.T) {
	failures := 0
	once := func(run schedule.Schedule) verdict.Check {
		if !has(run, fault.PowerCut) || failures > 0 {
			return verdict.Check{}
		}
		failures++
		return staleReads(run)
	}

	_, dir, _ := hunted(t, once)
	if file := read(t, dir, known.FileName); !strings.Contains(file, "faults: [power-cut]") {
		t.Errorf("seed 1:\n%s", file)
	}
}

func TestAPassNamesTheLinesThatAcceptAWholeClass(t *testing.T) {
	testenv.Long(t)
	for want, faults := range map[bool]known.Faults{true: nil, false: {fault.PowerCut}} {
		accepted := knowing(known.Finding{Check: "linearizable", Faults: faults, Entries: []string{known.All}})
		s, _, _ := hunted(t, failsUnder(fault.PowerCut, "linearizable"), accepted)
		if s.Verdict != verdict.Pass || strings.Contains(s.Reason, `whole class: "linearizable"`) != want {
			t.Errorf("seed 1, with the faults %q: got %s %s", faults, s.Verdict, s.Reason)
		}
	}
}

func TestTheFileGrowsByTheErrorThatMakesAKnownSymptomNew(t *testing.T) {
	testenv.Long(t)
	logging := func(words string) change {
		return func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
			execute := h.Execute
			h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
				r, err := execute(ctx, file, out, within)
				r.LoggedErrors = []logs.LoggedError{{Words: words}}
				return r, err
			}
		}
	}

	_, first, _ := hunted(t, staleReads, logging("old"))
	s, second, _ := hunted(t, staleReads, logging("new"), knownOf(t, first))
	var console strings.Builder
	s.Print(&console, second)
	if s.Verdict != verdict.Fail || !strings.Contains(console.String(), `does not list the error "new"`) {
		t.Fatalf("seed 1:\n%s", &console)
	}

	file := read(t, second, known.FileName)
	if strings.Count(file, "- check:") != 1 || !strings.Contains(file, "- old\n      - new\n") {
		t.Errorf("seed 1:\n%s", file)
	}
	if s, _, _ := hunted(t, staleReads, logging("new"), knownOf(t, second)); s.Verdict != verdict.Pass {
		t.Errorf("seed 1: this file does not accept the run:\n%s", file)
	}
}

func TestAKnownFindingThatNeededAFaultIsNewWithoutOne(t *testing.T) {
	testenv.Long(t)
	_, underFaults, _ := hunted(t, failsUnder(fault.Partition, "linearizable"))
	s, both, _ := hunted(t, staleReads, knownOf(t, underFaults))
	if s.Verdict != verdict.Fail || !strings.Contains(s.Page(), "needs-fault: false") {
		t.Fatalf("seed 1:\n%s", s.Page())
	}

	if s, _, _ := hunted(t, staleReads, knownOf(t, both)); s.Verdict != verdict.Pass || strings.Contains(s.Page(), "replace it with") {
		t.Errorf("seed 1, with the file of that hunt:\n%s", s.Page())
	}
}

func TestAnOlderFindingStillAcceptsAFailureWithoutFaultsAndGetsANarrowerLine(t *testing.T) {
	s, dir, _ := hunted(t, staleReads, runsAfter(3), knowing(known.Finding{Check: "linearizable", Entries: []string{known.All}}))

	var console strings.Builder
	s.Print(&console, dir)
	if len(s.Findings) > 0 || !strings.Contains(console.String(), `- {check: "linearizable", entries: ['*'], needs-fault: true}`) {
		t.Errorf("seed 1:\n%s", &console)
	}
}

func TestAKnownFindingThatNeedsAFaultHidesNoBugThatNeedsOnlyLargeValues(t *testing.T) {
	testenv.Long(t)
	withLargeValues := func(run schedule.Schedule) verdict.Check {
		if run.Load.ValueSize == 0 {
			return verdict.Check{}
		}
		return staleReads(run)
	}

	accepted := knowing(known.Finding{Check: "linearizable", Entries: []string{known.All}, NeedsFault: new(true)})
	if s, _, _ := hunted(t, withLargeValues, accepted); s.Verdict != verdict.Fail {
		t.Errorf("seed 1:\n%s", s.Page())
	}
}
