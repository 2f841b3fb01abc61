package virtual

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/testenv"
)

// runOfLines executes a schedule in virtual time, with the seed 1.
func runOfLines(t *testing.T, store, lines string) verdict.Result {
	t.Helper()
	out := t.TempDir()
	file := filepath.Join(out, "schedule.txt")
	err := os.WriteFile(file, []byte("seed 1\nload clients=10 keys=4 rate=20\n"+lines+"\n"), 0o644)
	if err != nil {
		t.Fatal(err)
	}

	var said strings.Builder
	run(t, []string{"run", "--system", store, "--backend", "virtual", "--schedule", file, "--out", out}, &said)
	result, err := verdict.ReadResult(filepath.Join(out, "latest"))
	if err != nil {
		t.Fatalf("%v: %s", err, &said)
	}
	return result
}

// brokenByRestart returns a store that executes some statements one second after a restart.
func brokenByRestart(t *testing.T, statements string) string {
	return changedStore(t, "\tn.load()\n", "n.load()\nif n.term > 0 { time.AfterFunc(time.Second, func() { "+statements+" }) }\n")
}

const (
	shortRestart   = "at 200ms crash follower for 1s\nend 4s"
	longRestart    = "at 200ms crash follower for 1s\nend 50s"
	restartInChain = "at 200ms chain all plan=restart:b,wait:b,serve:all for 100ms\nend 1s"
)

func TestADeadlockedFollowerFailsWhoeverWaitsForIt(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	store := brokenByRestart(t, "n.mu.Lock(); time.Sleep(45 * time.Second); n.mu.Unlock()")
	for _, lines := range []string{shortRestart, longRestart, restartInChain} {
		r := runOfLines(t, store, lines)
		if r.Verdict != chaos.Fail || len(r.Stalls) != 1 || r.Stalls[0].Symptom != liveness.StuckFollower {
			t.Errorf("seed 1, %q: got %s with %+v: %s", lines, r.Verdict, r.Stalls, r.Reason)
		}
	}
}

// Only the leader of this store serves, so the final reads do not need the follower either.
func TestADeadlockedFollowerFailsAlthoughNoStatusHasAnIndex(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for _, from := range []time.Duration{6 * time.Second, 9500 * time.Millisecond} { // the schedule ends after 10.5 s
		store := changedStore(t, `"applied":  n.applied`, `"other": hang()`)
		changeStore(t, store, `w.Header().Set("Leader", n.leaderID)`, "")
		addToStore(t, store, fmt.Sprintf(`var due = time.Now().Add(%d)
			func hang() int { if *self == "n2" && time.Now().After(due) { select {} }; return 0 }`, from))

		r := runOfLines(t, store, "at 200ms crash n3 for 500ms\nend 8s")
		if r.Verdict != chaos.Fail || len(r.Stalls) != 1 || r.Stalls[0].Symptom != liveness.StuckFollower {
			t.Errorf("seed 1, from %v: got %s with %+v: %s", from, r.Verdict, r.Stalls, r.Reason)
		}
	}
}

// addToStore adds declarations that use package time to a copy of the store.
func addToStore(t *testing.T, store, code string) {
	t.Helper()
	err := os.WriteFile(filepath.Join(store, "server", "added.go"), []byte(`package main; import "time"; `+code), 0o644)
	if err != nil {
		t.Fatal(err)
	}
}

// The second removal needs the vote of n1, which has hung since the first one.
func TestAWitnessThatHangsDoesNotShortenTheStallThatItCauses(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const change = "n.members, n.membersIndex = e.Members, n.lastIndex()"
	store := changedStore(t, change, change+`; if n.id == "n1" && !slices.Contains(n.members, n.id) { hang() }`)
	addToStore(t, store, "func hang() { time.Sleep(40 * time.Second) }")

	r := runOfLines(t, store, "at 500ms leave n1 for 1500ms\nat 2800ms leave leader for 1s\nend 5s")
	if r.Verdict != chaos.Fail || len(r.Stalls) == 0 {
		t.Errorf("seed 1: got %s with %+v: %s", r.Verdict, r.Stalls, r.Reason)
	}
}

func TestARunEndsSoonAfterItsVerdictIsCertain(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for want, store := range map[string]string{
		checklist.Panics:                    brokenByRestart(t, `panic("cannot start twice")`),
		string(monitoring.OneLeaderPerTerm): brokenByRestart(t, "n.mu.Lock(); n.becomeLeader(); n.mu.Unlock()"),
		string(monitoring.EqualStateHash):   changedStore(t, `"hash":`, `"hash": n.id +`),
	} {
		for _, lines := range []string{longRestart, restartInChain} {
			r := runOfLines(t, store, lines)
			if r.Verdict != chaos.Fail || !strings.Contains(r.Reason, want) || r.Speed.Virtual > 18*time.Second {
				t.Errorf("seed 1, %q: want %q soon, got %s after %v: %s", lines, want, r.Verdict, r.Speed.Virtual, r.Reason)
			}
		}
	}
}

func TestARunEndsOnceItsStallIsProvenButNotBefore(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for lasts, endsEarly := range map[time.Duration]bool{time.Hour: true, 8 * time.Second: false} {
		store := changedStore(t, "if ownTerm && ", "if !isStuck() && ownTerm && ")
		addToStore(t, store, fmt.Sprintf(`var due = time.Now().Add(8 * time.Second)
			func isStuck() bool { return time.Since(due) > 0 && time.Since(due) < %d }`, lasts))

		r := runOfLines(t, store, "at 200ms partition leader for 2s\nat 30s partition follower for 1s\nend 32s")
		hasEndedEarly := r.Verdict == chaos.Fail && len(r.Stalls) > 0 && r.Speed.Virtual < 32*time.Second
		if hasEndedEarly != endsEarly || !endsEarly && r.Verdict != chaos.Pass {
			t.Errorf("seed 1, a stall of %v: got %s after %v: %s", lasts, r.Verdict, r.Speed.Virtual, r.Reason)
		}
	}
}

func TestAStallBeforeTheFirstFaultIsNotBlamedOnTheClient(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for want, store := range map[string]string{
		"had no leader":      changedStore(t, "n.votes[id] = true", "n.votes[n.id] = true"),
		"committed no write": changedStore(t, "if ownTerm && ", "if false && ownTerm && "),
	} {
		r := runOfLines(t, store, shortRestart)
		if r.Verdict != chaos.Environment || !strings.Contains(r.Reason, want) || !strings.Contains(r.Reason, " in term ") {
			t.Errorf("seed 1: want %q and the statuses, got %s: %s", want, r.Verdict, r.Reason)
		}
	}
}
