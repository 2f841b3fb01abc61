package launch

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/harness/cluster/kubernetes"
)

func TestAnInterruptedRunInAPodHasTimeToHealEveryFault(t *testing.T) {
	p := planned(t, "any-node --in-cluster raftlab/lab:dev")
	pod := p.Invocation().JobSpec()["template"].(kubernetes.Object)["spec"].(kubernetes.Object)
	grace := time.Duration(pod["terminationGracePeriodSeconds"].(int)) * time.Second
	for _, f := range fault.Types() {
		if f.Kind.FollowsGuide() { // it needs virtual time, so no pod injects it
			continue
		}
		if needs := 2*f.Timeout + 2*time.Minute; grace < needs { // injection and heal, and then the clean-up and the report
			t.Errorf("Kubernetes kills the pod %v after an interrupt, but with the fault %s the run can need %v to end", grace, f.Kind, needs)
		}
	}
}

// The manifest of raftd reads its token from this Secret. The lab also tests clusters that have none.
func TestARunInAPodReadsTheTokenOfRaftd(t *testing.T) {
	p := planned(t, "any-node --in-cluster raftlab/lab:dev")
	job, err := json.Marshal(p.Invocation().JobSpec())
	manifest, unread := os.ReadFile("../../../node/deploy/kubernetes/raftd.yaml")
	if err != nil || unread != nil {
		t.Fatal(err, unread)
	}
	const inPod = `{"name":"RAFTLAB_TOKEN","valueFrom":{"secretKeyRef":{"key":"token","name":"raftd-token","optional":true}}}`
	if !strings.Contains(string(job), inPod) || !strings.Contains(string(manifest), "secretKeyRef: {name: raftd-token, key: token}") {
		t.Errorf("the pod of the lab and raftd must read the same Secret, want %s in\n%s", inPod, job)
	}
}
