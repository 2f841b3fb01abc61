package protocol

import (
	"bytes"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"
)

// An error of PostgreSQL aborts the transaction, so the server itself must fail. It gets the request up to the refused statement, and then
// a name that does not exist. The client gets the server's answer with another error in it.

// postgresErrors has the texts of postgres.c, deadlock.c and predicate.c. Each statement can be cancelled (exec_simple_query). Only a
// serializable transaction can get 40001 at each write and at its commit (PreCommit_CheckForSerializationFailure).
var postgresErrors = map[string]string{
	"57014": "canceling statement due to user request",
	"40P01": "deadlock detected",
	"40001": "could not serialize access due to read/write dependencies among transactions",
}

// missingName explains the error in the log of the server.
const missingName = "refused_by_raftlab"

// refused returns the first statement of the request that is no BEGIN, and the number of those before it.
func (p *postgres) refused() (statement *call, begins int) {
	for _, call := range p.pending {
		switch {
		case call.kind != endsWithTag:
		case call.control == begin:
			begins++
		default:
			return call, begins
		}
	}
	return &call{}, begins
}

func (p *postgres) errorsFor(request []byte) string {
	firstSync := slices.IndexFunc(p.pending, func(c *call) bool { return c.kind == endsWithReady })
	if firstSync != len(p.pending)-1 || p.ledger.aborted || !postgresRequests.fills(request) {
		return ""
	}

	statement, _ := p.refused()
	changes := changingVerbs[statement.verb()]
	commits := statement.control == commit && statement.durable
	unlocks := bytes.Contains(request, []byte("advisory_unlock")) // it never waits, and a client cannot clean up without it
	switch {
	case (changes || commits) && p.isSerializable(statement):
		return "57014 40001"
	case changes:
		return "57014 40P01"
	case commits || statement.verb() == "CALL" || statement.verb() == "SELECT" && !unlocks:
		return "57014"
	}
	return ""
}

func (p *postgres) refuse(request []byte, code string) Refusal {
	statement, begins := p.refused()
	instead := failingAfter(request, begins)
	rollsBack := statement.control == commit // a COMMIT that fails still ends its transaction
	if rollsBack {
		instead = appendPostgres(instead, &pgproto3.Query{String: "ROLLBACK"})
	}

	failure := &pgproto3.ErrorResponse{Severity: "ERROR", SeverityUnlocalized: "ERROR", Code: code, Message: postgresErrors[code]}
	return Refusal{Instead: instead, Reply: func(answer []byte) []byte { return withError(answer, failure, rollsBack) }}
}

// failingAfter returns a request that fails after its first statements, which are BEGIN.
func failingAfter(request []byte, begins int) (failing []byte) {
	for _, message := range postgresRequests.split(request) {
		switch kind := message[0]; {
		case kind == 'Q' && begins > 0:
			return appendPostgres(failing, &pgproto3.Query{String: "BEGIN; SELECT " + missingName})
		case kind == 'Q':
			return appendPostgres(failing, &pgproto3.Query{String: "SELECT " + missingName})
		case kind == 'E' && begins == 0:
			return appendPostgres(failing, &pgproto3.Execute{Portal: missingName}, &pgproto3.Sync{})
		case kind == 'E':
			begins--
		}
		failing = append(failing, message...)
	}
	return failing
}

// withError replaces the error in an answer, and hides the lab's ROLLBACK. It returns nil before the last ReadyForQuery.
func withError(answer []byte, failure *pgproto3.ErrorResponse, rollsBack bool) (reply []byte) {
	var hasFailed, isReady bool
	for _, message := range postgresReplies.split(answer) {
		switch kind := message[0]; {
		case kind == 'E' && !hasFailed:
			hasFailed = true
			reply = appendPostgres(reply, failure)
		case kind == 'Z' && rollsBack:
			rollsBack = false
		case kind == 'C' && hasFailed:
		default:
			isReady = isReady || kind == 'Z'
			reply = append(reply, message...)
		}
	}

	if !hasFailed || !isReady {
		return nil
	}
	return reply
}

func appendPostgres(data []byte, messages ...pgproto3.Message) []byte {
	for _, message := range messages {
		data, _ = message.Encode(data) // it fails only at a gigabyte
	}
	return data
}

// split returns the frames of some data with their headers, or nil unless all are whole.
func (f framing) split(data []byte) (frames [][]byte) {
	if !f.fills(data) {
		return nil
	}

	for len(data) > 0 {
		size := f.headerSize + f.bodySize(data[:f.headerSize])
		frames = append(frames, data[:size])
		data = data[size:]
	}
	return frames
}
