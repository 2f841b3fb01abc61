package protocol_test

import (
	"reflect"
	"testing"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/protocol/transcript"
)

func TestADecoderPassesOnVerbSubjectAndOutcome(t *testing.T) {
	for _, c := range []struct {
		request, reply string
		command        protocol.Command
		answer         protocol.Answer
	}{
		{
			resp("BRPOP", "jobs", "5"), "*-1\r\n",
			protocol.Command{Verb: "BRPOP", Subject: "jobs", Action: protocol.Takes},
			protocol.Answer{To: "BRPOP jobs", Outcome: protocol.Nothing},
		},
		{
			resp("SET", "back to school; sale", "1"), "-ERR no\r\n", // a name with these words cannot be taken apart
			protocol.Command{Verb: "SET", Subject: "back to school; sale", Action: protocol.Sets},
			protocol.Answer{To: "SET back to school; sale", Outcome: protocol.Failed},
		},
		{
			"DELETE /orders/123456789 HTTP/1.1\r\n\r\n", "HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n",
			protocol.Command{Verb: "DELETE", Subject: "/orders/ID", Action: protocol.Deletes},
			protocol.Answer{To: "DELETE /orders/ID", Status: 503},
		},
		{
			query("INSERT INTO shop.orders VALUES (1)"), "C\x00\x00\x00\x0fINSERT 0 1\x00Z\x00\x00\x00\x05I",
			protocol.Command{Verb: "INSERT", Subject: "orders", Action: protocol.Inserts, OnTable: true},
			protocol.Answer{To: "INSERT INTO orders", Outcome: protocol.Done},
		},
	} {
		conn := protocol.NewConn(transcript.IsID)
		want := protocol.Meaning{Commands: []protocol.Command{c.command}}
		if got := conn.Feed(true, []byte(c.request), true).Meaning; !reflect.DeepEqual(got, want) {
			t.Errorf("%q means %+v, want %+v", c.request, got, want)
		}

		want.Answer = c.answer
		if got := conn.Feed(false, []byte(c.reply), false).Meaning; !reflect.DeepEqual(got, want) {
			t.Errorf("%q means %+v, want %+v", c.reply, got, want)
		}
	}
}
