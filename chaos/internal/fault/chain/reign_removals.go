package chain

import (
	"context"
	"slices"
)

// This file has the words with which the leader of a reign removes a node. It changes no field of reigns.

// chooseRemoval returns the event in which the leader is asked to remove a node. It prefers a node that is isolated, and still a member.
// It reports false if the leader has been deposed.
func (r *reigns) chooseRemoval(ctx context.Context, word Word) (_ Event, possible bool) {
	choices := append(without(without(r.electors, r.Majority...), r.Shared...), r.Shared...)
	choices = slices.Concat(without(choices, r.members.expelled...), choices)
	if r.observer.status(ctx, r.Leader).Role != "leader" {
		r.journal.miss("%s lost leadership before it could remove a node", r.Leader)
		return Event{}, false
	}
	return Event{What: word, Node: r.Leader, Peer: choices[0]}, true
}

// remove asks a leader that cannot commit to remove a node. It waits only until the command has arrived. A correct leader may refuse it.
func (r *reigns) remove(ctx context.Context, word Word) {
	isFirst := !r.members.changed()
	event, possible := r.chooseRemoval(ctx, word)
	if !possible {
		return
	}

	j := r.journal
	cmd := r.commands.ask(ctx, event, event.Peer)
	j.note(event)

	// The only reason to refuse the first change of a round is that the leader is too new. An extra round gives it more time.
	refused := await(ctx, r.network.arrival(), cmd.ended) && !cmd.succeeded()
	if refused && word == Remove && isFirst {
		j.miss("%s refused to remove %s: %v", cmd.at, cmd.node, cmd.err())
		if !j.Cautious && !j.plan.HasSteps() {
			j.Cautious = true
			j.extraRounds = 1
		}
	}
}

// shrink removes a node, and waits until the change is committed.
func (r *reigns) shrink(ctx context.Context) {
	event, possible := r.chooseRemoval(ctx, Shrink)
	if !possible {
		return
	}

	if cmd := r.commands.insist(ctx, event, event.Peer); !cmd.succeeded() {
		r.journal.miss("%s did not remove %s: %v", cmd.at, cmd.node, cmd.err())
		return
	}
	r.journal.note(event)
}
