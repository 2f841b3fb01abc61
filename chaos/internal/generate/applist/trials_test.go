package applist

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/record/promise"
	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
	"raftlab/internal/testenv"
)

func stepOf(sender, receiver, message string, durable bool) steps.Listed {
	return steps.Listed{Step: steps.Step{Kind: steps.Kind{Sender: sender, Receiver: receiver, Message: message}, Nth: 1}, Durable: durable}
}

func listWithSteps(t *testing.T, subject Subject, further ...steps.Listed) *List {
	t.Helper()
	known := *shop
	known.Baseline = &application.Baseline{Steps: steps.Catalog{Requests: []steps.Request{{Steps: []steps.Listed{
		stepOf(steps.Load, "api", "POST /pay", true), stepOf("api", "db", "SELECT", false), stepOf("api", "db", "COMMIT", true),
		stepOf("leader", "db", "COMMIT", true),
	}}}}}
	request := &known.Baseline.Steps.Requests[0]
	request.Steps[2].Errors = "57014"
	request.Steps = append(request.Steps, further...)
	for i, step := range request.Steps {
		request.Steps[i].Meaning = protocol.MeaningOfName(step.Message, step.Reply)
	}
	subject.Application = &known
	subject.Possible = func(fault.Fault) error { return nil }

	list, err := New(subject)
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func TestAFaultThatIsNotPromisedIsNotTriedAtAStepEither(t *testing.T) {
	var faults []steps.Fault
	for _, e := range listWithSteps(t, Subject{NotPromised: scope.Exceptions{"restarts", "reset"}}).Entries {
		if strike, atStep := strikeOf(e); atStep {
			faults = sets.Union(faults, []steps.Fault{strike.Fault})
		}
	}
	if want := []steps.Fault{steps.Late, steps.Refuse, steps.PauseSender, steps.Twice, steps.Mute, steps.Never}; !slices.Equal(faults, want) {
		t.Errorf("the list has %q, want %q", faults, want)
	}
}

func TestLostWritesComeBeforeTheFirstPass(t *testing.T) {
	got := ledger.Names(listWithSteps(t, Subject{}).Entries)
	want := []string{"step-reset at api → db: COMMIT", "step-reset at leader → db: COMMIT", "step-close at api → db: COMMIT"}
	if !slices.Equal(got[:len(want)], want) {
		t.Errorf("the list is %q", got)
	}
}

func TestNoTrialRestartsAServiceBeforeTheTrialsAtAnotherOneAreJudged(t *testing.T) {
	var l ledger.Ledger
	l.AddEntries(listWithSteps(t, Subject{Only: []string{"step"}}).Entries...)

	shared := 0
	for queue := l.Queue(ledger.ThroughAll); len(queue) > 0; queue = l.Queue(ledger.ThroughAll) {
		round := l.StartRun(ledger.InRunGroup(queue, queue[0].RunGroup)).Batches[0]
		first, _ := strikeOf(round[0])
		for _, e := range round[1:] {
			shared++
			strike, _ := strikeOf(e)
			if strings.Contains(e.Fault, "kill") && strike.Victim() != first.Victim() {
				t.Errorf("%s follows %s at once", e.Name(), round[0].Name())
			}
		}
	}
	if shared == 0 {
		t.Error("no trials share a wait")
	}
}

func TestTheListGrowsOnlyWithWritesToADatabase(t *testing.T) {
	for _, c := range []struct {
		server, verb   string
		durable, grows bool
	}{{"db", "SELECT FROM", false, false}, {"cache", "SETEX", true, false}, {"db", "UPDATE", true, true}, {"cache", "LPUSH", true, true}} {
		size := func(calls int) int {
			var further []steps.Listed
			for n := range calls {
				call := stepOf("api", c.server, fmt.Sprint(c.verb, " t", n), c.durable)
				reply := stepOf(c.server, "api", "reply to "+call.Message, c.durable)
				reply.Reply = true
				further = append(further, call, reply)
			}
			return len(sets.Filter(listWithSteps(t, Subject{}, further...).Entries, func(e ledger.Entry) bool { return e.Phase != ledger.RedundantPhase }))
		}

		if one, many := size(1), size(40); many > one != c.grows {
			t.Errorf("one %s makes %d entries, and 40 make %d", c.verb, one, many)
		}
	}
}

func TestEachFaultHasOneNameInTheListAndInTheSettings(t *testing.T) {
	testenv.Long(t)
	read := query("SELECT FROM items", "57014")
	all := listWithSteps(t, Subject{}, read...).Faults()
	if len(all) != len(Faults) {
		t.Errorf("the list has the faults %q, and Faults %d", all, len(Faults))
	}

	for _, f := range Faults {
		err := promise.Check(f.Name, OwnNames()...)
		with := listWithSteps(t, Subject{Only: []string{f.Name}}, read...).Faults()
		without := listWithSteps(t, Subject{NotPromised: scope.Exceptions{f.Name}}, read...).Faults()
		if err != nil || with[0] != f.Name || slices.Contains(without, f.Name) {
			t.Errorf("%s selects %q, and leaves %q, with the error %v", f.Name, with, without, err)
		}
	}
}

func TestAServiceThatIsOutsideGetsOnlyFaultsOfMessages(t *testing.T) {
	known := listWithSteps(t, Subject{}).Known
	known.Containers = slices.Clone(known.Containers)
	known.Containers[3].Outside = true
	list, err := New(Subject{Application: &known, Possible: func(fault.Fault) error { return nil }})
	if err != nil {
		t.Fatal(err)
	}

	names := ledger.Names(list.Entries)
	for name, want := range map[string]bool{
		"reset at api → db": true, "long-cut at api → db": true, "step-late at api → db: COMMIT": true,
		"kill at db": false, "pause at db": false, "new-address at db": false, "hidden-restart at api → db": false,
		"step-kill-receiver at api → db: COMMIT": false,
	} {
		if slices.Contains(names, name) != want {
			t.Errorf("the list has %s: %t", name, !want)
		}
	}
}

func TestAnApplicationThatBearsNoShortSilenceIsSparedAnEndlessOne(t *testing.T) {
	if got := listWithSteps(t, Subject{NotPromised: scope.Exceptions{"step-never"}}).Faults(); slices.Contains(got, "mute") {
		t.Errorf("the list has %q", got)
	}
}

func TestNoEntryWaitsInABatchBehindAMute(t *testing.T) {
	var l ledger.Ledger
	l.AddEntries(listWithSteps(t, Subject{Only: []string{"mute"}}).Entries...)

	round := l.StartRun(l.Queue(ledger.ThroughList)).Batches[0]
	if len(round) != 1 || round[0].Fault != "mute" {
		t.Errorf("the first round is %q", ledger.Names(round))
	}
}

func TestACommitThatFollowsManyOthersIsInTheList(t *testing.T) {
	commit := stepOf("api", "db", "COMMIT", true)
	commit.Nth = 5
	if got := ledger.Names(listWithSteps(t, Subject{}, commit).Entries); !slices.Contains(got, "step-late at api → db: COMMIT (5th)") {
		t.Errorf("the list is %q", got)
	}
}

// query returns a call from api to db that can get these errors, and its reply.
func query(message, errors string) []steps.Listed {
	call := stepOf("api", "db", message, false)
	call.Errors = errors
	reply := stepOf("db", "api", "reply to "+message, false)
	reply.Reply = true
	return []steps.Listed{call, reply}
}

// listedWith returns the entries of the list whose names have a text.
func listedWith(l *List, text string) []string {
	return ledger.Names(sets.Filter(l.Entries, func(e ledger.Entry) bool { return e.Phase != ledger.RedundantPhase && strings.Contains(e.Name(), text) }))
}

func TestATransactionIsStruckOnceBetweenItsWrites(t *testing.T) {
	between := []string{"step-reset at db → api: reply to UPDATE t0", "step-late at db → api: reply to UPDATE t0"}

	for writes, want := range map[int][]string{1: nil, 2: between, 40: between} {
		transaction := query("BEGIN; DELETE FROM old", "")
		transaction[1].Message = "empty " + transaction[1].Message
		for n := range writes {
			transaction = append(transaction, query(fmt.Sprint("UPDATE t", n), "")...)
		}
		for i := range transaction {
			transaction[i].InTransaction = true
		}

		if got := listedWith(listWithSteps(t, Subject{}, transaction...), "UPDATE"); !slices.Equal(got, want) {
			t.Errorf("with %d writes, the list has %q, want %q", writes, got, want)
		}
	}
}

func TestOnlyTheFirstReadOfATableIsTruncated(t *testing.T) {
	unknown := query("GET items", "")
	unknown[0].Receiver = "leader"
	unknown[1].Sender = "leader"
	request := slices.Concat(unknown, query("SELECT", "57014"),
		query("BEGIN; INSERT INTO items", "57014"), query("SELECT FROM items", "57014"), query("SELECT FROM users", "57014"))

	got := listedWith(listWithSteps(t, Subject{}, request...), "truncate")
	if want := []string{"step-truncate at db → api: reply to SELECT FROM items"}; !slices.Equal(got, want) {
		t.Errorf("the list has %q, want %q", got, want)
	}
}
