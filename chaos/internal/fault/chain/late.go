package chain

import (
	"context"
	"slices"

	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

// lateMessage waits while its link is open. So does all that follows it on its connection.
type lateMessage struct {
	*queue
	word  Word
	reign int // the number of the reign in its round, from 1
}

func (c *Chain) delay(word Word, messages []message) {
	for _, m := range messages {
		m.late = true
		c.late = append(c.late, lateMessage{m.queue, word, len(c.round().Reigns)})
	}
}

func (c *Chain) toShared() func(control.Link) bool {
	return between([]string{c.reign().Leader}, c.reign().Shared)
}

// delayRequests delays what the leader sends to the shared nodes for one write.
func (c *Chain) delayRequests(ctx context.Context) {
	r := c.reign()
	c.control(ctx, r.Majority)
	c.write(ctx, r.Leader, 1)
	sleep.For(ctx, reaction)

	if !await(ctx, c.elections(1), func() bool { return len(ofRaft(c.gate.waiting(c.toShared()))) > 0 }) {
		c.miss("%s sent no request that the lab could delay", r.Leader)
	}
	c.delay(LateRequest, ofRaft(c.gate.waiting(c.toShared())))
}

// delayReplies delays the replies of the shared nodes to one more write.
func (c *Chain) delayReplies(ctx context.Context) {
	r := c.reign()
	if !r.Item.Has(LateReply, StaleReply) {
		return
	}

	c.control(ctx, r.Majority)
	c.write(ctx, r.Leader, 1)
	sleep.For(ctx, reaction)

	replies := between(r.Shared, []string{r.Leader})
	replied := await(ctx, c.elections(1), func() bool {
		c.pass(ctx, between([]string{r.Leader}, r.Majority))
		return len(ofRaft(c.gate.waiting(replies))) > 0
	})
	if !replied {
		c.miss("%s got no reply that the lab could delay", r.Leader)
	}

	word := LateReply
	if r.Item.Has(StaleReply) {
		word = StaleReply
	}
	c.delay(word, ofRaft(c.gate.waiting(replies)))
}

// releaseDue delivers the late messages that belong to the end of this reign. If the leader has acknowledged a write, newer requests have
// overtaken its late ones. A store with one stream for each peer cannot do that, and gets them a term later.
func (c *Chain) releaseDue(ctx context.Context, wrote bool) bool {
	r := c.reign()
	former := c.previous()
	if former.Item.Has(Vote) {
		// Without pre-vote, the candidate goes on to later terms. An old vote does most harm in a term that is not over.
		c.connect(ctx, r.Majority)
		poll(ctx, c.elections(2), func() bool { return c.status(ctx, former.Leader).Term >= r.Term })
		c.holdAll(ctx)
		r.To = c.now()
	}

	return c.releaseLate(ctx, func(m lateMessage) bool {
		overtaken := wrote && (m.word == LateRequest || m.word == LateSnapshot)
		older := m.reign < len(c.round().Reigns)
		return overtaken || older && m.word != StaleReply
	})
}

// releaseLate reports whether a message was due.
func (c *Chain) releaseLate(ctx context.Context, due func(lateMessage) bool) bool {
	var links []control.Link
	for _, m := range c.late {
		if !due(m) {
			continue
		}
		c.fail(c.gate.release(ctx, m.queue))
		if !slices.Contains(links, m.Link) {
			links = append(links, m.Link)
			c.note(Event{What: m.word, Node: m.To, Peer: m.From})
		}
	}

	c.late = slices.DeleteFunc(c.late, due)
	if len(links) > 0 {
		sleep.For(ctx, 2*reaction)
	}
	return len(links) > 0
}
