package protocol_test

import (
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/protocol/transcript"
	"raftlab/internal/testenv"
	"raftlab/internal/text/mask"
)

// recorded returns the transcripts of real clients and servers, by their files. The tests in the folder live write them.
func recorded(t testing.TB) map[string][]transcript.Piece {
	files, _ := filepath.Glob("testdata/*.txt")
	if len(files) == 0 {
		t.Fatal("testdata has no transcripts")
	}

	all := map[string][]transcript.Piece{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all[file], err = transcript.Parse(string(text))
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
	}
	return all
}

func TestRecordedConnectionsKeepTheirMeaning(t *testing.T) {
	for file, pieces := range recorded(t) {
		if err := transcript.Replay(pieces); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}

func TestRecordedConnectionsMeanTheSameHoweverTheyAreSplit(t *testing.T) {
	for file, pieces := range recorded(t) {
		for seed := range uint64(5) {
			if err := transcript.ReplaySplit(pieces, seed); err != nil {
				t.Errorf("%s: %v", file, err)
				break
			}
		}
	}
}

// converse feeds pairs of a piece and its meaning. A piece begins with > for the client or < for the server, after ! for a gap.
func converse(t *testing.T, pairs ...string) {
	t.Helper()
	c := protocol.NewConn(transcript.IsID)
	for i := 0; i < len(pairs); i += 2 {
		piece, gap := strings.CutPrefix(pairs[i], "!")
		got := transcript.Describe(c.Feed(piece[0] == '>', []byte(piece[1:]), gap), c)
		if got != pairs[i+1] {
			t.Errorf("%.80q means %q, and not %q", pairs[i], got, pairs[i+1])
		}
	}
}

func TestAnEmptyLineIsDurableUnlessItAnswersAPoll(t *testing.T) {
	converse(t,
		">next\n", "next | durable",
		"<\n", "empty reply to next | reply empty",
		">next\n", "next | durable",
		"<123456789\n", "reply to next | reply durable id=89",
		">ship-once 1234", "-",
		">56789\n", "ship-once ID | durable id=89",
		"<\n", "empty reply to ship-once ID | reply empty durable id=89",
		">ping\n", "ping",
		"<ERR busy\n", "error reply to ping | reply",
	)
}

func TestALineShowsOnlyItsVerb(t *testing.T) {
	converse(t,
		">AUTH app swordfish\r\n", "login | setup",
		"<334 UGFzc3dvcmQ6\r\n", "reply to login | reply setup",
		">swordfish\r\n", "login | setup",
		"<235 ok\r\n", "reply to login | reply setup",
		">greet alice smith\n", "greet * | durable",
		">k3y-4711 a\n", "* | durable",
		">DATA\r\n", "DATA | durable",
		"<354 go on\r\n", "reply to DATA | reply durable",
		">Dear Alice,\r\norder 123456701\r\n.\r\n", "end of mail | durable id=1",
	)
}

func TestALineWithoutAReplyDoesNotShiftLaterReplies(t *testing.T) {
	converse(t, ">log a\n", "log * | durable", ">ping\n", "ping", "<pong\n", "reply to ping | reply")
}

func resp(words ...string) string {
	text := fmt.Sprintf("*%d\r\n", len(words))
	for _, word := range words {
		text += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
	}
	return text
}

func postgresFrame(kind byte, body string) string {
	return string(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(body)+4))) + body
}

func query(sql string) string { return postgresFrame('Q', sql+"\x00") }

func mysqlQuery(sql string) string { return string([]byte{byte(len(sql) + 1), 0, 0, 0, 3}) + sql }

// nameAfterGap returns the name of a request on a connection whose start is missing.
func nameAfterGap(request string) string {
	return protocol.NewConn(transcript.IsID).Feed(true, []byte(request), true).Name
}

func TestAStatementIsNamedByItsVerbAndMainTable(t *testing.T) {
	for request, want := range map[string]string{
		query(`-- name: Pay` + "\n" + `insert /* a /* b */ */ into Shop.Charges(id) values (1)`): "INSERT INTO charges",
		query(`UPDATE ONLY "Orders" SET note = 'a; DROP b'`):                                     "UPDATE Orders",
		query(`SELECT extract(year FROM day), a IS DISTINCT FROM b FROM orders`):                 "SELECT FROM orders",
		query(`SELECT count(*) FROM (SELECT 1 FROM orders) o`):                                   "SELECT FROM orders",
		query(`SELECT $a$ FROM secret; $a$, E'\' FROM secret'`):                                  "SELECT",
		query(`WITH j AS (SELECT id FROM jobs FOR UPDATE) DELETE FROM outbox USING j`):           "DELETE FROM outbox",
		query(`WITH j(id) AS (UPDATE jobs SET a = 1 RETURNING id) SELECT * FROM j`):              "UPDATE jobs",
		query(`INSERT INTO events_2026_10 VALUES (1)`):                                           "INSERT INTO events_*",
		query(`start transaction; set a = 1; select 1; update a set b = 1; end`):                 "BEGIN; …; UPDATE a; COMMIT",
		query(`ALTER USER app PASSWORD 'swordfish'`):                                             "ALTER",
		query(`swordfish`): "query",
		query(`-- ping`):   "empty query",
		mysqlQuery("# a\nINSERT IGNORE `shop`.`charges` SET a = 'x\\'; DROP b'"): "INSERT INTO charges",
		mysqlQuery(`SELECT "FROM secret" FROM orders`):                           "SELECT FROM orders",
	} {
		if got := nameAfterGap(request); got != want {
			t.Errorf("%q is named %q, and not %q", request, got, want)
		}
	}
}

