package live

import (
	"context"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/internal/sleep"
)

// This file keeps the roster up to date, which says whether each node is a voter, a learner or no member. A store may change its members by
// itself. A long wait is a sign of that, so it puts nodes in doubt, and the observer asks the store only about those. A run without long
// waits therefore sends no such request.

// Roster returns what the store has said about its members.
func (o *Observer) Roster() *roster.Roster { return o.Commands.Roster() }

// NodesWith returns the nodes that have one of these standings now.
func (o *Observer) NodesWith(standings ...roster.Standing) []string {
	return o.Roster().Record().With(o.Nodes(), standings...)
}

// Members returns the nodes to which a leader must send its log.
func (o *Observer) Members() []string { return o.NodesWith(roster.Voter, roster.Learner) }

// AskForVoters asks the store about the nodes that are in doubt.
func (o *Observer) AskForVoters(ctx context.Context) { o.Operator().AskForVoters(ctx) }

// AskForLastVoters brings the roster up to date before the final checks. If the statuses have no applied index, no lag could reveal a
// removed node, so it asks about all nodes.
func (o *Observer) AskForLastVoters(ctx context.Context) {
	if o.HasMonitor() && o.Observed().Applied == 0 {
		o.Roster().Doubt(o.Now(), o.Nodes()...)
	}
	o.AskForVoters(ctx)
}

// doubtEvery has odd nanoseconds, so that nothing else happens at the same moment, and a seed repeats the run.
const doubtEvery = 100*time.Millisecond + 877

// WatchMembers puts the nodes of long waits in doubt, and asks about them while a leader serves. It returns when ctx ends.
func (o *Observer) WatchMembers(ctx context.Context) {
	writes := pending.Demand{Services: []pending.Lack{pending.Write, pending.Answer}}
	for o.HasMonitor() && sleep.For(ctx, doubtEvery) {
		o.raiseDoubts(writes)
		if len(o.Pending(writes)) == 0 && !o.Faults.Any(stagesSituation) {
			o.AskForVoters(ctx)
		}
	}
}

// stagesSituation reports whether a fault builds an exact situation, which the messages of a question could disturb. Such a fault asks
// about the members by itself.
func stagesSituation(f fault.Record) bool { return f.Fault.Directs() && !f.Fault.Plan().HasStorm() }

// TroubleAfter is the time after which a wait that no fault explains is a sign of trouble.
const TroubleAfter = 3 * time.Second

// raiseDoubts marks nodes in the roster whose membership must be asked for again: each non-member, each node that has lagged for long, and
// all nodes if the clients have waited for long.
func (o *Observer) raiseDoubts(demand pending.Demand) {
	o.Roster().Doubt(o.Now(), o.NodesWith(roster.Outside)...) // no status shows their return

	demand.Nodes = o.Nodes()
	bounds := o.Pace.Bounds()
	long := min(TroubleAfter, bounds.Leader/2, bounds.Client/2, bounds.Converge/2)
	for _, w := range o.Pending(demand) {
		switch {
		case w.To-w.From < long:
		case w.Node == "":
			o.Roster().Doubt(w.From, demand.Nodes...)
		default:
			o.Roster().Doubt(w.From, w.Node)
		}
	}
}
