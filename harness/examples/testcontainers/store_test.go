// These tests run the image of a Raft store with testcontainers, inject faults, and check the histories with porcupine.
package store_test

import (
	"net/http"
	"testing"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/systems/httpkv"
	"raftlab/linearizability"
)

func threeNodes(*testing.T) chaos.Test {
	return chaos.Test{
		Nodes: 3,
		System: &httpkv.System{
			Image:      image,
			Args:       []string{"-id={name}", "-members=n1,n2,n3"},
			Env:        []string{"MISTAKE=" + *mistake},
			KeyPath:    "/kv/{key}",
			StatusPath: "/status", // {"role":"leader","term":7}
			Outcome:    outcome,
		},
	}
}

// The store answers 503 only to a request that it has not executed.
func outcome(op linearizability.Operation, status int, body []byte) linearizability.Outcome {
	if status == http.StatusServiceUnavailable {
		return linearizability.Failed
	}
	return httpkv.Outcome(op, status, body)
}

func TestPartitionAndCrash(t *testing.T) {
	test := threeNodes(t)
	test.Backend = docker.Backend{}.With(
		testcontainers.WithEnv(map[string]string{"GOGC": "50"}),
		testcontainers.WithWaitStrategy(wait.ForHTTP("/status").WithPort("8000/tcp")),
	)
	test.Schedule = chaostest.Schedule(t, `
		at 1s partition leader for 4s
		at 7s crash leader for 2s
		end 11s`)
	chaostest.Run(t, test)
}

func TestScenarios(t *testing.T) {
	chaostest.Scenarios(t, threeNodes, "deposed-leader", "leader-chain")
}

func TestAPlantedStaleReadIsFound(t *testing.T) {
	test := threeNodes(t)
	test.System.(*httpkv.System).Env = []string{"MISTAKE=local-read"}
	test.Schedule = chaostest.Schedule(t, "at 1s partition leader for 4s\nend 6s")

	result := chaostest.MustFail(t, test)
	if result.Linearizable.Verdict != linearizability.Fail {
		t.Errorf("with the seed %d, the run has failed for another reason: %s", result.Seed, result.Reason)
	}
}
