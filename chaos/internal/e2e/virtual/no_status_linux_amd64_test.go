package virtual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// editedExample returns a copy of the example store that runs in virtual time. Each edit is a file, an old text and a new one.
func editedExample(t *testing.T, edits ...[3]string) string {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(storeWithClassicBugs)); err != nil {
		t.Fatal(err)
	}

	for _, e := range append(edits, withField("backend: virtual"), withField("seed: 1")) {
		path := filepath.Join(dir, e[0])
		text, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(text), e[1]) {
			t.Fatalf("%s lacks %q: %v", e[0], e[1], err)
		}
		if err := os.WriteFile(path, []byte(strings.Replace(string(text), e[1], e[2], 1)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func withField(line string) [3]string {
	return [3]string{"docker-compose.yml", "x-raftlab:\n", "x-raftlab:\n  " + line + "\n"}
}

var (
	undeclaredStatus = [3]string{"docker-compose.yml", ",status", ""}
	noStatus         = [3]string{"client/main.go", `"/status"`, `"/none"`}
)

func wantSaid(t *testing.T, dir, line string, code int, want string) {
	t.Helper()
	got := typed(t, dir, line)
	if got.Code != code || !strings.Contains(strings.Join(strings.Fields(got.Stdout+got.Stderr), " "), want) {
		t.Errorf("seed 1: %s: got %+v, want the exit code %d and %q", line, got, code, want)
	}
}

func TestAChainOfLeadersNeedsNoStatus(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for source, logged := range map[string]string{"log lines": "leader in term", "which node accepts writes": "round"} {
		t.Run(source, func(t *testing.T) {
			dir := editedExample(t, undeclaredStatus, noStatus, [3]string{"server/leader.go", `"leader in term`, `"` + logged})
			wantSaid(t, dir, "run deposed-leader --system .", verdict.ExitPass, "inferred from "+source)
			wantSaid(t, dir, "run deposed-leader --system . --node-env MISTAKE=local-read", verdict.ExitFail, "the seed repeats this run exactly")
		})
	}
}

func TestLogsThatLieCauseNoFailure(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := editedExample(t, undeclaredStatus, noStatus, [3]string{"server/leader.go", `commit %d", n.term,`, `commit %d", 1000,`})
	for _, faults := range []string{"deposed-leader", "kill-leader"} {
		wantSaid(t, dir, "run --system . --rate 10 "+faults, verdict.ExitUnknown, "inferred from log lines")
	}
}

func TestWritesShowTheLeadersThatTheLogsOmit(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	onlyFirst := [3]string{"server/leader.go", `log.Printf("leader in`, `log.Printf(map[bool]string{true: "leader"}[n.commit == 0] + " in`}
	dir := editedExample(t, undeclaredStatus, noStatus, onlyFirst, withField("rate: 20"))
	for _, faults := range []string{"deposed-leader", "kill-leader"} {
		wantSaid(t, dir, "run --system . "+faults, verdict.ExitPass, "inferred from log lines")
	}
	wantSaid(t, dir, "init", verdict.ExitUnknown, "took over without logging a matching line")
}

func TestInitProposesAPatternThatHasShownAFailover(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := editedExample(t, undeclaredStatus, noStatus, withField("rate: 20"))
	wantSaid(t, dir, "init", verdict.ExitPass, "changed leader-log: ")
	section, _ := os.ReadFile(filepath.Join(dir, "docker-compose.yml"))
	executed, _ := os.ReadFile(filepath.Join(dir, "runs/latest/executed.txt"))
	if !strings.Contains(string(section), "\n  election: ") || strings.Count(string(executed), "\nat ") != 1 {
		t.Errorf("want the field election after one fault, got:\n%s\n%s", section, executed)
	}
	wantSaid(t, dir, "run deposed-leader --system .", verdict.ExitPass, "inferred from log lines")
	wantSaid(t, dir, "run deposed-leader --system . --leader-log crowned", verdict.ExitUsage, "no node logged a matching line")
}

func TestAStatusFieldThatNeverComesEndsTheRun(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := editedExample(t, [3]string{"server/api.go", `"role":`, `"missing_fields": []string{"hash=hsh"}, "role":`})
	for _, functions := range []string{"get,put", "get,put,status"} {
		wantSaid(t, dir, "run no-faults --system . --functions "+functions, verdict.ExitUsage, "looks for hash=hsh")
	}
}

func TestTheSeedRepeatsAFailedRunOfInit(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	wrongReads := [3]string{"server/api.go", "value = found\n", "value = found\nif n.applied > 100 { value = `c0-1` }\n"}
	dir := editedExample(t, wrongReads, withField("rate: 20"))
	wantSaid(t, dir, "init", verdict.ExitFail, "the seed repeats this run exactly")
}

func TestTheVariablesOfTheNodesAddUp(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := editedExample(t, withField("node-env: A=1 B=1"))
	wantSaid(t, dir, "run no-faults --system . --dry-run --node-env B=2 --node-env C=3", verdict.ExitPass, "A=1 B=2 C=3")
}

func TestANodeThatMissedWritesIsBehindWithoutAStatus(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := editedExample(t, undeclaredStatus, noStatus)
	for steps, isBehind := range map[string]bool{"cut:b": true, "kill:b": true, "power:b": true, "cut:b,heal:b": false, "cut:c": false} {
		schedule := "seed 1\nat 100ms chain all plan=" + steps + ",write:leader,behind:b for 100ms\nend 1s\n"
		if err := os.WriteFile(filepath.Join(dir, "schedule.txt"), []byte(schedule), 0o600); err != nil {
			t.Fatal(err)
		}
		if isBehind {
			wantSaid(t, dir, "run --system . --schedule schedule.txt", verdict.ExitPass, "inferred from")
		} else {
			wantSaid(t, dir, "run --system . --schedule schedule.txt", verdict.ExitUnknown, "the state behind")
		}
	}
}

func TestNodesThatPanicUntilTheyCanJoinNeedADeclaration(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const joins = `join := func() {
		if *self != "n1" && (os.Mkdir(*dataDir+"/first", 0o700) == nil || os.Mkdir(*dataDir+"/second", 0o700) == nil) {
			panic("cannot join")
		}
	}
	if os.Getenv("JOINS") == "before-it-listens" {
		join()
	}
	time.AfterFunc(150*time.Millisecond, join)
	n.servePeers()`
	dir := editedExample(t, [3]string{"server/main.go", "n.servePeers()", joins})
	for _, when := range []string{"before-it-listens", "later"} {
		run := "run deposed-leader --system . --node-env JOINS=" + when
		wantSaid(t, dir, run, verdict.ExitFail, "no panic in any log")
		wantSaid(t, dir, run+" --exits cannot.join", verdict.ExitPass, "restarting it: panic: cannot join")
	}
}

func TestAPanicThatKeepsTheClusterFromFormingFails(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const dies = `die := func() { panic("no quokka in the join") }
	if os.Getenv("DIES") == "before-it-listens" {
		die()
	}
	time.AfterFunc(20*time.Millisecond, die)
	n.servePeers()`
	dir := editedExample(t, [3]string{"server/main.go", "n.servePeers()", dies})

	for _, when := range []string{"before-it-listens", "later"} {
		wantSaid(t, dir, "run deposed-leader --system . --node-env DIES="+when, verdict.ExitFail, "no quokka in the join")
		wantSaid(t, dir, "hunt . --count 3 --node-env DIES="+when, verdict.ExitFail, "no quokka in the join")
	}
}
