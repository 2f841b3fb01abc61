package verdict

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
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
func withCommands(commands ...operator.Command) *judge {
	j := &judge{}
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

func alsoSent(name harness.Task, outcome linearizability.Outcome, from, to int) func(*judge) {
	return func(j *judge) {
		j.Commands.Commands = append(j.Commands.Commands, commandAboutN3(name, outcome, from, to))
	}
}

func TestARemovalIsLostOnlyIfNothingElseExplainsTheVote(t *testing.T) {
	sentEarlier := func(outcome linearizability.Outcome, to int) func(*judge) {
		return func(j *judge) {
			j.Commands.Commands = append([]operator.Command{commandAboutN3(harness.AddTask, outcome, 1, to)}, j.Commands.Commands...)
		}
	}
	missedAnAdd := func(j *judge) {
		sentEarlier(linearizability.OK, 2)(j)
		j.Commands.Commands[0].At = "n2"
		j.Observed.Elections = []monitoring.Election{{Term: 2, Node: "n2"}}
	}

	for name, c := range map[string]struct {
		change func(*judge)
		want   Verdict
	}{
		"it is lost":                   {func(*judge) {}, Fail},
		"an earlier add":               {sentEarlier(linearizability.OK, 2), Fail},
		"an earlier add was refused":   {sentEarlier(linearizability.Failed, 2), Fail},
		"an add after the view":        {alsoSent(harness.AddTask, linearizability.OK, 50, 51), Fail},
		"it holds":                     {func(j *judge) { j.Commands.Views[0].Votes = false }, Pass},
		"its outcome is unknown":       {func(j *judge) { j.Commands.Commands[0].Outcome = linearizability.Unknown }, Pass},
		"an earlier add has no answer": {sentEarlier(linearizability.Unknown, 2), Pass},
		"an add overlaps it":           {sentEarlier(linearizability.OK, 21), Pass},
		"a later add was refused":      {alsoSent(harness.AddTask, linearizability.Failed, 23, 24), Pass},
		"an add still runs":            {alsoSent(harness.AddTask, linearizability.Unknown, 29, 0), Pass},
		"its node had missed an add":   {missedAnAdd, Fail},
		"the view is brief":            {func(j *judge) { j.Commands.Views[0].Interval = fromSecond(30, 35) }, Pass},
		"nothing was committed":        {func(j *judge) { j.History.Operations = j.History.Operations[:30] }, Pass},
		"the leader was deposed":       {func(j *judge) { j.Observed.Elections = []monitoring.Election{{Term: 3}} }, Pass},
		"the node may have rejoined":   {func(j *judge) { j.Commands.Views[0].Started = 25 * time.Second }, Fail},
	} {
		j := withCommands(commandAboutN3(harness.RemoveTask, linearizability.OK, 20, 22))
		j.Commands.Views = []operator.View{{Interval: fromSecond(30, 41), Witness: "n2", Term: 2, Node: "n3", Votes: true}}
		c.change(j)

		j.addCommands()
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
	j.addCommands()
	got := j.result.Warnings
	if len(got) != 2 || !strings.Contains(got[0], "add a node") || !strings.Contains(got[1], "promote a learner") {
		t.Errorf("got %q", got)
	}
}

func TestACommandFailsOnlyIfItHasWorkedAndThenNeverAgain(t *testing.T) {
	worksAfterAudit := func(j *judge) {
		j.Commands.Commands[len(j.Commands.Commands)-1].Final = true
		alsoSent(harness.TransferTask, linearizability.OK, 70, 71)(j)
	}
	pause := fault.Record{Number: 2, Fault: fault.Fault{Kind: fault.Pause}, From: 20 * time.Second, To: 30 * time.Second}
	for name, c := range map[string]struct {
		change func(*judge)
		want   Verdict
	}{
		"it has stopped working":     {func(*judge) {}, Fail},
		"it never had an effect":     {func(j *judge) { j.Commands.Commands[0].Effect = operator.None }, Pass},
		"it works again":             {alsoSent(harness.TransferTask, linearizability.OK, 70, 71), Pass},
		"it works after the audit":   {worksAfterAudit, Fail},
		"the lab gave up early":      {func(j *judge) { j.Commands.Commands = j.Commands.Commands[:20] }, Pass},
		"another fault was in force": {func(j *judge) { j.Faults = []fault.Record{pause} }, Pass},
		"no write succeeded either":  {func(j *judge) { j.History.Operations = nil }, Pass},
	} {
		j := withCommands(commandAboutN3(harness.TransferTask, linearizability.OK, 1, 2))
		for at := 10; at < 50; at++ {
			alsoSent(harness.TransferTask, linearizability.Failed, at, at+1)(j)
		}
		c.change(j)

		j.addCommands()
		if j.worst() != c.want {
			t.Errorf("%s: got %+v, want %s", name, j.result.Checks, c.want)
		}
	}
}

func TestAChangeOfMembersThatWorksOnlyAfterTheBoundIsUnknown(t *testing.T) {
	pause := fault.Record{Number: 2, Fault: fault.Fault{Kind: fault.Pause}, From: 25 * time.Second, To: 40 * time.Second}
	for name, c := range map[string]struct {
		change func(*judge)
		want   Verdict
	}{
		"refused for 45 s":           {func(*judge) {}, Unknown},
		"the printed line is set":    {func(j *judge) { j.Bounds.Converge = 50 * time.Second }, Pass},
		"refused for 25 s":           {func(j *judge) { j.Commands.Commands = j.Commands.Commands[20:] }, Pass},
		"two efforts far apart":      {func(j *judge) { j.Commands.Commands = slices.Delete(j.Commands.Commands, 2, 40) }, Pass},
		"another fault was in force": {func(j *judge) { j.Faults = append(j.Faults, pause) }, Pass},
		"no write succeeded either":  {func(j *judge) { j.History.Operations = nil }, Pass},
		"a chain has sent it":        {func(j *judge) { j.Faults[0].Fault.Kind = fault.Chain }, Pass},
	} {
		j := withCommands()
		j.Faults = []fault.Record{{Number: 1, Fault: fault.Fault{Kind: fault.Add}, Evidence: fault.Evidence{Outcome: fault.Verified}}}
		for at := 10; at < 55; at++ {
			alsoSent(harness.AddTask, linearizability.Failed, at, at+1)(j)
		}
		alsoSent(harness.AddTask, linearizability.OK, 55, 56)(j)
		c.change(j)

		j.addCommands()
		asks := strings.HasSuffix(j.result.Checks[0].Reason, "x-raftlab: converge-within: 50s")
		if j.worst() != c.want || asks != (c.want == Unknown) {
			t.Errorf("%s: got %+v, want %s", name, j.result.Checks, c.want)
		}
	}
}

func TestALeaderThatAnAutopilotMayPreferGetsOnlyAWarning(t *testing.T) {
	for name, change := range map[string]func(*judge){
		"only its peer has handed over": func(j *judge) { j.Commands.Commands[0].At = "n2" },
		"it has passed a transfer on":   func(j *judge) { j.Observed.Elections = []monitoring.Election{{Term: 1, Node: "n2"}} },
		"it takes the lead back": func(j *judge) {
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
		j.addCommands()
		if j.worst() != Pass || len(j.result.Warnings) != 1 {
			t.Errorf("%s: got %+v with the warnings %q, want PASS with one", name, j.result.Checks, j.result.Warnings)
		}
	}
}

func TestOnlyTransfersThatMostlyLackTheirEffectAreUnknown(t *testing.T) {
	worked := commandAboutN3(harness.TransferTask, linearizability.OK, 1, 2)
	idle := worked
	idle.Effect = operator.None

	for want, j := range map[Verdict]*judge{Pass: withCommands(idle, worked, idle, worked), Unknown: withCommands(idle, idle)} {
		j.addCommands()
		if j.worst() != want {
			t.Errorf("got %+v, want %s", j.result.Checks, want)
		}
	}
}

func TestALearnerThatVotesFailsWithTheLineForAnAutopilot(t *testing.T) {
	j := withCommands(commandAboutN3(harness.LearnerTask, linearizability.OK, 20, 22))
	j.Commands.Views = []operator.View{{Interval: fromSecond(30, 41), Witness: "n2", Term: 2, Node: "n3", Votes: true}}

	j.addCommands()
	if j.worst() != Fail || !strings.HasSuffix(j.result.Checks[0].Reason, autopilotLine) {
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

	for outcome, want := range map[linearizability.Outcome]Verdict{linearizability.OK: Unknown, linearizability.Failed: Fail} {
		j := withCommands(snapshot(linearizability.OK, operator.Seen, 1))
		for at := 10; at < 50; at++ {
			j.Commands.Commands = append(j.Commands.Commands, snapshot(outcome, operator.None, at))
		}

		j.addCommands()
		if j.worst() != want {
			t.Errorf("%v: got %+v, want %s", outcome, j.result.Checks, want)
		}
	}
}

func TestAVoterThatLongContradictsItsLeaderFailsWhateverTheCommandsHaveAnswered(t *testing.T) {
	for until, want := range map[int]Verdict{35: Pass, 41: Fail} {
		j := withCommands(commandAboutN3(harness.RemoveTask, linearizability.Unknown, 20, 22))
		j.Commands.Views = []operator.View{{Interval: fromSecond(30, until), Witness: "n2", Term: 2, Node: "n3", Against: "n1"}}

		j.addCommands()
		if j.worst() != want {
			t.Errorf("until %d s: got %+v, want %s", until, j.result.Checks, want)
		}
	}
}

func TestAnEarlierAddWithoutAnAnswerMayStillMakeItsNodeALearner(t *testing.T) {
	for outcome, want := range map[linearizability.Outcome]Verdict{linearizability.Unknown: Pass, linearizability.Failed: Fail} {
		j := withCommands(commandAboutN3(harness.AddTask, outcome, 1, 4), commandAboutN3(harness.AddTask, linearizability.OK, 20, 22))
		j.Commands.Views = []operator.View{{Interval: fromSecond(30, 41), Witness: "n2", Term: 2, Node: "n3"}}

		j.addCommands()
		if j.worst() != want {
			t.Errorf("%v: got %+v, want %s", outcome, j.result.Checks, want)
		}
	}
}

func TestAChangeThatALaterLeaderHasCommittedIsNotLost(t *testing.T) {
	for confirmed, want := range map[time.Duration]Verdict{22 * time.Second: Fail, 25 * time.Second: Pass} {
		add := commandAboutN3(harness.AddTask, linearizability.OK, 20, 22)
		add.Effect = operator.Seen
		add.Confirmed = confirmed

		j := withCommands(add)
		j.Autopilot = true
		j.Nodes = five[:3]
		j.Observed.Elections = []monitoring.Election{{At: 23 * time.Second, Term: 2, Node: "n2"}}
		j.Commands.Views = []operator.View{{Interval: fromSecond(30, 41), Witness: "n2", Leads: true, Term: 2, Node: "n3"}}

		j.addCommands()
		if j.worst() != want {
			t.Errorf("last confirmed at %v: got %+v, want %s", confirmed, j.result.Checks, want)
		}
	}
}
