package virtual

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

const overlappingFaults = "load:all+every=20ms+at=0s+for=3s,delay:all+delay=5ms+spread=random+at=0s+for=3s,disk-slow:all+delay=5ms+at=0s+for=3s," +
	"mute:b+at=100ms+for=1s,remove:c+at=200ms,add:c+at=201ms,pause:b+at=300ms,power:b+at=400ms+for=100ms,fail:a@call-2+at=500ms+for=1s," +
	"cut:a@c+at=1s,calm:a,calm:b"

func TestACorrectStorePassesAStormAndItsSeedRepeatsIt(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const lines = "at 100ms chain all plan=" + overlappingFaults + " for 100ms\nend 500ms"
	first := runOfLines(t, storeWithClassicBugs, lines)
	second := runOfLines(t, storeWithClassicBugs, lines)

	if first.Verdict != chaos.Pass || first.Fingerprint == "" || second.Fingerprint != first.Fingerprint {
		t.Errorf("seed 1: got %s with %q, and then %q; want PASS and one fingerprint: %s",
			first.Verdict, first.Fingerprint, second.Fingerprint, first.Reason)
	}
}

func TestAStormReadsAnAcknowledgedWriteAtTheDeposedLeader(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const onlyWrites = "cut:a+at=0s+for=4s,write:leader+at=3s,write:leader+at=3.1s,write:leader+at=3.2s,write:leader+at=3.3s," +
		"write:leader+at=3.4s,write:leader+at=3.5s,write:leader+at=3.6s,write:leader+at=3.7s"

	code, said := runPlan(t, onlyWrites, "--system", storeWithClassicBugs, "--node-env", "MISTAKE=local-read")
	if code != verdict.ExitFail {
		t.Errorf("seed 1: got the exit code %d, want FAIL: %s", code, said)
	}
}

func TestAStormWhoseFaultsMetNothingDoesNotPass(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	code, said := runPlan(t, "kill:b@call-500+at=0s+for=100ms", "--system", storeWithClassicBugs)
	if code != verdict.ExitUnknown || !strings.Contains(said, "none of the random faults") {
		t.Errorf("seed 1: got the exit code %d, want UNKNOWN and the cause: %s", code, said)
	}
}

func TestAStallThatOutlastsARoundOfStormsEndsTheRun(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	store := brokenByRestart(t, "n.mu.Lock()")
	r := runOfLines(t, store, "at 200ms chain all plan=kill:b+at=0s+for=100ms,load:all+every=100ms+at=0s+for=2s for 100ms\nend 10m")
	if r.Verdict != chaos.Fail || len(r.Stalls) != 1 || r.Speed.Virtual > 90*time.Second {
		t.Errorf("seed 1: want one stall soon, got %s after %v: %s", r.Verdict, r.Speed.Virtual, r.Reason)
	}
}
