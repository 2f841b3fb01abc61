package virtual

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// exampleWith returns a copy of the example store in which one text of a file is replaced.
func exampleWith(t *testing.T, file, correct, wrong string) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "store")
	if err := os.CopyFS(dir, os.DirFS(storeWithClassicBugs)); err != nil {
		t.Fatal(err)
	}

	path := filepath.Join(dir, "server", file)
	source, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(source), correct) {
		t.Fatalf("%s lacks %q: %v", file, correct, err)
	}
	if err := os.WriteFile(path, []byte(strings.Replace(string(source), correct, wrong, 1)), 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

func scenarioResult(t *testing.T, store, scenario string, flags ...string) (r verdict.Result, output string) {
	t.Helper()
	out := t.TempDir()

	var said strings.Builder
	run(t, append([]string{"run", scenario, "--system", store, "--backend", "virtual", "--seed", "1", "--out", out}, flags...), &said)
	r, err := verdict.ReadResult(filepath.Join(out, "latest"))
	if err != nil {
		t.Fatalf("%s, seed 1: %v\n%s", scenario, err, &said)
	}
	return r, said.String()
}

func TestAStallInAShortFaultOrAChainFailsWithItsSymptom(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	needsAll := exampleWith(t, "leader.go", "ownTerm && n.hasQuorum(hasEntry)", `ownTerm && hasEntry("n1") && hasEntry("n2") && hasEntry("n3")`)
	neverCampaigns := exampleWith(t, "node.go", "case time.Now().Before(", `case n.leaderID != "": case time.Now().Before(`)

	for _, c := range []struct{ store, scenario, symptom, says string }{
		{needsAll, "follower-down", "availability: no-commit", "A leader with a quorum committed no writes"},
		{needsAll, "deposed-leader", "availability: no-commit", "A leader with a quorum committed no writes"},
		{neverCampaigns, "leader-down", "availability: no-leader", "A connected majority had no leader"},
		{neverCampaigns, "deposed-leader", "availability: no-leader", "A connected majority had no leader"},
	} {
		r, output := scenarioResult(t, c.store, c.scenario)
		if !slices.Contains(failure.Of(r).Names(), c.symptom) || !strings.Contains(output, c.says) {
			t.Errorf("%s, seed 1: want %q and %q:\n%s", c.scenario, c.symptom, c.says, output)
		}
	}
}

func TestAStoreWithSlowElectionsPassesAndOnlyAFailoverRaisesItsBound(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for scenario, hasFailover := range map[string]bool{"stale-node": false, "full-restart": false, "deposed-leader": true} {
		r, output := scenarioResult(t, storeWithClassicBugs, scenario, "--node-args", "-election 4s -heartbeat 1s")
		if r.Verdict != chaos.Pass || strings.Contains(output, "warning an election took") != hasFailover {
			t.Errorf("%s, seed 1:\n%s", scenario, output)
		}
	}
}

func TestANewNodeThatAppliesNothingFailsHoweverSoonItWouldBeRemoved(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const commit = "n.commit = max(n.commit, index)"
	store := exampleWith(t, "kv.go", commit, commit+"\nif n.id[0] == 's' { return }")
	schedule := filepath.Join(t.TempDir(), "add.txt")
	if err := os.WriteFile(schedule, []byte("load rate=4 clients=2\nat 1s add all for 100ms\nend 2s"), 0o644); err != nil {
		t.Fatal(err)
	}

	code, said := withSeedOne(t, "run", "-f", filepath.Join(store, "docker-compose.yml"), "-f", filepath.Join(store, "spares.yml"), "--schedule", schedule)
	if code != verdict.ExitFail || !strings.Contains(said, "the follower s1 was stuck") {
		t.Errorf("seed 1: got the exit code %d: %s", code, said)
	}
}

func TestAStallThatEndsByItselfDoesNotRaiseItsOwnBound(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	stepsDownLate := exampleWith(t, "node.go", "case n.role == leader:",
		`case n.role == leader && func() bool {
			for id, p := range n.peers {
				if id != n.id && (p.answered.IsZero() || time.Since(p.answered) < 20*time.Second) {
					return false
				}
			}
			return true
		}():
			n.role, n.leaderID = follower, ""
			n.resetElectionTimer()
		case n.role == leader:`)

	r, output := scenarioResult(t, stepsDownLate, "leader-cannot-receive", "--promised", "asymmetric-partitions")
	if !slices.Contains(failure.Of(r).Names(), "availability: no-leader") || !strings.Contains(output, "the limit is 10s") {
		t.Errorf("seed 1:\n%s", output)
	}
}

func TestASlowStatusIsNamedAndDoesNotMakeTheWaitsOfAPlanGrow(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const handler = "onStatus(context.Context, *http.Request) (string, error) {"
	slow := exampleWith(t, "api.go", handler, handler+"\nslow, _ := context.WithTimeout(context.Background(), 700e6)\n<-slow.Done()")

	r, output := scenarioResult(t, slow, "deposed-leader")
	if r.WithoutWrite > 30*time.Second || !strings.Contains(output, "too slow for the lab to control") {
		t.Errorf("seed 1:\n%s", output)
	}
}
