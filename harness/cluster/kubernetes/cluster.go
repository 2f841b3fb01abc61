// Package kubernetes serves the lab. Users begin at package chaos/chaostest.
//
// It uses kubectl to inject faults into the pods of an existing StatefulSet. It changes only the pods that match
// a selector.
//
// An agent (chaos/agent) runs in an ephemeral container of each pod. The agent cuts links, and stops and kills
// processes.
package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/harness/cluster/links"
	"raftlab/harness/cluster/proxy"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
)

// Options select the pods that become nodes.
type Options struct {
	Context   string // name of a context in kubectl's configuration; default: the current context
	Namespace string // default: the namespace of the context
	Selector  string // required: labels of the pods, such as app=mydb
	Container string // default: the first container of the pod
	// Port is the port on which a node serves clients. By default, Port is the only TCP port that the container declares.
	Port int
	// RunID (required) identifies the run. The lab records the pods of the run in a ConfigMap with this id, so that Clean can
	// heal the pods after the lab was killed.
	RunID string
	// AgentImage (required) contains the agent. The Kubernetes cluster must be able to pull this image.
	AgentImage string
	// PowerOff and PowerOn are shell commands that turn a machine off and on. The name of the machine is their last argument.
	PowerOff, PowerOn string
	DeleteVolumes     bool // allow the faults that delete volumes of the pods: add, remove, replace and wipe
	// If the cluster does not become ready, Start calls Failed before Close, so that Failed can save the logs. Failed may be nil.
	Failed func(harness.Cluster)
}

// Backend uses the pods that match a selector as nodes. By default, RunID is that of the test, and Failed saves the logs in its run.
type Backend struct{ Options }

// Start returns when every pod is ready for clients. The selector determines the number of nodes.
func (b Backend) Start(ctx context.Context, system harness.System, _ int, run *harness.RunDir) (harness.Cluster, error) {
	var unread error
	b.RunID = cmp.Or(b.RunID, run.ID())
	if b.Failed == nil {
		b.Failed = func(c harness.Cluster) { unread = control.CollectLogs(ctx, run, c) }
	}
	c, err := Start(ctx, system, b.Options)
	if err != nil {
		return nil, errors.Join(err, unread)
	}
	return c, nil
}

// Cluster contains the pods that match one selector. Cluster is safe for concurrent use.
type Cluster struct {
	*links.Network
	cluster.Roster
	kubectl kubectl
	options Options
	watch   *watch
	direct  bool           // clients connect to the pods without kubectl
	clients *proxy.Network // forwards the connections of clients to kubectl if direct is false

	adopting sync.RWMutex
	nodes    map[string]*node // including dropped nodes

	stopFollowing context.CancelFunc // nil if the method follow does not run
	followed      chan struct{}      // closed when the method follow has returned
	healing       bool               // true once the method recover has begun

	noting sync.Mutex
	notes  map[string]string // data of the run's ConfigMap

	asking sync.Once
	able   control.Able // the answers of Can; set by the first call
}

var (
	_ control.Able             = Backend{}
	_ harness.Cluster          = (*Cluster)(nil)
	_ control.Declarer         = (*Cluster)(nil)
	_ control.Restarter        = (*Cluster)(nil)
	_ control.Killer           = (*Cluster)(nil)
	_ control.Pauser           = (*Cluster)(nil)
	_ control.Machines         = (*Cluster)(nil)
	_ control.Replacer         = (*Cluster)(nil)
	_ control.Forwarder        = (*Cluster)(nil)
	_ control.ClockChanger     = (*Cluster)(nil)
	_ control.Disker           = (*Cluster)(nil)
	_ control.ResizableCluster = (*Cluster)(nil)
	_ links.Engine             = (*Cluster)(nil)
)

// New returns a Cluster without nodes. Only its method Can works.
func New(o Options) *Cluster { return &Cluster{options: o} }

const readyTimeout = time.Minute

// closeTimeout limits Close. Close ignores the end of its context, because it must also heal the faults of an interrupted
// run.
const closeTimeout = 90 * time.Second

