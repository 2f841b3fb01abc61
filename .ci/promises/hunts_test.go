package promises

import (
	"fmt"
	"regexp"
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
