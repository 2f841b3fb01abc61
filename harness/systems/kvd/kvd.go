// Package kvd serves the lab. Users begin at package chaos/chaostest.
//
// It is the adapter for the store in harness/testdata/kvd. The adapter uses httpkv, and adds Inspect, so that the
// lab knows the leader and can compare the state of the nodes.
package kvd

import (
	"context"
	"encoding/json"
	"net/http"

	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/linearizability"
)

// System runs kvd.
type System struct{ httpkv.System }

var _ harness.Inspector = (*System)(nil)

func New(image, binary string) *System {
	return &System{httpkv.System{
		Image: image, Binary: binary, ReadyPath: "/readyz", Outcome: outcome,
		Args:      []string{"--listen={listen}", "--data={data}", "--primary={first}", "--peer-proxy={proxy}"},
		Functions: []linearizability.Kind{linearizability.Get, linearizability.Put, linearizability.Delete, linearizability.CAS},
	}}
}

// NewAsync returns the adapter for kvd with asynchronous replication. Its nodes can return stale values.
func NewAsync(image, binary string) *System {
	s := New(image, binary)
	s.Args = append(s.Args, "--async")
	return s
}

// outcome returns Failed for status 503, which kvd uses only if it has not executed the operation.
func outcome(op linearizability.Operation, status int, body []byte) linearizability.Outcome {
	if status == http.StatusServiceUnavailable {
		return linearizability.Failed
	}
	return httpkv.Outcome(op, status, body)
}

// Pace reports that no other node can replace a primary that is down.
func (s *System) Pace() harness.Pace { return harness.Pace{NoFailover: true} }

// Inspect reads GET /status, which uses the field names of harness.Status.
func (s *System) Inspect(ctx context.Context, endpoint string) (status harness.Status, err error) {
	body, err := s.Call(ctx, http.MethodGet, endpoint, "/status")
	if err != nil {
		return status, err
	}
	return status, json.Unmarshal(body, &status)
}
