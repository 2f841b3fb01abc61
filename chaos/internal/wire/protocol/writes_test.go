package protocol_test

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/protocol/transcript"
)

// storedBy feeds pieces as converse does, and returns the writes that they confirm.
func storedBy(pieces ...string) (c *protocol.Conn, stored []protocol.Write) {
	c = protocol.NewConn(transcript.IsID)
	for _, piece := range pieces {
		stored = append(stored, c.Feed(piece[0] == '>', []byte(piece[1:]), false).Stored...)
	}
	return c, stored
}

func TestAWriteCountsWhenItsServerHasDealtWithIt(t *testing.T) {
	const id = 123456701
	const post = ">POST /mail/123456701 HTTP/1.1\r\n\r\n"

	for _, c := range []struct {
		request, reply string
		want           []protocol.Write
	}{
		{">" + resp("RPOP", "jobs"), "<$9\r\n123456701\r\n", []protocol.Write{{Name: "RPOP jobs", ID: id}}},
		{">" + resp("LREM", "jobs", "0", "123456701"), "<:0\r\n", []protocol.Write{{Name: "LREM jobs", ID: id, InVain: true}}},
		{">" + resp("SADD", "done", "123456701"), "<-READONLY\r\n", nil},
		{">ship 123456701\n", "<\n", []protocol.Write{{Name: "ship ID", ID: id}}},
		{post, "<HTTP/1.1 204 No Content\r\n\r\n", []protocol.Write{{Name: "POST /mail/ID", ID: id}}},
		{post, "<HTTP/1.1 429 Too Many Requests\r\n\r\n", nil},
	} {
		for i, write := range c.want {
			c.want[i].Command = protocol.CommandOfName(write.Name)
		}
		if _, got := storedBy(c.request, c.reply); !slices.Equal(got, c.want) {
			t.Errorf("%q and %q store %+v", c.request, c.reply, got)
		}
		if open, _ := storedBy(c.request); len(open.InDoubt()) != 1 {
			t.Errorf("%q leaves %+v in doubt", c.request, open.InDoubt())
		}
	}
}

func TestTheWritesOfAMQPHaveTheIDOfTheirBody(t *testing.T) {
	var verbs []string
	c := protocol.NewConn(transcript.IsID)
	for _, piece := range recorded(t)["testdata/amqp-1.txt"] {
		for _, w := range c.Feed(piece.FromClient, piece.Data, false).Stored {
			if w.ID != 0 {
				verbs = append(verbs, strings.Fields(w.Name)[0])
			}
		}
	}

	for _, verb := range []string{"basic.publish", "basic.deliver", "basic.ack"} {
		if !slices.Contains(verbs, verb) {
			t.Errorf("%s is not among %q", verb, verbs)
		}
	}
}

// writesOf returns what a statement may store in PostgreSQL.
func writesOf(statement string) []protocol.Write {
	const login, ready = ">\x00\x00\x00\x10\x00\x03\x00\x00user\x00u\x00\x00", "<R\x00\x00\x00\x08\x00\x00\x00\x00Z\x00\x00\x00\x05I"

	c, _ := storedBy(login, ready, string(binary.BigEndian.AppendUint32([]byte(">Q"), uint32(len(statement)+5)))+statement+"\x00")
	return c.InDoubt()
}

func TestAFunctionOfTheUserMayWriteAndKeepsItsName(t *testing.T) {
	for statement, name := range map[string]string{
		"SELECT add_credit(7)": "SELECT", `SELECT * FROM shop."book"($1)`: "SELECT FROM book", "SELECT to_json(shop.book(7))": "SELECT",
		"SELECT 1": "", "SELECT pg_catalog.version(), now()": "", "SELECT lower(a) FROM t": "", "SELECT $1::numeric(9, 2)": "",
		"SELECT EXISTS (SELECT 1 FROM t WHERE (a IN (1)))": "", "SELECT CAST('a' AS VARCHAR(60))": "",
	} {
		if got := writesOf(statement); (len(got) > 0) != (name != "") || len(got) > 0 && got[0].Name != name {
			t.Errorf("%s writes %+v", statement, got)
		}
	}
}

func TestOnlyAnUpdateThatCountsAddsSomething(t *testing.T) {
	for assignments, adds := range map[string]bool{
		"balance = balance - 5": true, "balance = 5": false, "n = n + 1, state = 'paid'": false, "attempts = attempts + 1": false,
		`"n" = ("accounts"."n" + 1)`: true, `"n" = ("public"."accounts"."n" + $1), "updatedAt" = $2`: true,
		`n = COALESCE("accounts"."n", 0) + 1, updated_at = now()`: true, "a = a + 1, b = b - 1 RETURNING a, b": true,
		"n = COALESCE(n, 0 + 1)": false, "n = (m + 1)": false, "updated_at = now()": false, "n = GREATEST(n + 1, 5)": false,
	} {
		if got := writesOf("UPDATE accounts SET " + assignments + " WHERE id = 123456701"); len(got) != 1 || got[0].Adds != adds {
			t.Errorf("%s is %+v", assignments, got)
		}
	}
}

func TestTheIDsOfOneCommandAreMixed(t *testing.T) {
	pipeline := resp("SADD", "done", "123456701") + resp("SADD", "done", "123456702", "123456703")
	got := protocol.NewConn(transcript.IsID).Feed(true, []byte(pipeline), false).Mixed
	if !slices.Equal(got, []int64{123456702, 123456703}) {
		t.Errorf("the mixed ids are %v", got)
	}
}
