package chaos

import (
	"context"
	"fmt"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/harness"
	"raftlab/internal/sleep"
)

// A restart repairs a node that has ended or is stuck, and the run would then pass. So a fault with if=recovered begins only when each node
// runs and has caught up. Otherwise it is skipped, and the last looks at the cluster find that node as it is.

// awaitRecovered returns an error if a node has not recovered in the time that the nodes have to agree after a heal.
func (p *run) awaitRecovered(ctx context.Context, t *scheduledFault) error {
	bound := p.bounds().Converge
	defer p.waiting(fmt.Sprintf("all nodes to recover before fault #%d, at most %v", t.Number, bound), p.lastStatuses)()

	var goal uint64 // the highest applied index when the wait began
	if p.monitor != nil {
		for _, sample := range p.monitor.Observed().Last {
			if sample.Status != nil {
				goal = max(goal, sample.Status.Applied)
			}
		}
	}

	for began := time.Now(); ctx.Err() == nil; sleep.For(ctx, 10*pollInterval) {
		lacks := p.unrecovered(ctx, goal)
		if len(lacks) == 0 {
			return nil
		}
		if time.Since(began) > bound {
			return fmt.Errorf("not all nodes had recovered within %v: %s", bound, strings.Join(lacks, "; "))
		}
	}
	return context.Cause(ctx)
}

// unrecovered describes each node that does not run, or has not applied the entry with this index.
func (p *run) unrecovered(ctx context.Context, goal uint64) (lacks []string) {
	limited, cancel := context.WithTimeout(ctx, fault.ProbeTimeout)
	defer cancel()

	nodes := harness.Names(p.Cluster)
	processes, _ := fault.Probe(limited, p.Cluster, nodes) // a node without an answer is missing
	var seen harness.Observed
	if p.monitor != nil {
		seen = p.monitor.Observed()
	}

	for _, node := range nodes {
		status := seen.Last[node].Status
		switch {
		case processes[node].State != harness.Running:
			lacks = append(lacks, node+" does not run")
		case p.monitor == nil:
		case status == nil:
			lacks = append(lacks, node+" reports no status")
		case status.Applied < goal:
			lacks = append(lacks, fmt.Sprintf("%s has applied index %d, and not %d", node, status.Applied, goal))
		}
	}
	return lacks
}
