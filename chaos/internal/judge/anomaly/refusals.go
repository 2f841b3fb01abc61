package anomaly

import (
	"raftlab/linearizability"
	"raftlab/linearizability/loss"
)

// A write that takes effect although it was refused replaces a value, which then looks lost. This file keeps the two apart.

// MayBeLogged reports whether a leader has refused the write, so that it may have appended it first.
func (t *Trace) MayBeLogged(op operation) bool { return loss.IsRefusedWrite(op) && t.CalledLeader(op) }

// RefusalExplains reports whether the wrong reply would be right if such a write had taken effect.
func (t *Trace) RefusalExplains(m loss.Miss) bool {
	return m.FitsRefusal(t.ByKey[m.Wrong.Key], t.MayBeLogged)
}

// RefusalOf returns the refused write of a violation in which a reply has its value.
func (t *Trace) RefusalOf(v Violation) (write operation, found bool) {
	if v.Pattern != linearizability.PhantomFailure || len(v.Operations) != 2 {
		return write, false
	}
	return t.ByID[v.Operations[1]], true
}

// recognizeRefusal is like recognize for a refused write that took effect. No other refusal of the history can be trusted then.
func (s *separation) recognizeRefusal(open []Violation) bool {
	for _, v := range open {
		write, found := s.RefusalOf(v)
		if !found || !loss.IsRefusedWrite(write) {
			continue
		}

		s.name(v, RefusedWrite)
		s.ignoreOutcomes(loss.IsRefusedWrite)
		return true
	}
	return false
}

// ignoreOutcomes sets aside the outcomes of some operations.
func (s *separation) ignoreOutcomes(isUntrusted func(operation) bool) {
	for _, op := range s.Operations {
		if isUntrusted(op) {
			s.aside[op.ID] = true
		}
	}
}
