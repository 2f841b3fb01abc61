package compose_test

import (
	"context"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/testdata/byhand"
	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/harness/polling"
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
	err = polling.AwaitReady(kvdtest.Deadline(t, time.Minute), nodes, kvdtest.New(compose.Image, ""))
	if err != nil {
		t.Fatal(err)
	}
	return byHand{t, name, t.TempDir(), direct{nodes}}
}

// do gives each step a connection of its own, like each command of the user. It returns what the step has printed.
func (b byHand) do(step func(*byhand.Project, context.Context) error) string {
	b.t.Helper()
	var said strings.Builder
	p, err := byhand.Open(b.t.Context(), &said, b.name, b.out, compose.Image)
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
	b.do(func(p *byhand.Project, ctx context.Context) error { return p.Inject(ctx, words[0], words[1:]) })
}

// put returns an error text if the put fails.
func (b byHand) put(node string) string {
	code, body := kvdtest.Call(b.t, b.nodes, node, "PUT", "/k", "v", 3*time.Second)
	if code == 200 {
		return ""
	}
	return "error: " + body
}

func TestFaultsByHandLastUntilTheyAreHealed(t *testing.T) {
	t.Parallel()
	b := upByHand(t)
	for _, c := range []struct {
		fault, effect string // the effect as `raftlab fault status` shows it
		db2, db3      string // errors of puts
	}{
		{"reset db2 db1", "degraded db2 → db1: ", "connection reset by peer", ""},
		{"truncate db3 from=db1 after=50B direction=in", "degraded db1 → db3: ", "", "EOF"},
		{"reset db2 from=clients", "degraded clients → db2: ", "connection reset by peer", ""},
		{"loss db2 from=db1 loss=99% port=8000", "degraded db2 → db1: ", "deadline exceeded", ""},
		{"loss db2 from=db1 loss=99% port=9000", "degraded db2 → db1: 0 packets", "", ""},
	} {
		b.inject(c.fault)
		for node, want := range map[string]string{"db2": c.db2, "db3": c.db3} {
			got := b.put(node)
			if got == "" && strings.Contains(c.fault, "loss=99%") { // a put and its answer can get through by chance, but hardly twice
				got = b.put(node)
			}
			if (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("during %s, a put through %s returned %q, want %q", c.fault, node, got, want)
			}
		}
		status, words := b.do((*byhand.Project).Status), strings.Fields(c.fault)
		if !strings.Contains(status, c.effect) || !strings.Contains(status, ": "+words[0]+" "+words[1]) {
			t.Errorf("during %s, the status is\n%swant the fault and %q", c.fault, status, c.effect)
		}
		b.do((*byhand.Project).Heal)
		for _, node := range []string{"db2", "db3"} {
			got := b.put(node)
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

func TestSeveralFaultsByHandCanBeInForce(t *testing.T) {
	t.Parallel()
	b := upByHand(t) // db2 has no connection to db1 yet, so it must look up the name
	b.inject("reset db2 from=db1 port=8000")
	b.inject("dns db2 answer=late delay=300ms")
	began := time.Now()
	got := b.put("db2")
	took := time.Since(began)
	if !strings.Contains(got, "connection reset") || took < 300*time.Millisecond {
		t.Errorf("a put through db2 returned %q after %v, want a reset after a late answer of the name server", got, took)
	}
	status := b.do((*byhand.Project).Status)
	if !strings.Contains(status, "degraded name servers → db2: ") || !regexp.MustCompile(` [1-9]\d* connections? reset`).MatchString(status) {
		t.Errorf("the status is\n%swant reset connections, and disturbed answers of name servers", status)
	}
	b.do((*byhand.Project).Heal)
	got = b.put("db2")
	if got != "" {
		t.Errorf("after the heal, a put through db2 returned %q, want no error", got)
	}
}

// direct connects to the nodes without the published ports, because the proxy of Docker behind these ports hides a reset.
type direct struct{ *compose.Cluster }

func (d direct) Endpoint(_ context.Context, node string) (string, error) {
	return d.Addresses(node)[0].String() + ":8000", nil
}

var _ harness.Cluster = direct{}
