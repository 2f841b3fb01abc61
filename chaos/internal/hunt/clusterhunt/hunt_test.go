package clusterhunt

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/findings"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// safety is the value of record.Summary.Failure for a wrong answer.
const safety = string(verdict.Safety)

// system returns the check that a run does not pass, or a check without a name.
type system func(run schedule.Schedule) verdict.Check

func healthy(schedule.Schedule) verdict.Check { return verdict.Check{} }

func has(run schedule.Schedule, kind fault.Kind) bool {
	return slices.ContainsFunc(run.Events, func(e schedule.Event) bool { return e.Fault.Kind == kind })
}

func failsUnder(kind fault.Kind, check string) system {
	return func(run schedule.Schedule) verdict.Check {
		if has(run, kind) {
			return verdict.Check{Name: check, Verdict: verdict.Fail, Reason: "it broke under <" + string(kind) + ">"}
		}
		return verdict.Check{}
	}
}

// withoutList has the number 0, to which no scenario and no round belongs.
var withoutList = summary.Shard{Count: 1}

// hunted runs a hunt of ten minutes in virtual time, in which each run takes as long as its schedule. All runs are timed ones,
// unless a change such as withList adds the scenarios.
func hunted(t *testing.T, s system, changes ...func(*hunt.Hunt, *swarm.Subject, context.CancelFunc)) (result summary.Summary, dir string, err error) {
	dir = t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		subject := swarm.Subject{Clusters: [][]string{swarm.Names(3)}, Leader: true, Only: []string{"crash", "partition", "pause", "power-cut"},
			Possible: func(fault.Fault) error { return nil }}
		var h hunt.Hunt
		h = hunt.Hunt{Dir: dir, Seed: 1, Parallel: 2, Deadline: time.Now().Add(10 * time.Minute), Say: func(string) {}, Execute: s.execute,
			Overloaded: func() bool { return false },
			Command:    func(file string) string { return "raftlab run --schedule " + file },
			SpaceAfter: func(verdict.Result) (*swarm.Space, string, error) {
				space, err := swarm.New(subject)
				if err == nil {
					space.NoElections = h.Shard == withoutList
				}
				return space, "", err
			}}
		h.Shard = withoutList
		h.SaveInterval = 24 * time.Hour // the clock of the bubble would have the summary written all the time
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for _, change := range changes {
			change(&h, &subject, cancel)
		}
		result, err = Run(ctx, h)
	})
	return result, dir, err
}

func (s system) execute(ctx context.Context, file, out string, _ time.Duration) (r verdict.Result, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return r, err
	}
	run, err := schedule.ParseSchedule(strings.NewReader(string(text)))
	if err != nil {
		return r, err
	}
	r.Dir, r.Verdict, r.Took, r.Counts.Operations, r.Counts.OK, r.Nodes = out, verdict.Pass, run.End, 100, 100, swarm.Names(3)
	// If two runs ended at one moment, the scheduler would decide how the hunt goes on.
	defer time.Sleep(time.Duration(1 + crc32.ChecksumIEEE(text)%1e6))
	select {
	case <-time.After(run.End):
	case <-ctx.Done():
		r.Verdict, r.Interrupted = verdict.Unknown, true
		return r, nil
	}
	for i, e := range run.Events {
		r.Faults = append(r.Faults, fault.Record{Number: i + 1, Fault: e.Fault, Evidence: fault.Evidence{Outcome: fault.Verified}})
	}
	if c := s(run); c.Name != "" {
		r.Verdict, r.Reason, r.Checks = c.Verdict, c.Reason, []verdict.Check{c}
		if c.Verdict == verdict.Fail && c.Is(verdict.Safety) {
			r.Failure = safety
		}
	}
	return r, nil
}

// lastLines returns the reason of the verdict, and its limits.
func lastLines(s summary.Summary) string { return s.Reason + "\n" + strings.Join(s.Caveats(), "\n") }

