package links

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"testing"

	"raftlab/internal/harness/control"
)

func TestOwnersNeedsOneAgentToIsolateANode(t *testing.T) {
	all := map[string]bool{"n1": true, "n2": true, "n3": true}
	isolated := []control.Link{{From: "n2", To: "n1"}, {From: "n1", To: "n2"}, {From: "n2", To: "n3"}, {From: "n3", To: "n2"}}
	if plan := owners(isolated, all); len(plan) != 1 || len(plan["n2"]) != 4 {
		t.Fatalf("n2 must have all four rules that isolate it, but owners returned %v", plan)
	}
	if plan := owners(isolated, map[string]bool{"n1": true, "n3": true}); len(plan) != 2 || len(plan["n1"]) != 2 || len(plan["n3"]) != 2 {
		t.Fatalf("while n2 does not run, n1 and n3 must have two rules each, but owners returned %v", plan)
	}
	if plan := owners(isolated[:1], nil); len(plan["n2"]) != 1 {
		t.Fatalf("while no node runs, the sender n2 must get the rule, but owners returned %v", plan)
	}
}

// reply is the output of a command that ends at once.
type reply string

func (reply) Write(b []byte) (int, error) { return len(b), nil }
func (reply) CloseWrite() error           { return nil }
func (reply) Close()                      {}
func (r reply) Copy(stdout, _ io.Writer) error {
	_, err := io.WriteString(stdout, string(r))
	return err
}

func TestNewSessionSaysWhatTheCommandAnswered(t *testing.T) {
	_, _, err := NewSession(context.Background(), reply("cannot exec\n"))
	if want := `agent: not ready: it answered "cannot exec"`; err == nil || err.Error() != want {
		t.Errorf("NewSession returned %v, want %s", err, want)
	}
}

// restarting is an engine with one agent. namespace is the current network namespace of every node. The agent always has a rule that
// drops the packets from n2.
type restarting struct {
	namespace string
	stopped   string // a node that does not run
	removed   bool
	started   []string // arguments of the last call of Converse
}

func (e *restarting) Namespace(_ context.Context, node string) (string, error) {
	if node == e.stopped {
		return "", nil
	}
	return e.namespace, nil
}
func (e *restarting) Attach(context.Context, string) (Agent, error) { return e, nil }
func (e *restarting) Remove(context.Context) error                  { e.removed = true; return nil }
func (e *restarting) Converse(_ context.Context, args ...string) (*Session, error) {
	e.started = args
	return nil, nil
}
func (e *restarting) Run(_ context.Context, args ...string) ([]byte, error) {
	return []byte(`{"rules": [{"peer": "10.0.0.2", "direction": "in", "packets": 5}]}`), nil
}

func (e *restarting) network() *Network {
	n := New(e)
	for i := 1; i <= 2; i++ {
		n.SetAddresses(fmt.Sprintf("n%d", i), []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})})
	}
	return n
}

func TestAdoptRemovesTheAgentOfANodeThatHasRestarted(t *testing.T) {
	for namespace, restarted := range map[string]bool{"now": false, "before": true, "": true} {
		e := &restarting{namespace: "now"}
		n := e.network()
		if err := n.Adopt(t.Context(), "n1", namespace, e); err != nil {
			t.Fatal(err)
		}
		if found, err := n.Rules(t.Context()); err != nil || e.removed != restarted || (len(found) == 0) != restarted {
			t.Errorf("for an agent in the namespace %q, Adopt removed it: %v, want %v; Rules returned %v and the error %v", namespace, e.removed, restarted, found, err)
		}
	}
}

func TestTheReceiverOfALinkDelaysItsPackets(t *testing.T) {
	const receiver, sender = "10.0.0.1/in", "10.0.0.2/out"
	for _, c := range []struct {
		shape         control.Shape
		stopped, want string
	}{{control.Shape{Delay: 1}, "", receiver}, {control.Shape{Delay: 1}, "n1", receiver}, {control.Shape{Delay: 1}, "n2", sender},
		{control.Shape{Delay: 1, Duplicate: 0.5}, "", sender}, {control.Shape{Rate: 1}, "", sender}} {
		e := &restarting{namespace: "now", stopped: c.stopped}
		if _, err := e.network().Shape(t.Context(), []control.Link{{From: "n1", To: "n2"}}, c.shape); err != nil {
			t.Fatal(err)
		}
		if len(e.started) == 0 || e.started[len(e.started)-1] != c.want {
			t.Errorf("link from n1 to n2 with %+v, stopped node %q: the shaper was started with %q, want %s as the last argument", c.shape, c.stopped, e.started, c.want)
		}
	}
}

// The container engine can restart a node that has crashed. The new network namespace of the node has no rules.
func TestALinkIsNotReportedAsCutAfterTheRestartOfItsNode(t *testing.T) {
	link := control.Link{From: "n2", To: "n1"}
	e := &restarting{namespace: "before"}
	cut, err := e.network().Cut(t.Context(), []control.Link{link})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		namespace string
		packets   uint64
	}{{"before", 5}, {"", 5}, {"after", 0}} { // a node that does not run has no namespace
		e.namespace = c.namespace
		if dropped, err := cut.Dropped(t.Context()); err != nil || dropped[link] != c.packets || (len(dropped) > 0) != (c.packets > 0) {
			t.Errorf("in the namespace %q, Dropped returned %v and the error %v; want %d packets from n2 to n1", c.namespace, dropped, err, c.packets)
		}
	}
}
