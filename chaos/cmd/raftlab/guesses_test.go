package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/schedule"
	"raftlab/harness"
)

// These tests type what a new user tries without the manual.

// planned returns what a dry run prints, without the comment that repeats the command.
func planned(t *testing.T, command string, args ...string) string {
	t.Helper()
	said := outputOf(t, append([]string{command, "--dry-run", "--backend", "process", "--seed", "1"}, args...)...)
	return regexp.MustCompile(`(?m)^#.* run .*\n`).ReplaceAllString(said, "")
}

func scheduleFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "mine.txt")
	err := os.WriteFile(file, []byte(text), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func TestALengthAloneGetsTheFaultsOfTheScenarioDefault(t *testing.T) {
	want := planned(t, "run", "--nodes", "3", "--for", "90s", "--faults", "partition leader,crash leader,pause follower")
	for _, typed := range []string{"--for 90s", "default --for 90s", "--duration 90s"} {
		got := planned(t, "run", strings.Fields("--nodes 3 "+typed)...)
		if got != want || !strings.Contains(got, "end 1m30s") {
			t.Errorf("raftlab run %s plans\n%swant\n%s", typed, got, want)
		}
	}
}

func TestKillMeansCrashInASchedule(t *testing.T) {
	for _, text := range []string{
		"at 1s WORD leader for 2s",
		"at 1s WORD follower signal=TERM for 2s",
		"needs WORD\nat 1s WORD all for 2s",
		"at 1s chain all plan=WORD:b+signal=TERM for 2s",
	} {
		with := func(word string) string {
			said := planned(t, "run", "--schedule", scheduleFile(t, strings.ReplaceAll(text, "WORD", word)))
			return strings.ReplaceAll(said, "plan=kill", "plan=crash") // a plan stays as it was written
		}
		if with("kill") != with("crash") {
			t.Errorf("with kill, %q gives\n%sand with crash\n%s", text, with("kill"), with("crash"))
		}
	}
}

func TestKillMeansCrashInAFlag(t *testing.T) {
	for _, c := range []struct{ command, flag, value string }{
		{"run", "--faults", "WORD leader signal=TERM"},
		{"run", "--faults", "WORD leader,pause follower"},
		{"run", "--promised", "WORD"},
		{"hunt", "--faults", "WORD leader signal=TERM"},
		{"hunt", "--not-promised", "WORD"},
	} {
		with := func(word string) string {
			return planned(t, c.command, c.flag, strings.ReplaceAll(c.value, "WORD", word))
		}
		withKill, withCrash := with("kill"), with("crash")
		if withKill != withCrash {
			t.Errorf("with kill, %v gives\n%sand with crash\n%s", c, withKill, withCrash)
		}
	}
}

func TestTheScheduleInTheHelpOfRunIsValid(t *testing.T) {
	_, text, _ := strings.Cut(outputOf(t, "run", "--help"), "help schedule):\n")
	text, _, _ = strings.Cut(text, "\n\n")
	s, err := schedule.ParseSchedule(strings.NewReader(text))
	if err != nil || len(s.Events) != 2 {
		t.Errorf("got the schedule %v: %v", s, err)
	}
}

func TestHelpAndListExplainSchedules(t *testing.T) {
	for _, typed := range []string{"help schedule", "help schedules", "list schedule"} {
		got := outputOf(t, strings.Fields(typed)...)
		if got != console.PlainText(harness.ScheduleManual) {
			t.Errorf("raftlab %s prints\n%.300s", typed, got)
		}
	}
}
