package virtual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// restlessStore returns a copy of the example store that has the habits in testdata/restless.
func restlessStore(t *testing.T) string {
	t.Helper()
	dir := changedStore(t, "go n.runTimers()", "go n.runTimers()\n\tn.beginHabits()")
	err := os.CopyFS(filepath.Join(dir, "server"), os.DirFS("testdata/restless"))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// runWithHabits returns the exit code, the output in one line, and the directory of the run.
func runWithHabits(t *testing.T, store, habits, schedule string, flags ...string) (code int, said, dir string) {
	t.Helper()
	out := t.TempDir()
	file := filepath.Join(out, "schedule.txt")
	err := os.WriteFile(file, []byte(schedule), 0o644)
	if err != nil {
		t.Fatal(err)
	}

	var output strings.Builder
	args := []string{"run", "--system", store, "--backend", "virtual", "--schedule", file, "--node-env", "HABITS=" + habits, "--out", out}
	code = run(t, append(args, flags...), &output)
	return code, strings.Join(strings.Fields(output.String()), " "), filepath.Join(out, "latest")
}

func TestAStoreThatChoosesItsOwnMembersPassesAndEachExcuseIsShown(t *testing.T) {
	testenv.Long(t)
	store := restlessStore(t)

	const failover = "at 100ms chain all plan=cut:a,serve:all for 100ms\nend 1s"
	for name, c := range map[string]struct{ founders, habit, faults, warning string }{
		"a late join":           {"n1,n2", "admit", failover, ""},
		"a node never joins":    {"n1,n2", "idle", "at 1s pause n3 for 1s\nend 3s", "although n3 had not joined"},
		"a follower is dropped": {"n1,n2,n3", "drop", "at 1s pause follower for 100ms\nend 5s", "was not a voter at the end"},
		"and the leader ends":   {"n1,n2,n3", "drop", "at 4s crash leader for 15s\nend 22s", "tolerated because"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("MEMBERS", c.founders)
			code, said, _ := runWithHabits(t, store, c.habit, c.faults, "--seed", "1", "--rate", "20", "--converge-within", "10s", "--autopilot")

			warnsRightly := strings.Contains(said, c.warning) && strings.Contains(said, " warning ") == (c.warning != "")
			if code != verdict.ExitPass || !warnsRightly {
				t.Errorf("seed 1: got the exit code %d, want PASS and the warning %q: %s", code, c.warning, said)
			}
		})
	}
}

func TestAStoreThatForgetsItsMembersFailsUnlessTheRemovedNodeMayHaveJoinedAgain(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	store := changedStore(t, "n.restoreSnapshot()\n\tlog", "n.snapshot.Members = []string{\"n1\", \"n2\", \"n3\"}\n\tn.restoreSnapshot()\n\tlog")

	const removed = "remove:b,serve:leader,load:all+every=10ms+at=0s+for=2s,"
	for restarts, want := range map[string]int{
		"kill:a+at=2s+for=200ms,kill:c+at=2s+for=200ms": verdict.ExitFail,
		"kill:all+at=2s+for=200ms":                      verdict.ExitPass,
	} {
		code, said := runPlan(t, removed+restarts+",serve:all", "--system", store, "--node-args", "-snapshot-every 20", "--autopilot")
		if code != want || !strings.Contains(said, "acknowledged the command remove") {
			t.Errorf("seed 1, %s: got the exit code %d, want %d and the lost removal: %s", restarts, code, want, said)
		}
	}
}
