package endurance

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// amount returns the number in the environment variable `name`. If the variable is not set, amount returns `short`.
func amount(t *testing.T, name string, short int) int {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		t.Logf("%s=%d (the default)", name, short)
		return short
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("%s is %q; it must be a whole number above 0", name, text)
	}
	return n
}

// Each round kills a random set of nodes, sometimes all nodes, and restarts them with their old data directories. Some nodes are
// killed again while they start.
func TestKilledNodesLoseNoAcknowledgedWrite(t *testing.T) {
	testenv.Long(t)
	rounds := amount(t, "RAFTLAB_ROUNDS", 3)
	w := start(t, config{nodes: 3, clients: 8, rate: 800})
	random := rand.New(rand.NewPCG(w.seed, 1))
	killed, all := 0, 0
	for round := range rounds {
		if round == 0 || random.IntN(4) > 0 {
			w.awaitServed(1 + random.IntN(60))
		}
		<-time.After(time.Duration(random.Int64N(int64(100 * time.Millisecond))))
		victims := w.victims(random)
		for _, node := range victims {
			w.must(w.Kill(patient(t), node, syscall.SIGKILL))
		}
		<-time.After(time.Duration(random.Int64N(int64(100 * time.Millisecond))))
		for _, node := range victims {
			w.must(w.Start(patient(t), node))
		}
		killed += len(victims)
		if len(victims) == len(w.Nodes()) {
			all++
		}
	}
	counts, observed := w.settle()
	t.Logf("%d rounds, %d kills; %d rounds killed all nodes at once; %d elections", rounds, killed, all, len(observed.Elections))
	if counts.OK < rounds {
		t.Errorf("only %d operations succeeded in %d rounds, want at least one per round", counts.OK, rounds)
	}
}

// victims returns a random set of at least one node.
func (w *cluster) victims(random *rand.Rand) []string {
	members := control.Names(w)
	set := 1 + random.IntN(1<<len(members)-1)
	var chosen []string
	for i, node := range members {
		if set&(1<<i) != 0 {
			chosen = append(chosen, node)
		}
	}
	return chosen
}

// The test kills a follower, and restarts it after the leader has deleted log entries that the follower lacks. Clients write
// while the follower catches up.
func TestANodeThatMissedManyEntriesCatchesUpBySnapshot(t *testing.T) {
	testenv.Long(t)
	entries := amount(t, "RAFTLAB_ENTRIES", 2000)
	keep := max(entries/10, 10)
	w := start(t, config{nodes: 3, clients: 64, rate: 1e6, keys: 64, timeout: 5 * time.Second, functions: []linearizability.Kind{linearizability.Put},
		args: []string{"--snapshot-entries", fmt.Sprint(keep), "--tail-entries", fmt.Sprint(keep / 10)}})
	w.awaitServed(20)
	leader, _, err := polling.AwaitLeader(patient(t), w, w.system)
	w.must(err)
	var away string
	for _, node := range control.Names(w) {
		if node != leader {
			away = node
		}
	}
	last := w.status(away).Applied
	w.must(w.Kill(patient(t), away, syscall.SIGKILL))
	began := time.Now()
	w.eventually(5*time.Minute, func() (bool, string) {
		now := w.status(leader).Applied
		return now >= last+uint64(entries), fmt.Sprintf("since the kill, the leader has applied %d of %d entries", now-min(last, now), entries)
	})
	missed, took := w.status(leader).Applied-last, time.Since(began)
	w.must(w.Start(patient(t), away))
	began = time.Now()
	w.eventually(patience, func() (bool, string) {
		now := w.status(away).Applied
		return now >= last+missed, fmt.Sprintf("%s has applied %d of %d entries", away, now, last+missed)
	})
	back, written := time.Since(began), w.status(leader).Applied-last-missed
	if n := w.metric(away, "raft_snapshots_installed_total"); n < 1 {
		t.Errorf("%s has installed %v snapshots, want at least 1", away, n)
	}
	w.awaitServed(20)
	w.settle()
	t.Logf("%s missed %d entries while it was down for %v; it caught up by snapshot %v after its restart, while clients wrote %d more entries", away, missed, took.Round(time.Millisecond), back.Round(time.Millisecond), written)
	if written == 0 {
		t.Error("no client wrote while the node caught up")
	}
}
