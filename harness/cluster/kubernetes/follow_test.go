package kubernetes

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"raftlab/internal/harness/control"
)

// podWith returns the pod db-0 with a running agent. Its container `db` has this id and state.
func podWith(id, state string) string {
	return strings.NewReplacer(`"containerStatuses"`, `"ephemeralContainerStatuses": [{"name": "raftlab-agent-1", "state": {"running": {}}}], "containerStatuses"`,
		`"state": {"terminated": {"exitCode": 137}}`, fmt.Sprintf(`"containerID": %q, "state": {%s}`, "containerd://"+id, state)).Replace(withClaim("data-db-0"))
}

// become replaces the pods that the watch has reported.
func (w *watch) become(t *testing.T, pods string) {
	t.Helper()
	var list struct{ Items []pod }
	must(t, json.Unmarshal([]byte(pods), &list))
	w.update(func() {
		clear(w.pods)
		for _, p := range list.Items {
			w.pods[p.Metadata.Name] = p
		}
	})
}

// While the container of a node is down, Heal cannot remove the rules in its pod. The pod keeps its network namespace.
func TestTheRulesOfAHealedPartitionEndWhenTheContainerRestarts(t *testing.T) {
	calls := fakeKubectl(t, map[string]string{"pods": podWith("first", `"running": {}`)})
	c, err := attach(t.Context(), Options{Selector: "app=db"})
	must(t, err)
	defer c.detach()
	other := c.watch.pod("db-0")
	other.Metadata.Name = "db-1"
	must(t, c.adopt(other))
	must(t, c.rejoin(t.Context(), c.nodes["db-0"]))
	cut, err := c.Cut(t.Context(), []control.Link{{From: "db-1", To: "db-0"}})
	must(t, err)
	c.watch.become(t, podWith("first", `"terminated": {"exitCode": 1}`))
	must(t, cut.Heal(t.Context()))
	c.watch.become(t, podWith("second", `"running": {}`))
	must(t, c.rejoin(t.Context(), c.nodes["db-0"]))
	if _, later, _ := strings.Cut(calls(), `["cut",`); strings.Count(later, `["heal"]`) != 1 {
		t.Errorf("after the cut, the agent got the commands\n%swant one command that removes all rules", later)
	}
}
