package compose_test

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/manual"
	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/internal/kvdtest"
)

// byHand is a project that its user has started, and into which the user injects faults.
type byHand struct {
	t         *testing.T
	name, out string
	nodes     direct
}

func upByHand(t *testing.T) byHand {
	t.Helper()
	file := compose.WriteProject(t)
	compose.Up(t, file)
	name := filepath.Base(filepath.Dir(file)) // the name that docker compose gives the project
	nodes, err := compose.Attach(t.Context(), name, compose.Image)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nodes.Detach() })
	err = harness.AwaitReady(kvdtest.Deadline(t, time.Minute), nodes, kvdtest.New(compose.Image, ""))
	if err != nil {
		t.Fatal(err)
	}
	return byHand{t, name, t.TempDir(), direct{nodes}}
}

// do gives each step a connection of its own, like each command of the user. It returns what the step has printed.
func (b byHand) do(step func(*manual.Project, context.Context) error) string {
	b.t.Helper()
	var said strings.Builder
	p, err := manual.OpenWith(b.t.Context(), &said, b.name, b.out, compose.Image)
	if err != nil {
		b.t.Fatal(err)
	}
	defer p.Close()
	err = step(p, b.t.Context())
	if err != nil {
		b.t.Fatal(err)
	}
	return said.String()
}

func (b byHand) inject(fault string) {
	b.t.Helper()
	words := strings.Fields(fault)
	b.do(func(p *manual.Project, ctx context.Context) error { return p.Inject(ctx, words[0], words[1:]) })
}

// put returns an error text if the put fails.
func (b byHand) put(node, value string) string {
	code, body := kvdtest.Call(b.t, b.nodes, node, "PUT", "/k", value, 3*time.Second)
	if code == 200 {
		return ""
	}
	return "error: " + body
}

func TestFaultsByHandLastUntilTheyAreHealed(t *testing.T) {
	b := upByHand(t)
	long := strings.Repeat("v", 256<<10) // a put of one packet would sometimes get through a loss of 99 %
	for _, c := range []struct {
		fault, effect string // the effect as `raftlab fault status` shows it
		value         string
		db2, db3      string // errors of puts
	}{
		{"reset db2 db1", "disturbed db2 → db1: ", "v", "connection reset by peer", ""},
		{"truncate db3 from=db1 after=50B direction=in", "disturbed db1 → db3: ", "v", "", "EOF"},
		{"reset db2 from=clients", "disturbed clients → db2: ", "v", "connection reset by peer", ""},
		{"loss db2 from=db1 loss=99% port=8000", "disturbed db2 → db1: ", long, "deadline exceeded", ""},
		{"loss db2 from=db1 loss=99% port=9000", "disturbed db2 → db1: 0 packets", "v", "", ""},
	} {
		b.inject(c.fault)
		for node, want := range map[string]string{"db2": c.db2, "db3": c.db3} {
			got := b.put(node, c.value)
			if (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("during %s, a put through %s returned %q, want %q", c.fault, node, got, want)
			}
		}
		status, words := b.do((*manual.Project).Status), strings.Fields(c.fault)
		if !strings.Contains(status, c.effect) || !strings.Contains(status, ": "+words[0]+" "+words[1]) {
			t.Errorf("during %s, the status is\n%swant the fault and %q", c.fault, status, c.effect)
		}
		b.do((*manual.Project).Heal)
		for _, node := range []string{"db2", "db3"} {
			got := b.put(node, "v")
			if got != "" {
				t.Errorf("after %s, a put through %s returned %q, want no error", c.fault, node, got)
			}
		}
		runs, err := docker.Runs(t.Context())
		if err != nil || slices.Contains(runs, compose.ManualRun(b.name)) {
			t.Errorf("after %s, agents are left in the engine (error %v)", c.fault, err)
		}
	}
}

// This test needs a project of its own. After a loss of packets, TCP sends the data of closed connections again for many seconds, and the
// fault would reset these connections too.
func TestSeveralFaultsByHandCanBeInForce(t *testing.T) {
	b := upByHand(t)
	expect := func(when, want string) {
		t.Helper()
		got := b.put("db2", "v")
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s, a put through db2 returned %q, want %q", when, got, want)
		}
	}
	expect("before the faults", "") // db2 keeps this connection to db1
	b.inject("reset db2 from=db1 port=8000")
	b.inject("dns db2 answer=nxdomain")
	expect("on the old connection", "connection reset")
	expect("without the name of db1", "no such host")
	status := b.do((*manual.Project).Status)
	if !strings.Contains(status, "disturbed name servers → db2: ") || !strings.Contains(status, " 1 connection reset") {
		t.Errorf("the status is\n%swant 1 connection reset, and disturbed answers of name servers", status)
	}
	b.do((*manual.Project).Heal)
	expect("after the heal", "")
}

// direct connects to the nodes without the published ports, because the proxy of Docker behind these ports hides a reset.
type direct struct{ *compose.Cluster }

func (d direct) Endpoint(_ context.Context, node string) (string, error) {
	return d.Addresses(node)[0].String() + ":8000", nil
}

var _ harness.Cluster = direct{}