func read(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestAHuntInAHealthySystemPassesInTimeAndKeepsNoRuns(t *testing.T) {
	s, dir, err := hunted(t, healthy)
	kept, _ := os.ReadDir(filepath.Join(dir, "runs"))
	if err != nil || s.Verdict != verdict.Pass || s.Took > 10*time.Minute || s.Took < 9*time.Minute || len(s.Untried()) > 0 || len(kept) > 0 {
		t.Errorf("%v: %s: %s, after %v, with %d runs left", err, s.Verdict, s.Reason, s.Took, len(kept))
	}
}

func TestAHuntOfOneRunCutsThePowerOfAllNodes(t *testing.T) {
	testenv.Long(t)
	neverSyncs := func(run schedule.Schedule) (c verdict.Check) {
		if slices.Contains(hunt.FaultsOf(run), string(fault.PowerCut)+findings.OfMajority) {
			c = verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
		}
		return c
	}
	for seed := range uint64(10) {
		if s, _, err := hunted(t, neverSyncs, withList, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Seed, h.Runs = 100*seed, 1 }); s.Verdict != verdict.Fail {
			t.Errorf("seed %d: %v: %s: %s", 100*seed, err, s.Verdict, s.Reason)
		}
	}
}

func TestAHuntOfOneRunOnlyIsolatesTheLeaderIfElectionsAreSlow(t *testing.T) {
	testenv.Long(t)
	splitBrain := func(run schedule.Schedule) (c verdict.Check) {
		if strings.Contains(run.String(), " partition leader for ") && len(hunt.FaultsOf(run)) == 1 {
			c = verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
		}
		return c
	}
	for seed := range uint64(10) {
		s, _, err := hunted(t, splitBrain, withList, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
			usual := h.SpaceAfter
			h.Seed, h.Runs, h.SpaceAfter = 100*seed, 1, func(calm verdict.Result) (*swarm.Space, string, error) {
				space, exclusive, err := usual(calm)
				space.Extension = 30 * time.Second
				return space, exclusive, err
			}
		})
		if s.Verdict != verdict.Fail {
			t.Errorf("seed %d: %v: %s: %s", 100*seed, err, s.Verdict, s.Reason)
		}
	}
}

func TestEqualViolationsBecomeOneConfirmedAndShrunkFinding(t *testing.T) {
	testenv.Long(t)
	s, _, err := hunted(t, failsUnder(fault.Pause, "linearizable"), func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Deadline = time.Now().Add(time.Hour) // so that shrinking has the time for all its runs
	})
	if err != nil || s.ExitCode() != verdict.ExitFail || len(s.Findings) != 1 {
		t.Fatalf("%v: %s: %s", err, s.Verdict, s.Reason)
	}
	if f := s.Findings[0]; f.Repeated == 0 || f.Runs < 2 || len(f.Faults) != 1 || strings.Count(f.Schedule, " for ") > 2 {
		t.Errorf("%s\n%s", f.Evidence(), f.Schedule)
	}
}

func TestTheSummaryNamesTheRunBeforeShrinkingAndKeepsIt(t *testing.T) {
	s, dir, _ := hunted(t, failsUnder(fault.Pause, "linearizable"))
	f, page := s.Findings[0], read(t, dir, summary.PageFile)
	if f.FirstDir == f.Dir || !strings.Contains(page, "raftlab replay "+f.FirstDir+" ") || read(t, f.FirstDir, hunt.ScheduleFile) == f.Schedule {
		t.Errorf("the first run is %q:\n%s", f.FirstDir, page)
	}
}

func TestShrinkingKeepsTheNumberOfClientsThatTheUserHasFixed(t *testing.T) {
	s, _, _ := hunted(t, failsUnder(fault.Pause, "linearizable"), func(_ *hunt.Hunt, s *swarm.Subject, _ context.CancelFunc) { s.Load.Clients = 7 })
	if shrunk := s.Findings[0].Shrunk; strings.Count(shrunk, " 7 clients") != 2 {
		t.Errorf("shrunk %s", shrunk)
	}
}

