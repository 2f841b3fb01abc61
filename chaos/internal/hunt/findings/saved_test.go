package findings

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
)

// savedRun is a line of a file in testdata. A file has the failed runs of one hunt in virtual time, with those that have shrunk others.
type savedRun struct {
	Conditions
	Symptoms []struct {
		Check, Kind    string
		Class          verdict.Class
		MS, Operations int
	}
}

func (r savedRun) failure() (all failure.Failure) {
	for _, s := range r.Symptoms {
		symptom := failure.Symptom{Check: verdict.Check{Name: s.Check, Class: s.Class}, Kind: s.Kind}
		symptom.Moment.At = time.Duration(s.MS) * time.Millisecond
		symptom.Moment.Operations = make([]int64, s.Operations)
		all = append(all, symptom)
	}
	return all.ByTime()
}

// groupSaved groups the runs in a file, and fails if a symptom is in no part.
func groupSaved(t *testing.T, file string) *Set[*run] {
	text, err := os.ReadFile(filepath.Join("testdata", file))
	if err != nil {
		t.Fatal(err)
	}

	var set Set[*run]
	for line := range strings.Lines(string(text)) {
		var saved savedRun
		if err := json.Unmarshal([]byte(line), &saved); err != nil {
			t.Fatal(err)
		}

		left := saved.failure()
		for _, part := range set.Split(left) {
			left = left.Without(part.Symptoms.Names())
			variant, _ := set.Add(part, &run{Traits{Conditions: saved.Conditions, Status: Proven}})
			if len(saved.Faults) == 0 {
				set.Narrow(set.Find(part.Symptom), variant, part.Symptoms)
			}
		}
		if len(left) > 0 {
			t.Errorf("%s: no finding has %q of the run %s", file, left.Names(), line)
		}
		set.Merge()
	}
	return &set
}

func TestSavedHuntsHaveOneFindingForEachSymptomAndNoneForItsConsequences(t *testing.T) {
	const streams = "streams have all events in order: "
	for file, want := range map[string][]string{
		// A change that has failed takes effect on some members, and runs with that bug have eleven further symptoms. The early progress
		// needs no fault, and its first run has the old gap too.
		"etcd-3.5.2.jsonl": {
			streams + "early-progress", streams + "old-gap", ReplicasDiffer, panics + ": panic unexpected error during txn",
			"keys expire on time: revived-lease",
		},
		"nats-2.10.22.jsonl": {
			lost, ReplicasDiffer, "term never goes back while a process lives", streams + "repeated-event", streams + "missed-event",
		},
	} {
		if got := names(groupSaved(t, file)); !slices.Equal(got, want) {
			t.Errorf("%s: the findings are %q, want %q", file, got, want)
		}
	}
}
