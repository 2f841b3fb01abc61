// Package endurance serves the lab and raftd. Users begin at package node or node/client.
//
// It contains only tests. They run raftd as processes on real disks. While clients write, the tests kill nodes,
// fill disks and replace nodes. At the end, checkers verify the history of all operations.
//
//	RAFTLAB_ROUNDS=100 go test ./node/endurance -run Killed -v        # in containers: make image, and RAFTLAB_BACKEND=docker
//	RAFTLAB_SEED=$RANDOM go test ./node/endurance -count 1            # other victims and operations than usual
//	RAFTLAB_ENTRIES=100000 go test ./node/endurance -run Missed -v    # a node catches up by snapshot
//	go test ./node/endurance -v -timeout 1h                           # all, with 3 rounds and 2,000 entries; the full disk needs root
//	make soak                                                         # memory over ten million writes
package endurance

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/cluster/process"
	"raftlab/harness/systems/raftkv"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/harness/polling"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

// raftd is the path of the program under test.
var raftd string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "endurance")
	flag.Parse()
	if err == nil && !testing.Short() {
		raftd = filepath.Join(dir, "raftd")
		build := testenv.Build(raftd, "raftlab/node/cmd/raftd", "-tags", "lab") // `make build` builds raftd-lab with the same tag
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		build.Stderr = os.Stderr
		err = build.Run()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	os.RemoveAll(dir)
	if code == 0 {
		if err := goleak.Find(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

type backend interface {
	harness.Cluster
	control.Killer
	control.ResizableCluster
}

// cluster is a cluster under load. The nodes run as processes, or in containers if RAFTLAB_BACKEND is docker.
type cluster struct {
	backend
	t         *testing.T
	system    *raftkv.System
	seed      uint64
	load      *loadgen.Load
	generator workload.Generator
	recorder  *linearizability.Recorder
	monitor   *monitoring.Monitor
	history   string // path of the file with the history
	dir       string
}

// config describes a cluster and its load.
type config struct {
	nodes     int
	clients   int
	rate      float64                // operations per second over all clients
	args      []string               // additional flags for raftd
	keys      int                    // number of keys in use at a time, default 10
	timeout   time.Duration          // timeout of one operation, default 1 s
	functions []linearizability.Kind // kinds of operations that clients use, default all
	dir       string                 // directory for node data and the history, default a temporary directory
}

// start starts a cluster and its clients. The test must call settle at its end.
func start(t *testing.T, c config) *cluster {
	t.Helper()
	w := &cluster{t: t, seed: seed(t), dir: c.dir}
	if w.dir == "" {
		w.dir = t.TempDir()
	}
	w.system = raftkv.New(raftkv.Options{Binary: raftd, Args: c.args})
	t.Cleanup(w.system.Close)
	var err error
	w.backend, err = w.run(c.nodes)
	w.must(err)
	t.Cleanup(func() { w.Close(context.Background()) })
	w.history = filepath.Join(w.dir, "history.jsonl")
	w.recorder, err = linearizability.Create(w.history, linearizability.Header{Seed: int64(w.seed)})
	w.must(err)
	w.generator, err = workload.Registers.New(workload.Config{Keys: c.keys, Functions: c.functions})
	w.must(err)
	w.monitor, err = monitoring.Watch(t.Context(), w, w.system, monitoring.MonitorConfig{Now: w.recorder.Now})
	w.must(err)
	w.load, err = loadgen.StartLoad(t.Context(), w, w.system, loadgen.LoadConfig{
		Seed: w.seed, Clients: c.clients, Rate: c.rate, Generator: w.generator, Recorder: w.recorder, Timeout: c.timeout,
	})
	w.must(err)
	return w
}

func (w *cluster) run(nodes int) (backend, error) {
	ctx := patient(w.t)
	switch kind := os.Getenv("RAFTLAB_BACKEND"); kind {
	case "", "process":
		return process.Start(ctx, w.system, process.Options{Nodes: nodes, Dir: w.dir})
	case "docker":
		return docker.Start(ctx, w.system, docker.Options{Nodes: nodes, RunID: fmt.Sprintf("endurance-%x", rand.Uint32())})
	default:
		return nil, fmt.Errorf("RAFTLAB_BACKEND is %q; it must be process or docker", kind)
	}
}

// usualSeed lets each run of the tests choose the same victims: all nodes, then one, and then all again before they serve clients.
const usualSeed = 1

// seed returns RAFTLAB_SEED or usualSeed. A failed test logs the command that repeats it.
func seed(t *testing.T) uint64 {
	t.Helper()
	n := uint64(usualSeed)
	if text := os.Getenv("RAFTLAB_SEED"); text != "" {
		if _, err := fmt.Sscan(text, &n); err != nil {
			t.Fatalf("RAFTLAB_SEED is %q, which is not a number: %v", text, err)
		}
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("repeat this test with RAFTLAB_SEED=%d go test ./node/endurance -run '^%s$' -count 1", n, t.Name())
		}
	})
	return n
}

// patience is the deadline of each step. It ends a test that hangs, and is no claim about speed.
const patience = 2 * time.Minute

func patient(t *testing.T) context.Context { return within(t, patience) }

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func (w *cluster) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// awaitServed waits until n more operations have succeeded.
func (w *cluster) awaitServed(n int) {
	w.t.Helper()
	before := w.load.Counts().Total.OK
	w.eventually(patience, func() (bool, string) {
		now := w.load.Counts().Total.OK
		return now >= before+n, fmt.Sprintf("%d of %d operations succeeded", now-before, n)
	})
}

func (w *cluster) eventually(limit time.Duration, done func() (bool, string)) {
	w.t.Helper()
	why := ""
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); {
		ok, missing := done()
		if ok {
			return
		}
		why = missing
		<-time.After(5 * time.Millisecond)
	}
	w.t.Fatalf("condition not met after %v: %s", limit, why)
}