func TestTheSummarySaysWhenShrinkingHasRunOutOfTime(t *testing.T) {
	for limit, want := range map[time.Duration]bool{time.Minute: true, 10 * time.Hour: false} {
		_, dir, _ := hunted(t, failsUnder(fault.Pause, "linearizable"), func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
			h.Deadline, h.UntilFail, h.Parallel, subject.Only = time.Now().Add(limit), true, 1, []string{"pause"}
		})
		if page := read(t, dir, summary.PageFile); strings.Contains(page, "Shrinking ran out of time") != want {
			t.Errorf("in a hunt of %v:\n%s", limit, page)
		}
	}
}

func TestTwoBugsThatFailTheSameCheckAreVariantsOfOneFinding(t *testing.T) {
	testenv.Long(t)
	s, _, _ := hunted(t, func(run schedule.Schedule) verdict.Check {
		if has(run, fault.Pause) {
			return failsUnder(fault.Pause, "linearizable")(run)
		}
		return failsUnder(fault.Partition, "linearizable")(run)
	}, func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		h.Deadline = time.Now().Add(time.Hour)
		subject.Virtual = true // in real time, luck decides whether the few tries of shrinking suffice
		subject.Only = []string{"crash", "partition", "pause"}
	})

	hasOnly := func(kind, other string) bool {
		return slices.ContainsFunc(s.Findings[0].AllVariants(), func(v *summary.Finding) bool {
			return slices.Contains(v.Faults, kind) && !slices.Contains(v.Faults, other)
		})
	}
	if len(s.Findings) != 1 || !hasOnly("pause", "partition") || !hasOnly("partition", "pause") {
		t.Errorf("seed 1: want one finding with a variant for each bug:\n%s", s.Page())
	}
}

// streaming lets each run of a hunt report progress too early, and lets a run with a pause also lose an event.
func streaming(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
	h.Execute = func(ctx context.Context, file, out string, _ time.Duration) (verdict.Result, error) {
		sentences := map[linearizability.Pattern]string{"early-progress": "progress overtook an event"}
		r, err := system(func(run schedule.Schedule) verdict.Check {
			if has(run, fault.Pause) {
				sentences["missed-event"] = "an event is missing"
			}
			return verdict.Check{Name: "streams", Verdict: verdict.Fail, Reason: sentences["early-progress"]}
		}).execute(ctx, file, out, 0)
		r.Evidence.Sentences = sentences
		return r, err
	}
}

func TestABugThatNeedsNoFaultHidesNoOtherBugOfItsCheck(t *testing.T) {
	testenv.Long(t)
	s, _, _ := hunted(t, healthy, streaming)
	var found []string
	for _, f := range s.Findings {
		found = append(found, fmt.Sprint(f.Reason, f.Faults))
	}
	if slices.Sort(found); !slices.Equal(found, []string{"an event is missing[pause]", "progress overtook an event[]"}) {
		t.Errorf("%q\n%s", found, s.Page())
	}
}

func TestABugThatShowsOnceBesideOneThatNeedsNoFaultIsAFindingOfItsOwn(t *testing.T) {
	s, _, _ := hunted(t, healthy, func(h *hunt.Hunt, subject *swarm.Subject, cancel context.CancelFunc) {
		streaming(h, subject, cancel)
		execute, calm := h.Execute, true
		h.Runs, h.Parallel, subject.Only = 1, 1, []string{"pause"}
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			if calm { // the first run is too short for either bug
				calm = false
				return system(healthy).execute(ctx, file, out, within)
			}
			return execute(ctx, file, out, within)
		}
	})
	if len(s.Findings) != 2 || !strings.Contains(s.Page(), "an event is missing") {
		t.Error(s.Page())
	}
}

// once fails only the first run with faults.
func once(check string) system {
	var failed atomic.Bool
	return func(run schedule.Schedule) verdict.Check {
		if len(run.Events) > 0 && !failed.Swap(true) {
			return verdict.Check{Name: check, Verdict: verdict.Fail}
		}
		return verdict.Check{}
	}
}

