package clusterhunt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

type change = func(*hunt.Hunt, *swarm.Subject, context.CancelFunc)

func titles(s summary.Summary) (all []string) {
	for _, f := range s.Findings {
		all = append(all, strings.Join(f.Symptoms, ", ")+" under "+strings.Join(f.Faults, ", "))
	}
	return slices.Sorted(slices.Values(all))
}

// alsoFailing adds the failed checks of a second system to each run.
func alsoFailing(second system) change {
	return func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			text, _ := os.ReadFile(file)
			run, _ := schedule.ParseSchedule(strings.NewReader(string(text)))
			if c := second(run); c.Name != "" && !r.Interrupted {
				r.Verdict, r.Checks = verdict.Fail, append(r.Checks, c)
			}
			return r, err
		}
	}
}

func panics(schedule.Schedule) verdict.Check {
	return verdict.Check{Name: "no panic in any log", Verdict: verdict.Fail}
}

func TestAPanicInEachRunHidesNeitherAWrongAnswerNorALongWait(t *testing.T) {
	testenv.Long(t)
	for _, check := range []string{"linearizable", "final reads"} {
		s, _, _ := hunted(t, failsUnder(fault.Pause, check), alsoFailing(panics))
		if got, want := titles(s), []string{check + " under pause", "no panic in any log under "}; !slices.Equal(got, want) {
			t.Errorf("the findings are %q, want %q", got, want)
		}
	}
}

func TestTheSearchStillTriesTheFaultsOfAFrequentFinding(t *testing.T) {
	testenv.Long(t)
	late := func(run schedule.Schedule) (c verdict.Check) {
		if run.Seed > 30 {
			c = failsUnder(fault.Pause, "linearizable")(run)
		}
		return c
	}
	s, _, _ := hunted(t, late, alsoFailing(failsUnder(fault.Pause, "server errors")), func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Deadline, h.Runs = time.Now().Add(time.Hour), 80
	})
	if len(s.Findings) != 2 {
		t.Errorf("want a second finding, of linearizable, but got %q", titles(s))
	}
}

// stallsFirst lets clients wait in the first run with a pause. Each repetition of this run gets `again`.
func stallsFirst(again verdict.Check) system {
	var mu sync.Mutex
	var first string
	return func(run schedule.Schedule) (c verdict.Check) {
		mu.Lock()
		defer mu.Unlock()
		if first == "" && has(run, fault.Pause) {
			first, c = run.String(), verdict.Check{Name: "availability", Verdict: verdict.Fail}
		} else if first == run.String() {
			c = again
		}
		return c
	}
}

func TestTheRepetitionsOfALongWaitDecideBetweenFailAndUnknown(t *testing.T) {
	testenv.Long(t)
	for again, want := range map[verdict.Check]verdict.Verdict{
		{}: verdict.Unknown,
		{Name: "linearizable", Verdict: verdict.Fail}:    verdict.Fail,
		{Name: "converged", Verdict: verdict.Fail}:       verdict.Fail,
		{Name: "run", Verdict: verdict.Environment}:      verdict.Unknown,
		{Name: "availability", Verdict: verdict.Unknown}: verdict.Unknown,
	} {
		if s, _, err := hunted(t, stallsFirst(again)); s.Verdict != want || !strings.Contains(lastLines(s), "1 run had an unconfirmed stall") {
			t.Errorf("repetitions with %+v: %v: %s: %s; want %s, and a word about the first run", again, err, s.Verdict, s.Reason, want)
		}
	}
}

func TestALongWaitOnABusyMachineIsAFindingIfItRecursWhenTheMachineIsCalm(t *testing.T) {
	s, _, _ := hunted(t, failsUnder(fault.Pause, "final reads"), func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		asked := 0
		h.Runs, h.Parallel, subject.Only = 1, 1, []string{"pause"}
		h.Overloaded = func() bool { asked++; return asked == 1 }
	})
	if s.Verdict != verdict.Fail || s.Findings[0].Excuse != summary.Overloaded {
		t.Errorf("want FAIL after an excused first run:\n%s", s.Page())
	}
}

func TestASystemThatNeverRecoversFromAFaultDoesNotPassWithoutThePromiseOfAvailability(t *testing.T) {
	s, _, _ := hunted(t, failsUnder(fault.Pause, "final reads"), func(_ *hunt.Hunt, s *swarm.Subject, _ context.CancelFunc) {
		s.NotPromised = scope.Exceptions{swarm.Availability}
	})
	if s.Verdict != verdict.Unknown || s.Faults["pause"].Proven > 0 || !strings.Contains(s.Reason, "did not recover") {
		t.Errorf("want UNKNOWN, and no proven pause:\n%s", s.Page())
	}
}

func TestTheLastLineCountsTheLongWaitsThatTheSystemIsAllowed(t *testing.T) {
	s, _, _ := hunted(t, once("availability"), func(_ *hunt.Hunt, s *swarm.Subject, _ context.CancelFunc) {
		s.NotPromised = scope.Exceptions{swarm.Availability}
	})
	if want := "1 run stalled (expected: availability is not guaranteed)"; !slices.Contains(s.Caveats(), want) {
		t.Errorf("the limits are %q, want %q among them", s.Caveats(), want)
	}
}

