package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
)

func TestAHuntEndsEarlyOnlyWithAllItsBugs(t *testing.T) {
	all, err := readBugs("../bugs.tsv")
	if err != nil {
		t.Fatal(err)
	}
	run := runWith(t, "")
	const cut = "at 1s power-cut all for 1s\n"
	lostWrite := finding{Symptoms: []string{"linearizable: lost-write"}, Schedule: cut, Run: run, FirstRun: run, Safety: true}
	text, err := json.Marshal(summary{Interrupted: true, Findings: []finding{lostWrite}})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	err = os.WriteFile(filepath.Join(dir, "hunt.json"), text, 0o644)
	if err != nil {
		t.Fatal(err)
	}

	shown := bug{name: "nats-7564"}
	for _, c := range []struct {
		enough []bug
		want   bool
	}{
		{[]bug{shown}, true},
		{[]bug{shown, {name: "nats-7567"}}, false},
		{nil, false},
	} {
		_, suffices := soFar(dir, "nats:2.12.1", 1, all, c.enough)
		if suffices != c.want {
			t.Errorf("for %v, the hunt suffices: %t, want %t", c.enough, suffices, c.want)
		}
	}
}
