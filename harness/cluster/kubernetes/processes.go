package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/links"
	"raftlab/internal/harness/control"
)

// finalizer keeps a killed pod in the API server, so that its StatefulSet makes no new pod before Start.
const finalizer = "raftlab/killed"

// Kill ends the processes of a pod and deletes the pod. SIGKILL ends them at once; SIGTERM gives them the grace period of the
// pod. The StatefulSet creates no new pod before Start.
func (c *Cluster) Kill(ctx context.Context, name string, signal syscall.Signal) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	if err := c.Leave(ctx, name); err != nil {
		return err
	}
	if signal != syscall.SIGKILL {
		return c.remove(ctx, n, "--grace-period=-1") // -1 selects the grace period of the pod
	}

	// Kubernetes sends SIGTERM to the processes of a deleted pod. The agent pauses the processes before the deletion, so that
	// they cannot react to SIGTERM. After the deletion, it kills them.
	held, err := n.hold(ctx)
	if err != nil {
		return err
	}
	defer held.Close()

	if err := held.Ask(ctx, []byte("kill"), new(any)); err != nil {
		return fmt.Errorf("kubernetes: kill %s: %w", name, err)
	}
	if err := c.remove(ctx, n, "--now"); err != nil {
		return err
	}
	_ = held.End(ctx) // the agent may end before it answers; Probe shows how the process ended
	return nil
}

// remove deletes a pod. The deleted pod stays in the API server until letGo removes the finalizer.
func (c *Cluster) remove(ctx context.Context, n *node, grace string) error {
	if err := n.saveLog(ctx); err != nil {
		return err
	}
	if err := c.patchPod(ctx, n.name, "finalizers"); err != nil {
		return err
	}
	if _, err := c.kubectl.run(ctx, nil, "delete", "pod", n.name, "--wait=false", grace); err != nil {
		return err
	}
	_, err := c.watch.await(ctx, n.name, "deleted", func(p pod) bool { return p.Metadata.Deleted != nil })
	return err
}

// patchPod adds the finalizer to the pod if `list` is "finalizers", and removes it if `list` is
// "$deleteFromPrimitiveList/finalizers".
func (c *Cluster) patchPod(ctx context.Context, name, list string) error {
	patch := fmt.Sprintf(`{"metadata":{%q:[%q]}}`, list, finalizer)
	_, err := c.kubectl.run(ctx, nil, "patch", "pod", name, "--patch", patch)
	return err
}

// Start lets the StatefulSet replace a killed pod, and returns when the container of the node runs.
func (c *Cluster) Start(ctx context.Context, name string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	if err := c.letGo(ctx, name); err != nil {
		return err
	}
	p, err := c.watch.await(ctx, name, "running", func(p pod) bool { return n.probe(p).State == harness.Running || n.isDelayed(p) })
	if err != nil && p.Metadata.UID == "" {
		err = fmt.Errorf("%w; Kubernetes has created no pod; "+
			"if other nodes are down too, the StatefulSet needs podManagementPolicy: Parallel", err)
	}
	if err != nil {
		return n.blameDelay(p, err)
	}
	if n.isDelayed(p) {
		if err := c.Kill(ctx, name, syscall.SIGTERM); err != nil {
			return err
		}
		return c.Start(ctx, name)
	}
	return c.prepare(ctx, n)
}

// isDelayed reports whether the lab must replace the pod to start the node in time. If a container has ended several times, the kubelet
// waits up to five minutes before it starts the container again. A new pod starts at once.
func (n *node) isDelayed(p pod) bool {
	return find(p.Status.Containers, n.container).isDelayed() && n.agent.cluster.Abilities().Can(context.Background(), control.Kill) == nil
}

func (s containerStatus) isDelayed() bool {
	return s.State.Waiting != nil && s.State.Waiting.Reason == "CrashLoopBackOff"
}

// blameDelay wraps a control.EnvironmentError around err if the kubelet delays the restart of a node that the lab has ended with a signal.
// The store is not to blame for this delay. After SIGTERM, a process may exit with 0. If a later process of the node ended, for example
// because a liveness probe failed, the store is to blame.
func (n *node) blameDelay(p pod, err error) error {
	status := find(p.Status.Containers, n.container)
	n.mu.Lock()
	defer n.mu.Unlock()
	if !status.isDelayed() || status.ID != n.signalled || status.Last.Terminated == nil ||
		!slices.Contains([]int{0, 128 + int(syscall.SIGKILL), 128 + int(syscall.SIGTERM)}, status.Last.Terminated.Exit) {
		return err
	}
	delayed := fmt.Sprintf("the kubelet delayed the restart of %s (CrashLoopBackOff), because its container had ended several times; "+
		"start the next run ten minutes later", n.name)
	return fmt.Errorf("%w: %w", control.EnvironmentError(delayed), err)
}

