package targets

import (
	"context"
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
	"raftlab/harness"
	"raftlab/harness/cluster/docker"
)

const application = `
services:
  db: {image: IMAGE, command: [--data, /data], expose: ["8000"], volumes: [/data], stop_signal: SIGWINCH, depends_on: {setup: {condition: service_completed_successfully}}}
  worker: {image: IMAGE, command: [--farewell, "panic: job lost"], stop_signal: SIGINT, restart: always}
  deaf: {image: IMAGE, command: [--deaf], stop_grace_period: 1s, logging: {driver: none}}
  setup: {image: IMAGE, command: [--job, "panic: no schema"]}
`

func TestTheServicesOfAnApplicationAreTreatedAsDockerTreatsThem(t *testing.T) {
	t.Parallel()
	o := optionsOf(t, application, "db")
	o.Disks = true
	k := keep(t, o)
	result, err := test(t, k, "crash db,deaf,worker signal=TERM", time.Second).Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Run("each gets its stop signal, and its log is kept", func(t *testing.T) {
		for name, want := range map[string]string{"db": "signal window changed", "worker": "signal interrupt", "deaf": "signal terminated",
			"setup": "no schema"} {
			log, err := harness.ReadFile(result.Dir, "nodes/"+name+"/log")
			if !strings.Contains(string(log), want) {
				t.Errorf("the log of %s lacks %q (error %v):\n%s", name, want, err, log)
			}
		}
	})
	t.Run("one that outlives its grace period is killed", func(t *testing.T) {
		e := result.Faults[0].Evidence
		if e.Outcome != fault.Verified || !strings.Contains(e.Says, "deaf did not stop cleanly: it was still running 1s after SIGTERM") {
			t.Errorf("the evidence is %+v", e)
		}
	})
	t.Run("a panic counts before the start of the load too", func(t *testing.T) {
		c := checkOf(result, "no panic in any log")
		if c.Verdict != chaos.Fail || !strings.Contains(c.Reason, "worker: panic: job lost") || len(result.Bugs) != 2 {
			t.Errorf("got %+v", c)
		}
	})
	t.Run("a fault at a finished job is refused", func(t *testing.T) {
		_, err := test(t, k, "crash setup", time.Second).Run(t.Context())
		wantRefusal(t, "crash setup", err, "it did not run when the test began")
	})
}

// Compose 5 creates the container of a pre_start hook with the labels and the volumes of its service. The test does so too, because older
// versions have no hooks.
func TestTheContainerOfAHookIsNoNode(t *testing.T) {
	t.Parallel()
	o := optionsOf(t, "")
	a := docker.Adoption{Project: docker.ProjectName(o.RunID), Services: []string{"db"}, Port: 8000, RunID: o.RunID, AgentImage: o.AgentImage}
	t.Cleanup(func() { docker.Sweep(context.Background(), o.RunID) })
	create := []string{"create", "--label", "com.docker.compose.project=" + a.Project, "--label", "com.docker.compose.service=db"}
	id := strings.TrimSpace(engine(t, append(create, "--volume", "/data", o.AgentImage)...))
	engine(t, append(create, "--label", "com.docker.compose.hook=pre_start", "--volumes-from", id, o.AgentImage)...)
	c, err := docker.Adopt(t.Context(), a)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Detach()
	if nodes := c.Nodes(); len(nodes) != 1 || nodes[0].Name != "db" {
		t.Errorf("the nodes are %v, want only db", nodes)
	}
	err = docker.PutOnDisks(t.Context(), a)
	if err != nil {
		t.Errorf("the node gets no simulated disk: %v", err)
	}
}
