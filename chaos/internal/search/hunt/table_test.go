package hunt

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
)

// tableOf returns the table of a list after a run.
func tableOf(o *outcome, entries ...swarm.Entry) *Table {
	table := newTable(&swarm.List{Known: *o.Application}, Shard{})
	for _, e := range entries {
		table.list(e)
	}
	o.groups = groupsOf(o, &swarm.List{Known: *o.Application})
	table.add(o)
	return table
}

func TestTheTableHasSecondsOnlyForProvenFaultsWithARecovery(t *testing.T) {
	shop := application.Record{Containers: []application.Container{{Name: "db", Service: "db"}}}
	space, err := swarm.New(swarm.Subject{Application: &shop, Possible: func(fault.Fault) error { return nil }})
	if err != nil {
		t.Fatal(err)
	}

	entries := space.List.Entries // kill, stop, pause, and so on
	o := &outcome{run: space.List.Run(1, entries...).Schedule}
	for i, outcome := range []fault.Outcome{fault.Verified, fault.Indeterminate, fault.Verified} {
		e := o.run.Events[i]
		o.Faults = append(o.Faults, fault.Record{Number: i + 1, Fault: e.Fault, From: e.When.Time, To: e.When.Time + e.For,
			Evidence: fault.Evidence{Outcome: outcome}})
	}
	seen := shop
	seen.Recoveries = []application.Recovery{
		{Fault: 1, From: o.Faults[0].To, Took: 2500 * time.Millisecond},
		{Fault: 2, From: o.Faults[1].To, Took: time.Second},
		{Fault: 3, From: o.Faults[2].To, Troubles: []application.Trouble{{Service: "db", Symptom: application.Down, Since: time.Hour}}},
	}
	o.Application = &seen
	table := tableOf(o, entries...)

	finding := &Finding{Checks: []string{"db works again"}, Safety: true}
	for want, findings := range map[string][]*Finding{"| db | 2.5 | ? | FAIL | – |": {finding},
		"| db | 2.5 | ? | fail? | – |": nil} {
		if got := table.section(findings); !strings.Contains(got, want) || !strings.Contains(got, "No data was checked") {
			t.Errorf("the table lacks %q:\n%s", want, got)
		}
	}
	if got := table.extent([]*Finding{finding}); got != "2 of the 4 entries in the list judged" {
		t.Errorf("the extent is %q", got)
	}
}

func TestTheTableHasNoSecondsForAStepAfterWhichAnInvariantWasNotChecked(t *testing.T) {
	o := afterFaults(hit(fault.Crash, "db", time.Second), hit(fault.Pause, "cache", 20*time.Second))
	o.Application.Recoveries = []application.Recovery{{Fault: 1, From: 5 * time.Second}, {Fault: 2, From: 25 * time.Second}}
	o.Application.Invariants = []application.Invariant{{Rule: application.Rule{Eventually: true}, Runs: 1, HeldAt: 10 * time.Second}}
	if cells := tableOf(o).Cells; cells[0].text(nil) != "0.0" || cells[1].text(nil) != "–" {
		t.Errorf("the cells are %+v", cells)
	}
}

// afterFaults returns a run in which api has not recovered from faults that overlap.
func afterFaults(faults ...fault.Record) *outcome {
	o := &outcome{}
	o.Verdict, o.Checks = verdict.Fail, []verdict.Check{{Name: "api works again", Verdict: verdict.Fail, Class: verdict.Safety}}
	for i, f := range faults {
		f.Number, f.Evidence.Outcome, f.Fault.Target = i+1, fault.Verified, fault.Named(f.Nodes)
		o.Faults, o.run.Events = append(o.Faults, f), append(o.run.Events, schedule.Event{When: schedule.At(f.From), Fault: f.Fault})
	}
	o.Application = &application.Record{
		Containers: []application.Container{{Name: "db", Service: "db"}, {Name: "cache", Service: "cache"}},
		Recoveries: []application.Recovery{{Fault: len(faults), From: time.Minute,
			Troubles: []application.Trouble{{Service: "api", Symptom: application.Down}}}},
	}
	o.failure = failure.Of(o.Result)
	return o
}

func hit(kind fault.Kind, service string, at time.Duration) fault.Record {
	return fault.Record{Fault: fault.Fault{Kind: kind}, Nodes: []string{service}, From: at, To: time.Minute}
}