// letGo removes the finalizer of a killed pod, and waits until the pod is gone.
func (c *Cluster) letGo(ctx context.Context, name string) error {
	old := c.watch.pod(name)
	if !slices.Contains(old.Metadata.Finalizers, finalizer) {
		return nil
	}
	if err := c.patchPod(ctx, name, "$deleteFromPrimitiveList/finalizers"); err != nil {
		return err
	}
	if old.Metadata.Deleted == nil { // the lab was killed before it deleted the pod, so no new pod will replace it
		return nil
	}
	_, err := c.watch.await(ctx, name, "replaced", func(p pod) bool { return p.Metadata.UID != old.Metadata.UID })
	return err
}

// Grace returns the grace period of the pod.
func (c *Cluster) Grace(name string) time.Duration {
	return time.Duration(c.watch.pod(name).Spec.Grace) * time.Second
}

// Restart ends the first process of the container, and waits until the kubelet has restarted the container. The pod keeps
// its addresses, unless the kubelet delays the restart. Then Restart replaces the pod.
func (c *Cluster) Restart(ctx context.Context, name string, signal syscall.Signal) (ended harness.Probe, err error) {
	n, err := c.node(name)
	if err != nil {
		return ended, err
	}

	before := c.watch.pod(name)
	old := find(before.Status.Containers, n.container).ID
	n.mu.Lock()
	n.signalled = old
	n.mu.Unlock()
	said, err := n.signal(ctx, signal)
	if err != nil {
		return ended, err
	}

	var ignored error
	if signal != syscall.SIGKILL {
		grace := c.Grace(name)
		limited, cancel := context.WithTimeout(ctx, grace)
		defer cancel()
		_, err := c.watch.await(limited, name, "ended", func(p pod) bool {
			status := find(p.Status.Containers, n.container)
			return status.ID != old || status.State.Running == nil
		})
		if err != nil && ctx.Err() == nil {
			ignored = fmt.Errorf("kubernetes: %s still ran %v after SIGTERM, so the lab killed it; "+
				"if it needs more time, increase terminationGracePeriodSeconds; "+
				"if a shell starts it, use exec in the command of the shell", name, grace)
			if said, err = n.signal(ctx, syscall.SIGKILL); err != nil {
				return ended, errors.Join(ignored, err)
			}
		}
	}

	p, err := c.watch.await(ctx, name, "restarted", func(p pod) bool {
		status := find(p.Status.Containers, n.container)
		return status.ID != old && status.State.Running != nil || n.isDelayed(p)
	})
	if err != nil {
		return ended, errors.Join(ignored, n.blameDelay(p, err), said)
	}
	if last := find(p.Status.Containers, n.container).Last.Terminated; last != nil {
		ended = harness.Probe{State: harness.Exited, Exit: last.Exit, Container: old}
	}
	return ended, errors.Join(ignored, c.Start(ctx, name))
}

// signal sends SIGKILL or SIGTERM to the first process of the container. The result `said` is usually an error, because the agent
// ends with the process.
func (n *node) signal(ctx context.Context, signal syscall.Signal) (said, err error) {
	held, err := n.hold(ctx)
	if err != nil {
		return nil, err
	}
	defer held.Close()
	word := map[bool]string{true: "kill", false: "term"}[signal == syscall.SIGKILL]
	if err := held.Ask(ctx, []byte(word), new(any)); err != nil {
		return nil, fmt.Errorf("kubernetes: %s %s: %w", word, n.name, err)
	}
	return held.End(ctx), nil
}

// Pause stops every process in the node's container. If the lab is killed, the processes continue.
func (c *Cluster) Pause(ctx context.Context, name string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	held, err := n.hold(ctx)
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.paused = held
	return nil
}

func (c *Cluster) Resume(ctx context.Context, name string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.paused == nil {
		return nil
	}
	err = n.paused.End(ctx)
	n.paused = nil
	return err
}

// hold pauses the processes of the node's container until the session ends.
func (n *node) hold(ctx context.Context) (*links.Session, error) {
	return n.agent.Converse(ctx, "hold", n.containerID())
}

// containerID returns the id of the node's current container.
func (n *node) containerID() string {
	_, id, _ := strings.Cut(find(n.agent.cluster.watch.pod(n.name).Status.Containers, n.container).ID, "://")
	return id
}

func (c *Cluster) SetClock(ctx context.Context, name string, by time.Duration) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	return n.clock.Set(ctx, n.containerID(), by, func() (links.Agent, error) { return &n.agent, nil })
}

func (c *Cluster) ClockUse(ctx context.Context, name string) (control.ClockUse, error) {
	n, err := c.node(name)
	if err != nil {
		return control.ClockUse{}, err
	}
	return n.clock.Used(ctx)
}
