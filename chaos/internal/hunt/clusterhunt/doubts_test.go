package clusterhunt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/calls"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/testenv"
)

// changingRuns changes the result of each run that has ended.
func changingRuns(alter func(run schedule.Schedule, r *verdict.Result) error) change {
	return func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			text, unread := os.ReadFile(file)
			run, unparsed := schedule.ParseSchedule(strings.NewReader(string(text)))
			return r, errors.Join(err, unread, unparsed, alter(run, &r))
		}
	}
}

// inSecondRun changes only the first run with faults.
func inSecondRun(alter func(r *verdict.Result) error) change {
	return func(h *hunt.Hunt, subject *swarm.Subject, cancel context.CancelFunc) {
		runs := 0
		changingRuns(func(_ schedule.Schedule, r *verdict.Result) error {
			runs++
			if runs != 2 {
				return nil
			}
			return alter(r)
		})(h, subject, cancel)
	}
}

func ending(c verdict.Check) change {
	return inSecondRun(func(r *verdict.Result) error {
		r.Verdict, r.Reason, r.Checks = c.Verdict, c.Reason, []verdict.Check{c}
		return nil
	})
}

// neverReady lets the nodes of one run start, but never serve.
var neverReady = inSecondRun(func(r *verdict.Result) error {
	logs := filepath.Join(r.Dir, "run", "nodes", "n1")
	*r = verdict.Result{}
	return errors.Join(errors.New("n1 is not ready"), os.MkdirAll(logs, 0o755), os.WriteFile(filepath.Join(logs, "log"), nil, 0o644))
})

func fiveRuns(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Parallel, h.Runs = 1, 5 }

// demandingList has the few scenarios that only kill nodes.
func demandingList(h *hunt.Hunt, subject *swarm.Subject, cancel context.CancelFunc) {
	withList(h, subject, cancel)
	h.DemandsList = true
	subject.Only = []string{"crash", "command", "transfer"}
}

// answering counts a call in each run with such a fault.
func answering(kind fault.Kind, name string, count calls.Count) change {
	return changingRuns(func(run schedule.Schedule, r *verdict.Result) error {
		if has(run, kind) {
			r.Calls = r.Calls.Plus(calls.Counts{name: count})
		}
		return nil
	})
}

func withCompact(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
	subject.Commands = []string{"compact"}
}

func losingCAS(r *verdict.Result) error {
	r.Calls = calls.Counts{calls.Function("cas"): {Failed: 9, Owed: 9}}
	return nil
}

var refused = calls.Count{Failed: 1, Error: "refused"}

// pasting adds the lines that a hunt has printed to a file without findings.
func pasting(t *testing.T, s summary.Summary) change {
	var console strings.Builder
	s.Print(&console, "")
	lines := regexp.MustCompile(`(?m)^ +- \{.*\}$`).FindAllString(console.String(), -1)

	file := filepath.Join(t.TempDir(), known.FileName)
	err := os.WriteFile(file, []byte("findings:\n"+strings.Join(lines, "\n")), 0o644)
	findings, unread := known.Read(file)
	if err != nil || unread != nil || len(findings) == 0 {
		t.Fatalf("%v; no line can be pasted from:\n%s", errors.Join(err, unread), &console)
	}
	return knowing(findings...)
}