func TestAWrongAnswerIsAFindingEvenIfItNeverRepeats(t *testing.T) {
	if s, _, _ := hunted(t, once("linearizable")); s.Verdict != verdict.Fail || s.Findings[0].Tries != summary.RepetitionsMax {
		t.Error(s.Page())
	}
}

func TestALongWaitOnABusyMachineThatNeverRepeatsIsListedButIsNoFinding(t *testing.T) {
	busy := func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Overloaded = func() bool { return true } }
	if s, _, _ := hunted(t, once("availability"), busy); s.Verdict != verdict.Pass || !strings.Contains(s.Page(), "Unconfirmed failure 1") {
		t.Error(s.Page())
	}
}

func TestALongWaitThatRepeatsIsAFindingUnlessAvailabilityIsNotPromised(t *testing.T) {
	testenv.Long(t)
	slowSystem := failsUnder(fault.Pause, "availability")
	promised, _, _ := hunted(t, slowSystem)
	not, _, _ := hunted(t, slowSystem, func(_ *hunt.Hunt, s *swarm.Subject, _ context.CancelFunc) {
		s.NotPromised = scope.Exceptions{swarm.Availability}
	})
	if promised.Verdict != verdict.Fail || not.Verdict != verdict.Pass || !strings.Contains(not.Page(), "(not-promised): availability") {
		t.Errorf("%s\n%s", promised.Page(), not.Page())
	}
}

func TestUnknownRunsAreCountedAndPreventAPassOnlyIfTheyAreTheMost(t *testing.T) {
	testenv.Long(t)
	for every, want := range map[uint64]verdict.Verdict{5: verdict.Pass, 1: verdict.Unknown} {
		s, _, _ := hunted(t, func(run schedule.Schedule) verdict.Check {
			if len(run.Events) > 0 && run.Seed%every == 0 {
				return verdict.Check{Name: "linearizable", Verdict: verdict.Unknown}
			}
			return verdict.Check{}
		})
		if s.Verdict != want || len(s.Undecided) != 1 || s.Undecided[0].Runs < 5 {
			t.Errorf("one of %d is UNKNOWN: %s", every, s.Page())
		}
	}
}

func TestAnInterruptGivesTheSummarySoFar(t *testing.T) {
	s, dir, err := hunted(t, healthy, func(_ *hunt.Hunt, _ *swarm.Subject, interrupt context.CancelFunc) {
		time.AfterFunc(time.Minute, interrupt)
	})
	if page := read(t, dir, summary.PageFile); err != nil || s.ExitCode() != verdict.ExitInterrupted || s.Took.Truncate(time.Second) != time.Minute || !strings.Contains(page, "interrupted") {
		t.Errorf("%v, after %v: %s", err, s.Took, page)
	}
}

func TestAHuntWhoseRunsCannotStartEndsEarlyWithTheError(t *testing.T) {
	s, _, _ := hunted(t, healthy, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		var runs atomic.Int64
		h.Execute = func(ctx context.Context, file, out string, _ time.Duration) (verdict.Result, error) {
			if runs.Add(1) > 1 {
				return verdict.Result{}, errors.New("Docker does not answer")
			}
			return system(healthy).execute(ctx, file, out, 0)
		}
	})
	if s.Verdict != verdict.Environment || !strings.Contains(s.Page(), "Docker does not answer") {
		t.Error(s.Page())
	}
}

func TestAHuntGoesOnWithFewClientsIfManyDoNotStartInTime(t *testing.T) {
	s, _, _ := hunted(t, healthy, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Execute = func(ctx context.Context, file, out string, _ time.Duration) (verdict.Result, error) {
			if run, _ := schedule.ParseSchedule(strings.NewReader(read(t, "", file))); run.Load.Clients > swarm.FewClients {
				return verdict.Result{Summary: record.Summary{Verdict: verdict.Environment, Obstacle: record.ClientProgram}}, nil
			}
			return system(healthy).execute(ctx, file, out, 0)
		}
	})
	if s.Verdict != verdict.Pass || !strings.Contains(s.Page(), "many clients") {
		t.Error(s.Page())
	}
}

