package virtual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// withDesigns has the helpers of the changes below.
const withDesigns = `package main
	import ("os"; "time")
	var started = time.Now()
	func isSettled() bool { return time.Since(started) > 8*time.Second }
	func exitSoon() { time.AfterFunc(2*time.Second, func() { os.Exit(0) }) }`

// requireEachFault runs each fault alone at the example, after one change of its source.
func requireEachFault(t *testing.T, old, changed string, want int, words string, faults ...string) {
	t.Helper()
	store := changedStore(t, old, changed)
	if err := os.WriteFile(filepath.Join(store, "server", "designs.go"), []byte(withDesigns), 0o644); err != nil {
		t.Fatal(err)
	}

	for _, fault := range faults {
		file := filepath.Join(t.TempDir(), "schedule.txt")
		if err := os.WriteFile(file, []byte("at 100ms "+fault+" for 500ms\nend 4s\n"), 0o644); err != nil {
			t.Fatal(err)
		}

		code, said := withSeedOne(t, "run", "--schedule", file, "--system", store, "--rate", "30")
		if code != want || !strings.Contains(strings.Join(strings.Fields(said), " "), words) {
			t.Errorf("seed 1, %s: got the exit code %d, want %d and %q: %s", fault, code, want, words, said)
		}
	}
}

func TestARemovalThatIsAcknowledgedAndLostFails(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	requireEachFault(t, "if add {", "if true {", verdict.ExitFail, "acknowledged the command remove",
		"chain all plan=remove:b,serve:all", "leave follower")
}

func TestAPromotionThatIsAcknowledgedAndLostFails(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	requireEachFault(t, "if add {", "if add && isSettled() {", verdict.ExitFail, "acknowledged the command add",
		"chain all plan=remove:b,serve:all", "leave follower")
}

func TestALeaderNeedNotRemoveItself(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	requireEachFault(t, "&& len(members) > 0", "&& id != n.id", verdict.ExitPass, "", "chain all plan=remove:a,serve:all")
}

func TestACautiousStoreGetsItsChangesOfTheMembers(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	requireEachFault(t, "&& len(members) > 0", "&& isSettled()", verdict.ExitPass, "",
		"chain all plan=remove:b,serve:all", "chain all plan=write+remove,write")
}

func TestAnExitAfterARemovalFailsWithTheLineThatDeclaresIt(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	requireEachFault(t, "allowed :=", "if !add && id == n.id { exitSoon() }; allowed :=", verdict.ExitFail, "|^removal, code 0:'",
		"chain all plan=remove:a,serve:all", "leave leader")
}

func TestANodeThatHangsAfterADiskErrorLeavesTheRunUnknown(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	requireEachFault(t, "log.Fatal(err)", "log.Print(err); select {}", verdict.ExitUnknown, "^killed: did not show that it works",
		"disk-error follower", "chain all plan=cut:b,write:leader,fail:b@catch-up-1")
}

func TestRoundsFindADeletedKeyThatReturns(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const reset = "n.data, n.hash = map[string]string{}, 0"
	requireEachFault(t, reset, "if n.data == nil { "+reset+" }", verdict.ExitFail, "",
		"chain all plan=cut:b,write:leader,compact:leader,far-behind:b,lose:all,lead:b rounds=6")
}
