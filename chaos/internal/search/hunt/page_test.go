package hunt

import (
	"context"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
	"raftlab/harness"
)

func TestThePageShowsCodeAsCodeAndOtherMarkupAsText(t *testing.T) {
	for why, want := range map[string]string{
		"add `is_leader` to my_client": "add `is_leader` to my\\_client",
		"a lone ` and <b>":             "a lone \\` and &lt;b&gt;",
		"`<img>`":                      "\\`&lt;img&gt;\\`",
	} {
		s := Summary{Gaps: []swarm.Gap{{What: "leader", Why: why}}}
		if page := s.page(); !strings.Contains(page, "- leader: "+want+"\n") {
			t.Errorf("want %s in\n%s", want, page)
		}
	}
}

func TestADelayThatLastedForAWholeRunIsReachedButIsNoProvenFault(t *testing.T) {
	s := Summary{Runs: map[string]int{}, Faults: map[string]Injections{"delay": {}}}
	delay := fault.Fault{Kind: fault.Delay, Target: fault.All}
	var o outcome
	o.Verdict, o.Faults = verdict.Pass, []fault.Record{{Number: 1, Fault: delay, Evidence: fault.Evidence{Outcome: fault.Verified}}}
	o.run.Events = []schedule.Event{{When: schedule.At(0), Fault: delay}}
	s.add(&o)
	s.addDrawn(&o)
	packed, err := s.Pack(2900)
	if err == nil {
		s, err = Join(Summary{}, [][]byte{packed}, t.TempDir(), nil)
	}
	if page := s.page(); err != nil || s.Verdict != verdict.Unknown || strings.Contains(page, "not reached") || !strings.Contains(page, "aimed fault: delay") {
		t.Errorf("%v\n%s", err, page)
	}
}

func TestAPassSaysHowFewTypesOfFaultsWereProven(t *testing.T) {
	for proven, want := range map[string]string{
		"crash":                 "weak evidence, with only 1 of 3 possible types of faults proven: no finding in 4 runs",
		"crash pause":           "no finding in 4 runs with 2 proven faults and 0 operations; 2 of 3 possible types of faults proven; not proven yet: partition",
		"crash partition pause": "no finding in 4 runs with 3 proven faults and 0 operations.",
	} {
		s := Summary{Runs: map[string]int{"PASS": 4}, Faults: map[string]Injections{"crash": {}, "partition": {Unproven: 1}, "pause": {}}}
		for kind := range strings.FieldsSeq(proven) {
			s.Faults[kind] = Injections{Proven: 1}
		}
		if s.conclude(); s.Verdict != verdict.Pass || !strings.HasPrefix(s.Reason+".", want) {
			t.Errorf("%s: %s, want PASS: %s", s.Verdict, s.Reason, want)
		}
	}
}

func TestAFindingIsNotSaidToHaveNoProvenFaults(t *testing.T) {
	s := Summary{Runs: map[string]int{"PASS": 1, "FAIL": 1}, Findings: []*Finding{{Safety: true}}}
	s.conclude()
	if s.Verdict != verdict.Fail || s.Reason != "1 finding in 2 runs" {
		t.Errorf("%s: %s", s.Verdict, s.Reason)
	}
}

func TestAHuntThatJudgesFewRunsSaysWhy(t *testing.T) {
	s, dir, _ := hunted(t, healthy, func(h *Hunt, subject *swarm.Subject, _ context.CancelFunc) {
		h.Deadline, subject.Virtual = time.Now().Add(4*time.Second), true
		h.Execute = func(ctx context.Context, file, out string, _ time.Duration) (verdict.Result, error) {
			r, err := system(healthy).execute(ctx, file, out, 0)
			r.Speed = &harness.Speed{Virtual: 11 * time.Second, CPU: 10 * time.Second, Busiest: "n1", MessagesPerSecond: 30}
			if r.Interrupted {
				r.Speed.Busiest, r.Speed.MessagesPerSecond = "n2", 9000
			}
			return r, err
		}
	})
	var said strings.Builder
	s.Print(&said, dir)
	lines := strings.Split(strings.TrimSpace(said.String()), "\n")
	last := lines[len(lines)-1]
	if !strings.HasPrefix(last, "UNKNOWN") || !strings.Contains(last, "1.1 virtual seconds per CPU second; the busiest node, n2, sent 9000") {
		t.Errorf("want the verdict, the speed and the busiest node in the last line:\n%s", said.String())
	}
}

func TestATitleNamesOnlyAFewSettings(t *testing.T) {
	with := []string{"the setting --a", "the setting --b", "the setting --c"}
	few, many := Finding{With: with[:2]}, Finding{With: with}
	if !strings.Contains(few.title(), "--b") || strings.Contains(many.title(), "--") {
		t.Errorf("the titles are %q and %q, want settings only in the first", few.title(), many.title())
	}
}

func TestAFindingDoesNotNameAFaultThatWasSkipped(t *testing.T) {
	var o outcome
	for i, kind := range []fault.Kind{fault.Pause, fault.Crash} {
		o.run.Events = append(o.run.Events, schedule.Event{When: schedule.At(time.Second), Fault: fault.Fault{Kind: kind}})
		o.Faults = append(o.Faults, fault.Record{Number: i + 1})
	}
	o.Faults[1].Evidence.Outcome = fault.Skipped
	if got := strings.Join(faultsOf(o.begun()), " "); got != "pause" {
		t.Errorf("the finding would be under %q, want pause", got)
	}
}

func TestThePageShowsTheFactsOfTheReportAsText(t *testing.T) {
	f := Finding{Facts: []string{"node roles: <b>n1 leader in term 2."}}
	if want := "- node roles: &lt;b&gt;n1 leader in term 2.\n"; !strings.Contains(f.moment(), want) {
		t.Errorf("got %q, want %q in it", f.moment(), want)
	}
}

func TestTheEndOfAHuntPrintsTheCommandThatTriesAFix(t *testing.T) {
	s, dir, _ := hunted(t, failsUnder(fault.Pause, "linearizable"))

	var said strings.Builder
	s.Print(&said, dir)

	if want := "raftlab replay " + s.Findings[0].Dir + " --system FIXED\n"; !strings.Contains(said.String(), want) {
		t.Errorf("seed 1: want %q in:\n%s", want, &said)
	}
}
