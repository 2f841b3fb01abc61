package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
)

func TestAHuntEndsEarlyOnlyWhenAllItsBugsAreShrunk(t *testing.T) {
	all, err := readBugs("../bugs.tsv")
	if err != nil {
		t.Fatal(err)
	}
	run := runWith(t, "")
	lostWrite := finding{Symptoms: []string{"linearizable: lost-write"}, Run: run, FirstRun: run, Safety: true}
	lostWrite.Schedule = "at 1s power-cut all for 1s\n"
	shown := bug{name: "nats-7564"}

	for _, c := range []struct {
		enough []bug
		shrunk string
		want   bool
	}{
		{[]bug{shown}, "from 2 faults to 1 fault", true},
		{[]bug{shown}, "", false},
		{[]bug{shown, {name: "nats-7567"}}, "from 2 faults to 1 fault", false},
		{nil, "from 2 faults to 1 fault", false},
	} {
		lostWrite.Shrunk = c.shrunk
		_, suffices := soFar(huntWith(t, lostWrite), "nats:2.12.1", 1, all, c.enough)
		if suffices != c.want {
			t.Errorf("for %v, shrunk %q, the hunt suffices: %t, want %t", c.enough, c.shrunk, suffices, c.want)
		}
	}
}

func TestABugWhoseRuleNamesNoFaultCountsBeforeShrinking(t *testing.T) {
	all, err := readBugs("../bugs.tsv")
	if err != nil {
		t.Fatal(err)
	}
	run := runWith(t, "wal: max entry size limit exceeded")
	ended := finding{Symptoms: []string{"everything healed"}, Run: run, FirstRun: run, Safety: true}

	_, suffices := soFar(huntWith(t, ended), "known/etcd:3.5.5", 1, all, []bug{{name: "etcd-15090"}})
	if !suffices {
		t.Error("the hunt goes on")
	}
}

// huntWith returns the directory of a hunt in progress.
func huntWith(t *testing.T, f finding) string {
	t.Helper()
	text, err := json.Marshal(summary{Interrupted: true, Findings: []finding{f}})
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	err = os.WriteFile(filepath.Join(dir, "hunt.json"), text, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}
