package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/links"
)

const (
	agentName = "raftlab-agent" // prefix of the names of the ephemeral containers
	agentPath = "/raftlab-agent"
)

// agent runs commands in an ephemeral container of a node's pod.
type agent struct {
	cluster *Cluster
	node    *node

	mu       sync.Mutex
	commands links.Commands
}

// Namespace returns an identifier of the pod's network namespace, or an empty string if the node does not run.
func (c *Cluster) Namespace(_ context.Context, node string) (string, error) {
	n, err := c.node(node)
	if err != nil {
		return "", err
	}
	p := c.watch.pod(node)
	if p.Metadata.Deleted != nil || n.probe(p).State == harness.Exited {
		return "", nil
	}
	return p.network(), nil
}

// Attach returns the agent of a node's current pod. The container of the agent starts with the first command.
func (c *Cluster) Attach(ctx context.Context, node string) (links.Agent, error) {
	n, err := c.node(node)
	if err != nil {
		return nil, err
	}
	namespace, err := c.Namespace(ctx, node)
	return &bound{&n.agent, namespace}, err
}

// bound runs commands through the agent of a node, while the node keeps the same network namespace. With a new network namespace,
// Run returns an error.
type bound struct {
	*agent
	namespace string
}

func (b *bound) Run(ctx context.Context, args ...string) ([]byte, error) {
	now, err := b.cluster.Namespace(ctx, b.node.name)
	if err == nil && now != b.namespace {
		err = fmt.Errorf("kubernetes: the pod of %s has ended or was replaced", b.node.name)
	}
	if err != nil {
		return nil, err
	}
	return b.agent.Run(ctx, args...)
}

// Remove removes the rules of the agent. The container of the agent stays, because Kubernetes cannot remove an ephemeral container
// from a pod.
func (b *bound) Remove(ctx context.Context) error {
	now, err := b.cluster.Namespace(ctx, b.node.name)
	if err != nil || now != b.namespace { // the pod was replaced, or method rejoin removes the rules when its container restarts
		return err
	}
	_, err = b.agent.Run(ctx, "heal")
	return err
}

// Run runs one command of the agent in the current pod.
func (a *agent) Run(ctx context.Context, args ...string) ([]byte, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	output, err := a.commands.Run(ctx, a, a.cluster.watch.pod(a.node.name).Metadata.UID, args...)
	if err != nil {
		return nil, fmt.Errorf("kubernetes: agent command `%s` on %s: %w", strings.Join(args, " "), a.node.name, err)
	}
	return output, nil
}

// Converse starts a command of the agent, and connects to the command's standard input and output. If the agent's container has
// ended, Converse tries again in a new container. This happens after the node has ended, because the API server may report the
// end of both late.
func (a *agent) Converse(ctx context.Context, args ...string) (*links.Session, error) {
	for {
		container, err := a.container(ctx)
		if err != nil {
			return nil, err
		}
		all := append([]string{"exec", "--stdin", a.node.name, "--container", container, "--", agentPath}, args...)
		stream, err := a.cluster.kubectl.stream(all...)
		if err != nil {
			return nil, err
		}
		session, said, err := links.NewSession(ctx, stream)
		if err == nil {
			return session, nil
		}
		err = failure(ctx, all, err, said)
		if errors.Is(err, harness.ErrUnsupported) || !a.ends(ctx, container) {
			return nil, err
		}
	}
}

// endsWithin limits the wait until the API server reports that a container has ended.
const endsWithin = 3 * time.Second

func (a *agent) ends(ctx context.Context, container string) bool {
	ctx, cancel := context.WithTimeout(ctx, endsWithin)
	defer cancel()
	_, err := a.cluster.watch.await(ctx, a.node.name, "without the agent container "+container, func(p pod) bool {
		return !slices.Contains(running(p), container)
	})
	return err == nil
}

// Remove does nothing, because Kubernetes cannot remove an ephemeral container from a pod. The method quit ends the
// agent's process in this container.
func (a *agent) Remove(context.Context) error { return nil }

// The method `quit` ends every agent in the node's pod.
func (a *agent) quit(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.commands.Close()
	// After a power cut, several agents may run in a pod, so this loop ends one after the other.
	for {
		left := len(running(a.cluster.watch.pod(a.node.name)))
		if left == 0 {
			return nil
		}
		session, err := a.Converse(ctx, "serve")
		if err != nil {
			return err
		}
		session.Ask(ctx, []byte(`["quit"]`), new(any)) // the answer may be lost, because the container ends
		session.Close()
		fewer := func(p pod) bool { return len(running(p)) < left }
		if _, err := a.cluster.watch.await(ctx, a.node.name, "free of agents", fewer); err != nil {
			return err
		}
	}
}

