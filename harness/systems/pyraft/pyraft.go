// Package pyraft serves the lab. Users begin at package chaos/chaostest.
//
// It is the adapter for stores with the API of PyRaft, another key-value store: GET, PUT and DELETE of /{key}
// with JSON values, and the flags --host, --port and --join.
package pyraft

import (
	"encoding/json"

	"raftlab/harness/systems/httpkv"
	"raftlab/linearizability"
)

// New returns the adapter. The store runs from a container image or from a binary on this machine.
func New(image, binary string) *httpkv.System {
	return &httpkv.System{
		Image: image, Binary: binary, JSON: true, Outcome: outcome,
		Args: []string{"--host={host}", "--port={port}", "--join={first}"},
	}
}

// outcome returns Unknown for a write if the JSON reply has the status "pending": PyRaft has not committed this write yet.
func outcome(op linearizability.Operation, status int, body []byte) linearizability.Outcome {
	var reply struct{ Status string }
	if op.Kind != linearizability.Get && json.Unmarshal(body, &reply) == nil && reply.Status == "pending" {
		return linearizability.Unknown
	}
	return httpkv.Outcome(op, status, body)
}
