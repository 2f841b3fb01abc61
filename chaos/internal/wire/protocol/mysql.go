package protocol

import (
	"math"
	"regexp"
	"strconv"
)

// This file follows "Client/Server Protocol" in the source documentation of MySQL and in the documentation of MariaDB. The codecs for Go
// are private to a driver, or come with a parser of SQL.

var (
	mysqlGreeting = regexp.MustCompile(`(?s)^.\x00\x00\x00\x0a\d`)
	mysqlPackets  = framing{4, func(header []byte) int { return littleEndian(header[:3]) }}
)

const (
	mysqlPacketMax = 1<<24 - 1 // a packet of this size goes on in the next one
	mysqlTypesMax  = 1024      // columns or parameters that are searched for an id

	// Capabilities.
	mysqlCompress        = 1<<5 | 1<<26 // zlib or zstd
	mysqlSSL             = 1 << 11
	mysqlQueryAttributes = 1 << 27

	// Status flags.
	mysqlInTransaction = 1 << 0
	mysqlAutocommit    = 1 << 1
	mysqlMoreResults   = 1 << 3
	mysqlCursorExists  = 1 << 6

	// The first byte of a reply.
	mysqlOK        = 0x00
	mysqlLocalFile = 0xfb
	mysqlEOF       = 0xfe
	mysqlError     = 0xff
)

// The commands, which are also the kinds of calls.
const (
	comQuit            = 0x01
	comQuery           = 0x03
	comFieldList       = 0x04
	comStatistics      = 0x09
	comPing            = 0x0e
	comChangeUser      = 0x11
	comBinlogDump      = 0x12
	comPrepare         = 0x16
	comExecute         = 0x17
	comSendLongData    = 0x18
	comClose           = 0x19
	comResetStatement  = 0x1a
	comSetOption       = 0x1b
	comFetch           = 0x1c
	comBinlogDumpGTID  = 0x1e
	comResetConnection = 0x1f
	comBulkExecute     = 0xfa
)

func mysqlProtocol() *protocol {
	return &protocol{
		server: mysqlGreeting,
		resumes: func(fromClient bool, data []byte) bool {
			isCommand := len(data) > 5 && data[3] == 0 && (data[4] == comQuery || data[4] == comPrepare || data[4] == comExecute)
			return fromClient && isCommand && mysqlPackets.fills(data)
		},
		start: func(c *Conn, resumed bool) decoder {
			return &mysql{Conn: c, greeted: resumed, answered: resumed, loggedIn: resumed}
		},
	}
}

type mysql struct {
	*Conn
	greeted, answered, loggedIn bool
	capabilities                int
	manualCommit                bool // so each statement is in a transaction
	lastPrepared                *prepared

	requestGoesOn, replyGoesOn bool      // after a packet of the greatest size
	sendsFile                  bool      // the client, for LOAD DATA LOCAL
	defining                   *prepared // whose definitions follow the reply to its preparation
	definitions, columns       int       // that are left of these; the columns come last
	result                     *mysqlResult
}

// mysqlResult is the result set that the server is sending.
type mysqlResult struct {
	definitions int // that still follow
	types       []byte
	separated   bool // the EOF between the definitions and the rows has come
	hasRows     bool
}

func (m *mysql) fromClient(r *reader) bool {
	packet, ok := m.nextFrame(r, mysqlPackets)
	if !ok {
		return false
	}

	body := fields(packet.body)
	continues := m.requestGoesOn || packet.header[3] != 0
	m.requestGoesOn = packet.size == mysqlPacketMax

	switch {
	case !m.answered:
		m.answered = true
		m.capabilities &= body.littleEndian(4)
		if m.capabilities&mysqlSSL != 0 {
			m.say(handshake, 0)
			m.switchTo(tlsProtocol())
		} else {
			m.say(login, 0)
		}
	case !m.loggedIn:
		m.say(login, 0)
	case m.sendsFile:
		m.sendsFile = packet.size > 0
	case !continues:
		m.command(r, body, packet.size > len(body))
	}

	r.claimID()
	return true
}

