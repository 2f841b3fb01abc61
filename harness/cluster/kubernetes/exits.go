package kubernetes

import (
	"context"
	"slices"
	"time"

	"raftlab/internal/backend/containers"
)

// termination is a ContainerStateTerminated of the API. A status has the latest one in its state, and after a restart in its lastState.
type termination struct {
	Container string    `json:"containerID"`
	Exit      int       `json:"exitCode"`
	Finished  time.Time `json:"finishedAt"`
}

// death is a termination when the watch first saw it. Its own time has whole seconds, and comes from another clock.
type death struct {
	containers.Exit
	name, id string // of the container
}

// put stores the new state of a pod, and records the containers that have ended. The caller holds w.mu.
func (w *watch) put(p pod) {
	w.pods[p.Metadata.Name] = p
	if w.dead == nil {
		w.dead = map[string]bool{}
	}

	for _, status := range p.Status.Containers {
		for _, end := range []*termination{status.Last.Terminated, status.State.Terminated} {
			if end == nil || end.Container == "" || w.dead[end.Container] {
				continue
			}
			w.dead[end.Container] = true
			exit := containers.Exit{Node: p.Metadata.Name, At: time.Now(), Code: end.Exit, Evicted: p.Metadata.Deleted != nil}
			if p.hasLivenessProbe(status.Name) {
				exit.Asked = "the kubelet may have stopped it after a failed liveness probe"
			}
			w.deaths.Add(death{Exit: exit, name: status.Name, id: end.Container})
		}
	}
}

// hasLivenessProbe reports whether the kubelet may stop a container by itself. The status of the pod does not tell whether it has:
// https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/#types-of-probe
func (p pod) hasLivenessProbe(name string) bool {
	return slices.ContainsFunc(p.Spec.Containers, func(c container) bool { return c.Name == name && c.LivenessProbe != nil })
}

// TakeExits is for the lab's own record of exits.
func (c *Cluster) TakeExits(ctx context.Context) (exits []containers.Exit, _ error) {
	deaths := c.watch.deaths.Take()
	if !c.watch.isRecording { // the pods are older than the run, and their earlier deaths have no exact time
		c.watch.isRecording = true
		return nil, nil
	}

	for _, d := range deaths {
		n, err := c.node(d.Node)
		if err == nil && n.container == d.name {
			d.Log = c.lastOutput(ctx, d)
			exits = append(exits, d.Exit)
		}
	}
	return exits, nil
}

// lastOutput is empty if the pod is gone, with its log.
func (c *Cluster) lastOutput(ctx context.Context, d death) string {
	args := []string{"logs", d.Node, "--container", d.name, "--tail=10000"}
	if find(c.watch.pod(d.Node).Status.Containers, d.name).ID != d.id {
		args = append(args, "--previous")
	}

	text, _ := c.kubectl.run(ctx, nil, args...)
	return text[max(0, len(text)-containers.ExitLogMax):]
}