func TestTheTableBlamesNoFaultAloneIfAnotherWasInForce(t *testing.T) {
	for blamed, o := range map[int]*outcome{
		1: afterFaults(hit(fault.Crash, "db", time.Second)),
		0: afterFaults(hit(fault.Crash, "db", time.Second), hit(fault.Pause, "cache", 2*time.Second)),
	} {
		table := tableOf(o)
		if failed := slices.DeleteFunc(table.Cells, func(c Cell) bool { return len(c.Failed) == 0 }); len(failed) != blamed {
			t.Errorf("the table blames %+v, want %d faults", failed, blamed)
		}
	}
}

func TestOnlyAFaultAtAnotherServiceGivesASecondVariant(t *testing.T) {
	for _, c := range []struct {
		second   fault.Record
		variants int
	}{
		{hit(fault.Reset, "db", time.Second), 1},
		{hit(fault.Reset, "cache", time.Second), 2},
		{hit(fault.Crash, "cache", time.Second), 2},
	} {
		s := &state{Hunt: Hunt{Dir: t.TempDir(), Command: func(string) string { return "" }}, space: &swarm.Space{}}
		for _, o := range []*outcome{afterFaults(hit(fault.Crash, "db", time.Second)), afterFaults(c.second)} {
			s.file(o, o.failure, nil)
		}

		if len(s.summary.Findings) != 1 || len(s.variants()) != c.variants {
			t.Errorf("after a kill of db and %s at %s, want one finding with %d variants:\n%s",
				c.second.Fault.Kind, c.second.Nodes, c.variants, s.summary.page())
		}
	}
}

func TestTheTableMarksEachFaultThatMayHaveViolatedAnInvariant(t *testing.T) {
	o := afterFaults(hit(fault.Crash, "db", time.Second), hit(fault.Pause, "cache", 20*time.Second))
	o.Application.Recoveries = []application.Recovery{{Fault: 1, Took: time.Second}, {Fault: 2, Took: time.Second}}
	o.Application.Invariants = []application.Invariant{{Rule: application.Rule{Name: "ships", Eventually: true}, Output: "7", At: time.Hour}}
	if cells := tableOf(o).Cells; cells[0].text(nil) != "!" || cells[1].text(nil) != "!" {
		t.Errorf("want a mark and no time at both faults: %+v", cells)
	}
}

func TestOnlyABaselineThatShowsAnOpenSignClosesIt(t *testing.T) {
	ended := application.Trouble{Service: "job", Container: "job", Symptom: application.Down, Sign: &application.Sign{Age: time.Hour}}
	silent := ended
	silent.Symptom = application.Disconnected

	for name, c := range map[string]struct {
		sign  application.Trouble
		later application.Baseline
		open  int
	}{
		"long, with the end":            {ended, application.Baseline{Watched: time.Hour, Jobs: []string{"job"}}, 0},
		"long, without the end":         {ended, application.Baseline{Watched: time.Hour}, 1},
		"short, with the end":           {ended, application.Baseline{Watched: time.Minute, Jobs: []string{"job"}}, 0},
		"short, without the end":        {ended, application.Baseline{Watched: time.Minute}, 1},
		"long, without the connection":  {silent, application.Baseline{Watched: time.Hour}, 0},
		"short, without the connection": {silent, application.Baseline{Watched: time.Minute}, 1},
	} {
		var table Table
		var cut, later outcome
		recovery := application.Recovery{Troubles: []application.Trouble{c.sign}}
		cut.Application = &application.Record{Baseline: &application.Baseline{}, Recoveries: []application.Recovery{recovery}}
		later.Application = &application.Record{Baseline: &c.later}

		table.add(&cut)
		table.add(&later)

		if len(table.OpenSigns) != c.open {
			t.Errorf("%s: the open signs are %v, want %d", name, table.OpenSigns, c.open)
		}
	}
}

func TestThePageListsEachOpenSign(t *testing.T) {
	var table Table
	for _, name := range []string{"mailer", "worker"} {
		trouble := application.Trouble{Service: name, Container: name, Detail: "asks for no work"}
		table.OpenSigns = append(table.OpenSigns, OpenSign{Trouble: trouble, Dir: "runs/" + name})
	}

	page := table.section(nil)
	for _, sign := range table.OpenSigns {
		if !strings.Contains(page, sign.String()+" · "+sign.Dir) {
			t.Errorf("the page lacks the sign of %s:\n%s", sign.Service, page)
		}
	}
}
