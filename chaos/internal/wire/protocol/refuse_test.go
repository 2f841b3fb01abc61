package protocol_test

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/protocol/transcript"
)

func TestARequestGetsOnlyErrorsThatItsServerCouldSend(t *testing.T) {
	done := func(tag string) string { return "<" + postgresFrame('C', tag+"\x00") + postgresFrame('Z', "T") }
	const update = "UPDATE a SET b = 1"

	for _, c := range []struct {
		want   string
		pieces []string // those of the server begin with <
	}{
		{"500 503 429", []string{"GET / HTTP/1.1\r\n\r\n"}},
		{"", []string{"GET / HTTP/1.1\r\n\r\n", "GET / HTTP/1.1\r\n\r\n"}},

		{"MISCONF READONLY", []string{resp("BRPOP", "a", "0")}},
		{"BUSY", []string{resp("PUBLISH", "a", "b")}},
		{"BUSY", []string{resp("GET", "a") + resp("INCR", "a")}},
		{"", []string{resp("AUTH", "a") + resp("INCR", "a")}},
		{"", []string{resp("MULTI") + resp("INCR", "a")}},
		{"", []string{resp("GET", "a"), resp("INCR", "a")}},
		{"", []string{"*2\r\n$4\r\nINCR\r\n", "$1\r\na\r\n"}},

		{"57014", []string{query("SELECT b FROM a")}},
		{"57014 40P01", []string{query(update)}},
		{"57014", []string{query("BEGIN"), done("BEGIN"), query(update), done("UPDATE 1"), query("COMMIT")}},
		{"57014 40001", []string{query("BEGIN ISOLATION LEVEL SERIALIZABLE"), done("BEGIN"), query(update), done("UPDATE 1"), query("COMMIT")}},
		{"", []string{query("BEGIN"), done("BEGIN"), query(update), "<" + postgresFrame('E', "") + postgresFrame('Z', "E"), query(update)}},
		{"", []string{query("ROLLBACK")}},

		{"1205", []string{mysqlQuery("SELECT b FROM a")}},
		{"1205 1213", []string{mysqlQuery(update)}},
		{"", []string{mysqlQuery("SELECT 1")}},
	} {
		conn := protocol.NewConn(transcript.IsID)
		var got string
		for i, piece := range c.pieces {
			data, fromServer := strings.CutPrefix(piece, "<")
			got = conn.Feed(!fromServer, []byte(data), i == 0).Errors
		}
		if got != c.want {
			t.Errorf("the last of %q can get %q, want %q", c.pieces, got, c.want)
		}
	}
}
