package swarm

import (
	"slices"
	"testing"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/steps"
)

func stepOf(sender, receiver, message string, durable bool) steps.Listed {
	return steps.Listed{Step: steps.Step{Kind: steps.Kind{Sender: sender, Receiver: receiver, Message: message}, Nth: 1}, Durable: durable}
}

func listWithSteps(t *testing.T, subject Subject) *List {
	t.Helper()
	known := *shop
	known.Baseline = &application.Baseline{Steps: steps.Catalog{Requests: []steps.Request{{Steps: []steps.Listed{
		stepOf(steps.Load, "api", "POST /pay", true), stepOf("api", "db", "SELECT", false), stepOf("api", "db", "COMMIT", true),
		stepOf("leader", "db", "COMMIT", true),
	}}}}}
	subject.Application = &known
	subject.Possible = func(fault.Fault) error { return nil }

	space, err := New(subject)
	if err != nil {
		t.Fatal(err)
	}
	return space.List
}

func TestTheStepsThatMakeDataDurableFollowTheFirstPass(t *testing.T) {
	entries := listWithSteps(t, Subject{}).Entries
	got := entryNames(entries[len(firstPassOf(entries)):])

	want := []string{"api → db: COMMIT: reset", "leader → db: COMMIT: reset", "api → db: COMMIT: close"}
	if !slices.Equal(got[:len(want)], want) || !slices.Contains(got, "api → db: SELECT: reset 10 times") {
		t.Errorf("after the first pass come %q", got)
	}
}

func TestNoTrialRestartsAServiceBeforeTheTrialsAtAnotherOneAreJudged(t *testing.T) {
	list := listWithSteps(t, Subject{Only: []string{"step"}})
	run := list.Run(1, list.Entries...).Schedule
	if err := run.Validate(); err != nil {
		t.Fatal(err)
	}

	shared := 0
	for i, e := range run.Events[1:] {
		before := run.Events[i]
		if e.When.Time-before.When.Time-before.For >= application.Together {
			continue
		}
		shared++
		a, _ := application.StrikeOf(before.Fault)
		b, _ := application.StrikeOf(e.Fault)
		if a.Victim() != b.Victim() {
			t.Errorf("%s follows %s at once", e, before)
		}
	}
	if shared == 0 {
		t.Errorf("no trials share a wait in\n%s", run)
	}
}

func TestAFaultThatIsNotPromisedIsNotTriedAtAStepEither(t *testing.T) {
	var faults []steps.Fault
	for _, e := range listWithSteps(t, Subject{NotPromised: Exceptions{"restarts", "reset"}}).Entries {
		if strike, atStep := e.strike(); atStep {
			faults = fault.Union(faults, []steps.Fault{strike.Fault})
		}
	}
	if want := []steps.Fault{steps.Late, steps.PauseSender, steps.Never}; !slices.Equal(faults, want) {
		t.Errorf("the list has %q, want %q", faults, want)
	}
}
