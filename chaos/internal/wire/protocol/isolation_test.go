package protocol_test

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/protocol/transcript"
)

func TestOnlyAWriteOfASerializableTransactionGets40001(t *testing.T) {
	const session = "SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE"
	const idle, inTransaction = "I", "T"

	for _, c := range []struct {
		before, status string
		want           bool
	}{
		{"begin isolation level Serializable", inTransaction, true},
		{"BEGIN; SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", inTransaction, true},
		{"SET default_transaction_isolation TO 'serializable'", idle, true},
		{session + "; BEGIN READ WRITE", inTransaction, true},

		{"BEGIN ISOLATION LEVEL SERIALIZABLE; COMMIT", idle, false},
		{"BEGIN ISOLATION LEVEL SERIALIZABLE; COMMIT; BEGIN", inTransaction, false},
		{"INSERT INTO errors VALUES ('not JSON serializable')", idle, false},
		{session + "; BEGIN ISOLATION LEVEL READ COMMITTED", inTransaction, false},
		{session + "; SET default_transaction_isolation TO DEFAULT", idle, false},
		{session + "; RESET ALL", idle, false},
	} {
		conn := protocol.NewConn(transcript.IsID)
		conn.Feed(true, []byte(query(c.before)), true)
		conn.Feed(false, []byte(postgresFrame('Z', c.status)), false)

		got := conn.Feed(true, []byte(query("UPDATE a SET b = 1")), false).Errors
		if got == "" || strings.Contains(got, "40001") != c.want {
			t.Errorf("after %q, a write can get %q", c.before, got)
		}
	}
}
