package operator

import (
	"context"
	"slices"

	"raftlab/chaos/internal/observe/roster"
	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// This file asks the store which nodes take part in it, and tells the roster.

// standingAfter has the result of each command that changes the members.
var standingAfter = map[harness.Task]roster.Standing{
	harness.AddTask:     roster.Voter,
	harness.LearnerTask: roster.Learner,
	harness.RemoveTask:  roster.Outside,
}

// Roster returns the record of who votes. The log may be nil.
func (l *Log) Roster() *roster.Roster {
	if l == nil {
		return &roster.Roster{}
	}
	return &l.roster
}

// noteAnswer takes an answer to the command member. It may show the effect of the last change of its node.
func (l *Log) noteAnswer(witness, node string, votes bool, asked control.Interval) {
	l.roster.NoteAnswer(witness, node, votes, asked)

	l.mu.Lock()
	defer l.mu.Unlock()
	for i, c := range slices.Backward(l.record.Commands) {
		if c.Other != node || !changesMembers(c.Name) {
			continue
		}
		if c.Acknowledged() && c.To <= asked.From && votes == (c.Name == harness.AddTask) {
			l.record.Commands[i].Effect = Seen
			if l.roster.Leads(witness) {
				l.record.Commands[i].Confirmed = asked.From
			}
		}
		return
	}
}

// AskForVoters asks the leader about each node that the roster has in doubt. A node stays in doubt until the leader has answered.
func (o Operator) AskForVoters(ctx context.Context) {
	_, hasAdapter := harness.Capability[harness.Membership](o.System)
	if o.Log == nil || !hasAdapter && !harness.Performs(o.System, harness.MemberTask) {
		return
	}

	o.TryMax = questionMax
	for _, node := range control.Names(o.Cluster) {
		leader := o.Log.roster.NextQuestion(node, o.Log.Now())
		if leader == "" {
			continue
		}

		_, err := o.IsVoter(ctx, leader, node)
		if err != nil {
			return
		}
	}
}

// HasStopped reports whether a node whose process lives no longer claims to work, and so needs a restart. A node that claims to work must
// make progress by itself. If the store has no status of its own, the result is not known.
func (o Operator) HasStopped(ctx context.Context, node string) (stopped, known bool) {
	status := o.status(ctx, node)
	if status != nil {
		return status.Unready || !o.Log.Roster().IsWorkingRole(status.Role), !status.Inferred
	}

	for _, other := range o.statuses(ctx) {
		known = known || !other.Inferred
	}
	return true, known
}
