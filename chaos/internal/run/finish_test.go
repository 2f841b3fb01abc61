package run

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

type closing struct {
	harness.Cluster
	err error
}

func (closing) Nodes() []harness.Node         { return []harness.Node{{Name: "n1"}} }
func (c closing) Close(context.Context) error { return c.err }

// sweeping is a cluster that lists the containers that remain after Close.
type sweeping struct {
	closing
	left   []string
	failed error
}

func (s sweeping) Leftovers(context.Context) ([]string, error) { return s.left, s.failed }

func TestAContainerThatRemainsAfterTheRunIsAFailure(t *testing.T) {
	gone := errors.New("engine gone")
	for name, c := range map[string]struct {
		cluster harness.Cluster
		want    verdict.Verdict
		says    string
	}{
		"nothing is left":       {sweeping{}, verdict.Pass, ""},
		"a container is left":   {sweeping{left: []string{"container n1-agent"}}, verdict.Fail, "container n1-agent"},
		"Close fails":           {sweeping{closing: closing{err: gone}}, verdict.Unknown, "engine gone"},
		"Leftovers fails":       {sweeping{failed: gone}, verdict.Unknown, "engine gone"},
		"there is no Leftovers": {closing{}, verdict.Nothing, "not checked: the backend cannot list what it leaves behind"},
	} {
		p := &run{Test: Test{Cluster: c.cluster}}
		if got := check(verdict.Judge(t.Context(), record.Record{Closed: p.close(t.Context())}), "nothing left behind"); got.Verdict != c.want || !strings.Contains(got.Reason+got.Looked, c.says) {
			t.Errorf("%s: got %+v, want the verdict %s and a reason that contains %q", name, got, c.want, c.says)
		}
	}
}

func TestTheOutputSaysHowManyFailingKeysHaveNoDrawing(t *testing.T) {
	dir, err := harness.CreateRunDir(t.TempDir(), "test", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for failing, want := range map[int]string{7: "only the first 5 failing keys have a drawing; check.json names 2 more", 5: ""} {
		var result verdict.Result
		result.Linearizable.Keys = slices.Repeat([]linearizability.KeyReport{{Verdict: verdict.Fail}}, failing)
		(&Recorded{test: Test{Dir: dir}}).draw(t.Context(), &result)
		lines := result.Text()
		if len(result.Drawings) != 5 || !strings.Contains(lines, want) || want == "" && strings.Contains(lines, "only the first") {
			t.Errorf("for %d failing keys, want 5 drawings and an output with %q, got %d drawings and\n%s", failing, want, len(result.Drawings), lines)
		}
	}
}

// restarting is a cluster of one node. Each start of the node is one minute after the previous start.
type restarting struct {
	stuckNode
	node *harness.Probe
}

func (restarting) Abilities() control.Abilities {
	return control.Abilities{Offers: map[control.Ability]control.Offer{control.Kill: {}, control.Restart: {}}}
}

func (c restarting) Probe(context.Context, string) (harness.Probe, error) { return *c.node, nil }

func (c restarting) Kill(context.Context, string, syscall.Signal) error {
	c.node.State, c.node.Exit = harness.Exited, 137
	return nil
}

func (c restarting) Start(context.Context, string) error {
	*c.node = harness.Probe{State: harness.Running, Started: c.node.Started.Add(time.Minute)}
	return nil
}

// replacing is a cluster that starts a new pod after each crash, as Kubernetes does.
type replacing struct{ restarting }

func (c replacing) Replaced(string) time.Time { return c.node.Started }

func TestOnlyRestartsByTheLabAreExpected(t *testing.T) {
	first := time.Date(2026, 12, 21, 12, 0, 0, 0, time.UTC)
	node := func() restarting { return restarting{node: &harness.Probe{State: harness.Running, Started: first}} }
	for name, c := range map[string]struct {
		cluster harness.Cluster
		want    int // number of unexpected restarts
	}{"docker": {node(), 1}, "kubernetes": {replacing{node()}, 0}} {
		t.Run(name, func(t *testing.T) {
			p := faulted(t, c.cluster)
			p.active.started = map[string]time.Time{"n1": first}
			for range 2 {
				injectNow(t, p, "crash n1")
			}
			if len(p.active.unhealed) > 0 {
				t.Fatalf("after two crashes by the lab, the lab reports %q, want nothing", p.active.unhealed)
			}
			c.cluster.Start(t.Context(), "n1") // for example by another program
			injectNow(t, p, "pause n1")
			injectNow(t, p, "crash n1")
			if got := p.active.unhealed; len(got) != c.want {
				t.Errorf("after a restart by another program, the lab reports %q, want %d restarts", got, c.want)
			}
		})
	}
}

// faulted returns a run that can inject faults into the cluster.
func faulted(t *testing.T, c harness.Cluster) *run {
	dir, err := harness.CreateRunDir(t.TempDir(), "test", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	p := &run{Test: Test{Cluster: c, System: unanswered{}, Dir: dir, Say: func(string) {}}, pace: newPace(harness.Pace{}, unanswered{})}
	p.subject = equalNodes{p}
	p.OperationTimeout = operationMax
	generator, err1 := workload.Registers.New(workload.Config{})
	p.recorder, err = linearizability.Create(dir.Path("history.jsonl"), linearizability.Header{})
	journal, err2 := fault.CreateJournal(dir.Path(fault.JournalName))
	load, err3 := loadgen.StartLoad(t.Context(), c, unanswered{}, loadgen.LoadConfig{Clients: 1, Generator: generator, Recorder: fullDisk{asked: make(chan struct{})}})
	if err := errors.Join(err, err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	p.journal, p.load = journal, load
	return p
}

// injectNow injects a fault and heals it at once.
func injectNow(t *testing.T, p *run, text string) {
	record, err := placed(t, &p.active, text, "", "n1")
	if err != nil {
		t.Fatal(err)
	}
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	injected := &scheduledFault{Injection: fault.Injection{Record: record, Cluster: p.Cluster, System: p.System}, begun: make(chan struct{})}
	injected.effective = make(chan struct{})
	p.inject(interrupted, injected)
	p.active.end(injected.Record)
}
