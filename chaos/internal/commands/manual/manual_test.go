package manual

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/harness/systems/raftkv"
)

func TestTheNodesGetTheTokenOfTheUser(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer secret" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		io.WriteString(w, `{"role": "leader"}`)
	}))
	defer node.Close()
	p := &Project{system: raftkv.New(raftkv.Options{})}
	defer p.system.Close()
	p.UseToken("secret")
	if status, err := p.system.Inspect(t.Context(), node.Listener.Addr().String()); err != nil || status.Role != "leader" {
		t.Errorf("the node reported %+v and the error %v, want the role leader", status, err)
	}
}

func TestAManualFaultWithoutEffectIsRefused(t *testing.T) {
	processes := map[string]harness.Probe{"n1": {State: harness.Exited}, "n2": {State: harness.Running}, "n3": {State: harness.Paused}, "n4": {State: harness.Running}}
	for _, c := range []struct {
		verb   string
		groups [][]string
		want   string
	}{
		{"partition", [][]string{{"n2"}, {"n1", "n3", "n4"}}, ""},
		{"partition", [][]string{{"n1"}, {"n2"}}, "partition: all nodes on one side have exited"},
		{"kill", [][]string{{"n1"}}, "kill: n1 is not running; start it with raftlab fault heal"},
		{"pause", [][]string{{"n2", "n1"}}, "pause: n1 is not running"},
		{"pause", [][]string{{"n3"}}, "pause: n3 is already paused"},
		{"kill", [][]string{{"n3"}}, ""},
		{"delay", [][]string{{"n1"}}, "delay: all nodes on one side have exited"},
		{"delay", [][]string{{"n1", "n2"}}, ""},
		{"pause", [][]string{{"n2", "n4"}}, ""},
	} {
		_, _, err := effective(c.verb, c.groups, processes)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %v returned the error %v, want %q", c.verb, c.groups, err, c.want)
		}
	}
	// The node n1 has exited, so it has no address that a packet filter rule could contain.
	if nodes, others, _ := effective("partition", [][]string{{"n2"}, {"n1", "n3", "n4"}}, processes); !slices.Equal(nodes, []string{"n2"}) || !slices.Equal(others, []string{"n3", "n4"}) {
		t.Errorf("got a partition between %v and %v; want n2 on one side, and n3 and n4 on the other", nodes, others)
	}
}

func TestAManualFaultHasTheSyntaxOfASchedule(t *testing.T) {
	for text, want := range map[string]string{
		"partition n1 n2,n3":                    "partition n1 from=n2,n3",
		"kill leader":                           "crash leader",
		"delay db1 etcd* delay=200ms port=2379": "delay db1 delay=200ms from=etcd* port=2379",
		"partition n1 follower":                 "partition n1 + follower",
		"reset db1 from=clients":                "reset db1 from=clients",
	} {
		words := strings.Fields(text)
		f, from, err := Parse(words[0], words[1:])
		got := f.String()
		if from != "" {
			got += " + " + string(from)
		}
		if err != nil || got != want {
			t.Errorf("%s: got the fault %q (error %v), want %q", text, got, err, want)
		}
		if !slices.Contains(Verbs(), words[0]) {
			t.Errorf("%s is not among the verbs %v", words[0], Verbs())
		}
	}
}
