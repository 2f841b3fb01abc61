package virtual

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/labtest/titles"
	"raftlab/internal/testenv"
)

// withSeedOne executes raftlab in virtual time, and returns its exit code and its output in one line.
func withSeedOne(t *testing.T, args ...string) (int, string) {
	t.Helper()
	var said strings.Builder
	code := run(t, append(args, "--backend", "virtual", "--seed", "1", "--out", t.TempDir()), &said)
	return code, strings.Join(strings.Fields(said.String()), " ")
}

// withFailingSeed is withSeedOne for a test that needs a planted bug to show. Which seeds show it depends on the compiler, so it tries five.
// It also checks the titles of the failed run.
func withFailingSeed(t *testing.T, args ...string) (output string) {
	t.Helper()
	for seed := 1; seed <= 5; seed++ {
		var said strings.Builder
		out := t.TempDir()
		code := run(t, slices.Concat(args, []string{"--backend", "virtual", "--seed", strconv.Itoa(seed), "--out", out}), &said)
		output = strings.Join(strings.Fields(said.String()), " ")
		if code == verdict.ExitFail {
			titles.WantTrue(t, filepath.Join(out, "latest"))
			return output
		}
	}
	t.Fatalf("none of the seeds 1 to 5 fails; the last one printed: %s", output)
	return ""
}

// rightCauses has the beginnings of the causes that are true of a classic bug.
var rightCauses = map[string][]string{
	"local-read":      {"The leader serves reads without confirming"},
	"early-read":      {"A new leader serves reads before"},
	"lease-read":      {"The leader's lease", "The leader serves reads without confirming"},
	"ack-by-index":    {"A waiting client gets"},
	"match-from-log":  {"The leader counts entries"},
	"commit-past-new": {"A follower commits entries"},
	"figure-8":        {"A leader commits an old-term entry"},
	"longest-log":     {"A node votes for a candidate"},
	"vote-not-saved":  {"A node forgets its vote"},
	"old-votes":       {"A candidate counts a vote from an earlier term"},
	"always-truncate": {"A follower truncates its log"},

	"reply-before-fsync":  {"Acknowledged entries do not survive"},
	"torn-tail":           {"Acknowledged entries do not survive"},
	"log-before-snapshot": {"Acknowledged entries do not survive"},
}

// classicBugs has the scenario that finds each bug of the example store.
var classicBugs = []struct{ bug, scenario, variant string }{
	{"local-read", "deposed-leader", ""},
	{"early-read", "new-leader-read", ""},
	{"lease-read", "late-replies", ""},
	{"ack-by-index", "reused-index", ""},
	{"match-from-log", "reused-index", ""},
	{"commit-past-new", "reused-index", ""},
	{"reply-before-fsync", "power-loss", ""},
	{"figure-8", "figure-8", ""},
	{"longest-log", "long-old-log", ":five"},
	{"vote-not-saved", "voter-restart", ""},
	{"old-votes", "late-votes", ""},
	{"always-truncate", "late-requests", ""},
	{"torn-tail", "torn-tail", ""},
	{"log-before-snapshot", "compaction-crash", ""},
	{"two-changes", "overlapping-changes", ""},
	{"early-change", "early-change", ":four"},
}

func checkCauses(t *testing.T, bug, said string) {
	t.Helper()
	right := 0
	for _, cause := range rightCauses[bug] {
		right += strings.Count(said, cause)
	}
	if strings.Count(said, "Evidence: ") != right {
		t.Errorf("a cause is wrong: %s", said)
	}
}

func TestEachClassicBugFailsItsScenario(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for _, c := range classicBugs {
		t.Run(c.bug, func(t *testing.T) {
			said := withFailingSeed(t, "run", c.scenario, "--system", storeWithClassicBugs+c.variant, "--node-env", "MISTAKE="+c.bug)
			checkCauses(t, c.bug, said)
		})
	}
}

// copiedStore returns a copy of the store that a test may change.
func copiedStore(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(storeWithClassicBugs)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// changedStore returns a copy of the store in which one text is replaced.
func changedStore(t *testing.T, old, changed string) string {
	t.Helper()
	dir := copiedStore(t)
	changeStore(t, dir, old, changed)
	return dir
}

// changeStore replaces one text in a copy of the store.
func changeStore(t *testing.T, dir, old, changed string) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(dir, "server", "*.go"))
	for _, file := range files {
		text, _ := os.ReadFile(file)
		if !strings.Contains(string(text), old) {
			continue
		}
		if err := os.WriteFile(file, []byte(strings.Replace(string(text), old, changed, 1)), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	t.Fatalf("the store does not contain %q", old)
}

func TestTheScenariosFindBugsForWhichTheExampleHasNoSwitch(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for _, c := range []struct{ bug, scenario, old, changed string }{
		{"a leader does not sync", "leader-power-loss", "must(n.disk.log.Sync())", "if n.role != leader { must(n.disk.log.Sync()) }"},
		{"a heartbeat clears the vote", "voter-restart", "n.heardLeader = time.Now()", `n.heardLeader, n.votedFor = time.Now(), ""`},
		{"a candidate votes for its rival", "split-vote", "n.term+1, n.id", `n.term+1, ""`},
		{"a snapshot has the first members", "change-restart", "members, _ := n.membersAt(n.applied)", "members := n.snapshot.Members"},
		{"a rename is not synced", "voter-power-loss", "dir.Sync()", "nil"},
	} {
		t.Run(c.bug, func(t *testing.T) {
			withFailingSeed(t, "run", c.scenario, "--system", changedStore(t, c.old, c.changed))
		})
	}
}

// Unlike the example store, raftd limits a batch by its bytes, and streams its entries.
func TestTheScenariosForBatchesAndLeaderDisksFindBugsInRaftd(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for scenario, bug := range map[string]string{"figure-8-batches": "commit-older-term", "leader-power-loss": "leader-counts-unsynced-self"} {
		withFailingSeed(t, "run", scenario, "--mutant", bug, "--nodes", "3")
	}
}

func TestAScenarioWhoseSituationDoesNotAriseDoesNotPass(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	store := changedStore(t, `"snapshot-every", 200`, `"snapshot-every", 100000`)

	code, said := withSeedOne(t, "run", "late-snapshot", "--system", store)
	if code != verdict.ExitUnknown || !strings.Contains(said, "no snapshot was seen") {
		t.Errorf("seed 1: got the exit code %d, want UNKNOWN and the cause: %s", code, said)
	}
}

func TestABareMajorityThatElectsNobodyFails(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	store := changedStore(t, "n.votes[id] = true", "n.votes[id] = true\nif len(n.votes) < len(n.members) { return }")

	code, said := withSeedOne(t, "run", "deposed-leader", "--system", store)
	if code != verdict.ExitFail || !strings.Contains(said, "although a majority was connected") {
		t.Errorf("seed 1: got the exit code %d, want FAIL for availability: %s", code, said)
	}
}
