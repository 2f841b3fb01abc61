package loadgen_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/harness/systems/etcd"
	"raftlab/harness/systems/httpkv"
	"raftlab/harness/systems/program"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/testenv"
	"raftlab/linearizability"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func startKVD(t *testing.T, nodes int) (*process.Cluster, *kvdtest.System) {
	t.Helper()
	testenv.Long(t)
	testenv.Linux(t)

	kvd, err := kvdtest.Build(t.TempDir(), kvdtest.Package)
	if err != nil {
		t.Fatal(err)
	}

	system := kvdtest.New("", kvd)
	c, err := process.Start(withDeadline(t, 20*time.Second), system, process.Options{Nodes: nodes, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return c, system
}

func withDeadline(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !ok(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timeout while waiting for: %s", what)
		}
	}
}

func record(t *testing.T) (*linearizability.Recorder, string) {
	t.Helper()
	path := t.TempDir() + "/history.jsonl"
	rec, err := linearizability.Create(path, linearizability.Header{})
	if err != nil {
		t.Fatal(err)
	}
	return rec, path
}

// recorded closes the recorder and reads its file.
func recorded(t *testing.T, rec *linearizability.Recorder, path string) linearizability.History {
	t.Helper()
	if err := rec.Close(); err != nil {
		t.Fatal(err)
	}
	history, err := linearizability.ReadAny(path)
	if err != nil {
		t.Fatal(err)
	}
	return history
}

func registers(t *testing.T) workload.Generator {
	t.Helper()
	w, err := workload.Registers.New(workload.Config{})
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// The test starts a load on kvd, kills and restarts a node meanwhile, and finally reads all objects.
func TestTheHistoryOfALoadWithAKilledNodeIsComplete(t *testing.T) {
	c, system := startKVD(t, 3)
	rec, path := record(t)
	w := registers(t)
	monitor, err := monitoring.Watch(t.Context(), c, system, monitoring.MonitorConfig{Interval: 5 * time.Millisecond, Now: rec.Now})
	if err != nil {
		t.Fatal(err)
	}
	load, err := loadgen.StartLoad(t.Context(), c, system, loadgen.LoadConfig{
		Seed: 1, Rate: 1000, Timeout: 200 * time.Millisecond, Generator: w, Recorder: rec,
	})
	if err != nil {
		t.Fatal(err)
	}
	phase := func(name string, ok func(loadgen.PhaseCounts) bool) {
		load.Phase(name)
		await(t, "enough operations in the phase "+name, func() bool { p, _ := load.Counts().Phase(name); return ok(p) })
	}
	everyKind := func(p loadgen.PhaseCounts) bool {
		for _, kind := range []linearizability.Kind{linearizability.Get, linearizability.Put, linearizability.Delete, linearizability.CAS} {
			if p.Kinds[kind].OK < 5 {
				return false
			}
		}
		return true
	}
	phase("warm-up", everyKind)
	if err := c.Kill(t.Context(), "n1", syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	phase("dead", func(p loadgen.PhaseCounts) bool { return p.Total.Failed > 20 })
	if err := c.Start(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	phase("healed", everyKind)
	if err := load.Stop(); err != nil {
		t.Fatal(err)
	}
	counts := load.Counts()
	statuses, err := kvdtest.AwaitConverged(withDeadline(t, time.Minute), c, system)
	if err != nil || len(statuses) != 3 {
		t.Fatalf("AwaitConverged returned %v and the error %v, want three statuses", statuses, err)
	}
	final, err := loadgen.ReadAll(withDeadline(t, 10*time.Second), c, nil, system, rec, w, 100, time.Second, 10*time.Second)
	if err != nil || final.Total.OK < 30 || final.Total.OK%3 != 0 {
		t.Fatalf("ReadAll returned %+v and the error %v; want at least 30 successful reads, the same number at each of 3 nodes", final, err)
	}
	seen := monitor.Stop()
	if err := rec.Close(); err != nil {
		t.Fatal(err)
	}

	checkHistory(t, path, counts, final)
	if len(seen.Findings) != 0 || len(seen.Elections) != 1 || seen.Without == 0 || seen.Compared == 0 {
		t.Errorf("the monitor observed %+v; want no findings, one election, an interval without a leader, and at least one comparison of hashes", seen)
	}
}

// checkHistory checks that the history has as many operations as the load has counted, and that it is linearizable.
func checkHistory(t *testing.T, path string, counts ...loadgen.Counts) {
	t.Helper()
	history, err := linearizability.ReadAny(path)
	if err != nil {
		t.Fatal(err)
	}
	var want linearizability.Counts
	for _, c := range counts {
		want.Operations += c.Total.Operations
		want.OK += c.Total.OK
		want.Failed += c.Total.Failed
		want.Unknown += c.Total.Unknown
	}
	if got := linearizability.Count(history.Operations); got != want {
		t.Errorf("the history contains %+v operations, but the load counted %+v", got, want)
	}
	if report := linearizability.Check(t.Context(), history.Operations, linearizability.Options{}); report.Verdict != linearizability.Pass {
		t.Errorf("the linearizability check of the history returned %s, want PASS: %s", report.Verdict, report.Message)
	}
}

// A call must be in the history file before the client sends it. Otherwise, the history could lack a write after a
// crash of the lab.
func TestEachCallIsInTheHistoryFileBeforeItIsSent(t *testing.T) {
	c, system := startKVD(t, 1)
	rec, path := record(t)
	var missing, looked atomic.Int64
	spying := spy{system, func(op linearizability.Operation) {
		b, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(b), fmt.Sprintf(`"type":"invoke","id":%d,`, op.ID)) {
			missing.Add(1)
		}
		looked.Add(1)
	}}
	load, err := loadgen.StartLoad(t.Context(), c, spying, loadgen.LoadConfig{Rate: 500, Generator: registers(t), Recorder: rec})
	if err != nil {
		t.Fatal(err)
	}
	await(t, "more than 50 operations", func() bool { return looked.Load() > 50 })
	if err := load.Stop(); err != nil {
		t.Fatal(err)
	}
	if missing.Load() > 0 {
		t.Fatalf("%d of %d calls were not in the history file when the client sent them", missing.Load(), looked.Load())
	}
	if err := rec.Close(); err != nil {
		t.Fatal(err)
	}
}

type spy struct {
	*kvdtest.System
	before func(linearizability.Operation)
}

func (s spy) Dial(node string, endpoint func(context.Context) (string, error)) (harness.Client, error) {
	c, err := s.System.Dial(node, endpoint)
	return spyClient{c, s.before}, err
}

type spyClient struct {
	harness.Client
	before func(linearizability.Operation)
}

func (c spyClient) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	c.before(op)
	return c.Client.Do(ctx, op)
}

// An incomplete history proves nothing, so the load must end with the error of the recorder.
func TestLoadEndsWhenTheRecorderFails(t *testing.T) {
	c, system := startKVD(t, 1)
	rec, _ := record(t)
	load, err := loadgen.StartLoad(t.Context(), c, system, loadgen.LoadConfig{Rate: 500, Generator: registers(t), Recorder: rec})
	if err != nil {
		t.Fatal(err)
	}
	await(t, "more than 5 successful operations", func() bool { return load.Counts().Total.OK > 5 })
	if err := rec.Close(); err != nil {
		t.Fatal(err)
	}
	await(t, "the end of the load", func() bool {
		before := load.Counts().Total
		<-time.After(50 * time.Millisecond)
		return load.Counts().Total == before
	})
	if err := load.Stop(); !errors.Is(err, linearizability.ErrClosed) {
		t.Fatalf("Stop returned %v, want ErrClosed", err)
	}
}

// stopped is a cluster of three nodes that do not run.
type stopped struct{ three }

func (stopped) Endpoint(context.Context, string) (string, error) {
	return "", errors.New("docker: n1 does not run")
}

// Without an address, a client sends nothing. From the error, the linearizability check knows that the operation had no effect.
func TestOperationsOnNodesWithoutAnAddressAreRecordedAsNotSent(t *testing.T) {
	client, err := program.New(program.Server{Title: "store"}, program.Options{Command: []string{"cat"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, system := range []harness.System{client, &httpkv.System{}, etcd.New(etcd.Options{})} {
		rec, path := record(t)
		load, err := loadgen.StartLoad(t.Context(), stopped{}, system, loadgen.LoadConfig{Rate: 500, Generator: registers(t), Recorder: rec})
		if err != nil {
			t.Fatal(err)
		}
		await(t, "five operations", func() bool { return load.Counts().Total.Operations >= 5 })
		if err := load.Stop(); err != nil {
			t.Fatal(err)
		}
		for _, op := range recorded(t, rec, path).Operations {
			if op.Outcome != linearizability.Failed || !strings.HasPrefix(op.Error, linearizability.NothingSent) {
				t.Fatalf("%s: %s has the outcome %s and the error %q, want the outcome failed and an error that begins with %q",
					system.Name(), op.Name(), op.Outcome, op.Error, linearizability.NothingSent)
			}
		}
	}
}

// triedInOutage returns the number of operations that 30 fast clients try while no node runs.
func triedInOutage(t *testing.T, length time.Duration) (tried int) {
	synctest.Test(t, func(t *testing.T) {
		rec, _ := record(t)
		defer rec.Close()
		load, err := loadgen.StartLoad(t.Context(), stopped{}, &httpkv.System{}, loadgen.LoadConfig{Clients: 30, Rate: 5000, Generator: registers(t), Recorder: rec})
		if err != nil {
			t.Fatal(err)
		}
		<-time.After(length)
		if err := load.Stop(); err != nil {
			t.Fatal(err)
		}
		tried = load.Counts().Total.Operations
	})
	return tried
}

func TestClientsSlowDownWhileNoNodeAnswers(t *testing.T) {
	if tried := triedInOutage(t, 2*time.Second); tried < 500 || tried > 1000 {
		t.Errorf("the clients tried %d operations in two seconds, want about 600", tried)
	}
}

func TestClientsSlowDownFurtherInALongOutageButKeepTrying(t *testing.T) {
	if tried := triedInOutage(t, time.Minute); tried < 3000 || tried > 4500 {
		t.Errorf("the clients tried %d operations in a minute, want about 3,600", tried)
	}
}

// The end of the context aborts the operations in flight. An aborted read has the outcome failed, and an aborted write has
// the outcome unknown.
func TestACancelledLoadRecordsEveryOperation(t *testing.T) {
	c, system := startKVD(t, 1)
	rec, path := record(t)
	ctx, cancel := context.WithCancel(t.Context())
	load, err := loadgen.StartLoad(ctx, c, system, loadgen.LoadConfig{Rate: 1000, Timeout: time.Minute, Generator: registers(t), Recorder: rec})
	if err != nil {
		t.Fatal(err)
	}
	await(t, "more than 5 successful operations", func() bool { return load.Counts().Total.OK > 5 })
	if err := c.Pause(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	inFlight := func(c linearizability.Counts) int { return c.Operations - c.OK - c.Failed - c.Unknown }
	await(t, "every client waits for an answer", func() bool { return inFlight(rec.Counts()) == 10 })
	cancel()
	if err := load.Stop(); err != nil {
		t.Fatal(err)
	}
	history := recorded(t, rec, path)
	counts := linearizability.Count(history.Operations)
	// The node may have answered some of the ten operations before it was paused.
	cancelled := counts.Failed + counts.Unknown
	if cancelled == 0 || cancelled > 10 || inFlight(counts) != 0 || counts.Operations != load.Counts().Total.Operations {
		t.Fatalf("the history contains %+v operations, and the load counted %+v; want equal totals, 1 to 10 failed or unknown operations, and none in flight", counts, load.Counts().Total)
	}
}

func TestCollectLogsCopiesTheLogOfEveryNode(t *testing.T) {
	c, _ := startKVD(t, 2)
	run, err := harness.CreateRunDir(t.TempDir(), "logs", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if err := control.CollectLogs(t.Context(), run, c); err != nil {
		t.Fatal(err)
	}
	for _, node := range control.Names(c) {
		if b, err := os.ReadFile(run.Path("nodes", node, "log")); err != nil || !strings.Contains(string(b), "listening on") {
			t.Errorf("the saved log of %s contains %q (error %v), want the line \"listening on\"", node, b, err)
		}
	}
}
