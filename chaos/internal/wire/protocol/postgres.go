package protocol

import (
	"maps"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
)

// This file follows "Frontend/Backend Protocol" in the manual of PostgreSQL. pgproto3 decodes the values of a message. It needs whole
// messages, so the frames, and the names at their start, are read here.

// The codes in the first message of a client that start no session.
const (
	postgresCancel     = 80877102
	postgresSSLRequest = 80877103
	postgresGSSRequest = 80877104
)

var (
	postgresOpening = regexp.MustCompile(`(?s)^\x00\x00..(\x00\x03\x00.|\x04\xd2\x16[\x2e-\x30])`)

	postgresStartup  = framing{4, func(header []byte) int { return bigEndian(header) - 4 }}
	postgresRequests = postgresFraming("BCDEFHPQSXcdfp")
	postgresReplies  = postgresFraming("123ACDEGHIKNRSTVWZcdnstv")
)

func postgresFraming(types string) framing {
	return framing{5, func(header []byte) int {
		size := bigEndian(header[1:])
		if strings.IndexByte(types, header[0]) < 0 || size > 1<<30 {
			return -1
		}
		return size - 4
	}}
}

func postgresProtocol() *protocol {
	return &protocol{
		client:  postgresOpening,
		resumes: func(fromClient bool, data []byte) bool { return fromClient && postgresRequests.fills(data) },
		start: func(c *Conn, resumed bool) decoder {
			c.isPostgres = true
			return &postgres{Conn: c, started: resumed, loggedIn: resumed, portals: map[string]command{}}
		},
	}
}

// The kinds of calls, by the reply that ends them.
const (
	endsWithReady byte = iota + 1
	endsWithParsed
	endsWithDescription
	endsWithTag
)

type postgres struct {
	*Conn
	asksToEncrypt bool // so the server answers with a single byte
	started       bool
	loggedIn      bool
	portals       map[string]command
	serializable  bool // the default of the session
	extended      bool // the latest request ended with Sync
	hasRows       bool // the result that the server is sending
	hasFailed     bool // since the latest ReadyForQuery
}

func (p *postgres) fromClient(r *reader) bool {
	if !p.started {
		return p.startup(r)
	}

	message, ok := p.nextFrame(r, postgresRequests)
	if !ok {
		return false
	}

	kind := message.header[0]
	body := fields(message.body)
	cut := message.size > len(body)
	switch kind {
	case 'p':
		p.say(login, 0)
	case 'X':
		p.send(command{name: "goodbye"}, 0)
	case 'Q':
		id := r.claimID()
		for _, cmd := range p.statements(body.zeroTerminated(), postgresSQL, cut) {
			p.execute(cmd, id)
		}
		p.sync()
		p.extended = false
	case 'P':
		handle := body.zeroTerminated()
		cmd := p.statements(body.zeroTerminated(), postgresSQL, cut)[0]
		p.prepare(handle, cmd)
		p.expect(cmd.preparation(), r.id, endsWithParsed)
	case 'B':
		p.bind(r, body)
	case 'D':
		p.expect(command{name: "describe", rank: filler}, 0, endsWithDescription)
	case 'E':
		cmd, known := p.portals[postgresHandle(body.zeroTerminated())]
		if !known {
			cmd = unknownStatement
		}
		p.execute(cmd, r.claimID())
	case 'C':
		if body.byte() == 'S' {
			delete(p.prepared, postgresHandle(body.zeroTerminated()))
		}
		p.send(command{name: "close statement", rank: filler}, 0)
	case 'F':
		p.send(command{name: "function call"}, r.claimID())
		p.sync()
	case 'S':
		p.sync()
		p.extended = true
	case 'd':
		r.claimID()
	}

	// The server answers the messages of the extended protocol when the client sends Sync or Flush.
	if p.batch != nil {
		p.batch.unfinished = strings.IndexByte("PBDEC", kind) >= 0
	}
	return true
}

func (p *postgres) startup(r *reader) bool {
	message, ok := p.nextFrame(r, postgresStartup)
	if !ok {
		return false
	}

	body := fields(message.body)
	switch body.bigEndian(4) {
	case postgresSSLRequest, postgresGSSRequest:
		p.asksToEncrypt = true
		p.say(handshake, 0)
	case postgresCancel:
		p.say(command{name: "cancel"}, 0)
	default:
		p.started = true
		p.serializable = serializableLogin.Match(body)
		p.say(login, 0)
	}
	r.claimID()
	return true
}

// postgresHandle cuts a name as the server does, to NAMEDATALEN - 1 bytes.
func postgresHandle(name string) string { return strings.Clone(name[:min(len(name), 63)]) }

func (p *postgres) prepare(handle string, cmd command) {
	if handle == "" { // each new one replaces it, so it needs no room
		p.prepared[""] = &prepared{command: cmd}
		return
	}
	put(p.prepared, postgresHandle(handle), &prepared{command: cmd})
}

func (p *postgres) bind(r *reader, body fields) {
	var bind pgproto3.Bind
	if bind.Decode(body) == nil {
		offerPostgresValues(r, bind.Parameters)
	}

	portal := postgresHandle(body.zeroTerminated())
	cmd := unknownStatement
	if statement := p.prepared[postgresHandle(body.zeroTerminated())]; statement != nil {
		cmd = statement.command
		cmd.shape += shapeOf(bind.Parameters)
	}

	if len(p.portals) >= recentMax { // a portal ends with its transaction, without a message
		clear(p.portals)
	}
	p.portals[portal] = cmd
	p.send(command{name: "bind", rank: filler}, r.id)
}