func TestAKeyLosesItsVariableParts(t *testing.T) {
	mask.Add("correct-horse-7")
	for key, want := range map[string]string{
		"order:123456789":    "order:ID",
		"order:987654321":    "order:*",
		"order:1234567890":   "order:*",
		"u123456789@x":       "uID@x",
		"mail:alice@shop.eu": "mail:*",
		"celery-task-meta-abcdefab-abcd-4bcd-abcd-9f86d081884c": "celery-task-meta-*",
		"session:V1StGXR8_Z5jdHi-myT":                           "session:*",
		"lock:xKpQzRtw":                                         "lock:*",
		"rq:worker:web-1.eu":                                    "rq:worker:web-*.eu",
		"amq.gen-JzTY20BRgKO-HjmUJj0wLg":                        "*",
		"/api/v2/getUserById;jsessionid=abc/10.0.0.1":           "/api/v2/getUserById;jsessionid=*/*",
		"token:correct-horse-7":                                 "token:*",
		"a#b\x00\xff":                                           "a*b**",
		strings.Repeat("long:", 30) + "end":                     "long:long:long:long:long…ong:long:long:long:long:end",
	} {
		if got := strings.TrimPrefix(nameAfterGap(resp("get", key)), "GET "); got != want {
			t.Errorf("%q becomes %q, and not %q", key, got, want)
		}
	}
}

func TestARedisCommandShowsAKeyAndNothingElse(t *testing.T) {
	for request, want := range map[string]string{
		resp("EVALSHA", "f00d", "0", "swordfish"):                       "EVALSHA",
		resp("BLMPOP", "0", "2", "b", "a", "LEFT"):                      "BLMPOP a",
		resp("MSET", "b", "a", "c", "a"):                                "MSET b",
		resp("XREAD", "BLOCK", "0", "STREAMS", "c", "b", "$", "$"):      "XREAD b",
		resp("CONFIG", "SET", "requirepass", "swordfish"):               "CONFIG",
		resp("ECHO", "swordfish"):                                       "ECHO",
		resp("AUTH", "swordfish") + resp("GET", "a") + resp("GET", "a"): "GET a",
	} {
		if got := nameAfterGap(request); got != want {
			t.Errorf("%q is named %q, and not %q", request, got, want)
		}
	}
}

func TestAPipelineKeepsItsNameWhenItIsCutInsideACommand(t *testing.T) {
	second := resp("LPUSH", "jobs", "123456701")
	converse(t,
		">"+resp("INCR", "a")+second[:10], "- | durable doubt(INCR a 0)",
		">"+second[10:], "INCR a; LPUSH jobs | durable id=1 doubt(INCR a 1)",
		"<:1\r\n", "- | reply durable id=1 stored(INCR a 1)",
		"<:1\r\n", "reply to INCR a; LPUSH jobs | reply durable id=1",
	)
}

func TestPostgreSQLGoesOnInPlainTextWhenTheServerRefusesTLS(t *testing.T) {
	converse(t,
		">\x00\x00\x00\x08\x04\xd2\x16\x2f", "handshake | setup",
		"<N", "reply to handshake | reply setup",
		">\x00\x00\x00\x12\x00\x03\x00\x00user\x00app\x00\x00", "login | setup",
		"<"+postgresFrame('R', "\x00\x00\x00\x00")+postgresFrame('Z', "I"), "reply to login | reply setup",
		">"+query("begin"), "BEGIN | tx=1",
	)
}

func TestAfterAGapTheDecoderWaitsForTheStartOfARequest(t *testing.T) {
	converse(t,
		">"+resp("INCR", "a"), "INCR a | durable doubt(INCR a 0)",
		"!<st of a reply\r\n", "about 32 bytes | opaque",
		">ping\r\n", "about 32 bytes | opaque",
		">"+resp("GET", "b"), "GET b",
		"<$-1\r\n", "empty reply to GET b | reply empty",
	)
}

