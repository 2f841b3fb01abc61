package promises

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const drawnCount = 40

var dryRun = []string{"--dry-run", "--backend", "process", "--binary", labNode}

var drawnSchedules = sample{name: "drawn-schedules", first: chains, write: func(p project) {
	p.write("drawn.txt", p.want(pass, p.release, append([]string{"hunt", "--seed", "1", "--count", fmt.Sprint(drawnCount)}, dryRun...)...))
}}

// A finding of a hunt is a schedule and a run directory. Users keep the schedule as a regression test.
func TestSchedulesThatAHuntOfAnEarlierReleaseDrewAreStillAccepted(t *testing.T) {
	t.Parallel()
	drawnSchedules.each(t, func(t *testing.T, release string) {
		p := drawnSchedules.open(t, release)
		drawn := p.read("drawn.txt")
		schedules := regexp.MustCompile(`(?ms)^seed \d+$.*?^end .*?$`).FindAllString(drawn, -1)
		if len(schedules) != drawnCount {
			t.Fatalf("the hunt printed %d schedules, want %d:\n%s", len(schedules), drawnCount, drawn)
		}

		for i, schedule := range schedules {
			file := fmt.Sprintf("seed-%d.txt", i+1)
			p.write(file, schedule+"\n")
			p.want(pass, today, append([]string{"run", "--schedule", file}, dryRun...)...)
		}
	})
}

// Which fields a hunt.json has depends on what the hunt finds, so the test compares the types that the releases write.
func TestHuntJSONKeepsTheFieldsOfThePreviousRelease(t *testing.T) {
	t.Parallel()
	was, is := huntFields(t, previous), huntFields(t, today)
	if len(was) < 40 {
		t.Fatalf("only %d fields were found in the source of the previous release", len(was))
	}
	for field := range was {
		if !is[field] {
			t.Errorf("hunts of the previous release have the field %s, and today's have not: keep the field, beside what replaces it", field)
		}
	}
}

var jsonName = regexp.MustCompile("`json:\"(\\w+)")

func huntFields(t *testing.T, release string) map[string]bool {
	t.Helper()
	var files []string
	for _, pkg := range []string{"hunt", "summary"} {
		found, err := filepath.Glob(path(release, "source", "chaos", "internal", "search", pkg, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, found...)
	}

	names := map[string]bool{}
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range jsonName.FindAllSubmatch(text, -1) {
			names[string(m[1])] = true
		}
	}
	return names
}
