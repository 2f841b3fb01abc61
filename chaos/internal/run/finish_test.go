package run

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/chaos/internal/judge"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/control"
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
		p := assembled(t, Test{Cluster: c.cluster, System: store{}})
		if got := check(judge.Run(t.Context(), record.Record{Closed: p.teardown.close(t.Context())}), "nothing left behind"); got.Verdict != c.want || !strings.Contains(got.Reason+got.Looked, c.says) {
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
		(&Recorded{test: Test{Dir: dir}, record: new(record.Record)}).draw(t.Context(), &result)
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
			p.takeover.keeper.NoteStarts(map[string]harness.Probe{"n1": {Started: first}})
			for range 2 {
				injectNow(t, p, "crash n1")
			}
			if len(p.takeover.problems.Unhealed) > 0 {
				t.Fatalf("after two crashes by the lab, the lab reports %q, want nothing", p.takeover.problems.Unhealed)
			}
			c.cluster.Start(t.Context(), "n1") // for example by another program
			injectNow(t, p, "pause n1")
			injectNow(t, p, "crash n1")
			if got := p.takeover.problems.Unhealed; len(got) != c.want {
				t.Errorf("after a restart by another program, the lab reports %q, want %d restarts", got, c.want)
			}
		})
	}
}
