package judge

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

func fromSecond(from, to int) control.Interval {
	return control.Interval{From: time.Duration(from) * time.Second, To: time.Duration(to) * time.Second}
}

func commandAboutN3(name harness.Task, outcome linearizability.Outcome, from, to int) operator.Command {
	request := operator.Request{Name: name, At: "n1", Other: "n3", Routine: true}
	return operator.Command{Request: request, Interval: fromSecond(from, to), Fault: 1, Outcome: outcome}
}

// withCommands returns a run with one write in each second.
func withCommands(commands ...operator.Command) *trial {
	j := &trial{}
	j.Bounds = record.Bounds{}.Or(3, harness.Pace{})
	j.Commands.Commands = commands
	for n := range 100 {
		during := fromSecond(n, n+1)
		write := linearizability.Operation{Kind: linearizability.Put, Call: during.From, Return: during.To}
		write.Outcome = linearizability.OK
		j.History.Operations = append(j.History.Operations, write)
	}
	return j
}

func alsoSent(name harness.Task, outcome linearizability.Outcome, from, to int) func(*trial) {
	return func(j *trial) {
		j.Commands.Commands = append(j.Commands.Commands, commandAboutN3(name, outcome, from, to))
	}
}

func TestARemovalIsLostOnlyIfNothingElseExplainsTheVote(t *testing.T) {
	sentEarlier := func(outcome linearizability.Outcome, to int) func(*trial) {
		return func(j *trial) {
			j.Commands.Commands = append([]operator.Command{commandAboutN3(harness.AddTask, outcome, 1, to)}, j.Commands.Commands...)
		}
	}
	missedAnAdd := func(j *trial) {
		sentEarlier(linearizability.OK, 2)(j)
		j.Commands.Commands[0].At = "n2"
		j.Observed.Elections = []monitoring.Election{{Term: 2, Node: "n2"}}
	}

	for name, c := range map[string]struct {
		change func(*trial)
		want   verdict.Verdict
	}{
		"it is lost":                   {func(*trial) {}, verdict.Fail},
		"an earlier add":               {sentEarlier(linearizability.OK, 2), verdict.Fail},
		"an earlier add was refused":   {sentEarlier(linearizability.Failed, 2), verdict.Fail},
		"an add after the view":        {alsoSent(harness.AddTask, linearizability.OK, 50, 51), verdict.Fail},
		"it holds":                     {func(j *trial) { j.Commands.Views[0].Votes = false }, verdict.Pass},
		"its outcome is unknown":       {func(j *trial) { j.Commands.Commands[0].Outcome = linearizability.Unknown }, verdict.Pass},
		"an earlier add has no answer": {sentEarlier(linearizability.Unknown, 2), verdict.Pass},
		"an add overlaps it":           {sentEarlier(linearizability.OK, 21), verdict.Pass},
		"a later add was refused":      {alsoSent(harness.AddTask, linearizability.Failed, 23, 24), verdict.Pass},
		"an add still runs":            {alsoSent(harness.AddTask, linearizability.Unknown, 29, 0), verdict.Pass},
		"its node had missed an add":   {missedAnAdd, verdict.Fail},
		"the view is brief":            {func(j *trial) { j.Commands.Views[0].Interval = fromSecond(30, 35) }, verdict.Pass},
		"nothing was committed":        {func(j *trial) { j.History.Operations = j.History.Operations[:30] }, verdict.Pass},
		"the leader was deposed":       {func(j *trial) { j.Observed.Elections = []monitoring.Election{{Term: 3}} }, verdict.Pass},
		"the node may have rejoined":   {func(j *trial) { j.Commands.Views[0].Started = 25 * time.Second }, verdict.Fail},
	} {
		j := withCommands(commandAboutN3(harness.RemoveTask, linearizability.OK, 20, 22))
		j.Commands.Views = []operator.View{{Interval: fromSecond(30, 41), Witness: "n2", Term: 2, Node: "n3", Votes: true}}
		c.change(j)

		j.check(checklist.Members, checklist.Commands)
		if j.worst() != c.want {
			t.Errorf("%s: got %+v, want %s", name, j.result.Checks, c.want)
		}
	}
}

func TestEachExcuseOfAContradictedCommandIsAWarning(t *testing.T) {
	demotion := commandAboutN3(harness.LearnerTask, linearizability.OK, 50, 52)
	j := withCommands(commandAboutN3(harness.RemoveTask, linearizability.OK, 20, 22), demotion)
	j.Commands.Views = []operator.View{
		{Interval: fromSecond(30, 41), Witness: "n2", Term: 2, Node: "n3", Votes: true, Started: 25 * time.Second},
		{Interval: fromSecond(60, 71), Witness: "n2", Term: 2, Node: "n3", Votes: true},
		{Interval: fromSecond(60, 71), Witness: "n1", Term: 2, Node: "n3", Votes: true},
	}

	j.Autopilot = true
	j.check(checklist.Members, checklist.Commands)
	got := j.result.Warnings
	if len(got) != 2 || !strings.Contains(got[0], "add a node") || !strings.Contains(got[1], "promote a learner") {
		t.Errorf("got %q", got)
	}
}

