package protocol

import (
	"cmp"
	"slices"
)

// control is what a command does to a transaction.
type control int

const (
	noControl control = iota
	begin
	commit
	rollback
	setSavepoint
	rollbackToSavepoint
)

type transaction struct {
	number  uint64
	id      int64 // the latest
	changes int   // the writing calls, without those that turned out to change nothing

	serializable bool // known only for PostgreSQL
}

func (c *Conn) openTransaction() {
	if c.transaction == nil {
		c.transactions++
		c.transaction = &transaction{number: c.transactions}
	}
}

// enterTransaction follows a call when the client sends it. With a pipeline, the server is still at an earlier one.
func (c *Conn) enterTransaction(call *call) {
	if call.control == begin {
		c.openTransaction()
	}

	t := c.transaction
	if t == nil {
		call.durable = call.writes
		call.commits = true
		return
	}

	call.transaction = t
	t.id = cmp.Or(call.id, t.id)
	if call.writes {
		t.changes++
	}

	if call.control == commit {
		call.durable = t.changes > 0
		call.commits = true
	}
	if call.control == commit || call.control == rollback {
		c.transaction = nil
	}
}

// believeServer corrects the view of the client, since errors and some statements begin or end a transaction too.
func (c *Conn) believeServer(inTransaction bool) {
	switch {
	case len(c.pending) > 0:
	case inTransaction:
		c.openTransaction()
	default:
		c.transaction = nil
	}
}

// confirm follows a call when the server answers it.
func (c *Conn) confirm(call *call, o outcome, idInReply int64) {
	if t := call.transaction; t != nil {
		t.id = cmp.Or(idInReply, t.id)
		if call.writes && (o == empty || o == failed) {
			t.changes--
		}
	}

	call.id = cmp.Or(call.id, idInReply)
	c.piece.Stored = append(c.piece.Stored, c.ledger.apply(call, o)...)
}

// store is confirm for a protocol without transactions.
func (c *Conn) store(call *call, o outcome) {
	if call.writes && o != failed {
		c.piece.Stored = append(c.piece.Stored, call.write(o))
	}
}

func (call *call) write(o outcome) Write {
	inVain := o == empty && (call.polls || call.adds) // for other commands, an empty reply may be the usual one
	return Write{Name: call.name, Command: call.meaning(), ID: call.requestID(), Adds: call.adds && !inVain, InVain: inVain, Borrowed: call.id == 0}
}

// A ledger has the writes that the server has executed and not yet committed.
type ledger struct {
	writes     []Write
	savepoints []savepoint
	aborted    bool // a commit will store nothing
}

type savepoint struct {
	name   string
	writes int
}

func (l ledger) clone() ledger {
	return ledger{slices.Clone(l.writes), slices.Clone(l.savepoints), l.aborted}
}

// apply follows one call, and returns the writes that it commits.
func (l *ledger) apply(call *call, o outcome) (stored []Write) {
	switch {
	case o == failed:
	case call.control == rollback:
		*l = ledger{}
	case call.control == setSavepoint:
		l.savepoints = appendRecent(l.savepoints, savepoint{call.savepoint, len(l.writes)})
	case call.control == rollbackToSavepoint:
		l.rollBackTo(call.savepoint)
	case call.writes:
		l.add(call, o)
	}

	if !call.commits {
		return nil
	}

	if o != failed && !l.aborted {
		stored = l.writes
	}
	for i := range stored {
		stored[i].ID = cmp.Or(stored[i].ID, call.requestID())
	}
	*l = ledger{}
	return stored
}

func (l *ledger) add(call *call, o outcome) {
	if len(l.writes) < 4*entriesMax {
		l.writes = append(l.writes, call.write(o))
	}
}

// rollBackTo drops the writes since the latest savepoint of this name, or all of them if that is forgotten.
func (l *ledger) rollBackTo(name string) {
	last := len(l.savepoints) - 1
	for last >= 0 && l.savepoints[last].name != name {
		last--
	}

	kept := 0
	if last >= 0 {
		kept = l.savepoints[last].writes
	}
	*l = ledger{writes: l.writes[:kept], savepoints: l.savepoints[:last+1]}
}

// recentMax limits the lists that are searched from end to end.
const recentMax = 256

// appendRecent appends to a list that forgets its oldest entry when it is full.
func appendRecent[T any](list []T, entry T) []T {
	if len(list) >= recentMax {
		list = list[1:]
	}
	return append(list, entry)
}