func TestAViolationInTheFirstRunIsAFindingEvenIfTheSearchCannotBegin(t *testing.T) {
	s, dir, err := hunted(t, panics, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.SpaceAfter = func(verdict.Result) (*swarm.Space, string, error) { return nil, "", context.Canceled }
	})
	if !errors.Is(err, context.Canceled) || s.ExitCode() != verdict.ExitFail || !strings.Contains(read(t, dir, summary.PageFile), "no panic") {
		t.Errorf("want the error and the finding; got %v and %s: %s", err, s.Verdict, s.Reason)
	}
}

func TestAFindingIsOnTheDiskBeforeTheHuntEnds(t *testing.T) {
	var page []byte
	hunted(t, panics, func(h *hunt.Hunt, _ *swarm.Subject, interrupt context.CancelFunc) {
		time.AfterFunc(1500*time.Millisecond, func() {
			page, _ = os.ReadFile(filepath.Join(h.Dir, summary.PageFile))
			interrupt()
		})
	})
	if !strings.Contains(string(page), "Finding 1: FAIL of no panic") {
		t.Errorf("a hunt that is killed after its first run leaves %q", page)
	}
}

func TestAPanicInEachRunHidesNoOtherPanic(t *testing.T) {
	s, _, _ := hunted(t, panics, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			r.Bugs = []verdict.Bug{{Kind: "panic harmless", Node: "n1", Line: "panic: harmless"}}
			if slices.ContainsFunc(r.Faults, func(f fault.Record) bool { return f.Fault.Kind == fault.Pause }) {
				r.Bugs = append(r.Bugs, verdict.Bug{Kind: "panic nil map", Node: "n2", Line: "panic: nil map"})
			}
			return r, err
		}
	})
	if !slices.Contains(titles(s), "no panic in any log: panic nil map under pause") || len(s.Findings) != 2 {
		t.Errorf("the findings are %q", titles(s))
	}
}

func TestAFaultAfterWhichEachRunExcusesAWrongAnswerPreventsAPass(t *testing.T) {
	s, _, _ := hunted(t, func(run schedule.Schedule) (c verdict.Check) {
		if has(run, fault.Pause) {
			c = verdict.Check{Name: "linearizable", Verdict: verdict.Unknown, Excused: true}
		}
		return c
	}, func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) { subject.Only = nil }) // so that most runs have no pause
	blamed, _, _ := strings.Cut(s.Reason, " had no verdict")
	namesPause := strings.HasPrefix(blamed, "most runs with ") && strings.Contains(blamed, "pause")
	if s.Verdict != verdict.Unknown || !namesPause || !strings.Contains(lastLines(s), "failed a check") {
		t.Errorf("%s: %s", s.Verdict, s.Reason)
	}
}

func TestARunThatExcusesItsFinalReadsIsTriedAgainAlone(t *testing.T) {
	unread := verdict.Check{Name: "final reads", Verdict: verdict.Unknown, Excused: true}
	for times, want := range map[int]string{1: "UNKNOWN a run failed with", 2: "UNKNOWN a run failed again in isolation"} {
		s, _, _ := hunted(t, func(run schedule.Schedule) (c verdict.Check) {
			if len(run.Events) > 0 && times > 0 {
				c, times = unread, times-1
			}
			return c
		}, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Parallel, h.Runs = 1, 4 })
		if got := string(s.Verdict) + " " + lastLines(s); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestARunThatExcusesAnyOtherCheckIsTriedAgainAloneToo(t *testing.T) {
	for again, want := range map[verdict.Check]verdict.Verdict{
		{}: verdict.Pass,
		{Name: "linearizable", Verdict: verdict.Fail}: verdict.Fail,
		{Name: "run", Verdict: verdict.Environment}:   verdict.Unknown,
	} {
		first := ""
		s, _, _ := hunted(t, func(run schedule.Schedule) (c verdict.Check) {
			if first == "" && len(run.Events) > 0 {
				first, c = run.String(), verdict.Check{Name: "linearizable", Verdict: verdict.Unknown, Excused: true}
			} else if first == run.String() {
				c = again
			}
			return c
		}, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Parallel, h.Runs = 1, 4 })
		if s.Verdict != want || !strings.Contains(lastLines(s), "1 run failed a check") {
			t.Errorf("a repetition with %+v: %s: %s; want %s, and a word about the first run", again, s.Verdict, s.Reason, want)
		}
	}
}

func TestReplicasThatDifferedOnceKeepAHuntFromPassing(t *testing.T) {
	first := once(verdict.CopiesCheck)
	s, _, _ := hunted(t, func(run schedule.Schedule) verdict.Check {
		c := first(run)
		c.Class = verdict.Recovery
		return c
	})
	if s.Verdict != verdict.Unknown || !strings.Contains(s.Reason, "the replicas differed") {
		t.Errorf("got %s (%s), want UNKNOWN because of the replicas", s.Verdict, s.Reason)
	}
}