func TestACommandFailsOnlyIfItHasWorkedAndThenNeverAgain(t *testing.T) {
	worksAfterAudit := func(j *trial) {
		j.Commands.Commands[len(j.Commands.Commands)-1].Final = true
		alsoSent(harness.TransferTask, linearizability.OK, 70, 71)(j)
	}
	pause := fault.Record{Number: 2, Fault: fault.Fault{Kind: fault.Pause}, From: 20 * time.Second, To: 30 * time.Second}
	for name, c := range map[string]struct {
		change func(*trial)
		want   verdict.Verdict
	}{
		"it has stopped working":     {func(*trial) {}, verdict.Fail},
		"it never had an effect":     {func(j *trial) { j.Commands.Commands[0].Effect = operator.None }, verdict.Pass},
		"it works again":             {alsoSent(harness.TransferTask, linearizability.OK, 70, 71), verdict.Pass},
		"it works after the audit":   {worksAfterAudit, verdict.Fail},
		"the lab gave up early":      {func(j *trial) { j.Commands.Commands = j.Commands.Commands[:20] }, verdict.Pass},
		"another fault was in force": {func(j *trial) { j.Faults = []fault.Record{pause} }, verdict.Pass},
		"no write succeeded either":  {func(j *trial) { j.History.Operations = nil }, verdict.Pass},
	} {
		j := withCommands(commandAboutN3(harness.TransferTask, linearizability.OK, 1, 2))
		for at := 10; at < 50; at++ {
			alsoSent(harness.TransferTask, linearizability.Failed, at, at+1)(j)
		}
		c.change(j)

		j.check(checklist.Members, checklist.Commands)
		if j.worst() != c.want {
			t.Errorf("%s: got %+v, want %s", name, j.result.Checks, c.want)
		}
	}
}

func TestAChangeOfMembersThatWorksOnlyAfterTheBoundIsUnknown(t *testing.T) {
	pause := fault.Record{Number: 2, Fault: fault.Fault{Kind: fault.Pause}, From: 25 * time.Second, To: 40 * time.Second}
	for name, c := range map[string]struct {
		change func(*trial)
		want   verdict.Verdict
	}{
		"refused for 45 s":           {func(*trial) {}, verdict.Unknown},
		"the printed line is set":    {func(j *trial) { j.Bounds.Converge = 50 * time.Second }, verdict.Pass},
		"refused for 25 s":           {func(j *trial) { j.Commands.Commands = j.Commands.Commands[20:] }, verdict.Pass},
		"two efforts far apart":      {func(j *trial) { j.Commands.Commands = slices.Delete(j.Commands.Commands, 2, 40) }, verdict.Pass},
		"another fault was in force": {func(j *trial) { j.Faults = append(j.Faults, pause) }, verdict.Pass},
		"no write succeeded either":  {func(j *trial) { j.History.Operations = nil }, verdict.Pass},
		"a chain has sent it":        {func(j *trial) { j.Faults[0].Fault.Kind = fault.Chain }, verdict.Pass},
	} {
		j := withCommands()
		j.Faults = []fault.Record{{Number: 1, Fault: fault.Fault{Kind: fault.Add}, Evidence: fault.Evidence{Outcome: fault.Verified}}}
		for at := 10; at < 55; at++ {
			alsoSent(harness.AddTask, linearizability.Failed, at, at+1)(j)
		}
		alsoSent(harness.AddTask, linearizability.OK, 55, 56)(j)
		c.change(j)

		j.check(checklist.Members, checklist.Commands)
		asks := strings.HasSuffix(j.result.Checks[0].Reason, "x-raftlab: converge-within: 50s")
		if j.worst() != c.want || asks != (c.want == verdict.Unknown) {
			t.Errorf("%s: got %+v, want %s", name, j.result.Checks, c.want)
		}
	}
}

func TestALeaderThatAnAutopilotMayPreferGetsOnlyAWarning(t *testing.T) {
	for name, change := range map[string]func(*trial){
		"only its peer has handed over": func(j *trial) { j.Commands.Commands[0].At = "n2" },
		"it has passed a transfer on":   func(j *trial) { j.Observed.Elections = []monitoring.Election{{Term: 1, Node: "n2"}} },
		"it takes the lead back": func(j *trial) {
			for i := range j.Commands.Commands {
				j.Commands.Commands[i].Before = &harness.Status{Term: uint64(2 * i)}
			}
		},
	} {
		j := withCommands(commandAboutN3(harness.TransferTask, linearizability.OK, 1, 2))
		for at := 10; at < 50; at++ {
			alsoSent(harness.TransferTask, linearizability.Failed, at, at+1)(j)
		}
		change(j)

		j.Autopilot = true
		j.check(checklist.Members, checklist.Commands)
		if j.worst() != verdict.Pass || len(j.result.Warnings) != 1 {
			t.Errorf("%s: got %+v with the warnings %q, want PASS with one", name, j.result.Checks, j.result.Warnings)
		}
	}
}

