package compose_test

import (
	"context"
	"net/http"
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

func TestFaultsByHandLastUntilTheyAreHealed(t *testing.T) {
	file := compose.WriteProject(t)
	compose.Up(t, file)
	name, out := filepath.Base(filepath.Dir(file)), t.TempDir() // the name that docker compose gives the project
	// Each step has a connection of its own, like each command of the user.
	do := func(step func(context.Context, *manual.Project) error) string {
		t.Helper()
		var said strings.Builder
		p, err := manual.OpenWith(t.Context(), &said, name, out, compose.Image)
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		if err := step(t.Context(), p); err != nil {
			t.Fatal(err)
		}
		return said.String()
	}
	nodes, err := compose.Attach(t.Context(), name, compose.Image)
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Detach()
	put := func(node string) string { // returns an error text if the put fails
		code, body := kvdtest.Call(t, direct{nodes}, node, "PUT", "/k", "v", 3*time.Second)
		if code == 200 {
			return ""
		}
		return "error: " + body
	}
	for _, c := range []struct {
		fault, effect string // the effect as `raftlab fault status` shows it
		db2, db3      string // errors of puts
	}{
		{"reset db2 db1", "disturbed db2 → db1: ", "connection reset by peer", ""},
		{"truncate db3 from=db1 after=50B direction=in", "disturbed db1 → db3: ", "", "EOF"},
		{"reset db2 from=clients", "disturbed clients → db2: ", "connection reset by peer", ""},
		{"loss db2 from=db1 loss=99% port=8000", "disturbed db2 → db1: ", "deadline exceeded", ""},
		{"loss db2 from=db1 loss=99% port=9000", "disturbed db2 → db1: 0 packets", "", ""},
	} {
		words := strings.Fields(c.fault)
		do(func(ctx context.Context, p *manual.Project) error { return p.Inject(ctx, words[0], words[1:]) })
		for node, want := range map[string]string{"db2": c.db2, "db3": c.db3} {
			if got := put(node); (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("during %s, a put through %s returned %q, want %q", c.fault, node, got, want)
			}
		}
		status := do(func(ctx context.Context, p *manual.Project) error { return p.Status(ctx) })
		if !strings.Contains(status, c.effect) || !strings.Contains(status, ": "+words[0]+" "+words[1]) {
			t.Errorf("during %s, the status is\n%swant the fault and %q", c.fault, status, c.effect)
		}
		do(func(ctx context.Context, p *manual.Project) error { return p.Heal(ctx) })
		for _, node := range []string{"db2", "db3"} {
			if got := put(node); got != "" {
				t.Errorf("after %s, a put through %s returned %q, want no error", c.fault, node, got)
			}
		}
		if runs, err := docker.Runs(t.Context()); err != nil || slices.Contains(runs, compose.ManualRun(name)) {
			t.Errorf("after %s, agents are left in the engine (error %v)", c.fault, err)
		}
	}

	// Several faults can be in force. Each put resets one idle connection of db2, and then db2 looks up db1 again. db2 has two
	// such connections if one that it began to open during the loss succeeded after the heal.
	for _, words := range [][]string{{"db2", "from=db1", "port=8000"}, {"db2", "answer=nxdomain"}} {
		verb := map[bool]string{true: "dns", false: "reset"}[words[1] == "answer=nxdomain"]
		do(func(ctx context.Context, p *manual.Project) error { return p.Inject(ctx, verb, words) })
	}
	got, resets := put("db2"), 0
	for ; strings.Contains(got, "connection reset") && resets < http.DefaultMaxIdleConnsPerHost; resets++ {
		got = put("db2")
	}
	if !strings.Contains(got, "no such host") {
		t.Errorf("without the name of db1, a put through db2 returned %q", got)
	}
	status := do(func(ctx context.Context, p *manual.Project) error { return p.Status(ctx) })
	want := "1 connection reset"
	if resets == 2 {
		want = "2 connections reset"
	}
	if !strings.Contains(status, "disturbed name servers → db2: ") || !strings.Contains(status, want) {
		t.Errorf("the status is\n%swant %s, and disturbed answers of name servers", status, want)
	}
	do(func(ctx context.Context, p *manual.Project) error { return p.Heal(ctx) })
	if got := put("db2"); got != "" {
		t.Errorf("after the heal, a put through db2 returned %q, want no error", got)
	}
}

// direct connects to the nodes without the published ports, because the proxy of Docker behind these ports hides a reset.
type direct struct{ *compose.Cluster }

func (d direct) Endpoint(_ context.Context, node string) (string, error) {
	return d.Addresses(node)[0].String() + ":8000", nil
}

var _ harness.Cluster = direct{}
