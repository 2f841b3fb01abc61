package chain

import (
	"cmp"
	"context"
	"sync"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
)

const (
	// statusMax is the time limit of a status request, here and in the run's monitor.
	statusMax = 500 * time.Millisecond
	// statusSpacing puts the requests to several nodes in an order, so that a seed reproduces the run.
	statusSpacing = 2*time.Microsecond + 11
)

// observer asks nodes for their status, and remembers the answers. It also passes each answer on to the run's roster of voters.
// Status requests are a fifth of the cost of a run in virtual time, so it reuses the samples of the run's monitor where it can.
type observer struct {
	latest   statuses // the last answer of each node
	installs installs

	inspector harness.Inspector
	monitor   *monitoring.Monitor // may be nil
	isVirtual bool

	journal   *journal
	view      *view
	faults    *faults
	members   *members
	processes *processes
}

// statuses asks the nodes at nearly the same time. In virtual time, the client binary then sends all requests in one turn.
func (o *observer) statuses(ctx context.Context, nodes ...string) statuses {
	answers := make([]harness.Status, len(nodes))
	errs := make([]error, len(nodes))
	var requests sync.WaitGroup
	for i, node := range nodes {
		requests.Go(func() {
			time.Sleep(time.Duration(i) * statusSpacing)
			answers[i], errs[i] = o.inspect(ctx, node)
		})
	}
	requests.Wait()

	all := statuses{}
	for i, node := range nodes {
		if errs[i] == nil {
			all[node] = answers[i]
			o.note(node, answers[i])
		}
	}
	return all
}

func (o *observer) inspect(ctx context.Context, node string) (harness.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, statusMax)
	defer cancel()

	endpoint, err := o.processes.cluster.Endpoint(ctx, node)
	if err != nil {
		return harness.Status{}, err
	}
	return o.inspector.Inspect(ctx, endpoint)
}

func (o *observer) note(node string, status harness.Status) {
	o.latest[node] = status
	o.members.roster.NoteStatus(node, status, o.journal.now())
	o.installs.note(node, status)
}

// forget drops the last answer of a node.
func (o *observer) forget(node string) { delete(o.latest, node) }

// status asks one node. The result is empty if the node doesn't answer.
func (o *observer) status(ctx context.Context, node string) harness.Status {
	return o.statuses(ctx, node)[node]
}

// answers reports whether a node gives a status.
func (o *observer) answers(ctx context.Context, node string) bool {
	return o.status(ctx, node).Role != ""
}

// lastStatus asks a node if it is running, and returns its latest answer. For a killed or paused node, that is from before the fault.
func (o *observer) lastStatus(ctx context.Context, node string) harness.Status {
	o.statuses(ctx, o.processes.running(ctx, node)...)
	return o.latest[node]
}

// currentLeader asks the nodes, updates the view's leader, and returns it. If no node claims to be the leader, the last one stays.
func (o *observer) currentLeader(ctx context.Context) string {
	responsive := without(o.processes.running(ctx, o.view.nodes...), o.faults.hung()...)
	o.view.leader = cmp.Or(operator.LatestLeader(o.statuses(ctx, responsive...)), o.view.leader)
	return o.view.leader
}

// followMonitor is like currentLeader, but only reads the monitor's samples, so it never blocks.
func (o *observer) followMonitor() {
	if o.monitor != nil {
		last := o.monitor.Observed().Last
		for _, node := range o.view.nodes {
			if status := last[node].Status; status != nil {
				o.note(node, *status)
			}
		}
	}

	alive := statuses{}
	for _, node := range o.view.except(o.faults.killed()...) {
		alive[node] = o.latest[node]
	}
	o.view.leader = cmp.Or(operator.LatestLeader(alive), o.view.leader)
}

// claimsToLead reports whether a node called itself the leader in its last answer.
func (o *observer) claimsToLead(node string) bool { return o.latest[node].Role == "leader" }

// nextSamples returns fresh statuses of all nodes. It waits until the monitor has them too, because the checks read only the monitor's.
func (o *observer) nextSamples(ctx context.Context) statuses {
	since := o.journal.now() + reaction // an earlier sample may be the answer to an old request
	repeat(ctx, sampling, reaction, func() bool { return o.sampledSince(since) != nil })
	return o.statusesSince(ctx, since)
}

// statusesSince asks all nodes, unless each has answered the monitor since the given time.
func (o *observer) statusesSince(ctx context.Context, since time.Duration) statuses {
	sampled := o.sampledSince(since)
	if sampled == nil {
		return o.statuses(ctx, o.view.nodes...)
	}

	for _, node := range o.view.nodes {
		o.note(node, sampled[node])
	}
	return sampled
}

// sampledSince returns the monitor's latest samples if every node has one since the given time, and otherwise nil. In real time it is
// always nil, because an answer can be much older than its sample there.
func (o *observer) sampledSince(since time.Duration) statuses {
	if o.monitor == nil || !o.isVirtual {
		return nil
	}

	last := o.monitor.Observed().Last
	sampled := statuses{}
	for _, node := range o.view.nodes {
		if last[node].Status == nil || last[node].At < since {
			return nil
		}
		sampled[node] = *last[node].Status
	}
	return sampled
}