func TestADoubtKeepsAHuntFromPassingUntilItsLineIsPasted(t *testing.T) {
	testenv.Long(t)
	neverJudged := changingRuns(func(run schedule.Schedule, r *verdict.Result) error {
		if scenarioOf(run) == "full-restart" {
			r.Verdict, r.Checks = verdict.Unknown, []verdict.Check{{Name: "linearizable", Verdict: verdict.Unknown}}
		}
		return nil
	})
	broken := verdict.Check{Name: "no panic in any log", Verdict: verdict.Environment, Excused: true, Reason: "n1 panicked"}

	for want, changes := range map[string][]change{
		"did not reproduce in 3 reruns":       {fiveRuns, ending(verdict.Check{Name: "converged", Verdict: verdict.Fail})},
		"n3 gave no status":                   {fiveRuns, ending(verdict.Check{Name: "converged", Verdict: verdict.Unknown, Reason: "n3 gave no status"})},
		"n1 panicked":                         {fiveRuns, ending(broken)},
		"n1 is not ready":                     {fiveRuns, neverReady},
		"the function txn never succeeded":    {fiveRuns, answering(fault.Crash, calls.Function("txn"), calls.Count{Failed: 1, Owed: 1})},
		"the function cas never succeeded;":   {fiveRuns, answering(fault.Crash, calls.Function("cas"), calls.Count{OK: 1}), inSecondRun(losingCAS)},
		"the command compact never succeeded": {demandingList, withCompact, answering(fault.Command, calls.Command("compact"), refused)},
		"no run of the scenario full-restart": {withList, neverJudged, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.DemandsList = true }},
	} {
		t.Run(want, func(t *testing.T) {
			red, dir, err := hunted(t, healthy, changes...)
			if red.Verdict != verdict.Unknown || !strings.Contains(red.Reason, want) {
				t.Fatalf("%v: %s: %s", err, red.Verdict, red.Reason)
			}

			for how, accepting := range map[string]change{"the printed lines": pasting(t, red), "its known.yml": knownOf(t, dir)} {
				s, _, err := hunted(t, healthy, append(changes, accepting)...)
				if s.Verdict != verdict.Pass {
					t.Errorf("with %s: %v: %s: %s", how, err, s.Verdict, s.Reason)
				}
			}
		})
	}
}

func TestOneHuntPrintsTheLinesOfAllItsDoubts(t *testing.T) {
	changes := []change{
		demandingList, withCompact, neverReady,
		answering(fault.Command, calls.Command("compact"), refused), answering(fault.Command, calls.Command("defragment"), refused),
	}
	red, _, _ := hunted(t, healthy, changes...)
	green, _, _ := hunted(t, healthy, append(changes, pasting(t, red))...)
	if !strings.Contains(red.Reason, "2 more unconfirmed failures") || green.Verdict != verdict.Pass {
		t.Errorf("first %s: %s\nthen %s: %s", red.Verdict, red.Reason, green.Verdict, green.Reason)
	}
}

func TestADoubtAboutWhatTheProjectDeclaresPrintsTheFieldWithoutIt(t *testing.T) {
	owed := calls.Count{Failed: 1, Owed: 1}
	s, dir, _ := hunted(t, healthy, fiveRuns, func(h *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		h.Functions = []string{"get", "put", "txn", "status"}
		subject.NotPromised = scope.Exceptions{"clocks"}
	}, inSecondRun(func(r *verdict.Result) error {
		r.Calls = calls.Counts{calls.Function("txn"): owed, calls.Command("remove"): owed, calls.Command("transfer"): owed}
		return nil
	}))

	page := read(t, dir, summary.PageFile)
	for _, line := range []string{"functions: get,put,status", "not-promised: clocks,leave,add,remove,replace,transfer"} {
		if s.Verdict != verdict.Unknown || !strings.Contains(page, "\n"+line+"\n") {
			t.Errorf("no line %q in:\n%s", line, page)
		}
	}
}

func TestTheKillsOfAllRunsShareOneLineEvenIfTheseRunsCountAsJudged(t *testing.T) {
	patterns := []string{"first", "second"}
	s, dir, _ := hunted(t, healthy, fiveRuns, changingRuns(func(run schedule.Schedule, r *verdict.Result) error {
		if len(run.Events) > 0 && len(patterns) > 0 {
			r.Undeclared = []declare.Missing{{Why: "the lab had to kill n1", Field: "exits", Patterns: []string{"declared", patterns[0]}}}
			patterns = patterns[1:]
		}
		return nil
	}))

	page := read(t, dir, summary.PageFile)
	if s.Verdict != verdict.Unknown || !strings.Contains(page, "\nexits: 'declared|first|second'\n") {
		t.Error(page)
	}
}

func TestTheExitsOfAllFindingsShareOneLineUntilTheyAreKnown(t *testing.T) {
	exiting := changingRuns(func(run schedule.Schedule, r *verdict.Result) error {
		if len(run.Events) > 0 {
			r.Verdict, r.Checks = verdict.Fail, []verdict.Check{{Name: verdict.HealedCheck, Verdict: verdict.Fail, Class: verdict.Safety}}
			r.Undeclared = []declare.Missing{{Field: "exits", Patterns: []string{"declared"}, Failing: []string{fmt.Sprint("^code ", run.Seed%2)}}}
		}
		return nil
	})

	red, dir, _ := hunted(t, healthy, fiveRuns, exiting)
	page := read(t, dir, summary.PageFile)
	if red.Verdict != verdict.Fail || !regexp.MustCompile(`exits: 'declared(\|\^code \d){2}'`).MatchString(page) {
		t.Error(page)
	}

	green, _, _ := hunted(t, healthy, fiveRuns, exiting, knowing(known.Finding{Check: verdict.HealedCheck, Entries: []string{known.All}}))
	if len(green.Undeclared[0].Failing) > 0 || len(green.Findings) > 0 {
		t.Errorf("%s: %s; %+v", green.Verdict, green.Reason, green.Undeclared)
	}
}