// settle ends a test: it stops the clients, waits until all nodes have the same state, reads every key on every node, stops the
// nodes, and checks the history of all operations.
func (w *cluster) settle() (linearizability.Counts, monitoring.Observed) {
	w.t.Helper()
	w.must(w.load.Stop())
	statuses, err := kvdtest.AwaitConverged(patient(w.t), w, w.system)
	w.must(err)
	_, err = loadgen.ReadAll(patient(w.t), w, nil, w.system, w.recorder, w.generator, 1000, time.Second, patience)
	w.must(err)
	logs, failed, err := polling.ReadLogs(patient(w.t), w, w.system)
	if err != nil && !errors.Is(err, harness.ErrUnsupported) || len(failed) > 0 {
		w.t.Fatalf("cannot read the logs of all nodes: %v %v", err, failed)
	}
	observed := w.monitor.Stop()
	for _, f := range observed.Findings {
		w.t.Errorf("the monitor found a violation of %s: %s", f.Rule, f.Text)
	}
	for _, node := range control.NamesWithDropped(w) {
		var log strings.Builder
		w.must(w.Log(context.Background(), node, &log))
		if i := strings.Index(log.String(), "panic: "); i >= 0 {
			w.t.Errorf("the log of %s contains a panic: %.500s", node, log.String()[i:])
		}
	}
	w.must(w.Close(context.Background()))
	w.must(w.recorder.Close())
	history, err := linearizability.ReadAny(w.history)
	w.must(err)
	if r := linearizability.Check(context.Background(), history.Operations, linearizability.Options{}); r.Verdict != linearizability.Pass {
		w.t.Errorf("the linearizability check returned %s, want PASS: %s", r.Verdict, r.Message)
		for _, key := range r.Failing() {
			w.t.Errorf("the history of key %s is not linearizable: %s", key.Key, key.Message)
		}
	}
	if r := linearizability.CheckLogOrder(history.Operations, logs); r.Verdict != linearizability.Pass {
		w.t.Errorf("the log order check returned %s, want PASS: %s", r.Verdict, r.Message)
	}
	counts := linearizability.Count(history.Operations)
	for _, status := range statuses {
		w.t.Logf("%d operations: %d ok, %d failed, %d unknown; %d elections; all nodes at index %d with hash %s",
			len(history.Operations), counts.OK, counts.Failed, counts.Unknown, len(observed.Elections), status.Applied, status.Hash)
		break
	}
	return counts, observed
}
