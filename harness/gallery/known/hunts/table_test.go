package main

import (
	"reflect"
	"strings"
	"testing"
)

var oneHit = results{Commit: "abc", CPU: "1m0s", Hunts: []hunt{
	{System: "etcd", Seed: fixedSeeds[0], Hits: map[string]int{"stale": 7}},
}}

func TestTheTableCountsOnlyTheBugsOfHuntedReleases(t *testing.T) {
	table := oneHit.table([]bug{{name: "stale", system: "etcd"}, {name: "lost", system: "etcd"}, {name: "twice", system: "nats"}})

	for _, want := range []string{"1 of the 2 bugs", "[stale]() | etcd | **7 s**", "[lost]() | etcd | missed", "[twice]() | nats | not hunted"} {
		if !strings.Contains(table, want) {
			t.Errorf("%q is missing in\n%s", want, table)
		}
	}
}

func TestResultsAreSavedWithoutTheManual(t *testing.T) {
	t.Chdir(t.TempDir())
	err := oneHit.write()
	if err != nil {
		t.Fatal(err)
	}

	got, err := readResults()
	if err != nil || !reflect.DeepEqual(got, oneHit) {
		t.Errorf("got %v and the error %v, want %v", got, err, oneHit)
	}
}
