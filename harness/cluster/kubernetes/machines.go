package kubernetes

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// The ConfigMap of the run has an entry for each machine that is cordoned or turned off, such as "cordoned.node3". Clean reads
// these entries.
const (
	cordoned  = "cordoned."
	turnedOff = "off."
)

// Machine returns the name of the Kubernetes node that runs the pod.
func (c *Cluster) Machine(_ context.Context, name string) (string, error) {
	if _, err := c.node(name); err != nil {
		return "", err
	}
	machine := c.watch.pod(name).Spec.Machine
	if machine == "" {
		return "", fmt.Errorf("kubernetes: %s has no machine: its pod is not scheduled", name)
	}
	return machine, nil
}

// Drain cordons a machine and evicts the pods of `nodes`, one after the other, as their PodDisruptionBudget allows. All other
// pods stay on the machine.
func (c *Cluster) Drain(ctx context.Context, machine string, nodes []string) error {
	var found struct {
		Spec struct {
			Unschedulable bool `json:"unschedulable"`
		} `json:"spec"`
	}
	text, err := c.kubectl.run(ctx, nil, "get", "node", machine, "--output", "json")
	if err == nil {
		err = json.Unmarshal([]byte(text), &found)
	}
	if err != nil {
		return err
	}
	if found.Spec.Unschedulable {
		return fmt.Errorf("kubernetes: machine %s was cordoned before this run; run kubectl uncordon %s, or target another node",
			machine, machine)
	}

	if err := c.note(ctx, cordoned+machine, "true"); err != nil {
		return err
	}
	if _, err := c.kubectl.run(ctx, nil, "cordon", machine); err != nil {
		return err
	}

	for _, name := range nodes {
		if err := c.evict(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// evictAgain is the time between two requests for an eviction that a PodDisruptionBudget does not allow yet.
const evictAgain = time.Second

// evict evicts the pod of a node, and returns when the pod is gone.
func (c *Cluster) evict(ctx context.Context, name string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	if err := c.Leave(ctx, name); err != nil {
		return err
	}
	if err := n.saveLog(ctx); err != nil {
		return err
	}

	old := c.watch.pod(name).Metadata.UID
	eviction := fmt.Sprintf(`{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":%q}}`, name)
	path := fmt.Sprintf("/api/v1/namespaces/%s/pods/%s/eviction", c.kubectl.namespace, name)
	for {
		_, err := c.kubectl.run(ctx, []byte(eviction), "create", "--raw", path, "--filename", "-")
		if err == nil {
			break
		}
		if !strings.Contains(err.Error(), "disruption budget") {
			return err
		}
		if !sleep.For(ctx, evictAgain) {
			return fmt.Errorf("%w: %w", err, context.Cause(ctx))
		}
	}

	_, err = c.watch.await(ctx, name, "evicted", func(p pod) bool { return p.Metadata.UID != old })
	return err
}

func (c *Cluster) Undrain(ctx context.Context, machine string) error {
	if !slices.Contains(c.noted(cordoned), machine) {
		return nil
	}
	if _, err := c.kubectl.run(ctx, nil, "uncordon", machine); err != nil {
		return err
	}
	return c.note(ctx, cordoned+machine, "")
}

// PowerOff runs the user's command, and returns when the machine does not answer any more. If the lab itself runs on the
// machine (--in-cluster), PowerOff returns an error, because the lab could not turn the machine on again.
func (c *Cluster) PowerOff(ctx context.Context, machine string) error {
	if lab := c.ownPod(); lab != "" {
		own, err := c.kubectl.run(ctx, nil, "get", "pod", lab, "--output", "jsonpath={.spec.nodeName}")
		if err != nil {
			return err
		}
		if own == machine {
			return fmt.Errorf("kubernetes: cannot turn off %s, because the lab runs on it: %w", machine, harness.ErrUnsupported)
		}
	}

	if err := c.note(ctx, turnedOff+machine, "true"); err != nil {
		return err
	}
	on := c.on(machine)
	asked := slices.IndexFunc(on, func(n *node) bool { return n.probe(c.watch.pod(n.name)).State == harness.Running })
	for _, n := range on {
		if err := c.Leave(ctx, n.name); err != nil {
			return err
		}
	}

	if err := c.power(ctx, c.options.PowerOff, machine); err != nil {
		return err
	}
	if asked >= 0 {
		if err := c.awaitSilence(ctx, on[asked]); err != nil {
			return err
		}
	}

	for _, n := range on {
		n.mu.Lock()
		n.off = find(c.watch.pod(n.name).Status.Containers, n.container).ID
		n.mu.Unlock()
	}
	c.watch.update(func() {}) // wakes the goroutines that wait for an agent to start on this machine
	return nil
}

const (
	silence  = 3 * time.Second        // timeout of a request to a kubelet
	askAgain = 500 * time.Millisecond // time between two requests
)

// awaitSilence waits until the kubelet on a node's machine leaves two requests in a row without an answer. One request may also
// fail because the container restarts. The status of the pod would show much later that the machine is off.
func (c *Cluster) awaitSilence(ctx context.Context, n *node) error {
	for failed := 0; ; {
		limited, cancel := context.WithTimeout(ctx, silence)
		err := c.kubectl.askKubelet(limited, n.name, n.container)
		cancel()
		if ctx.Err() != nil {
			return fmt.Errorf("kubernetes: the machine of %s still runs: %w", n.name, context.Cause(ctx))
		}

		if err == nil {
			failed = 0
		} else {
			failed++
		}
		if failed == 2 {
			return nil
		}
		sleep.For(ctx, askAgain)
	}
}

// PowerOn runs the user's command, and returns when new containers run on the machine.
func (c *Cluster) PowerOn(ctx context.Context, machine string) error {
	if !slices.Contains(c.noted(turnedOff), machine) {
		return nil
	}
	if err := c.power(ctx, c.options.PowerOn, machine); err != nil {
		return err
	}

	for _, n := range c.on(machine) {
		n.mu.Lock()
		off := n.off
		n.mu.Unlock()
		if off == "" { // another process has turned the machine off, so the last container is unknown
			if err := c.awaitKubelet(ctx, n); err != nil {
				return err
			}
			continue
		}
		_, err := c.watch.await(ctx, n.name, "restarted", func(p pod) bool {
			status := find(p.Status.Containers, n.container)
			return status.ID != off && status.State.Running != nil
		})
		if err != nil {
			return err
		}
	}
	return c.note(ctx, turnedOff+machine, "")
}

// awaitKubelet waits until the kubelet on a node's machine answers, or reports that the node has ended. Before that, the API server
// still reports the agents that ran when the machine was turned off.
func (c *Cluster) awaitKubelet(ctx context.Context, n *node) error {
	for n.probe(c.watch.pod(n.name)).State == harness.Running {
		limited, cancel := context.WithTimeout(ctx, silence)
		err := c.kubectl.askKubelet(limited, n.name, n.container)
		cancel()
		if err == nil {
			return nil
		}
		if !sleep.For(ctx, askAgain) {
			return fmt.Errorf("kubernetes: the machine of %s does not answer after it was turned on: %w", n.name, err)
		}
	}
	return nil
}

func (c *Cluster) on(machine string) []*node {
	return sets.Filter(c.all(), func(n *node) bool { return c.watch.pod(n.name).Spec.Machine == machine })
}

// power runs a command of the user with the name of the machine as its last argument.
func (c *Cluster) power(ctx context.Context, command, machine string) error {
	if command == "" {
		return fmt.Errorf("kubernetes: cannot turn machine %s on or off; set the commands with --power-on and --power-off", machine)
	}
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, "sh", "-c", command+` "$0"`, machine)
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.WaitDelay = powerDelay
	wait, err := cluster.StartChild(cmd)
	if err == nil {
		err = wait()
	}
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return errors.Join(fmt.Errorf("kubernetes: %s %s: %w: %s", command, machine, err, &out), ctx.Err())
	}
	return nil
}

// powerDelay limits the wait for more output after the command has ended, because a background process may keep the output
// open.
const powerDelay = time.Second
