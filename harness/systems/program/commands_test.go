package program

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/internal/harness/polling"
)

// containers is a cluster that records what it must execute. The name of its second node is code for a shell.
type containers struct {
	running
	args, env *[]string
}

func (containers) Nodes() []harness.Node {
	return []harness.Node{{Name: "db1", Address: "db1:5432"}, {Name: "$(db2)", Address: "db2:5432"}}
}

func (c containers) Execute(_ context.Context, _ string, args, env []string) error {
	*c.args, *c.env = args, env
	return nil
}

func TestTheNamesOfNodesStayTextInACommand(t *testing.T) {
	for _, c := range []struct{ declared, want []string }{
		{[]string{"/bin/sh", "-c", `move "$RAFTLAB_OTHER"`}, []string{"/bin/sh", "-c", `move "$RAFTLAB_OTHER"`}},
		{[]string{"timeout", "5", "bash", "-ec", `move "$RAFTLAB_OTHER"`}, []string{"timeout", "5", "bash", "-ec", `move "$RAFTLAB_OTHER"`}},
		{[]string{"mongosh", "--host=$RAFTLAB_NODE_ADDRESS", "${RAFTLAB_OTHER}"}, []string{"mongosh", "--host=db1:5432", "$(db2)"}},
	} {
		cluster := containers{args: new([]string), env: new([]string)}
		d := &Commands{System: Server{"test"}, InContainer: map[string][]string{"transfer": c.declared}}
		if err := d.Perform(t.Context(), cluster, harness.TransferTask, "db1", "$(db2)"); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(*cluster.args, c.want) || !slices.Contains(*cluster.env, "RAFTLAB_OTHER=$(db2)") || !slices.Contains(*cluster.env, "RAFTLAB_NODE=db1") {
			t.Errorf("executed %q with %q, want %q with the names of both nodes", *cluster.args, *cluster.env, c.want)
		}
	}
}

func TestAProgramExecutesTheCommandsThatAreDeclaredForIt(t *testing.T) {
	var received bytes.Buffer
	script := `read -r line; echo "$line" >&2; echo '{"id":1,"outcome":"ok"}'; read -r line; echo '{"id":2,"outcome":"unknown","error":"no answer"}'; cat`
	s, err := New(&Commands{System: Server{"test"}, OfClient: []string{"transfer", "compact"}}, Options{Command: []string{"/bin/sh", "-c", script}, Stderr: &received})
	if err != nil {
		t.Fatal(err)
	}
	if got := harness.Commands(s); !slices.Equal(got, []string{"compact"}) || !harness.Performs(s, harness.TransferTask) || harness.Performs(s, harness.AddTask) {
		t.Errorf("the commands are %q, want compact, and transfer as the only task", got)
	}
	first := s.Perform(t.Context(), running{}, harness.TransferTask, "db1", "db2")
	second := s.Perform(t.Context(), running{}, harness.TransferTask, "db1", "db2")
	s.Close()
	if first != nil || second == nil || second.Error() != "no answer" {
		t.Errorf("got the errors %v and %v, want none and then that of the program", first, second)
	}
	if want := `"function":"command","key":"raftlab-command","value":"transfer","client":0,"node":"db1","other":"db2"`; !strings.Contains(received.String(), want) {
		t.Errorf("the program received %s, want %s", &received, want)
	}
}

func TestAWrongDeclarationOfCommandsIsRefused(t *testing.T) {
	for names, want := range map[string]string{"compact,compact": "twice", "all": "cannot be the name", "a b": "cannot be the name", "remove,add": "add command requires member"} {
		if err := (&Commands{System: Server{"test"}, OfClient: strings.Split(names, ",")}).Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", names, err, want)
		}
	}
}

func TestTheStatesOfNodesAreComparedOnceAProgramReportsThem(t *testing.T) {
	s, _ := dial(t, `read -r line; echo '{"id":1,"outcome":"ok","value":{"role":"leader","term":7,"applied":"12","hash":345}}'; cat`, nil)
	system := &LeaderSystem{System: s}
	status, err := system.Inspect(t.Context(), "127.0.0.1:5432")
	if err != nil || status.Applied != 12 || status.Hash != "345" || polling.ReportsState(system) != nil {
		t.Errorf("got %+v, %v and %v; want the hash 345 at the index 12, and a system that reports its state", status, err, polling.ReportsState(system))
	}
}

func TestATaskInAnotherLetterCaseIsRefused(t *testing.T) {
	err := (&Commands{OfClient: []string{"Transfer"}}).Check()
	if err == nil || !strings.Contains(err.Error(), "did you mean transfer?") {
		t.Errorf("got %v, want an error that suggests transfer", err)
	}
}

func TestOnlyCommandsThatOverlapGetDifferentProcesses(t *testing.T) {
	s, _ := dial(t, "cat", nil)
	first := s.lockIdleWorker("db1")
	overlapping := s.lockIdleWorker("db1")
	first.mu.Unlock()
	overlapping.mu.Unlock()

	later := s.lockIdleWorker("db1")
	later.mu.Unlock()
	if overlapping == first || later != first {
		t.Errorf("after %q, an overlapping command got %q, and a later one %q", first.name, overlapping.name, later.name)
	}
}