// offerPostgresValues looks for an id in the binary formats of integer, bigint and numeric. The reader has searched the text already.
func offerPostgresValues(r *reader, values [][]byte) {
	for _, value := range values {
		if len(value) == 4 || len(value) == 8 {
			r.offer(int64(bigEndian(value)))
		}

		// A numeric of nine digits has three digits to the base 10000, the weight 2, no sign, and a scale (numeric_send).
		if len(value) == 14 && string(value[:6]) == "\x00\x03\x00\x02\x00\x00" {
			r.offer(int64(bigEndian(value[8:10]))*1e8 + int64(bigEndian(value[10:12]))*1e4 + int64(bigEndian(value[12:])))
		}
	}
}

// expect queues a call. Outside of a transaction, the server commits at Sync and not after each statement.
func (p *postgres) expect(cmd command, id int64, kind byte) {
	call := p.ask(cmd, id)
	call.kind = kind
	call.commits = call.commits && (kind == endsWithReady || cmd.control == commit)
}

func (p *postgres) sync() { p.expect(command{name: "sync", rank: filler}, 0, endsWithReady) }

func (p *postgres) execute(cmd command, id int64) {
	p.expect(cmd, id, endsWithTag)
	p.noteIsolation(cmd)

	verb := cmd.verb()
	channel := cmd.says.Subject
	switch {
	case verb == "LISTEN":
		put(p.subscriptions, channel, cmd.name)
	case verb == "UNLISTEN":
		maps.DeleteFunc(p.subscriptions, func(key, _ string) bool { return channel == "" || key == channel })
	}
}

func (p *postgres) fromServer(r *reader) bool {
	if p.asksToEncrypt {
		return p.encryption(r)
	}

	message, ok := p.nextFrame(r, postgresReplies)
	if !ok {
		return false
	}

	body := fields(message.body)
	if !p.loggedIn {
		p.authentication(message.header[0], body)
		return true
	}

	switch message.header[0] {
	case '1':
		p.end(endsWithParsed, neutral)
	case 'T', 'n':
		p.end(endsWithDescription, neutral)
	case 'D':
		var row pgproto3.DataRow
		if r.idOfPiece == 0 && row.Decode(body) == nil {
			offerPostgresValues(r, row.Values)
		}
		p.hasRows = true
	case 'C':
		p.complete(body.zeroTerminated())
	case 's', 'I':
		p.complete("")
	case 'E':
		p.fail()
	case 'Z':
		p.ready(body.byte() != 'I')
	case 'G':
		p.copyIn()
	case 'A':
		body.bytes(4) // the process that sent it
		p.push(sqlActions.named(command{writes: true}, "notification", p.generalise(body.zeroTerminated())), r.claimID())
	case 'W': // replication, which has no requests
		p.switchTo(nil)
	}
	return true
}

func (p *postgres) encryption(r *reader) bool {
	answer, done := r.take(1, 1)
	if !done {
		return false
	}

	p.asksToEncrypt = false
	p.sayReply(&call{command: handshake}, full.replyTo(handshake.name), full)
	switch answer[0] {
	case 'N':
	case 'S':
		p.switchTo(tlsProtocol())
	default:
		p.switchTo(nil)
	}
	return true
}

// authentication names the messages after which the server waits for the client.
func (p *postgres) authentication(kind byte, body fields) {
	const ok, saslFinal = 0, 12
	method := body.bigEndian(4)
	p.loggedIn = kind == 'Z'
	p.server.claimID()

	switch {
	case kind == 'E':
		p.sayReply(&call{command: login}, failed.replyTo(login.name), failed)
	case kind == 'Z' || kind == 'R' && method != ok && method != saslFinal:
		p.sayReply(&call{command: login}, full.replyTo(login.name), full)
	}
}

func (p *postgres) end(kind byte, o outcome) {
	if p.oldest().kind == kind {
		p.answer(o)
	}
}

// complete reads a tag such as "INSERT 0 1", whose last word counts the rows.
func (p *postgres) complete(tag string) {
	o := neutral
	switch {
	case p.hasRows:
		o = full
	case strings.HasSuffix(tag, " 0"):
		o = empty
	case tag != "" && isDigit(tag[len(tag)-1]):
		o = full
	}

	// The server answers the COMMIT of a transaction that has failed with ROLLBACK.
	if tag == "ROLLBACK" && p.oldest().control == commit {
		o = failed
	}
	p.hasRows = false
	p.end(endsWithTag, o)
}

func (p *postgres) fail() {
	p.hasRows = false
	p.ledger.aborted = true
	if len(p.pending) == 0 { // such as at a shutdown
		p.push(command{name: "error"}, 0)
	}

	p.hasFailed = true
	p.skipToSync(failed)
}

func (p *postgres) skipToSync(o outcome) {
	for len(p.pending) > 0 && p.oldest().kind != endsWithReady {
		p.answer(o)
	}
}

func (p *postgres) ready(inTransaction bool) {
	o := neutral
	if p.hasFailed {
		o = failed
	}
	p.hasFailed = false

	// Calls are left after an error, or if a statement was not split as the server does it. Neither confirms a write.
	p.skipToSync(max(o, empty))
	p.oldest().commits = !inTransaction
	p.answer(o)
	p.believeServer(inTransaction)
}

// copyIn forgets the Sync after the Execute of a COPY, because the server ignores it while it reads the rows.
func (p *postgres) copyIn() {
	if p.extended && len(p.pending) == 2 {
		p.pending[1].batch.unanswered--
		p.pending = p.pending[:1]
	}
}