func TestUnknownBytesAreNamedByTheirSize(t *testing.T) {
	bytesOf := func(size int) string { return strings.Repeat("\x01", size) }
	converse(t,
		">"+bytesOf(50), "about 64 bytes | opaque",
		"<"+bytesOf(70), "reply of about 96 bytes to about 64 bytes | reply opaque",
		"<"+bytesOf(5)+"123456701", "about 32 bytes | opaque id=1",
		">"+bytesOf(1448), "over 1024 bytes | opaque",
		">"+bytesOf(300), "- | opaque",
		"<"+bytesOf(2), "reply of about 32 bytes to over 1024 bytes | reply opaque",
	)
}

func TestNonsenseMakesAConnectionOpaque(t *testing.T) {
	converse(t, ">GET / HTTP/1.1\r\n\r\n", "GET /", "<swordfish\r\n\r\n", "about 32 bytes | opaque")
	converse(t, ">"+resp("PING"), "PING", "<swordfish\r\n", "about 32 bytes | opaque")
	converse(t, "<SSH-2.0-OpenSSH\r\n", "greeting | setup", ">\x00\x00\x04\x14swordfish\n", "about 32 bytes | opaque")
}

func TestEndlessInputTakesBoundedMemory(t *testing.T) {
	testenv.Long(t)
	for name, input := range map[string]struct {
		start string
		next  func(i int) string
	}{
		"body":     {"POST / HTTP/1.1\r\nContent-Length: 999999999\r\n\r\n", func(int) string { return strings.Repeat("x", 500) }},
		"head":     {"GET / HTTP/1.1\r\n", func(int) string { return "A: " + strings.Repeat("x", 500) + "\r\n" }},
		"line":     {"ping\n", func(int) string { return strings.Repeat("x", 500) }},
		"array":    {"*999999\r\n$1\r\na\r\n", func(int) string { return "$500\r\n" + strings.Repeat("x", 500) + "\r\n" }},
		"pipeline": {resp("PING"), func(int) string { return strings.Repeat(resp("PING"), 3) }},
		"params":   {fastcgiPost(1, "/")[:16], func(int) string { return fastcgiRecord(4, 1, strings.Repeat("x", 500)) }},
		"session":  {opMsg(1, 0, 0, mongoInsert), func(i int) string { return opMsg(i, 0, 0, doc{"ping", 1, "txnNumber", i}) }},
		"prepared": {query("BEGIN"), func(i int) string { return postgresFrame('P', fmt.Sprint(i, "\x00COMMIT\x00\x00\x00")) }},
	} {
		before := heapSize()
		c := protocol.NewConn(transcript.IsID)
		c.Feed(true, []byte(input.start), true)
		for i := range 30_000 {
			c.Feed(true, []byte(input.next(i)), false)
		}

		if grown := heapSize() - before; grown > 8<<20 {
			t.Errorf("an endless %s has taken %d bytes", name, grown)
		}
		runtime.KeepAlive(c)
	}
}

func heapSize() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// FuzzFeed plays the start of a recorded connection, so that the decoder is in a deep state, and then three pieces of its own. Two bits of
// `sides` belong to each of these: its side, and a gap.
func FuzzFeed(f *testing.F) {
	all := recorded(f)
	files := slices.Sorted(maps.Keys(all))
	for i, file := range files {
		pieces := all[file]
		for at := 0; at+2 < len(pieces); at += 2 {
			sides := 0
			for j, p := range pieces[at : at+3] {
				if p.FromClient {
					sides |= 1 << (2 * j)
				}
			}
			f.Add(uint8(i), uint8(at), uint8(sides), pieces[at].Data, pieces[at+1].Data, pieces[at+2].Data)
		}
	}

	f.Fuzz(func(t *testing.T, file, played, sides uint8, first, second, third []byte) {
		c := protocol.NewConn(transcript.IsID)
		pieces := all[files[int(file)%len(files)]]
		for _, p := range pieces[:min(int(played), len(pieces))] {
			c.Feed(p.FromClient, p.Data, false)
		}

		for i, data := range [][]byte{first, second, third} {
			m := protocol.FeedWithoutRecovery(c, sides>>(2*i)&1 != 0, data, sides>>(2*i)&2 != 0)
			for _, ask := range append(c.Waiting(), protocol.Ask{Name: m.Name}) {
				name := ask.Name
				if err := transcript.CheckName(name); err != nil {
					t.Fatal(err)
				}
			}
			for code := range strings.FieldsSeq(m.Errors) {
				c.Refuse(data, code).Reply(third)
			}
			c.InDoubt()
		}
	})
}

