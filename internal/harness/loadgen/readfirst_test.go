package loadgen_test

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// volatileStore is a correct store until it restarts. It keeps all data in memory only.
type volatileStore struct {
	harness.System
	mu      sync.Mutex
	down    bool
	silent  bool // the store does not answer while it is down; otherwise, it refuses all operations
	data    map[string]string
	refuses bool // the store refuses reads
	writes  int  // number of successful writes
}

func (s *volatileStore) crash() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down, s.data = true, map[string]string{}
}

func (s *volatileStore) restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = false
}

func (s *volatileStore) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return volatileClient{s}, nil
}

type volatileClient struct{ *volatileStore }

func (volatileClient) Close() error { return nil }

func (c volatileClient) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	<-time.After(5 * time.Millisecond)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.down && c.silent {
		c.mu.Unlock()
		<-time.After(800 * time.Millisecond) // like a client program, which gives up before the timeout of 1 s
		c.mu.Lock()
		return linearizability.Result{Outcome: linearizability.Failed}
	}
	if c.down || c.refuses && op.Kind == linearizability.Get {
		return linearizability.Result{Outcome: linearizability.Failed}
	}
	if op.Kind != linearizability.Get {
		c.writes++
	}
	return executed(c.data, op)
}

func TestAStoreThatLosesAllDataAtARestartIsAlwaysCaught(t *testing.T) {
	testenv.Long(t)
	for seed := range uint64(100) {
		synctest.Test(t, func(t *testing.T) { checkRestart(t, seed, 500*time.Millisecond, false) })
		synctest.Test(t, func(t *testing.T) { checkRestart(t, seed, 12*time.Second, true) })
	}
}

// checkRestart checks that a load finds the loss of all data, and that the first successful operation on each key is a read.
func checkRestart(t *testing.T, seed uint64, outage time.Duration, silent bool) {
	t.Helper()
	var file bytes.Buffer
	rec, err := linearizability.NewRecorder(&file, linearizability.Header{})
	if err != nil {
		t.Fatal(err)
	}
	store := &volatileStore{data: map[string]string{}, silent: silent}
	load, err := loadgen.StartLoad(t.Context(), three{}, store, loadgen.LoadConfig{Seed: seed, Generator: registers(t), Recorder: rec})
	if err != nil {
		t.Fatal(err)
	}
	<-time.After(2 * time.Second)
	store.crash()
	load.ReadFirst(10 * time.Second)
	<-time.After(outage)
	restarted := rec.Now()
	store.restart()
	<-time.After(1500 * time.Millisecond)
	if err := load.Stop(); err != nil {
		t.Fatal(err)
	}
	history, err := linearizability.Read(&file)
	if err != nil {
		t.Fatal(err)
	}
	if c := workload.Registers.Checkers[0].Check(t.Context(), history.Operations); c.Verdict != linearizability.Fail {
		t.Errorf("seed %d: the verdict is %s, want FAIL", seed, c.Verdict)
	}
	for _, ops := range linearizability.ByKey(history.Operations) {
		var first linearizability.Operation
		for _, op := range ops {
			if op.Outcome == linearizability.OK && op.Return > restarted && (first.ID == 0 || op.Return < first.Return) {
				first = op
			}
		}
		if first.ID != 0 && first.Kind != linearizability.Get {
			t.Errorf("seed %d: the first successful operation on %s after the restart is a %s, want a get", seed, first.Key, first.Kind)
		}
	}
}

func TestAStoreThatRefusesReadsForLongStillGetsWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec, err := linearizability.NewRecorder(&bytes.Buffer{}, linearizability.Header{})
		if err != nil {
			t.Fatal(err)
		}
		store := &volatileStore{data: map[string]string{}, refuses: true}
		load, err := loadgen.StartLoad(t.Context(), three{}, store, loadgen.LoadConfig{Generator: registers(t), Recorder: rec})
		if err != nil {
			t.Fatal(err)
		}
		load.ReadFirst(3 * time.Second)
		<-time.After(2 * time.Second)
		store.mu.Lock()
		early := store.writes
		store.mu.Unlock()
		<-time.After(3 * time.Second)
		if err := load.Stop(); err != nil {
			t.Fatal(err)
		}
		if early > 0 || store.writes < 50 {
			t.Errorf("the store got %d writes within 2 s and %d within 5 s, want 0 and at least 50", early, store.writes)
		}
	})
}
