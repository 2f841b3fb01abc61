// This is the whole harness on one page. It runs the code behind each container row of `make chaos`, and needs Docker:
//
//	go test -v ./harness/examples/raftd
//
// In a test of your own, pass the chaos.Test to chaostest.Run, which fails the test for any verdict but PASS. For that, and for a porcupine
// model of your own, see sections 3 and 4 of harness/docs/guides/go-tests.md.
package raftd_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"

	"raftlab/chaos"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/systems/raftkv"
	"raftlab/harness/workload"
	"raftlab/linearizability"
)

// The faults hit whichever node is the leader at that time. Each is healed before the next: the packet filter rules are deleted, the killed
// node restarts with its data, and the replaced one leaves the cluster for good.
const faults = `
	at 1s  partition leader for 3s
	at 6s  kill leader for 2s
	at 10s replace leader for 2s
	end 14s`

func Example() {
	ctx := context.Background()
	runs, err := os.MkdirTemp("", "raftlab-example-")
	check(err)

	plan, err := schedule.ParseSchedule(strings.NewReader(faults))
	check(err)

	test := chaos.Test{
		// 1. The system under test is raftd, compiled from this source tree. Its adapter turns each operation into an HTTP request.
		System: raftkv.New(raftkv.Options{}),

		// 2. testcontainers creates a network, starts three nodes, and waits until each is ready. It also kills, restarts and removes
		// them: see harness/cluster/docker/testcontainers.go.
		Nodes: 3,
		Backend: docker.Backend{}.With(
			testcontainers.WithWaitStrategy(wait.ForHTTP("/readyz").WithPort("8000/tcp")),
		),

		// 3. Clients read, write and compare-and-swap a few keys at all nodes. The recorder writes down each call and each reply. After
		// a timeout, the outcome is unknown: the write may still take effect.
		Workload: workload.Registers,
		Clients:  5,
		Keys:     3,
		Rate:     50,

		// 4. Meanwhile, the lab injects the faults, and collects evidence that each took effect, such as the number of dropped packets.
		Schedule: plan,

		Out: runs,
		Say: func(line string) { log.Print(line) },
	}
	result, err := test.Run(ctx)
	check(err)
	log.Printf("%s: %s", result.Verdict, result.Reason)

	fmt.Println("verdict:", result.Verdict)
	if result.Verdict == chaos.Pass {
		defer os.RemoveAll(runs)
	} else {
		log.Print("report: ", filepath.Join(result.Dir, "report.html"))
	}
	for _, fault := range result.Faults {
		fmt.Printf("fault #%d: %s\n", fault.Number, fault.Evidence.Outcome.Word())
	}

	// 5. Porcupine searches each key for an order of its operations that explains every reply. Run has already checked the history for its
	// verdict, along with availability and the Raft logs.
	history, err := linearizability.ReadAny(filepath.Join(result.Dir, harness.HistoryFile))
	check(err)
	fmt.Println("porcupine on the history:", askPorcupine(ctx, history.Operations))

	// 6. The check can fail. No order explains a read of a value that no client wrote.
	for i, op := range history.Operations {
		if op.Kind == linearizability.Get && op.Outcome == linearizability.OK && op.Got != nil {
			history.Operations[i].Got = new("forged")
			break
		}
	}
	fmt.Println("porcupine after one forged read:", askPorcupine(ctx, history.Operations))

	// Output:
	// verdict: PASS
	// fault #1: verified
	// fault #2: verified
	// fault #3: verified
	// porcupine on the history: PASS
	// porcupine after one forged read: FAIL
}

// askPorcupine returns porcupine's own verdict. linearizability.Check calls it in linearizability/porcupine.go.
func askPorcupine(ctx context.Context, ops []linearizability.Operation) linearizability.Verdict {
	report := linearizability.Check(ctx, ops, linearizability.Options{PorcupineSteps: 10_000_000})

	verdict := linearizability.Pass
	for _, key := range report.Keys {
		if key.Porcupine != linearizability.Pass && verdict != linearizability.Fail {
			verdict = key.Porcupine
		}
	}
	return verdict
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}