func TestAWrongAnswerInTheRepetitionOfDifferentReplicasFailsTheHunt(t *testing.T) {
	copies := verdict.Check{Name: verdict.CopiesCheck, Verdict: verdict.Fail, Class: verdict.Recovery}
	answer := verdict.Check{Name: "linearizable", Verdict: verdict.Fail}
	seenByClients := func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			r.Moments = []verdict.Moment{{Check: answer.Name, At: time.Second}}
			r.Moments[0].Operations = []int64{1}
			return r, err
		}
	}

	s, _, _ := hunted(t, inTurn(copies, answer), oneWorker, seenByClients)
	if s.Verdict != verdict.Fail {
		t.Errorf("seed 1: got %s (%s), want FAIL", s.Verdict, s.Reason)
	}
}

// inTurn gives the runs with faults these checks, one each. The later runs pass.
func inTurn(checks ...verdict.Check) system {
	return func(run schedule.Schedule) (c verdict.Check) {
		if len(run.Events) > 0 && len(checks) > 0 {
			c, checks = checks[0], checks[1:]
		}
		return c
	}
}

func oneWorker(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Parallel = 1 }

func TestALesserWaitThatRecursAloneIsAFinding(t *testing.T) {
	wait := verdict.Check{Name: "availability", Verdict: verdict.Fail}
	s, _, _ := hunted(t, inTurn(verdict.Check{Name: "converged", Verdict: verdict.Fail}), alsoFailing(inTurn(wait, wait)), oneWorker)
	if s.Verdict != verdict.Fail {
		t.Errorf("got %s (%s), want FAIL", s.Verdict, s.Reason)
	}
}

func TestAnExcusedWrongAnswerInARepetitionIsKeptAndCounted(t *testing.T) {
	lost := verdict.Check{Name: "linearizable", Verdict: verdict.Unknown, Excused: true, Reason: "a write is lost"}
	s, _, _ := hunted(t, inTurn(verdict.Check{Name: "availability", Verdict: verdict.Fail}, lost), oneWorker)
	if !strings.Contains(lastLines(s), "1 run failed a check") || !strings.Contains(s.Page(), lost.Reason) {
		t.Fatalf("want the excused run in the last line and on the page:\n%s", s.Page())
	}
	read(t, s.Undecided[0].Dir, hunt.ScheduleFile)
}

func TestAFindingWithoutFaultsDoesNotCrowdOutItsWorkload(t *testing.T) {
	f := summary.Finding{Safety: true, Runs: 10, OfCluster: summary.OfCluster{Workload: "watch"}}
	if wouldRecurIn(&f, schedule.Schedule{Workload: "watch"}, []string{"registers", "watch"}) {
		t.Error("the other bugs of this workload would get fewer runs")
	}
}

// diverging lets each run with a pause show the next two of many kinds of wrong answers. If `differ` is true, its replicas differ too.
func diverging(differ bool) change {
	return func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		subject.Virtual, h.Parallel, h.Runs = true, 1, 12
		execute, shown := h.Execute, 0
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			if r.Verdict != verdict.Fail {
				return r, err
			}
			shown++
			r.Evidence.Sentences = map[linearizability.Pattern]string{}
			for _, kind := range []string{"phantom-failure", fmt.Sprint("kind-", shown%3)} {
				seen := linearizability.Explanation{Operations: []int64{1}}
				r.Evidence.Sentences[linearizability.Pattern(kind)] = kind
				r.Moments = append(r.Moments, verdict.Moment{Check: "versions", Kind: kind, At: time.Hour, Explanation: seen})
			}
			if differ {
				r.Checks = append(r.Checks, verdict.Check{Name: "converged", Verdict: verdict.Fail})
			}
			return r, err
		}
	}
}

func TestABugThatLetsReplicasDifferIsOneFindingWithARunOfEachKind(t *testing.T) {
	s, _, _ := hunted(t, failsUnder(fault.Pause, "versions"), diverging(true), func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		subject.Only = []string{"pause"} // a further variant would keep some of the runs
	})
	unnamed := func(kind string) bool {
		shows := func(run summary.OtherRun) bool { return strings.Contains(run.Reason, kind) }
		return !shows(summary.OtherRun{Reason: s.Findings[0].Reason}) && !slices.ContainsFunc(s.Findings[0].Below, shows)
	}
	if len(s.Findings) != 1 || slices.ContainsFunc([]string{"kind-0", "kind-1", "kind-2"}, unnamed) {
		t.Errorf("seed 1: want one finding with three further kinds:\n%s", s.Page())
	}
}

func TestOtherKindsAreOtherFindingsWhileTheReplicasAreEqual(t *testing.T) {
	s, _, _ := hunted(t, failsUnder(fault.Pause, "versions"), diverging(false))
	if len(s.Findings) < 3 {
		t.Errorf("seed 1: want a finding for each of three kinds, got %q", titles(s))
	}
}
