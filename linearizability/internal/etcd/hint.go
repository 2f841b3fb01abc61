package etcd

import (
	"fmt"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability/internal/search"
)

// write is a value of a key.
type write struct {
	key   string
	value value
}

// evidence is what the responses say about the revisions.
type evidence struct {
	highest int64
	keysAt  map[int64]map[string]bool // the keys that were read with each ModRevision
	readAt  map[write]int64           // the ModRevision with which a value was read
	writers map[write]int             // the number of puts of each value
}

// Hint leaves the search only the requests without a response. The others have their revisions, so the model accepts them in one order.
//
// A write without a response can only fill a gap between these revisions, and reads often show which one. If no read shows its values, any
// other such write of the same keys can replace it.
func (r Report) Hint(p *search.Problem, history []porcupine.Operation) {
	e := evidence{keysAt: map[int64]map[string]bool{}, readAt: map[write]int64{}, writers: map[write]int{}}
	ops := make([]*Operation, len(history))
	var answered, unanswered []*Operation
	for i := range history {
		ops[i] = r.at(history[i].Input)
		e.note(ops[i], !p.Operations[i].Optional)
		if p.Operations[i].Optional {
			unanswered = append(unanswered, ops[i])
		} else {
			answered = append(answered, ops[i])
		}
	}
	later := newOutlook(answered, unanswered)

	p.Identical = nil // the model's Equal holds for any two states
	p.FillsGaps = true

	classes := map[string]int32{}
	for i, op := range ops {
		described := &p.Operations[i]
		switch {
		case op.Input.Type == rangeType:
			described.Kind = search.Read
		case op.Input.Type != txnType:
		case !described.Optional && !op.HasWritten():
			described.Kind = search.Read
		case described.Optional:
			form := e.withoutUnreadValues(op.Input.Txn)
			if classes[form] == 0 {
				classes[form] = int32(len(classes) + 1)
			}
			described.Class = classes[form]
		}
	}

	step := p.Step
	p.Step = func(state any, i int) (bool, any) {
		isUnanswered := p.Operations[i].Optional && (ops[i].Input.Type == txnType || ops[i].Input.Type == revokeType)
		if !isUnanswered {
			return step(state, i)
		}

		revision := state.(store).revision + 1
		if revision > e.highest || later.gaps(revision-1, revision) == 0 {
			return false, state
		}
		ok, next := step(state, i)
		made := next.(store).snapshot
		return ok && made.revision == revision && e.allows(made) && later.allows(made), next
	}
}

func (e *evidence) note(op *Operation, isAnswered bool) {
	for _, s := range op.Input.Txn.steps() {
		if s.Type == putStep {
			e.writers[write{s.Put.Key, s.Put.Value}]++
		}
	}
	if !isAnswered {
		return
	}

	e.highest = max(e.highest, op.Output.Revision, op.Input.Compact.Revision)
	if op.Input.Type == rangeType {
		e.noteRead(op.Input.Range, op.Output.Range)
	}
	for i, s := range op.Input.Txn.branch(op.Output.Txn.Failure) {
		if s.Type == rangeStep {
			e.noteRead(s.Range, op.Output.result(i))
		}
	}
}

func (e *evidence) noteRead(keys keyRange, r result) {
	for _, kv := range r.KVs {
		if e.keysAt[kv.ModRevision] == nil {
			e.keysAt[kv.ModRevision] = map[string]bool{}
		}
		e.keysAt[kv.ModRevision][kv.Key] = true
		if !keys.KeysOnly {
			e.readAt[write{kv.Key, kv.Value}] = kv.ModRevision
		}
	}
}

// allows reports whether the reads fit the keys that the last revision has written.
func (e *evidence) allows(s *snapshot) bool {
	readKeys := 0
	for _, entry := range s.entries {
		if entry.ModRevision != s.revision {
			continue
		}
		written := write{entry.Key, entry.Value}
		at, isRead := e.readAt[written]
		if isRead && at != s.revision && e.writers[written] == 1 {
			return false
		}
		if e.keysAt[s.revision][entry.Key] {
			readKeys++
		}
	}
	return readKeys == len(e.keysAt[s.revision])
}

// withoutUnreadValues returns a text that is the same for transactions which differ only in values that no read has returned.
func (e *evidence) withoutUnreadValues(t transaction) string {
	form := fmt.Sprintf("%#v %d", t.Conditions, len(t.OperationsOnSuccess))
	for _, s := range t.steps() {
		_, isRead := e.readAt[write{s.Put.Key, s.Put.Value}]
		if !isRead {
			s.Put.Value = unread
		}
		form += fmt.Sprintf(" %#v", s)
	}
	return form
}
