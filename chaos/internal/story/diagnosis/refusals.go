package diagnosis

import (
	"slices"
	"strings"

	"raftlab/linearizability"
)

// A write that takes effect although it was refused replaces a value, which then looks lost. This file keeps the two apart.

// IsRefusedWrite reports whether the store has got a write, and the client has reported that it had no effect.
func IsRefusedWrite(op operation) bool {
	return !isRead(op) && op.Outcome == linearizability.Failed && !strings.HasPrefix(op.Error, linearizability.NothingSent)
}

// mayBeLogged reports whether a leader has refused the write, so that it may have appended it first.
func (t *trace) mayBeLogged(op operation) bool { return IsRefusedWrite(op) && t.calledLeader(op) }

// refusalExplains reports whether the wrong reply would be right if such a write had taken effect.
func (t *trace) refusalExplains(m miss) bool {
	held, shown := found(m.wrong)
	return slices.ContainsFunc(t.byKey[m.wrong.Key], func(op operation) bool {
		between := end(op) >= m.write.Call && op.Call <= m.wrong.Return
		return between && (!shown || left(op) == held) && t.mayBeLogged(op)
	})
}

// refusalOf returns the refused write of a violation in which a reply has its value.
func (t *trace) refusalOf(v Violation) (write operation, found bool) {
	if v.Pattern != linearizability.PhantomFailure || len(v.Operations) != 2 {
		return write, false
	}
	return t.byID[v.Operations[1]], true
}

// recognizeRefusal is like recognize for a refused write that took effect. No other refusal of the history can be trusted then.
func (s *separation) recognizeRefusal(open []Violation) bool {
	for _, v := range open {
		write, found := s.refusalOf(v)
		if !found || !IsRefusedWrite(write) {
			continue
		}

		s.name(v, RefusedWrite)
		s.doubt(IsRefusedWrite)
		return true
	}
	return false
}

func (s *separation) doubt(isDoubtful func(operation) bool) {
	for _, op := range s.Operations {
		if isDoubtful(op) {
			s.aside[op.ID] = true
		}
	}
}

func (c *incident) describeRefusal(write operation) {
	node := c.server(write)
	c.title = "A rejected write took effect"
	c.prove(write.Call, node, "%s receives %s", withRole(node, c.before(write)), request(write))
	c.prove(end(write), node, "the reply counts as a rejection, so the write must have no effect")
	c.proveOperation(c.byID[c.Violation.Operations[0]], ": wrong reply")
	c.quoteExchange("the rejection", write)
	c.quoteExchange("the wrong reply", c.byID[c.Violation.Operations[0]])
}