func (m *mysql) command(r *reader, body fields, cut bool) {
	switch kind := body.byte(); kind {
	case comQuery:
		if len(body) > 1 && body[0] == 0 && body[1] == 1 { // no attributes, in one set
			body.bytes(2)
		}

		commands := m.statements(string(body), mysqlSQL, cut)
		for i, cmd := range commands {
			m.execute(kind, cmd, r.id).replies = len(commands) - i
		}
	case comPrepare:
		m.lastPrepared = &prepared{command: m.statements(string(body), mysqlSQL, cut)[0]}
		m.expect(kind, m.lastPrepared.preparation(), r.id).statement = m.lastPrepared
	case comExecute, comBulkExecute:
		statement := m.statementOf(body.littleEndian(4))
		if kind == comExecute {
			m.offerParameters(r, statement, body)
		}
		m.execute(kind, statement.command, r.id).statement = statement
	case comFetch:
		m.expect(kind, command{name: "fetch"}, 0).statement = m.statementOf(body.littleEndian(4))

	case comClose:
		delete(m.prepared, strconv.Itoa(body.littleEndian(4)))
		m.send(command{name: "close statement", rank: filler}, 0)
	case comSendLongData:
		m.send(command{name: "parameter", rank: filler}, r.id)
	case comQuit:
		m.send(command{name: "goodbye"}, 0)
	case comPing:
		m.expect(kind, command{name: "ping"}, 0)
	case comResetStatement:
		m.expect(kind, command{name: "reset statement", rank: filler}, 0)
	case comResetConnection:
		m.expect(kind, command{name: "reset connection", control: rollback}, 0)
	case comChangeUser:
		m.ledger = ledger{}
		m.loggedIn = false
		m.say(login, 0)
	case comBinlogDump, comBinlogDumpGTID: // replication, which has no requests
		m.switchTo(nil)
	default:
		m.expect(kind, command{name: "command " + strconv.Itoa(int(kind))}, 0)
	}
}

func (m *mysql) expect(kind byte, cmd command, id int64) *call {
	call := m.ask(cmd, id)
	call.kind = kind
	return call
}

func (m *mysql) execute(kind byte, cmd command, id int64) *call {
	if m.manualCommit && cmd.control != commit && cmd.control != rollback {
		m.openTransaction()
	}
	return m.expect(kind, cmd, id)
}

func (m *mysql) statementOf(handle int) *prepared {
	statement := m.prepared[strconv.Itoa(handle)]
	if handle == 1<<32-1 { // with this, a client of MariaDB need not wait for the reply to the preparation
		statement = m.lastPrepared
	}
	if statement == nil {
		return &prepared{command: unknownStatement}
	}
	return statement
}

func (m *mysql) offerParameters(r *reader, statement *prepared, body fields) {
	const hasCount = 0x08
	flags := body.byte()
	body.bytes(4) // iterations

	count := statement.parameters
	named := m.capabilities&mysqlQueryAttributes != 0
	if named && (count > 0 || flags&hasCount != 0) {
		count = min(mysqlLength(&body), len(body))
	}

	nulls := body.bytes((count + 7) / 8)
	if hasTypes := body.byte() == 1; hasTypes {
		statement.parameterTypes = nil
		for i := 0; i < min(count, mysqlTypesMax) && len(body) > 0; i++ {
			statement.parameterTypes = append(statement.parameterTypes, byte(body.littleEndian(2)))
			if named {
				body.bytes(mysqlLength(&body))
			}
		}
	}
	offerMySQLValues(r, body, statement.parameterTypes, nulls, 0)
}