func TestOnlyTransfersThatMostlyLackTheirEffectAreUnknown(t *testing.T) {
	worked := commandAboutN3(harness.TransferTask, linearizability.OK, 1, 2)
	idle := worked
	idle.Effect = operator.None

	for want, j := range map[verdict.Verdict]*trial{verdict.Pass: withCommands(idle, worked, idle, worked), verdict.Unknown: withCommands(idle, idle)} {
		j.check(checklist.Members, checklist.Commands)
		if j.worst() != want {
			t.Errorf("got %+v, want %s", j.result.Checks, want)
		}
	}
}

func TestALearnerThatVotesFailsWithTheLineForAnAutopilot(t *testing.T) {
	j := withCommands(commandAboutN3(harness.LearnerTask, linearizability.OK, 20, 22))
	j.Commands.Views = []operator.View{{Interval: fromSecond(30, 41), Witness: "n2", Term: 2, Node: "n3", Votes: true}}

	j.check(checklist.Members, checklist.Commands)
	if j.worst() != verdict.Fail || !strings.HasSuffix(j.result.Checks[0].Reason, check.AutopilotLine) {
		t.Errorf("got %+v", j.result.Checks)
	}
}

func TestSkippedSnapshotsAreUnknownAndRefusedOnesFail(t *testing.T) {
	snapshot := func(outcome linearizability.Outcome, effect operator.Effect, at int) operator.Command {
		c := commandAboutN3(operator.Snapshot, outcome, at, at+1)
		c.Before = &harness.Status{Role: "leader", Applied: 9, Snapshot: 5}
		c.Effect = effect
		return c
	}

	for outcome, want := range map[linearizability.Outcome]verdict.Verdict{linearizability.OK: verdict.Unknown, linearizability.Failed: verdict.Fail} {
		j := withCommands(snapshot(linearizability.OK, operator.Seen, 1))
		for at := 10; at < 50; at++ {
			j.Commands.Commands = append(j.Commands.Commands, snapshot(outcome, operator.None, at))
		}

		j.check(checklist.Members, checklist.Commands)
		if j.worst() != want {
			t.Errorf("%v: got %+v, want %s", outcome, j.result.Checks, want)
		}
	}
}

func TestAVoterThatLongContradictsItsLeaderFailsWhateverTheCommandsHaveAnswered(t *testing.T) {
	for until, want := range map[int]verdict.Verdict{35: verdict.Pass, 41: verdict.Fail} {
		j := withCommands(commandAboutN3(harness.RemoveTask, linearizability.Unknown, 20, 22))
		j.Commands.Views = []operator.View{{Interval: fromSecond(30, until), Witness: "n2", Term: 2, Node: "n3", Against: "n1"}}

		j.check(checklist.Members, checklist.Commands)
		if j.worst() != want {
			t.Errorf("until %d s: got %+v, want %s", until, j.result.Checks, want)
		}
	}
}

func TestAnEarlierAddWithoutAnAnswerMayStillMakeItsNodeALearner(t *testing.T) {
	for outcome, want := range map[linearizability.Outcome]verdict.Verdict{linearizability.Unknown: verdict.Pass, linearizability.Failed: verdict.Fail} {
		j := withCommands(commandAboutN3(harness.AddTask, outcome, 1, 4), commandAboutN3(harness.AddTask, linearizability.OK, 20, 22))
		j.Commands.Views = []operator.View{{Interval: fromSecond(30, 41), Witness: "n2", Term: 2, Node: "n3"}}

		j.check(checklist.Members, checklist.Commands)
		if j.worst() != want {
			t.Errorf("%v: got %+v, want %s", outcome, j.result.Checks, want)
		}
	}
}

func TestAChangeThatALaterLeaderHasCommittedIsNotLost(t *testing.T) {
	for confirmed, want := range map[time.Duration]verdict.Verdict{22 * time.Second: verdict.Fail, 25 * time.Second: verdict.Pass} {
		add := commandAboutN3(harness.AddTask, linearizability.OK, 20, 22)
		add.Effect = operator.Seen
		add.Confirmed = confirmed

		j := withCommands(add)
		j.Autopilot = true
		j.Nodes = five[:3]
		j.Observed.Elections = []monitoring.Election{{At: 23 * time.Second, Term: 2, Node: "n2"}}
		j.Commands.Views = []operator.View{{Interval: fromSecond(30, 41), Witness: "n2", Leads: true, Term: 2, Node: "n3"}}

		j.check(checklist.Members, checklist.Commands)
		if j.worst() != want {
			t.Errorf("last confirmed at %v: got %+v, want %s", confirmed, j.result.Checks, want)
		}
	}
}
