package virtual

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// huntWithLoop hunts in a store whose nodes compute for ever from the fourth term on. Its first scenario is deposed-leader.
func huntWithLoop(t *testing.T, flags ...string) (int, string) {
	t.Helper()
	testenv.Long(t)
	store := changedStore(t, "n.heardLeader = time.Now()", "n.heardLeader = time.Now()\nfor n.term >= 4 {}")
	return withSeedOne(t, append([]string{"hunt", store, "--faults", "partition", "--cpu", "1s", "--parallel", "1"}, flags...)...)
}

func TestTheBudgetEndsABusyLoopAndNamesItsFunction(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	code, said := huntWithLoop(t)
	if code != verdict.ExitUnknown || !strings.Contains(said, "it was in main.Node.follow") {
		t.Errorf("seed 1: got the exit code %d, want UNKNOWN and the loop: %s", code, said)
	}
}

func TestABusyWaitIsNoBugOfTheStore(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const wait = "func (p *proposal) wait(ctx context.Context) error {"
	store := exampleWith(t, "write.go", wait, wait+"\nfor ctx.Err() == nil { select { case err := <-p.done: return err; default: } }")

	r, output := scenarioResult(t, store, "no-faults")
	if r.Verdict != chaos.Unknown || !strings.Contains(r.Reason, "it was in main.proposal.wait") {
		t.Errorf("seed 1: want UNKNOWN and the loop, got:\n%s", output)
	}
}

func TestAStaleReadBeforeABusyLoopIsAFinding(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	code, said := huntWithLoop(t, "--node-env", "MISTAKE=local-read")
	if code != verdict.ExitFail || !strings.Contains(said, "served a stale read") {
		t.Errorf("seed 1: got the exit code %d, want FAIL: %s", code, said)
	}
}

func TestAStoreWithoutSnapshotsIsAskedForOneOnlyOnce(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	store := changedStore(t, `"snapshot-every", 200`, `"snapshot-every", 100000`)

	_, said := withSeedOne(t, "hunt", store, "--faults", "partition", "--until", "list", "--parallel", "1")
	if runs := strings.Count(said, "INCONCLUSIVE late-snapshot"); runs != 1 {
		t.Errorf("seed 1: late-snapshot was missed in %d runs, want 1: %s", runs, said)
	}
}

func TestAFloodWithoutProgressFailsLongBeforeItsBoundInTime(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	neverBacksUp := exampleWith(t, "leader.go", "p.next = max(1, reply.Next)", "if p.inFlight < 20 { n.send(id) }")

	r, output := scenarioResult(t, neverBacksUp, "deposed-leader")
	isLivelock := r.Verdict == chaos.Fail && len(r.Stalls) > 0 && r.Stalls[0].Flood != nil
	if !isLivelock || r.Speed.Virtual > 15*time.Second {
		t.Errorf("seed 1: want a livelock within 15 virtual seconds, got %+v:\n%s", r.Speed, output)
	}
}