// running returns the names of the running agent containers of a pod.
func running(p pod) (names []string) {
	for _, status := range p.Status.Ephemeral {
		if strings.HasPrefix(status.Name, agentName) && status.State.Running != nil {
			names = append(names, status.Name)
		}
	}
	return names
}

// mayHaveRules reports whether the pod may still have packet filter rules of the lab. An agent that has removed its rules ends
// with exit code 0, and a killed agent with another exit code.
func mayHaveRules(p pod) bool {
	var ended time.Time
	killed := false
	for _, status := range p.Status.Ephemeral {
		if end := status.State.Terminated; end != nil && strings.HasPrefix(status.Name, agentName) && !end.Finished.Before(ended) {
			ended, killed = end.Finished, end.Exit != 0
		}
	}
	return killed || len(running(p)) > 0
}

// The method `container` returns the name of a container in which the agent runs. If there is none, it starts a container.
func (a *agent) container(ctx context.Context) (string, error) {
	c := a.cluster
	a.node.attaching.Lock()
	defer a.node.attaching.Unlock()

	if names := running(c.watch.pod(a.node.name)); len(names) > 0 {
		return names[0], nil
	}

	name, err := c.addAgent(ctx, a.node, "")
	if err != nil {
		return "", fmt.Errorf("kubernetes: start the agent of %s: %w", a.node.name, err)
	}
	p, err := c.watch.await(ctx, a.node.name, "running an agent", func(p pod) bool {
		state := find(p.Status.Ephemeral, name).State
		failed := state.Waiting != nil && failedToStart(state.Waiting.Reason)
		return state.Running != nil || state.Terminated != nil || failed || a.node.isOff(p)
	})
	if err != nil {
		return "", err
	}

	switch state := find(p.Status.Ephemeral, name).State; {
	case state.Running == nil && a.node.isOff(p):
		return "", fmt.Errorf("kubernetes: start the agent of %s: its machine is off", a.node.name)
	case state.Waiting != nil:
		return "", fmt.Errorf("kubernetes: start the agent of %s: %s: %s; set RAFTLAB_IMAGE to use another image",
			a.node.name, state.Waiting.Reason, state.Waiting.Message)
	case state.Terminated != nil:
		return "", fmt.Errorf("kubernetes: start the agent of %s: its container has ended with exit code %d",
			a.node.name, state.Terminated.Exit)
	}
	return name, nil
}

func failedToStart(reason string) bool {
	return strings.HasPrefix(reason, "ErrImage") || strings.HasPrefix(reason, "ImagePull") ||
		strings.HasSuffix(reason, "Error") || reason == "InvalidImageName"
}

// The agent needs these capabilities to change packet filters (NET_ADMIN, NET_RAW), to pause and kill processes (SYS_PTRACE, KILL),
// and to change their clocks (DAC_OVERRIDE).
var capabilities = []string{"NET_ADMIN", "NET_RAW", "SYS_PTRACE", "KILL", "DAC_OVERRIDE"}

// addAgent adds an ephemeral container to a pod. With the query ?dryRun=All the API server only checks the request.
func (c *Cluster) addAgent(ctx context.Context, n *node, query string) (string, error) {
	text, err := c.kubectl.run(ctx, nil, "get", "pod", n.name, "--output", "json")
	if err != nil {
		return "", err
	}

	var object struct {
		Metadata map[string]any `json:"metadata"`
		Spec     map[string]any `json:"spec"`
	}
	if err := json.Unmarshal([]byte(text), &object); err != nil {
		return "", err
	}
	delete(object.Metadata, "resourceVersion") // with a resourceVersion, the request fails if the pod has changed meanwhile

	containers, _ := object.Spec["ephemeralContainers"].([]any)
	name := fmt.Sprintf("%s-%d", agentName, len(containers)+1)
	container := map[string]any{
		"name": name, "image": c.options.AgentImage, "command": []string{agentPath, "wait"},
		"securityContext": map[string]any{
			"runAsUser": 0, "runAsNonRoot": false, "allowPrivilegeEscalation": true, "readOnlyRootFilesystem": true,
			"capabilities": map[string]any{"drop": []string{"ALL"}, "add": capabilities},
		},
	}
	// With targetContainerName, the agent can pause and kill the processes of the node, but ends when they end. An agent that
	// only heals links must not end with the node, and does not need its processes.
	if !c.healing {
		container["targetContainerName"] = n.container
	}
	object.Spec["ephemeralContainers"] = append(slices.Clone(containers), container)

	changed, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "Pod", "metadata": object.Metadata, "spec": object.Spec})
	if err != nil {
		return "", err
	}
	path := fmt.Sprintf("/api/v1/namespaces/%s/pods/%s/ephemeralcontainers%s", c.kubectl.namespace, n.name, query)
	_, err = c.kubectl.run(ctx, changed, "replace", "--raw", path, "--filename", "-")
	return name, err
}
