package applist

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
)

func TestARunTakesEachNameOfTheList(t *testing.T) {
	parse := func(list string) ([]fault.Fault, error) {
		return schedule.ParseSupportedFaults(list, func(fault.Fault) error { return nil })
	}

	for _, name := range OwnNames() {
		run, err := InTurn([]string{name, "pause db"}, shop, parse, time.Minute, 1)
		if err == nil {
			_, err = schedule.ParseSchedule(strings.NewReader(run.String()))
		}
		if err != nil || len(run.Events) < 2 {
			t.Errorf("%s gives the error %v, and the schedule\n%s", name, err, run)
		}
	}
}

func TestARunInjectsWhatTheEntryWithThatNameDoes(t *testing.T) {
	compared := 0
	for _, e := range listWithSteps(t, Subject{}).Entries {
		if _, atStep := strikeOf(e); atStep || !IsListed(e.Fault) || e.Fault == "long-pause" { // which hits only one replica
			continue
		}

		compared++
		events, err := spell(e.Name(), shop)
		isSame := func(a, b schedule.Event) bool { return a.String() == b.String() }
		if err != nil || !slices.EqualFunc(events, e.Events, isSame) {
			t.Errorf("%s is %v, want %v; the error is %v", e.Name(), events, e.Events, err)
		}
	}
	if compared == 0 {
		t.Error("no entry was compared")
	}
}

func TestTheHuntOfAClusterTakesKillStopAndCut(t *testing.T) {
	got, err := ForCluster([]string{"kill", "kill leader", "stop", "cut", "pause"})
	if want := []string{"crash", "crash leader", "crash one signal=TERM", "partition", "pause"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("the faults are %q, want %q; the error is %v", got, want, err)
	}

	if _, err := ForCluster([]string{"long-cut"}); err == nil || !strings.Contains(err.Error(), "write partition") {
		t.Errorf("long-cut gives the error %v", err)
	}
}
