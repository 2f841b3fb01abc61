package compose

import (
	"slices"
	"testing"
	"time"

	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/kvdtest"
)

func TestLinesReturnsEachNewLineHoweverManyThereAre(t *testing.T) {
	inside := startChecked(t, "services: {counter: {image: IMAGE, command: [count]}}").Inside()
	ctx := kvdtest.Deadline(t, 5*time.Minute)
	linesAfter := func(after time.Time) (lines []containers.Line) {
		t.Helper()
		if err := inside.Lines(ctx, "counter", after, func(line containers.Line) { lines = append(lines, line) }); err != nil {
			t.Fatal(err)
		}
		return lines
	}

	const counted = 2000
	var all []containers.Line
	for poll := time.Tick(healthInterval); len(all) < counted; <-poll {
		all = linesAfter(time.Time{})
	}

	for _, fresh := range []int{0, 1, 7, 8, 9, 500, counted - 1} {
		after := all[counted-1-fresh].At
		want := slices.DeleteFunc(slices.Clone(all), func(line containers.Line) bool { return !line.At.After(after) })
		if got := linesAfter(after); !slices.Equal(got, want) {
			t.Errorf("the %d lines from Lines are not the last %d", len(got), len(want))
		}
	}
}
