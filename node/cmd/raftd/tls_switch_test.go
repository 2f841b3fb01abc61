package main

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/internal/testca"
)

// The test follows the steps in OPERATIONS.md. After each restart, the restarted node must be ready, so the cluster always has a
// majority.
func TestTLSIsSwitchedOnAndOffNodeByNode(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	ca := testca.New(t, time.Hour)
	secure := issue(t, ca)
	nodes := cluster(t, 3)
	for step, flags := range [][]string{append(secure[:len(secure):len(secure)], "--tls-optional"), secure, append(secure[:len(secure):len(secure)], "--tls-optional"), nil} {
		if step == 2 && testing.Short() {
			break // switching off uses the same code
		}
		for i, m := range nodes {
			m.stop()
			next := prepare(t, m.address, m.data, flags...)
			next.cmd.Stderr = &next.stderr
			if step == 1 || step == 2 {
				next.ca = ca.File("ca")
			}
			next.run()
			next.awaitReady()
			nodes[i] = next
			value := fmt.Sprint(step, i)
			next.put("k", value)
			for _, other := range nodes {
				other.expect("k", value)
			}
		}
		if reply, err := http.Get("http://" + nodes[0].address + "/livez"); step == 1 && err == nil {
			reply.Body.Close()
			if reply.StatusCode == http.StatusOK {
				t.Error("after the last step, a node still serves clients without TLS")
			}
		}
	}
}
