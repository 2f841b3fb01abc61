package chaostest_test

import (
	"net/http"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/linearizability"
)

var t *testing.T // the argument of your test function

// Three containers meet a partition, a kill and a replaced member. Porcupine then checks the history.
func Example() {
	chaostest.Run(t, chaos.Test{
		Nodes: 3,
		System: &httpkv.System{
			Image:      "raftlab/example-store",
			Args:       []string{"-id={name}", "-members=n1,n2,n3"},
			KeyPath:    "/kv/{key}",
			StatusPath: "/status", // {"role":"leader","term":7}
			Tasks: map[harness.Task]string{
				harness.AddTask:    "PUT /members/{name}",
				harness.RemoveTask: "DELETE /members/{name}",
				harness.MemberTask: "GET /members/{name}", // 200 for a voter, otherwise 404
			},
			Outcome: func(op linearizability.Operation, status int, body []byte) linearizability.Outcome {
				if status == http.StatusServiceUnavailable { // this store has not executed the request
					return linearizability.Failed
				}
				return httpkv.Outcome(op, status, body)
			},
		},
		Schedule: chaostest.Schedule(t, `
			at 1s partition leader for 3s
			at 6s kill leader for 2s
			at 10s replace leader for 3s
			end 15s`),
	})
}
