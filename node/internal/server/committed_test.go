package server

import (
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// While nothing can be committed, no route may say that it has changed the cluster or a key, not even when the request is repeated.
func TestNoRouteConfirmsAChangeThatIsNotCommitted(t *testing.T) {
	testenv.Long(t)
	bodies := map[string]string{"/v1/txn": `{"then":[{"put":"k","value":"v"}]}`, batchPath: `{"puts":[{"key":"k","base64":""}]}`}
	for _, route := range startOne(t, nil).server.routeNames {
		method, path, _ := strings.Cut(route, " ")
		if method == "GET" || path == "/__pyraft/snapshot" || path == "/__pyraft/leader" { // these commit nothing
			continue
		}
		t.Run(strings.ReplaceAll(route, "/", "_"), func(t *testing.T) {
			t.Parallel()
			members, network := startThree(t, nil)
			do(t, members[0], "PUT", "/there", "v").want(t, 200)
			address := members[2].address
			if method == "PUT" {
				address = start(t, network, 4, 0, nil).address
			}
			network.Lock()
			network.stuck = true
			network.Unlock()
			target := strings.NewReplacer("{key}", "there", "{address}", address).Replace(path) + "?timeout=200ms"
			for try := range 3 {
				r := do(t, members[0], method, target, bodies[path])
				isRefusedInside := r.code == 207 && !strings.Contains(r.body, `"status":200`)
				if r.code < 300 && r.code != 202 && !isRefusedInside {
					t.Errorf("try %d got status %d although nothing can be committed: %s", try+1, r.code, r.body)
				}
			}
		})
	}
}
