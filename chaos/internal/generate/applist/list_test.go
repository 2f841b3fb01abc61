package applist

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/internal/sets"
)

// shop has replicas, and a service whose name is a word of schedules.
var shop = &application.Record{
	Containers: []application.Container{
		{Name: "api-1", Service: "api"}, {Name: "api-2", Service: "api"}, {Name: "leader", Service: "leader"}, {Name: "db",
			Service: "db", Movable: true},
	},
	Links: []application.Link{{Client: "api", Server: "db"}, {Client: "leader", Server: "db"}},
	Load:  []application.Command{{Service: "api"}},
}

func listOfShop(t *testing.T, subject Subject) *List {
	t.Helper()
	subject.Application, subject.Possible = shop, func(fault.Fault) error { return nil }
	s, err := New(subject)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func entryNames(entries []ledger.Entry) (names []string) {
	for _, e := range entries {
		names = append(names, e.Target+": "+e.Fault)
	}
	return names
}

func TestTheListHasEachFaultAtEachServiceAndConnection(t *testing.T) {
	got := entryNames(listOfShop(t, Subject{}).Entries)
	want := []string{"db: new-address", "db: long-kill", "db: long-pause", "api: long-pause", "db: busy-kill"}
	for _, service := range shop.Services() {
		want = append(want, service+": kill", service+": stop", service+": pause", service+": busy-stop")
	}
	for _, l := range shop.Links {
		want = append(want, l.String()+": reset", l.String()+": cut", l.String()+": hidden-restart", l.String()+": long-cut",
			l.String()+": early-start")
	}
	if missing := sets.Except(want, got); len(missing) > 0 || got[0] != "api: kill" {
		t.Errorf("the list lacks %q, or does not begin at a client: %q", missing, got)
	}
}

func TestEachRunOfAnApplicationFitsItsContainers(t *testing.T) {
	list := listOfShop(t, Subject{})
	runs := []*ledger.Plan{{Batches: slices.Collect(slices.Chunk(ledger.FaultBatch(list.Entries), 1))}}
	for seed := range uint64(500) {
		runs = append(runs, list.Draw(seed, list.Entries))
	}
	for seed, plan := range runs {
		run := plan.Schedule(uint64(seed))
		for _, err := range []error{run.Validate(), run.Fits(namesOf(shop.Containers))} {
			if err != nil {
				t.Fatalf("%v in\n%s", err, run)
			}
		}
	}
}

func firstPassOf(entries []ledger.Entry) []string {
	return entryNames(slices.DeleteFunc(slices.Clone(entries), func(e ledger.Entry) bool { return e.Phase != ledger.FirstPassPhase }))
}

func TestTheListBeginsWithAKillOfEachServiceAndAResetOfEachConnection(t *testing.T) {
	entries := listOfShop(t, Subject{}).Entries
	want := []string{"api: kill", "leader: kill", "db: kill", "api → db: reset", "leader → db: reset"}
	if !slices.Equal(firstPassOf(entries), want) || !slices.Equal(entryNames(entries[:len(want)]), want) {
		t.Errorf("the first pass is %q, and the list %q", firstPassOf(entries), entryNames(entries))
	}
}

func TestWithoutKillsTheFirstPassHasAnotherFaultAtEachService(t *testing.T) {
	got := firstPassOf(listOfShop(t, Subject{Only: []string{"pause"}}).Entries)
	if want := []string{"api: pause", "leader: pause", "db: pause"}; !slices.Equal(got, want) {
		t.Errorf("the first pass is %q, want %q", got, want)
	}
}

func TestAnEntryThatAStrongerOneIncludesComesAfterTheList(t *testing.T) {
	for exception, want := range map[string]ledger.Phase{"clocks": ledger.RedundantPhase, "long-cut": ledger.MainPhase} {
		entries := listOfShop(t, Subject{NotPromised: scope.Exceptions{exception}}).Entries
		if got := entries[slices.Index(ledger.Names(entries), "cut at api → db")].Phase; got != want {
			t.Errorf("without %s, the short cut is in the part %d, want %d", exception, got, want)
		}
	}
}

func TestAListOfOnlyResetsIsRefusedOnlyAfterARunHasShownNoConnection(t *testing.T) {
	subject := Subject{Only: []string{"reset"}, Possible: func(fault.Fault) error { return nil }}
	subject.Application = &application.Record{Containers: shop.Containers}
	_, seen := New(subject)

	subject.Unseen = true
	_, unseen := New(subject)
	if unseen != nil || !errors.Is(seen, scope.ErrNothing) {
		t.Errorf("before the first run: %v; after it: %v", unseen, seen)
	}
}

func TestATypeThatTheListHasIsNotCalledUntried(t *testing.T) {
	for _, gap := range listOfShop(t, Subject{Only: []string{"reset db from=api-1"}}).Gaps() {
		if strings.Contains(gap.What, "reset") {
			t.Errorf("not tried: %+v", gap)
		}
	}
}

func TestTheSettingsSelectTheFaultsOfAnApplication(t *testing.T) {
	for want, subject := range map[fault.Kind]Subject{
		fault.Pause: {Only: []string{"pause", "crash"}, NotPromised: scope.Exceptions{"restarts"}},
		fault.Loss:  {Only: []string{"loss"}},
		fault.Crash: {Only: []string{"crash api-2 signal=TERM"}},
	} {
		if got := listOfShop(t, subject).Kinds(); !slices.Equal(got, []fault.Kind{want}) {
			t.Errorf("%+v selects %q, want %s", subject, got, want)
		}
	}
}

func TestTheKillOfAServiceSelectsNoOtherListedFault(t *testing.T) {
	got := entryNames(listOfShop(t, Subject{Only: []string{"kill db"}}).Entries)
	if !slices.Equal(got, []string{"db: kill"}) {
		t.Errorf("got %q", got)
	}
}

func TestAKillOfAnApplicationTakesWhatACrashTakes(t *testing.T) {
	for _, rest := range []string{"api-2", "one", "db signal=TERM"} {
		got := entryNames(listOfShop(t, Subject{Only: []string{"kill " + rest}}).Entries)
		want := entryNames(listOfShop(t, Subject{Only: []string{"crash " + rest}}).Entries)
		if !slices.Equal(got, want) {
			t.Errorf("kill %s selects %q, and crash %q", rest, got, want)
		}
	}
}

func TestTheListPausesEachReplica(t *testing.T) {
	var paused []string
	for _, entry := range listOfShop(t, Subject{}).Entries {
		for _, e := range entry.Events {
			if e.Fault.Kind == fault.Pause {
				paused = append(paused, string(e.Fault.Target))
			}
		}
	}
	if missing := sets.Except([]string{"api-1", "api-2"}, paused); len(missing) > 0 {
		t.Errorf("the list never pauses %q alone", missing)
	}
}

func TestTheSecondTryOfAResetOutlastsTheTimerOfItsLink(t *testing.T) {
	list := listOfShop(t, Subject{})
	timer := application.Habit{Server: "db", Every: 2 * time.Minute}
	list.Known.Baseline = &application.Baseline{Replicas: []application.Usual{{Name: "api-2", Habits: []application.Habit{timer}}}}

	for client, want := range map[string]time.Duration{"api": timer.Every + stalled, "leader": application.Long} {
		link := application.Link{Client: client, Server: "db"}
		if got := list.atLink(link)[0].RetryFaultDuration; got != want {
			t.Errorf("the second reset of %s lasts %v, want %v", link, got, want)
		}
	}
}