// Start finds the pods, checks that faults are possible, and returns when every node is ready.
func Start(ctx context.Context, system harness.System, o Options) (*Cluster, error) {
	if o.Selector == "" || o.RunID == "" || o.AgentImage == "" {
		return nil, errors.New("kubernetes: Start needs a selector, a run id and an agent image")
	}

	c, err := attach(ctx, o)
	if err != nil {
		return nil, err
	}

	names := control.Names(c)
	if len(names) == 0 {
		err = fmt.Errorf("kubernetes: no pod in namespace %s has the labels %s; "+
			"kubectl get pods --all-namespaces --show-labels lists all pods", c.kubectl.namespace, o.Selector)
	} else {
		err = c.check(ctx)
	}
	if err == nil {
		err = c.record(ctx)
	}
	if err != nil { // no pod was changed, so there is nothing to heal
		c.detach()
		return nil, err
	}

	prepare := func(node string) error {
		return c.prepare(ctx, c.nodes[node])
	}
	// The first agent starts alone. If its image cannot be pulled, there is one error message, and not one for each pod.
	if err = prepare(names[0]); err == nil {
		err = control.Parallel(names[1:], prepare)
	}

	c.direct = c.kubectl.inPod || c.reachable()
	if err == nil {
		// The pods ran before the lab connected to them. If they do not answer now, the port is usually wrong.
		ready, cancel := context.WithTimeout(ctx, readyTimeout)
		if err = polling.AwaitReady(ready, c, system); err != nil {
			err = fmt.Errorf("%w; the lab connected to port %d of %s; if this is not the port for clients, set --port",
				err, c.nodes[names[0]].port, names[0])
		}
		cancel()
	}

	if err != nil {
		if o.Failed != nil {
			o.Failed(c)
		}
		return nil, errors.Join(err, c.Close(ctx))
	}

	following, stop := context.WithCancel(context.WithoutCancel(ctx))
	c.stopFollowing = stop
	c.followed = make(chan struct{})
	go c.follow(following)
	return c, nil
}

// attach finds the pods and changes nothing. The caller must call detach.
func attach(ctx context.Context, o Options) (*Cluster, error) {
	k, err := connect(ctx, kubectl{context: o.Context, namespace: o.Namespace})
	if err != nil {
		return nil, err
	}
	c := &Cluster{kubectl: k, options: o, nodes: map[string]*node{}, clients: proxy.NewNetwork()}
	c.Network = links.New(c)
	if c.watch, err = watchPods(ctx, k, o.Selector); err != nil {
		return nil, err
	}
	for _, p := range c.watch.all() {
		if err == nil {
			err = c.adopt(p)
		}
	}
	if err != nil {
		c.detach()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) adopt(p pod) error {
	n := &node{name: p.Metadata.Name, first: p.Metadata.UID, container: c.options.Container, port: c.options.Port}
	fail := func(format string, args ...any) error {
		return fmt.Errorf("kubernetes: pod %s: %w", n.name, fmt.Errorf(format, args...))
	}

	if !slices.ContainsFunc(p.Metadata.OwnerReferences, func(o owner) bool { return o.Kind == "StatefulSet" }) {
		return fail("it belongs to no StatefulSet, so a new pod would get another name: %w", harness.ErrUnsupported)
	}
	if p.Spec.HostNetwork {
		return fail("it uses the network of its machine (hostNetwork), so a partition would also cut off the machine: %w",
			harness.ErrUnsupported)
	}

	var ports []int
	for i, container := range p.Spec.Containers {
		if container.Name != n.container && (n.container != "" || i > 0) {
			continue
		}

		n.container = container.Name
		for _, port := range container.Ports {
			if port.Protocol == "" || port.Protocol == "TCP" {
				ports = append(ports, port.Port)
			}
		}
		if n.port == 0 && len(ports) != 1 {
			return fail("its container %s declares the ports %v; --port selects the port for clients", n.container, ports)
		}
		if n.port == 0 {
			n.port = ports[0]
		}

		n.address = fmt.Sprintf("%s:%d", n.name, n.port)
		if p.Spec.Subdomain != "" {
			n.address = fmt.Sprintf("%s.%s:%d", n.name, p.Spec.Subdomain, n.port)
		}

		n.agent.cluster, n.agent.node = c, n
		n.forward = forward{kubectl: c.kubectl, pod: n.name, container: n.container, port: n.port, clients: c.clients}
		c.adopting.Lock()
		c.nodes[n.name] = n
		c.adopting.Unlock()
		c.SetAddresses(n.name, p.addresses())
		c.Put(harness.Node{Name: n.name, Address: n.address})
		return nil
	}
	return fail("it has no container %q", n.container)
}

func (c *Cluster) Backend() string { return "kubernetes" }

// Started returns false, because the pods existed before the run and may contain the user's data.
func (c *Cluster) Started() bool { return false }

// all returns all nodes, including dropped nodes.
func (c *Cluster) all() []*node {
	c.adopting.RLock()
	defer c.adopting.RUnlock()
	return slices.Collect(maps.Values(c.nodes))
}

func (c *Cluster) node(name string) (*node, error) {
	c.adopting.RLock()
	defer c.adopting.RUnlock()
	if n := c.nodes[name]; n != nil {
		return n, nil
	}
	return nil, fmt.Errorf("kubernetes: there is no node %q", name)
}

// Endpoint returns the address of the pod if this machine can connect to pods, and otherwise the address of a local port that
// kubectl forwards to the pod.
func (c *Cluster) Endpoint(ctx context.Context, name string) (string, error) {
	n, err := c.node(name)
	if err != nil {
		return "", err
	}
	p := c.watch.pod(name)
	if n.probe(p).State != harness.Running {
		return "", fmt.Errorf("kubernetes: %s does not run", name)
	}
	if c.direct && len(p.addresses()) > 0 {
		return n.clientAddress(p), nil
	}
	return n.forward.address(ctx, p)
}

// Probe returns the state of the container as reported by the API server. The agent reports whether the container is paused.
func (c *Cluster) Probe(ctx context.Context, name string) (harness.Probe, error) {
	n, err := c.node(name)
	if err != nil {
		return harness.Probe{}, err
	}
	probe := n.probe(c.watch.pod(name))
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.paused == nil || probe.State != harness.Running {
		return probe, nil
	}
	var held struct {
		Ran uint64 `json:"ran"`
	}
	if err := n.paused.Ask(ctx, nil, &held); err != nil {
		n.paused.Close()
		n.paused = nil // the agent has ended, so the processes of the node run again
		return probe, ctx.Err()
	}
	probe.State, probe.Ran = harness.Paused, held.Ran
	return probe, nil
}

// isOff returns true from the time when the lab turns off the machine of the pod until the container has restarted.
func (n *node) isOff(p pod) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.off != "" && n.off == find(p.Status.Containers, n.container).ID
}