// offerMySQLValues reads values of the binary protocol. The bit of the first one in `nulls` is `offset`.
func offerMySQLValues(r *reader, body fields, types, nulls []byte, offset int) {
	const tiny, short, long, float, double, null, longLong, int24, year = 1, 2, 3, 4, 5, 6, 8, 9, 13

	for i, kind := range types {
		bit := i + offset
		if bit/8 >= len(nulls) {
			return
		}
		if nulls[bit/8]>>(bit%8)&1 == 1 {
			continue
		}

		switch kind {
		case null:
		case tiny:
			body.bytes(1)
		case short, year:
			body.bytes(2)
		case float:
			body.bytes(4)
		case double: // Node.js sends all numbers so
			r.offer(int64(math.Float64frombits(uint64(body.littleEndian(8)))))
		case long, int24:
			r.offer(int64(body.littleEndian(4)))
		case longLong:
			r.offer(int64(body.littleEndian(8)))
		default:
			r.offerText(body.bytes(mysqlLength(&body)))
		}
	}
}

// mysqlLength reads a length-encoded integer. NULL counts as 0.
func mysqlLength(f *fields) int {
	switch first := f.byte(); first {
	case 0xfb:
		return 0
	case 0xfc:
		return f.littleEndian(2)
	case 0xfd:
		return f.littleEndian(3)
	case 0xfe:
		return f.littleEndian(8)
	default:
		return int(first)
	}
}

func (m *mysql) fromServer(r *reader) bool {
	packet, ok := m.nextFrame(r, mysqlPackets)
	if !ok {
		return false
	}

	body := fields(packet.body)
	continues := m.replyGoesOn || len(body) == 0
	m.replyGoesOn = packet.size == mysqlPacketMax
	if continues {
		return true
	}

	call := m.oldest()
	if m.result == nil && (call.kind == comFetch || call.kind == comFieldList) { // these send no definitions first
		m.result = &mysqlResult{separated: true}
	}

	switch {
	case !m.loggedIn:
		m.authentication(body)
	case m.definitions > 0 && !isMySQLEOF(body):
		if m.definitions <= m.columns {
			m.defining.columnTypes = appendColumnType(m.defining.columnTypes, body)
		}
		m.definitions--
	case isMySQLEOF(body) && m.result == nil && call.kind != comSetOption: // after the definitions of a preparation
	case body[0] == mysqlError:
		m.fail(body[1:])
	case m.result != nil:
		m.resultPacket(r, call, body, packet.size)
	default:
		m.firstPacket(call, body)
	}
	return true
}

// isMySQLEOF tells the old EOF by its size. The OK that has replaced it begins with the same byte, and is longer.
func isMySQLEOF(body []byte) bool { return len(body) == 5 && body[0] == mysqlEOF }

func (m *mysql) authentication(body fields) {
	m.server.claimID()
	if !m.greeted {
		m.greeted = true
		body.byte()           // version of the protocol
		body.zeroTerminated() // version of the server
		body.bytes(4 + 8 + 1) // connection, challenge, filler
		m.capabilities = body.littleEndian(2)
		body.bytes(1 + 2) // character set, status
		m.capabilities |= body.littleEndian(2) << 16
		m.say(command{name: "greeting", rank: setup}, 0)
		return
	}

	o := full
	switch body.byte() {
	case mysqlError:
		o = failed
	case mysqlOK:
		m.loggedIn = true
		_, status := mysqlStatus(body)
		m.manualCommit = status&mysqlAutocommit == 0
	}

	m.sayReply(&call{command: login}, o.replyTo(login.name), o)
	if m.loggedIn && m.capabilities&mysqlCompress != 0 {
		m.switchTo(nil)
	}
}

// mysqlStatus reads an OK after its first byte.
func mysqlStatus(body fields) (rows, status int) {
	rows = mysqlLength(&body)
	mysqlLength(&body) // the id of the inserted row
	return rows, body.littleEndian(2)
}

