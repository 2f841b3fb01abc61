package chain

import (
	"context"
	"slices"

	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// lateMessages keeps chosen messages at the gate, even while their links are open, so that they arrive after newer ones or in a later term.
// It alone sets the flag `late` of the gate's queues.
type lateMessages struct {
	waiting []lateMessage

	journal *journal
	gate    *gate
}

// lateMessage is one such message. Whatever follows it on its connection waits too.
type lateMessage struct {
	*queue
	word  Word // of the plan, such as LateReply
	reign int  // the number of the reign that delayed it, from 1 in each round
}

// delay makes messages late that are waiting at the gate.
func (l *lateMessages) delay(word Word, messages []message) {
	for _, m := range messages {
		m.late = true
		l.waiting = append(l.waiting, lateMessage{m.queue, word, len(l.journal.round.Reigns)})
	}
}

// release delivers and records the late messages that are due, and reports whether there were any.
func (l *lateMessages) release(ctx context.Context, due func(lateMessage) bool) bool {
	var links []control.Link
	for _, m := range sets.Filter(l.waiting, due) {
		l.journal.fail(l.gate.release(ctx, m.queue))
		if !slices.Contains(links, m.Link) {
			links = append(links, m.Link)
			l.journal.note(Event{What: m.word, Node: m.To, Peer: m.From})
		}
	}

	l.waiting = slices.DeleteFunc(l.waiting, due)
	if len(links) > 0 {
		sleep.For(ctx, 2*reaction)
	}
	return len(links) > 0
}

// abandon turns all late messages into ordinary ones, which arrive when their links open.
func (l *lateMessages) abandon() {
	for _, m := range l.waiting {
		m.late = false
	}
	l.waiting = nil
}

// lateWithin selects the late messages between the nodes of a group.
func lateWithin(nodes group) func(lateMessage) bool {
	return func(m lateMessage) bool { return within(nodes)(m.Link) }
}
