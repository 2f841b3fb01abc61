package protocol_test

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/protocol/transcript"
)

// doc is a document of BSON: its keys and values in turn. It also serves as an array.
type doc []any

func int32Of(number int) string { return string(binary.LittleEndian.AppendUint32(nil, uint32(number))) }

func (d doc) encode() (text string) {
	for pair := range slices.Chunk(d, 2) {
		key := pair[0].(string) + "\x00"
		switch value := pair[1].(type) {
		case string:
			text += "\x02" + key + int32Of(len(value)+1) + value + "\x00"
		case doc:
			text += "\x03" + key + value.encode()
		case int:
			text += "\x10" + key + int32Of(value)
		}
	}
	return int32Of(len(text)+5) + text + "\x00"
}

func opMsg(number, answers, flags int, body doc) string {
	text := int32Of(number) + int32Of(answers) + int32Of(2013) + int32Of(flags) + "\x00" + body.encode()
	return int32Of(len(text)+4) + text
}

var (
	mongoInsert = doc{"insert", "orders", "documents", doc{"0", doc{"order", 123456701}}}
	mongoDone   = doc{"n", 1, "ok", 1}
)

func TestMongoDBCountsWhatTheServerExecutesOverAllConnections(t *testing.T) {
	numbered := func(d doc, session string, number int) doc {
		return slices.Concat(d, doc{"lsid", doc{"id", session}, "txnNumber", number})
	}
	update := func(change ...any) doc {
		return doc{"update", "orders", "updates", doc{"0", doc{"q", doc{"_id", 123456701}, "u", doc(change)}}}
	}
	first := numbered(mongoInsert, "a", 1)
	large := numbered(slices.Concat(mongoInsert, doc{"comment", strings.Repeat("x", 1<<20)}), "a", 1)
	begin := slices.Concat(first, doc{"startTransaction", 1, "autocommit", 0})
	commit := numbered(doc{"commitTransaction", 1, "autocommit", 0}, "a", 1)
	aborted := doc{"ok", 0, "errorLabels", doc{"0", "TransientTransactionError"}}
	unreplicated := doc{"n", 1, "writeConcernError", doc{"code", 64}, "ok", 1}

	for name, c := range map[string]struct {
		exchanges     []doc // requests and replies in turn; each pair has a connection of its own
		added, unsure int
	}{
		"the driver repeats a write":    {[]doc{first, mongoDone, first, mongoDone}, 1, 0},
		"the application repeats it":    {[]doc{first, mongoDone, numbered(mongoInsert, "a", 2), mongoDone}, 2, 0},
		"in another session":            {[]doc{first, mongoDone, numbered(mongoInsert, "b", 1), mongoDone}, 2, 0},
		"without a session":             {[]doc{mongoInsert, mongoDone, mongoInsert, mongoDone}, 2, 0},
		"the session is beyond the cut": {[]doc{large, mongoDone, large, mongoDone}, 0, 0},
		"the replicas lack it":          {[]doc{first, unreplicated}, 0, 1},

		"no commit":                   {[]doc{begin, mongoDone}, 0, 0},
		"the driver repeats a commit": {[]doc{begin, mongoDone, commit, mongoDone, commit, mongoDone}, 1, 0},
		"the first commit fails":      {[]doc{begin, mongoDone, commit, {"ok", 0}, commit, mongoDone}, 1, 1},
		"the server has aborted":      {[]doc{begin, mongoDone, commit, aborted}, 0, 0},

		"a sum":               {[]doc{update("$inc", doc{"paid", 1}), mongoDone}, 1, 0},
		"a push":              {[]doc{update("$push", doc{"items", 1}), mongoDone}, 1, 0},
		"a sum with its time": {[]doc{update("$inc", doc{"n", 1}, "$set", doc{"updatedAt", 1}), mongoDone}, 1, 0},
		"a count of tries":    {[]doc{update("$inc", doc{"attempts", 1}), mongoDone}, 0, 0},
		"a count of versions": {[]doc{update("$inc", doc{"n", 1}, "$set", doc{"paid", 1}), mongoDone}, 0, 0},
	} {
		var sessions protocol.Sessions
		var added, unsure int
		for pair := range slices.Chunk(c.exchanges, 2) {
			conn := sessions.NewConn(transcript.IsID)
			conn.Feed(true, []byte(opMsg(1, 0, 0, pair[0])), false)
			for _, write := range conn.Feed(false, []byte(opMsg(2, 1, 0, pair[1])), false).Stored {
				if write.Adds && write.ID == 123456701 {
					added++
				}
			}
			unsure += len(conn.InDoubt())
		}

		if added != c.added || unsure != c.unsure {
			t.Errorf("%s: %d writes have added something and %d are in doubt, want %d and %d", name, added, unsure, c.added, c.unsure)
		}
	}
}

func TestMongoDBReportsEachIDOfABatch(t *testing.T) {
	batch := doc{"insert", "orders", "documents", doc{"0", doc{"order", 123456701}, "1", doc{"order", 123456702}}}
	m := protocol.NewConn(transcript.IsID).Feed(true, []byte(opMsg(1, 0, 0, batch)), false)
	if !slices.Contains(m.Mixed, 123456701) || !slices.Contains(m.Mixed, 123456702) {
		t.Errorf("the mixed ids are %v", m.Mixed)
	}
}

func TestACursorThatStaysOpenWithoutAResultWaitsForWork(t *testing.T) {
	const moreToCome = 2
	getMore := doc{"getMore", 7, "collection", "jobs"}
	page := func(documents ...any) doc { return doc{"cursor", doc{"nextBatch", doc(documents), "id", 7}, "ok", 1} }
	converse(t,
		">"+opMsg(1, 0, 0, getMore), "getMore jobs",
		"<"+opMsg(2, 1, 0, page()), "empty reply to getMore jobs | reply empty",
		">"+opMsg(3, 0, 0, getMore), "tailing getMore jobs | durable waits(tailing getMore jobs)",
		"<"+opMsg(4, 3, moreToCome, page("0", doc{"order", 123456701})),
		"reply to tailing getMore jobs | reply durable id=1 waits(tailing getMore jobs)",
		"<"+opMsg(5, 4, 0, page()), "empty reply to tailing getMore jobs | reply empty",
	)
}

func TestMongoDBDoesNotTakeTheReplyToARequestInAGapForAnother(t *testing.T) {
	converse(t,
		">"+opMsg(1, 0, 0, doc{"find", "events_2026_10"}), "find events_*",
		"!>end of a request", "about 32 bytes | opaque",
		">"+opMsg(3, 0, 0, mongoInsert), "insert orders | durable id=1 doubt(insert orders 1)",
		"<"+opMsg(8, 2, 0, mongoDone), "- | reply id=1 doubt(insert orders 1)",
		"<"+opMsg(9, 3, 0, mongoDone), "reply to insert orders | reply durable id=1 stored(insert orders 1)",
	)
}

func TestAFindAndModifyThatRemovesHasItsOwnName(t *testing.T) {
	converse(t,
		">"+opMsg(1, 0, 0, doc{"findAndModify", "jobs", "remove", 1}), "findOneAndDelete jobs | durable",
		">"+opMsg(2, 0, 0, doc{"findAndModify", "jobs", "remove", 0}), "findAndModify jobs | durable",
	)
}
