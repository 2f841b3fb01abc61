package protocol

import (
	"cmp"
	"crypto/sha256"
	"slices"
)

// This file follows what the commands of MongoDB store, by "Transactions" and "Retryable Writes" in the specifications for drivers.
//
// A transaction belongs to a session, and each of its commands may take another connection of the pool. After a lost reply, a driver sends
// a write or a commit again with the same txnNumber. The server then confirms it again, but does not execute it again.

// Sessions is what the connections of one project have in common. The zero value is ready. Feed only one of them at a time.
type Sessions struct {
	attempts     recent[mongoAttemptKey, *mongoAttempt]
	tailing      recent[int64, bool] // by cursor
	transactions uint64
}

// NewConn is like the function, for a connection that may continue the work of the others.
func (s *Sessions) NewConn(isID func(number int64) bool) *Conn {
	c := NewConn(isID)
	c.sessions = s
	return c
}

type mongoAttemptKey struct {
	session [sha256.Size]byte
	number  int64
}

// A mongoAttempt takes effect at most once: a transaction, or one command with its repetitions.
type mongoAttempt struct {
	transaction *transaction // nil for one command
	ledger      ledger
	stored      bool
}

func (s *Sessions) attemptOf(body bson) *mongoAttempt {
	number := body.field("txnNumber")
	if !number.exists() {
		return &mongoAttempt{}
	}

	key := mongoAttemptKey{sha256.Sum256(body.field("lsid").data), number.integer()}
	attempt := cmp.Or(s.attempts.get(key), &mongoAttempt{})
	s.attempts.put(key, attempt)

	if body.field("autocommit").exists() && attempt.transaction == nil {
		s.transactions++
		attempt.transaction = &transaction{number: s.transactions}
		if !body.field("startTransaction").exists() { // the part that the lab has missed may have written
			attempt.transaction.changes++
		}
	}
	return attempt
}

// enterSession follows a request when the client sends it.
func (m *mongo) enterSession(request *mongoRequest, message *mongoMessage) {
	request.attempt = m.sessions.attemptOf(message.body)
	m.transaction = request.attempt.transaction
	m.enterTransaction(request.call)
	m.transaction = nil
}

// settle follows a request when the server answers it.
func (m *mongo) settle(request *mongoRequest, reply *mongoMessage, o outcome, idInReply int64) {
	attempt := request.attempt
	if attempt.stored {
		return
	}

	if o == failed && request.commits {
		if !reply.isOnlyDuplicate() {
			m.doubt(request, reply)
			return
		}
		o = empty
	}

	call := *request.call // each reply of an exhaust cursor has its own id
	m.ledger = attempt.ledger
	m.confirm(&call, o, idInReply)
	attempt.ledger = m.ledger
	attempt.stored = request.commits && !reply.moreToCome
	m.ledger = ledger{}
}

// isOnlyDuplicate reports whether the server has stored nothing because it has the document already.
func (m *mongoMessage) isOnlyDuplicate() bool {
	const duplicateKey = 11000
	_, first := m.body.field("writeErrors").first()
	code := cmp.Or(m.body.field("code").integer(), first.field("code").integer())
	return code == duplicateKey && m.count() == 0
}

// doubt remembers the writes of a request that has failed. An error may come after a part of them, or after all while the server waits
// for its replicas. Only one label promises that a commit has stored nothing.
func (m *mongo) doubt(request *mongoRequest, reply *mongoMessage) {
	isAborted := func(label bson) bool { return label.text() == "TransientTransactionError" }
	if slices.ContainsFunc(reply.list("errorLabels"), isAborted) {
		return
	}

	for _, write := range request.unconfirmed() {
		if write.ID != 0 {
			m.unsure = appendRecent(m.unsure, write)
		}
	}
}

// unconfirmed returns what a request stores if it succeeds.
func (request *mongoRequest) unconfirmed() []Write {
	if request.attempt.stored {
		return nil
	}
	ledger := request.attempt.ledger.clone()
	return ledger.apply(request.call, full)
}

func (m *mongo) inDoubt() []Write {
	writes := slices.Clone(m.unsure)
	for _, request := range m.requests {
		writes = append(writes, request.unconfirmed()...)
	}
	return writes
}

// mongoAdds reports whether a command adds something each time: see Write.
func mongoAdds(verb string, message *mongoMessage) bool {
	if message.bodyCut { // the txnNumber that shows a repetition may be missing
		return false
	}

	switch verb {
	case "insert":
		return true
	case "findandmodify":
		return onlyIncrements(message.body.field("update"))
	case "update": // the reply does not tell which of several has matched
		updates := message.list("updates")
		return len(updates) == 1 && onlyIncrements(updates[0].field("u"))
	}
	return false
}

// onlyIncrements is onlyCounts for MongoDB. Mongoose counts the versions of a document in __v.
func onlyIncrements(update bson) (adds bool) {
	for operator, operands := range update.members() {
		for field, value := range operands.members() {
			grows := operator == "$inc" || operator == "$push" && !value.field("$slice").exists()
			switch {
			case field == "__v" || operator == "$setOnInsert" || stampsChange.MatchString(field):
			case grows && !countsTries.MatchString(field):
				adds = true
			default:
				return false
			}
		}
	}
	return adds
}

// recent is a map that keeps at least its latest recentKeysMin keys, and at most twice as many.
type recent[K comparable, V any] struct{ young, old map[K]V }

const recentKeysMin = 4 * entriesMax

func (r *recent[K, V]) get(key K) V {
	if value, isYoung := r.young[key]; isYoung {
		return value
	}
	return r.old[key]
}

func (r *recent[K, V]) put(key K, value V) {
	if r.young == nil || len(r.young) >= recentKeysMin {
		r.old = r.young
		r.young = map[K]V{}
	}
	r.young[key] = value
}
