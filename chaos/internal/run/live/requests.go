package live

import (
	"context"
	"errors"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/harness"
	"raftlab/internal/harness/polling"
)

// This file sends requests of its own, for questions to which the monitor's last statuses may be too old. It changes nothing.

// Inspect asks each node for its status, and gives the answers to a tracker. If the tracker has no goal, the furthest status becomes its
// goal. The system must have a monitor.
func (o *Observer) Inspect(ctx context.Context, tracker *pending.Tracker) {
	statuses, failed, _ := polling.InspectAll(ctx, o.Cluster, o.System) // only a system without statuses has an error
	if tracker.Goal == nil {
		tracker.Goal = new(pending.Furthest(statuses))
	}
	tracker.SampleAll(o.Now(), statuses, failed)
}

// AwaitLeader waits until the voters that the faults in force leave agree on a leader. The system must have a monitor.
func (o *Observer) AwaitLeader(ctx context.Context) (string, harness.Status, error) {
	return polling.AwaitLeader(ctx, o.Roster().VotersOf(o.Cluster), presentNodes{o.System, o.inspectPresent})
}

// presentNodes is a system whose statuses come from a function.
type presentNodes struct {
	harness.System
	inspect func(ctx context.Context, endpoint string) (harness.Status, error)
}

// Unwrap gives access to the optional interfaces of the system: see harness.Capability.
func (s presentNodes) Unwrap() harness.System { return s.System }

func (s presentNodes) Inspect(ctx context.Context, endpoint string) (harness.Status, error) {
	return s.inspect(ctx, endpoint)
}

var errAbsent = errors.New("a fault keeps the node from answering")

// errCampaigns hides the term of a candidate during a partition. Without PreVote it rises, although the majority keeps its leader.
var errCampaigns = errors.New("the node is a candidate")

// inspectPresent returns the status at an endpoint. It doesn't ask an absent node, because each such request would last until its timeout.
func (o *Observer) inspectPresent(ctx context.Context, endpoint string) (harness.Status, error) {
	for _, node := range o.absentNodes() {
		if own, err := o.Cluster.Endpoint(ctx, node); err == nil && own == endpoint {
			return harness.Status{}, errAbsent
		}
	}

	inspector, _ := harness.Capability[harness.Inspector](o.System) // the monitor uses it too
	status, err := inspector.Inspect(ctx, endpoint)
	if status.Role == "candidate" && len(o.Faults.Effect().Cut) > 0 {
		return harness.Status{}, errCampaigns
	}
	return status, err
}

// absentNodes returns the targets of the faults in force that are paused, or that have not answered the monitor's last request.
func (o *Observer) absentNodes() (absent []string) {
	last := o.Observed().Last
	for _, f := range o.Faults.InForce() {
		if f.InForce == 0 || f.HealedAt > 0 {
			continue
		}

		paused := f.Fault.Kind.Type().Impact.Nodes == fault.Paused
		for _, node := range f.Nodes {
			if paused || last[node].Error != "" {
				absent = append(absent, node)
			}
		}
	}
	return absent
}