func TestLargeValuesExcuseAFailedWarmUpOnlyIfNoNodeIsSilent(t *testing.T) {
	for status, want := range map[*harness.Status]verdict.Verdict{{}: verdict.Pass, nil: verdict.Unknown} {
		padding := func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) { subject.Load.ValueSize = 1000 }
		s, _, _ := hunted(t, healthy, fiveRuns, padding, neverReady, inSecondRun(func(r *verdict.Result) error {
			r.Digest = "of a history"
			r.Observed.Last = map[string]monitoring.Sample{"n1": {Status: status}}
			return nil
		}))
		if s.Verdict != want {
			t.Errorf("with the status %v: %s: %s", status, s.Verdict, s.Reason)
		}
	}
}

func TestNoExcuseOfTheLabCoversANodeThatHangsOrDiesAtItsStart(t *testing.T) {
	padding := func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) { subject.Load.ValueSize = 1000 }
	fewClients := func(_ *hunt.Hunt, subject *swarm.Subject, _ context.CancelFunc) { subject.Load.Clients = 2 }
	exits := []logs.Exit{{Node: "n1", Code: 139}}

	for name, c := range map[string]struct {
		load change
		run  verdict.Result
	}{
		"no large value was sent": {padding, verdict.Result{Summary: record.Summary{Backend: "docker"}}},
		"it dies of large values": {padding, verdict.Result{Summary: record.Summary{Backend: "docker", Digest: "of a history"}, Exits: exits}},
		"its client waits for it": {fewClients, verdict.Result{Summary: record.Summary{Obstacle: record.ClientProgram}}},
	} {
		s, _, _ := hunted(t, healthy, fiveRuns, c.load, neverReady, inSecondRun(func(r *verdict.Result) error {
			*r = c.run
			r.Verdict = verdict.Environment
			return nil
		}))
		if s.Verdict != verdict.Unknown {
			t.Errorf("%s: %s: %s", name, s.Verdict, s.Reason)
		}
	}
}

func TestAnAcceptedDoubtAcceptsNoOther(t *testing.T) {
	compact := answering(fault.Command, calls.Command("compact"), refused)
	red, _, _ := hunted(t, healthy, demandingList, withCompact, compact)
	s, _, _ := hunted(t, healthy, demandingList, withCompact, compact, pasting(t, red), answering(fault.Transfer, calls.Command("transfer"), refused))
	if s.Verdict != verdict.Unknown || !strings.HasPrefix(s.Reason, "the command transfer") {
		t.Errorf("%s: %s", s.Verdict, s.Reason)
	}
}

func TestARunThatTheLabHasKeptFromAVerdictIsNoDoubt(t *testing.T) {
	busy := func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Overloaded = func() bool { return true } }
	for cause, changes := range map[string][]change{
		"an overload":        {neverReady, busy},
		"a fault":            {ending(verdict.Check{Name: "availability", Verdict: verdict.Unknown, Excused: true})},
		"a checker's limit":  {ending(verdict.Check{Name: "linearizable", Verdict: verdict.Unknown})},
		"the backend's loss": {inSecondRun(func(r *verdict.Result) error { *r = verdict.Result{}; return errors.New("no Docker") })},
	} {
		s, _, _ := hunted(t, healthy, append(changes, fiveRuns)...)
		if s.Verdict != verdict.Pass || len(s.Undecided) != 1 {
			t.Errorf("after %s: %s: %s; %+v", cause, s.Verdict, s.Reason, s.Undecided)
		}
	}
}

func TestACommandThatFailsOnlyBesideOtherFaultsIsNoDoubt(t *testing.T) {
	s, _, _ := hunted(t, healthy, demandingList, withCompact,
		answering(fault.Crash, calls.Command("compact"), refused), answering(fault.Command, calls.Command("compact"), calls.Count{OK: 1}))
	if count := s.Calls[calls.Command("compact")]; s.Verdict != verdict.Pass || count.OK != 1 || count.Failed == 0 {
		t.Errorf("%s: %s; %+v", s.Verdict, s.Reason, count)
	}
}