func TestAMessageThatIsNamedAtItsStartSaysWhetherItsRestFollows(t *testing.T) {
	amqp := func(kind byte, body string) string {
		return string([]byte{kind, 0, 1, 0, 0, 0, byte(len(body))}) + body + "\xce"
	}
	h2 := func(kind, flags byte, body string) string {
		return string([]byte{0, 0, byte(len(body)), kind, flags, 0, 0, 0, 1}) + body
	}
	const preface = ">PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
	const grpcHeaders = "\x83\x04\x06/a/Pay\x0f\x10\x10application/grpc"
	amqpHeader := amqp(2, "\x00\x3c\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00")

	// The first piece opens the connection, and the others are one message.
	for name, pieces := range map[string][]string{
		"HTTP request":   {">GET / HTTP/1.1\r\n\r\n", ">POST / HTTP/1.1\r\nContent-Length: 2\r\n\r\n", ">a", ">b"},
		"HTTP reply":     {">GET / HTTP/1.1\r\n\r\n", "<HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", "<1\r\na\r\n", "<0\r\n\r\n"},
		"HTTP/2 request": {preface, ">" + h2(1, 4, "\x83\x84"), ">" + h2(0, 0, "a"), ">" + h2(0, 1, "b")},
		"HTTP/2 reply":   {preface + h2(1, 5, "\x82\x84"), "<" + h2(1, 4, "\x88"), "<" + h2(0, 1, "a")},
		"gRPC":           {preface, ">" + h2(1, 4, grpcHeaders), ">" + h2(0, 0, "\x00\x00\x00\x00\x01a"), ">" + h2(0, 1, "")},
		"AMQP":           {">AMQP\x00\x00\x09\x01", ">" + amqp(1, "\x00\x3c\x00\x28"), ">" + amqpHeader, ">" + amqp(3, "a"), ">" + amqp(3, "b")},
		"FastCGI":        {">" + fastcgiRecord(9, 0, ""), ">" + fastcgiPost(1, "/"), ">" + fastcgiRecord(5, 1, "a"), ">" + fastcgiRecord(5, 1, "")},
		"FastCGI reply":  {">" + fastcgiPost(1, "/") + fastcgiRecord(5, 1, ""), "<" + fastcgiRecord(6, 1, "\n"), "<" + fastcgiRecord(3, 1, "")},
		"NATS":           {">CONNECT {}\r\n", ">PUB jobs 2\r\n", ">ab", ">\r\n"},
		"opaque":         {">\x01\x01\x01", ">" + strings.Repeat("\x01", 1448), ">\x01"},
	} {
		c := protocol.NewConn(transcript.IsID)
		for i, piece := range pieces {
			m := c.Feed(piece[0] == '>', []byte(piece[1:]), false)
			if isWhole := i == 0 || i == len(pieces)-1; (m.Rest == protocol.NoRest) != isWhole {
				t.Errorf("%s: piece %d means %+v", name, i, m)
			}
		}
	}
}

func TestTheShapeOfARequestDependsOnlyOnItsPlainWords(t *testing.T) {
	get := func(target string) string { return "GET " + target + " HTTP/1.1\r\n\r\n" }
	askOf := func(request string) protocol.Ask {
		return protocol.NewConn(transcript.IsID).Feed(true, []byte(request), true).Asks[0]
	}

	for requests, same := range map[[2]string]bool{
		{query("SELECT id FROM jobs"), query("SELECT count(*) FROM jobs")}:                              false,
		{mysqlQuery("SELECT 1 FROM a WHERE b = 'new'"), mysqlQuery("SELECT 1 FROM a WHERE b = 'paid'")}: false,
		{get("/jobs?state=new"), get("/jobs")}:                                                          false,
		{resp("EVALSHA", "f00d", "0"), resp("EVALSHA", "0ff1ce", "0")}:                                  false,
		{resp("BRPOP", "jobs:1", "5"), resp("BRPOP", "jobs:2", "5")}:                                    false,
		{get("/queues/1/next"), get("/queues/2/next")}:                                                  false,
		{"take mails\n", "take reports\n"}:                                                              false,

		{query("SELECT a FROM b WHERE c IN (1, '10:15') /* x */"), query("SELECT a FROM b WHERE c IN (2)")}: true,
		{resp("LPOP", "jobs:1700"), resp("LPOP", "jobs:1701")}:                                              true,
		{get("/jobs?after=1"), get("/jobs?after=2")}:                                                        true,
		{resp("LMPOP", "2", "a", "b", "LEFT"), resp("LMPOP", "2", "b", "a", "LEFT")}:                        true,
	} {
		a, b := askOf(requests[0]), askOf(requests[1])
		if a.Name != b.Name || (a.Shape == b.Shape) != same {
			t.Errorf("%q are %v and %v", requests, a, b)
		}
	}
}
