package launch

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// replayedAfter plans a run in virtual time with some fields, stores it, replaces the fields, and returns the original and the changed plan.
func replayedAfter(t *testing.T, before, after, flags string, edit func(options map[string]any)) (original, changed *Plan) {
	t.Helper()
	dir := goFolder(t, inGo+", port: 80"+before, "  db1: {image: mydb}\n")
	schedule := filepath.Join(dir, "schedule.txt")
	if err := os.WriteFile(schedule, []byte("seed 1\nend 1s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	options := planned(t, "no-faults --backend virtual --system "+dir+flags).Invocation().about(nil).Options
	edit(options)

	files, _ := filepath.Glob(filepath.Join(dir, "*compose.y*ml"))
	text, err := os.ReadFile(files[0])
	if err == nil {
		err = os.WriteFile(files[0], []byte(strings.Replace(string(text), "port: 80"+before, "port: 80"+after, 1)), 0o600)
	}

	stored := Request{ScheduleFile: schedule, Out: "runs", Reused: true}
	if err == nil {
		err = stored.Read(options)
	}
	if err == nil {
		original, err = Resolve(stored)
	}
	if err == nil {
		changed, err = original.With(map[string]string{"system": dir})
	}
	if err != nil {
		t.Fatal(err)
	}
	return original, changed
}

func asStored(map[string]any) {}

func TestTheTestOfAFixTakesTodaysFieldsAndSaysSo(t *testing.T) {
	for _, c := range []struct {
		before, after string
		want          time.Duration
	}{{"", ", election: 2s", 2 * time.Second}, {", election: 1s", ", election: 2s", 2 * time.Second}, {", election: 1s", "", 0}} {
		original, changed := replayedAfter(t, c.before, c.after, "", asStored)
		said := changed.Invocation().Redeclared(original.Invocation())
		if changed.Pace.Election != c.want || len(said) != 1 || !strings.HasPrefix(said[0], "election") {
			t.Errorf("from %q to %q: the election takes %v, and the lab says %q", c.before, c.after, changed.Pace.Election, said)
		}
	}
}

func TestTheTestOfAFixKeepsTheFlagsOfTheRun(t *testing.T) {
	_, changed := replayedAfter(t, ", node-env: A=1 B=1", ", node-env: A=2 B=2, election: 2s", " --election 3s --node-env B=typed", asStored)
	if changed.Pace.Election != 3*time.Second || changed.NodeEnv != "A=2 B=typed" {
		t.Errorf("the election takes %v, and the variables are %q", changed.Pace.Election, changed.NodeEnv)
	}
}

func TestAStoredRunWithoutOriginsTakesANewField(t *testing.T) {
	withoutOrigins := func(options map[string]any) {
		delete(options, "declared")
		delete(options, "typed")
	}
	_, changed := replayedAfter(t, ", exits: a", ", exits: b, election: 2s, recovery: 2s", " --recovery 3s", withoutOrigins)
	if changed.Exits != "b" || changed.Pace.Election != 2*time.Second || changed.Pace.Recovery != 3*time.Second {
		t.Errorf("got the exits %q, and %+v", changed.Exits, changed.Pace)
	}
}