func TestADemandedListThatIsNotFinishedIsUnknownAloneAndAmongItsShards(t *testing.T) {
	var dirs []string
	for number, runs := range []int{0, 2} {
		s, dir, _ := hunted(t, healthy, withList, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
			h.DemandsList, h.Runs, h.Shard = true, runs, summary.Shard{Number: number + 1, Count: 2}
		})
		dirs = append(dirs, dir)

		var console strings.Builder
		s.Again = "raftlab hunt"
		s.Print(&console, dir)
		isRed := s.Verdict == verdict.Unknown && strings.Contains(console.String(), "raftlab hunt --until list --for 24h")
		if isRed != (runs > 0) {
			t.Errorf("with --count %d:\n%s", runs, &console)
		}
	}

	merged, err := summary.Merge(dirs, t.TempDir())
	if err != nil || merged.Verdict != verdict.Unknown || !strings.Contains(merged.Reason, "--shard 2/2 --until list") {
		t.Errorf("%v: %s: %s", err, merged.Verdict, merged.Reason)
	}
}

func TestADemandedListIsNotFinishedBeforeEachCommandWasSent(t *testing.T) {
	whole, _, _ := hunted(t, healthy, demandingList, withCompact)
	s, _, _ := hunted(t, healthy, demandingList, withCompact, func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Runs = len(whole.Scenarios.Cells)
	})
	if whole.Verdict != verdict.Pass || s.Verdict != verdict.Unknown || !strings.Contains(s.Reason, "ended before the command compact") {
		t.Errorf("%s: %s\nwith only its scenarios: %s: %s", whole.Verdict, whole.Reason, s.Verdict, s.Reason)
	}
}

func TestADoubtSurvivesTheSummaryOfAPod(t *testing.T) {
	s, _, _ := hunted(t, healthy, fiveRuns, neverReady)
	for most := 4096; ; most -= 16 {
		packed, err := s.Pack(most)
		if err != nil {
			return
		}
		sum, err := summary.Join(summary.Summary{}, [][]byte{packed}, t.TempDir(), func(string) string { return "" })
		if err != nil || sum.Verdict != verdict.Unknown {
			t.Fatalf("in %d bytes: %v: %s: %s", most, err, sum.Verdict, sum.Reason)
		}
		most = len(packed)
	}
}

func TestARunWithAnUndeclaredReplyAndItsScenarioDoNotCountAsPassed(t *testing.T) {
	s, dir, _ := hunted(t, healthy, demandingList, changingRuns(func(_ schedule.Schedule, r *verdict.Result) error {
		r.Verdict = verdict.Unknown
		r.Checks = append(r.Checks, verdict.Check{Name: checklist.Replies, Verdict: verdict.Unknown})
		r.Undeclared = []declare.Missing{{Why: "status 200 maybe", Field: declare.UnknownReplies, Items: []string{"200"}}}
		return nil
	}))

	hasNoPass := s.Runs[string(verdict.Pass)] == 0 && strings.HasPrefix(s.Scenarios.Extent(), "0 of ")
	if !hasNoPass || s.Runs[summary.Asks] == 0 || len(s.Scenarios.Rest()) > 0 {
		t.Errorf("the runs are %v:\n%s", s.Runs, read(t, dir, summary.PageFile))
	}
}

func TestAHuntGoesOnAfterUndeclaredRepliesAndAsksAboutAllInOneLine(t *testing.T) {
	runs := 0
	s, dir, _ := hunted(t, healthy, fiveRuns, changingRuns(func(_ schedule.Schedule, r *verdict.Result) error {
		r.Verdict = verdict.Unknown
		r.Checks = append(r.Checks, verdict.Check{Name: checklist.Replies, Verdict: verdict.Unknown})
		r.Undeclared = []declare.Missing{{Why: "status 200 maybe", Field: declare.UnknownReplies, Items: []string{fmt.Sprint(200 + min(runs, 1))}}}
		runs++
		return nil
	}))

	page := read(t, dir, summary.PageFile)
	if s.Verdict != verdict.Unknown || runs < 5 || !strings.Contains(page, "\nunknown: [200, 201]\n") {
		t.Errorf("after %d runs:\n%s", runs, page)
	}
}