func (m *mysql) firstPacket(call *call, body fields) {
	switch {
	case call.kind == comPrepare:
		body.byte()
		put(m.prepared, strconv.Itoa(body.littleEndian(4)), call.statement)
		m.defining = call.statement
		m.columns = body.littleEndian(2)
		call.statement.parameters = body.littleEndian(2)
		m.definitions = m.columns + call.statement.parameters
		m.answer(neutral)
	case call.kind == comStatistics:
		m.answer(full)
	case body[0] == mysqlOK || body[0] == mysqlEOF:
		rows, status := mysqlStatus(body[1:])
		if isMySQLEOF(body) {
			status = littleEndian(body[3:])
		}

		switch {
		case rows > 0:
			m.complete(full, status)
		case call.polls:
			m.complete(empty, status)
		default:
			m.complete(neutral, status)
		}
	case body[0] == mysqlLocalFile:
		m.sendsFile = true
	default:
		m.result = &mysqlResult{definitions: mysqlLength(&body)}
		if len(body) > 0 && body[0] == 0 { // MariaDB leaves out definitions that the client has
			m.result.definitions = 0
		}
	}
}

func (m *mysql) resultPacket(r *reader, call *call, body fields, size int) {
	result := m.result
	o := empty
	if result.hasRows {
		o = full
	}

	switch {
	case result.definitions > 0:
		result.definitions--
		if call.statement != nil {
			result.types = appendColumnType(result.types, body)
			call.statement.columnTypes = result.types
		}
	case isMySQLEOF(body):
		status := littleEndian(body[3:])
		if result.separated || result.hasRows {
			m.complete(o, status)
		} else if status&mysqlCursorExists != 0 {
			m.complete(neutral, status)
		}
		result.separated = true
	case body[0] == mysqlEOF && size < mysqlPacketMax:
		_, status := mysqlStatus(body[1:])
		m.complete(o, status)

	case call.statement != nil:
		result.hasRows = true
		body.byte()
		nulls := body.bytes((len(call.statement.columnTypes) + 2 + 7) / 8)
		offerMySQLValues(r, body, call.statement.columnTypes, nulls, 2)
	default:
		result.hasRows = true
		for len(body) > 0 {
			r.offerText(body.bytes(mysqlLength(&body)))
		}
	}
}

// appendColumnType reads a definition, which ends with its type, two bytes of flags, the decimals, and two bytes of filler.
func appendColumnType(types, definition []byte) []byte {
	if len(definition) < 6 || len(types) >= mysqlTypesMax {
		return types
	}
	return append(types, definition[len(definition)-6])
}

// complete ends a result. One query may have several: one for each statement, and more for a CALL.
func (m *mysql) complete(o outcome, status int) {
	m.result = nil
	m.manualCommit = status&mysqlAutocommit == 0
	inTransaction := status&mysqlInTransaction != 0
	more := status&mysqlMoreResults != 0

	call := m.oldest()
	if more && (call.replies <= 1 || call.name == "CALL" && o != neutral) {
		return
	}

	// Statements such as CREATE and BEGIN commit the open transaction ("Statements That Cause an Implicit Commit").
	call.commits = call.control == commit || call.control == begin || !inTransaction
	m.answer(o)
	if !more {
		m.skipRest(call, empty)
	}
	m.believeServer(inTransaction)
}

// fail ends a query. An error undoes only its own statement, except for a deadlock ("InnoDB Error Handling").
func (m *mysql) fail(body fields) {
	const deadlock, progressReport = 1213, 0xffff
	code := body.littleEndian(2)
	if code == progressReport { // of MariaDB
		return
	}

	m.result = nil
	if len(m.pending) == 0 { // such as at a shutdown
		m.push(command{name: "error"}, 0)
	}

	call := m.oldest()
	m.answer(failed)
	m.skipRest(call, failed)
	if code == deadlock {
		m.ledger = ledger{}
		m.believeServer(false)
	}
}

// skipRest ends the statements that follow one in its query. The server has not executed them.
func (m *mysql) skipRest(after *call, o outcome) {
	for range after.replies - 1 {
		skipped := m.oldest()
		skipped.commits = false
		skipped.control = noControl
		m.answer(o)
	}
}
