package fault

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
)

// administered is a cluster in which n1 is down, and n3 leaves. Its commands fail if there is nothing to do.
type administered struct {
	commanded
	left    *bool
	ignores harness.Task // this command succeeds without an effect
	readyAt time.Time
	loses   bool // each change takes effect, but its answer is lost
}

func (administered) Nodes() []harness.Node                            { return []harness.Node{{Name: "n3"}} }
func (administered) Endpoint(context.Context, string) (string, error) { return "", nil }
func (administered) Performs(harness.Task) bool                       { return true }

func (a administered) Ready(context.Context, string) error {
	if time.Now().Before(a.readyAt) {
		return errors.New("not ready")
	}
	return nil
}

func (a administered) Perform(_ context.Context, _ harness.Cluster, t harness.Task, node, other string) error {
	switch {
	case t == a.ignores:
		return nil
	case node == "n1", other == "n3" && *a.left != (t == harness.AddTask):
		return errors.New("refused")
	case t == harness.MemberTask:
		return nil
	}
	if *a.left = t == harness.RemoveTask; a.loses {
		return errors.New("no answer")
	}
	return nil
}

func TestALeaveIsProvenOnlyIfTheMembersChange(t *testing.T) {
	for name, c := range map[string]struct {
		system  administered
		outcome Outcome
		says    string
	}{
		"the commands work":      {administered{}, Verified, "according to n2"},
		"answers are lost":       {administered{loses: true}, Verified, "according to n2"},
		"remove does nothing":    {administered{ignores: harness.RemoveTask}, Indeterminate, "remove command had no effect"},
		"add does nothing":       {administered{ignores: harness.AddTask}, Indeterminate, "add command had no effect"},
		"member always succeeds": {administered{ignores: harness.MemberTask}, Indeterminate, "injection failed"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c.system.left = new(bool)
				record := Record{Fault: Fault{Kind: Leave, Target: "n3"}, Nodes: []string{"n3"}, Members: []string{"n1", "n2", "n3"}}
				i := &Injection{Record: record, Cluster: c.system, System: c.system}
				err := errors.Join(i.Prepare(t.Context()), i.Inject(t.Context()), i.Heal(t.Context()))
				if e := i.Verify(); e.Outcome != c.outcome || !strings.Contains(e.Says, c.says) {
					t.Errorf("got %+v (%v), want %s with %q", e, err, c.outcome, c.says)
				}
				if *c.system.left && i.Seen.HealError == "" {
					t.Error("n3 is no member after the heal, and the heal has no error")
				}
			})
		})
	}
}

func TestANodeHasRejoinedBeforeItIsReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		system := administered{left: new(bool), readyAt: began.Add(50 * time.Second)}
		record := Record{Fault: Fault{Kind: Leave, Target: "n3"}, Nodes: []string{"n3"}, Members: []string{"n1", "n2", "n3"}}
		i := &Injection{Record: record, Cluster: system, System: system}
		if err := errors.Join(i.Prepare(t.Context()), i.Inject(t.Context()), i.Heal(t.Context())); err != nil {
			t.Fatal(err)
		}

		if at := i.Rejoined["n3"]; at == 0 || at > 5*time.Second {
			t.Errorf("the heal has ended after %v, and n3 has rejoined at %v", time.Since(began), at)
		}
	})
}
