package fault

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"raftlab/harness"
)

// failpointNode is a cluster of one node, which has a failpoint that is not active.
type failpointNode struct {
	harness.Cluster
	harness.System
	process harness.Probe
	address string
}

func (n failpointNode) Probe(context.Context, string) (harness.Probe, error) { return n.process, nil }
func (n failpointNode) Endpoint(context.Context, string) (string, error)     { return n.address, nil }
func (n failpointNode) FailpointAddress(endpoint string) string              { return endpoint }

func TestAFailpointIsHealedIfItsNodeWasRestarted(t *testing.T) {
	gofail := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "failpoint: failpoint is disabled", http.StatusBadRequest)
	}))
	defer gofail.Close()
	for name, c := range map[string]struct {
		now    harness.Probe
		healed bool
	}{"the same process": {running, false}, "another process": {reborn, true}, "no process": {killed, true}} {
		n := failpointNode{process: c.now, address: strings.TrimPrefix(gofail.URL, "http://")}
		f, err := ParseFault("failpoint n1 name=beforeReply")
		if err != nil {
			t.Fatal(err)
		}
		i := &Injection{Record: Record{Fault: f, Nodes: []string{"n1"}}, Cluster: n, System: n, Seen: Observations{Before: probes(running)}}
		if err := (&failpoint{}).Heal(t.Context(), i); (err == nil) != c.healed {
			t.Errorf("if %s runs after the fault, Heal returned the error %v; want no error: %v", name, err, c.healed)
		}
	}
}
