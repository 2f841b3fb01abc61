package applist

import (
	"slices"
	"testing"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/wire/steps"
)

func TestAStartIsKilledAfterEachWriteButTheLast(t *testing.T) {
	known := *shop
	known.Baseline = &application.Baseline{}
	for _, message := range []string{"SET lock", "SET schema", "DEL lock"} {
		step := stepOf("api", "db", message, true)
		step.Request = steps.Start
		known.Baseline.Steps.Starts = append(known.Baseline.Steps.Starts, step)
	}
	list, err := New(Subject{Application: &known, Possible: func(fault.Fault) error { return nil }})
	if err != nil {
		t.Fatal(err)
	}

	want := []string{"step-kill-sender at api → db: SET lock (start)", "step-kill-sender at api → db: SET schema (start)"}
	if got := listedWith(list, steps.Start); !slices.Equal(got, want) {
		t.Errorf("the list has %q, want %q", got, want)
	}
}