func (n *node) probe(p pod) harness.Probe {
	status := find(p.Status.Containers, n.container)
	switch {
	case n.isOff(p):
		return harness.Probe{State: harness.Exited}
	case status.State.Running != nil:
		_, id, _ := strings.Cut(status.ID, "://")
		return harness.Probe{State: harness.Running, PID: 1, Started: status.State.Running.Started, Container: id}
	case status.State.Terminated != nil:
		return harness.Probe{State: harness.Exited, Exit: status.State.Terminated.Exit}
	case status.Last.Terminated != nil:
		return harness.Probe{State: harness.Exited, Exit: status.Last.Terminated.Exit}
	}
	return harness.Probe{State: harness.Exited}
}

// Log writes the output of the node's current pod, and of its earlier pods, which the lab has deleted. For each pod, Log writes
// only the output of the last two processes, because Kubernetes keeps no more.
func (c *Cluster) Log(ctx context.Context, name string, w io.Writer) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	latest, err := n.log(ctx)
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	_, err = io.WriteString(w, strings.Join(append(slices.Clone(n.earlier), latest), "\n")+"\n")
	return err
}

func (n *node) log(ctx context.Context) (text string, err error) {
	c := n.agent.cluster
	if c.watch.pod(n.name).Metadata.UID == "" { // the pod was dropped
		return "", nil
	}
	if find(c.watch.pod(n.name).Status.Containers, n.container).Last.Terminated != nil {
		if text, err = c.kubectl.run(ctx, nil, "logs", n.name, "--container", n.container, "--previous"); err != nil {
			return "", err
		}
		text += "\n"
	}
	latest, err := c.kubectl.run(ctx, nil, "logs", n.name, "--container", n.container)
	return text + latest, err
}

// saveLog saves the log of a pod before the lab deletes the pod, because Kubernetes deletes the log too.
func (n *node) saveLog(ctx context.Context) error {
	text, err := n.log(ctx)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.earlier = append(n.earlier, text)
	return err
}

// Close heals every fault, and leaves the pods running.
func (c *Cluster) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	defer c.detach()
	if c.stopFollowing != nil {
		c.stopFollowing()
		<-c.followed
	}
	if err := c.recover(ctx); err != nil {
		return err // keep the ConfigMap, so that Clean can try again
	}
	return c.forget(ctx)
}

// detach ends all running kubectl processes, and does not heal faults.
func (c *Cluster) detach() {
	for _, n := range c.all() {
		n.forward.close()
		n.agent.mu.Lock()
		n.agent.commands.Close()
		n.agent.mu.Unlock()
	}
	c.clients.Close()
	c.watch.close()
}
