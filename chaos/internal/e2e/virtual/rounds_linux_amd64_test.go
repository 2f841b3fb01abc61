package virtual

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// runPlan executes one chain at a store. The plan may be followed by further parameters.
func runPlan(t *testing.T, plan string, args ...string) (int, string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "schedule.txt")
	text := fmt.Sprintf("load clients=18 keys=32 rate=150 value-size=8KiB\nat 100ms chain all plan=%s for 100ms\nend 500ms\n", plan)
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return withSeedOne(t, append([]string{"run", "--schedule", file}, args...)...)
}

func TestACorrectStorePassesEachKindOfStepWithEvidence(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for plan, evidence := range map[string]string{
		"kill:b@vote-3,need:b":                         "was killed at disk call 3 of its vote (rename of data/state)",
		"power:b@snapshot-1,lead:b":                    "lost power at disk call 1 of its snapshot (write of data/snapshot.new)",
		"cut:b,write:leader,fail:b@catch-up-2,need:b":  "got a disk error at disk call 2 of its catch-up",
		"hang:b@vote-1,serve:all":                      "hung at disk call 1 of its vote (fsync of data/state.new)",
		"remove:b,serve:all,remove:c,restart:a,need:a": "was needed for the majority",
		"cut:a,remove:b,link:b@a,read:all":             "could reach each other",

		"kill:b@call-1,need:b":                    "was killed at the write of data/log",
		"cut:a,power:b@call-3,need:b":             "lost power at the fsync of data/state.new",
		"kill:b,fail:b@call-1,need:b":             "got a disk error at the create of data/log.new",
		"fill:b,hang:b@rare-1,power:b,need:b":     "hung at the fsync of data/snapshot.new",
		"cut:b,serve:leader,kill:b@call-2,need:b": "was killed at the fsync of data/log",

		"throttle:all,cut:b,compact:leader,far-behind:b,lose:all,kill:b@receive-1,need:b": "was killed after the first",
	} {
		code, said := runPlan(t, plan, "--system", storeWithClassicBugs)
		if code != verdict.ExitPass || !strings.Contains(said, evidence) {
			t.Errorf("seed 1, %s: got the exit code %d, want PASS and %q: %s", plan, code, evidence, said)
		}
	}
}

func TestAStepWhoseConditionDoesNotComeTrueDoesNotPass(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	code, said := runPlan(t, "kill:b@vote-50", "--system", storeWithClassicBugs)
	if code != verdict.ExitUnknown || !strings.Contains(said, "disk calls for its vote") {
		t.Errorf("seed 1: got the exit code %d, want UNKNOWN and the cause: %s", code, said)
	}
}

func TestASpareNodeReplacesARemovedOne(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	code, said := runPlan(t, "cut:b,remove:b,serve:all removed=replaced",
		"-f", storeWithClassicBugs+"/docker-compose.yml", "-f", storeWithClassicBugs+"/spares.yml")
	if code != verdict.ExitPass || !strings.Contains(said, "s1 replaced n") {
		t.Errorf("seed 1: got the exit code %d, want PASS and a new node: %s", code, said)
	}
}

func TestAnAddThatNeverSucceedsFails(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	store := changedStore(t, "&& len(members) > 0", "&& !add")

	code, said := runPlan(t, "remove:b,serve:all", "--system", store)
	if code != verdict.ExitFail || !strings.Contains(said, "the command add n") {
		t.Errorf("seed 1: got the exit code %d, want FAIL and the command: %s", code, said)
	}
}

func TestANodeMayExitWhenItsDiskHangsIfThatIsDeclared(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const sync = "must(n.disk.log.Sync())"
	store := changedStore(t, sync, "defer watchdog().Stop(); "+sync)
	const watchdog = `package main
		import ("os"; "time")
		func watchdog() *time.Timer { return time.AfterFunc(100*time.Millisecond, func() { os.Exit(1) }) }`
	if err := os.WriteFile(filepath.Join(store, "server", "watchdog.go"), []byte(watchdog), 0o644); err != nil {
		t.Fatal(err)
	}

	code, said := runPlan(t, "cut:b,write:leader,hang:b@catch-up-1,wait:b,need:b", "--system", store, "--exits", "^held-sync, code 1:")
	if code != verdict.ExitPass {
		t.Errorf("seed 1: got the exit code %d, want PASS: %s", code, said)
	}
}

func TestRoundsOrStormsFindABugForWhichNoScenarioIsWritten(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const afterSelfRemoval = `if !add && id == n.id { go func() { panic("the leader removes itself") }() }; allowed :=`
	store := changedStore(t, "allowed :=", afterSelfRemoval)

	code, said := withSeedOne(t, "hunt", "--system", store, "--faults", "partition,leave", "--until-fail", "--count", "60", "--for", "1h", "--parallel", "1")
	isGenerated := regexp.MustCompile(`FAIL +random faults, (one after another|overlapping|in extreme conditions)`).MatchString(said)
	if code != verdict.ExitFail || !strings.Contains(said, "the leader removes itself") || !isGenerated {
		t.Errorf("seed 1: got the exit code %d, want FAIL and the panic: %s", code, said)
	}
}

func TestASlowStaleReadAtADeposedLeaderFails(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const read = "func (n *Node) read(ctx context.Context, look func() error) error {"
	store := changedStore(t, read, read+" time.Sleep(20 * time.Millisecond)")

	code, said := withSeedOne(t, "run", "deposed-leader", "--system", store, "--node-env", "MISTAKE=local-read")
	if code != verdict.ExitFail {
		t.Errorf("seed 1: got the exit code %d, want FAIL: %s", code, said)
	}
}