func TestAHuntGoesOnWithSmallValuesIfLargeOnesUseUpTheWarmUp(t *testing.T) {
	s, _, _ := hunted(t, healthy, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Execute = func(ctx context.Context, file, out string, _ time.Duration) (verdict.Result, error) {
			r, err := system(healthy).execute(ctx, file, out, 0)
			if strings.Contains(read(t, "", file), "value-size") && len(r.Faults) > 0 {
				r.Faults[0].From, r.Faults[0].InForce = warmUpMax+time.Second, warmUpMax+time.Second
			}
			return r, err
		}
	})
	if !strings.Contains(s.Page(), "large values") {
		t.Error(s.Page())
	}
}

func TestAHuntSendsNoMoreSIGTERMToASystemThatIgnoresIt(t *testing.T) {
	testenv.Long(t)
	stops := 0
	s, _, _ := hunted(t, healthy, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Parallel, h.Deadline = 1, time.Now().Add(time.Hour)
		h.Execute = func(ctx context.Context, file, out string, _ time.Duration) (verdict.Result, error) {
			r, err := system(healthy).execute(ctx, file, out, 0)
			if strings.Contains(read(t, "", file), "TERM") && len(r.Faults) > 0 {
				stops, r.Faults[0].Evidence.IgnoresTerm = stops+1, true
				r.Services, r.Faults[0].Nodes = []string{"worker"}, []string{"n1"}
				if stops == 1 { // only a service
					r.Faults[0].Nodes = r.Services
				}
			}
			return r, err
		}
	})
	if stops != 2 || !strings.Contains(s.Page(), "clean stops") {
		t.Errorf("%d runs sent SIGTERM\n%s", stops, s.Page())
	}
}

func TestAHuntDoesNotBeginIfTheSystemDoesNotWorkWithoutFaults(t *testing.T) {
	_, _, err := hunted(t, func(schedule.Schedule) verdict.Check {
		return verdict.Check{Name: "coverage", Verdict: verdict.Unknown, Reason: "no successful put"}
	})
	if err == nil || !strings.Contains(err.Error(), "no successful put") {
		t.Error(err)
	}
}

func TestTheTextOfAFindingStaysTextInThePageAndInJUnit(t *testing.T) {
	_, dir, _ := hunted(t, failsUnder(fault.Pause, "linearizable"), func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.UntilFail = true })
	var suite struct {
		Failures []struct {
			Message string `xml:"message,attr"`
		} `xml:"testcase>failure"`
	}
	err := xml.Unmarshal([]byte(read(t, dir, "junit.xml")), &suite)
	if page := read(t, dir, summary.PageFile); err != nil || len(suite.Failures) == 0 || suite.Failures[0].Message != "it broke under <pause>" || strings.Contains(page, "<pause>") {
		t.Errorf("%v %v\n%s", err, suite, page)
	}
}

func TestTheSumOfPartsHasTheirFindingOnceAndNoPassIfAPartIsLost(t *testing.T) {
	testenv.Long(t)
	pack := func(s system) []byte {
		result, _, _ := hunted(t, s)
		packed, err := result.Pack(2900)
		if err != nil {
			t.Fatal(err)
		}
		return packed
	}
	bad, good, command := pack(failsUnder(fault.Pause, "linearizable")), pack(healthy), func(file string) string { return file }
	sum, err := summary.Join(summary.Summary{}, [][]byte{good, bad, bad}, t.TempDir(), command)
	if err != nil || len(sum.Findings) != 1 || read(t, "", sum.Findings[0].Repeat) != sum.Findings[0].Schedule {
		t.Errorf("%v: %s", err, sum.Page())
	}
	if sum, err = summary.Join(summary.Summary{Lost: 1}, [][]byte{good}, t.TempDir(), command); err != nil || sum.Verdict != verdict.Unknown {
		t.Errorf("%v: %s", err, sum.Page())
	}
}

func TestAnOverloadedMachineExcusesALongWaitButNoWrongAnswer(t *testing.T) {
	testenv.Long(t)
	overloaded := func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Overloaded = func() bool { return true } }
	waited, _, _ := hunted(t, failsUnder(fault.Pause, "availability"), overloaded)
	wrong, _, _ := hunted(t, failsUnder(fault.Pause, "linearizable"), overloaded)
	if waited.Verdict != verdict.Unknown || !strings.Contains(waited.Reason, "overloaded") || wrong.Verdict != verdict.Fail {
		t.Errorf("%s\n%s", waited.Page(), wrong.Page())
	}
}

func TestALongWaitThatNeverRepeatsHidesNoLaterOneThatDoes(t *testing.T) {
	stall := once("availability")
	s, _, _ := hunted(t, func(run schedule.Schedule) verdict.Check {
		if run.Seed > 3 {
			return failsUnder(fault.Partition, "availability")(run)
		}
		return stall(run)
	}, func(_ *hunt.Hunt, s *swarm.Subject, _ context.CancelFunc) { s.Only = []string{"partition"} })
	if s.Verdict != verdict.Fail {
		t.Error(s.Page())
	}
}

func TestSlowRunsWhoseHistoriesWereNotJudgedAreNoPass(t *testing.T) {
	s, _, _ := hunted(t, failsUnder(fault.Pause, "availability"), func(h *hunt.Hunt, s *swarm.Subject, _ context.CancelFunc) {
		s.Only, s.NotPromised = []string{"pause"}, scope.Exceptions{swarm.Availability}
		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, _ time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, 0)
			if r.Verdict == verdict.Fail {
				r.Checks = append(r.Checks, verdict.Check{Name: "linearizable", Verdict: verdict.Unknown})
			}
			return r, err
		}
	})
	if s.Verdict != verdict.Unknown {
		t.Error(s.Page())
	}
}

func TestASystemInWhichNoNodeTakesOverDoesNotPass(t *testing.T) {
	s, _, _ := hunted(t, healthy, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Runs, h.Execute = 6, func(ctx context.Context, file, out string, _ time.Duration) (verdict.Result, error) {
			r, err := system(healthy).execute(ctx, file, out, 0)
			if len(r.Faults) > 0 {
				r.Verdict, r.NoTakeover, r.Checks = verdict.Unknown, true, []verdict.Check{{Name: "coverage", Verdict: verdict.Unknown}}
			}
			return r, err
		}
	})
	if s.Verdict != verdict.Unknown {
		t.Error(s.Page())
	}
}

func TestAHuntSaysThatTheLeaderWasOnlyInferred(t *testing.T) {
	s, _, _ := hunted(t, healthy, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Runs = 6
		h.Execute = func(ctx context.Context, file, out string, _ time.Duration) (verdict.Result, error) {
			r, err := system(healthy).execute(ctx, file, out, 0)
			r.Observed.Inferred = true
			return r, err
		}
	})
	if !strings.Contains(s.Page(), "the leader was only inferred") {
		t.Error(s.Page())
	}
}

func TestABugOfOneFunctionHidesNoBugInOtherWorkloads(t *testing.T) {
	s, _, _ := hunted(t, func(run schedule.Schedule) (c verdict.Check) {
		if run.Workload == "versions" || run.Workload == "watch" {
			c = verdict.Check{Name: "equal state hash", Verdict: verdict.Fail}
		}
		return c
	}, func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		subject.Workloads = []string{"registers", "watch", "versions"}
	})
	hasOtherWorkload := func(v *summary.Finding) bool { return v.Workload != s.Findings[0].Workload }
	if len(s.Findings) != 1 || !slices.ContainsFunc(s.Findings[0].Variants, hasOtherWorkload) {
		t.Errorf("seed 1: want a variant for each of the two workloads:\n%s", s.Page())
	}
}
