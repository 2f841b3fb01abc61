package protocol

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"raftlab/internal/text/mask"
)

// This file names the commands of MongoDB and their replies, by "Database Commands" in its manual. A name is the command and its
// collection, such as "insert orders". mongodb_wire.go reads the messages, and mongodb_session.go follows what they store.

func mongoProtocol() *protocol {
	return &protocol{
		client:  mongoOpening,
		resumes: func(fromClient bool, data []byte) bool { return fromClient && beginsWith(mongoOpening, data) },
		start: func(c *Conn, _ bool) decoder {
			c.client.bodyMax = mongoKeepMax
			c.server.bodyMax = mongoKeepMax
			return &mongo{Conn: c}
		},
	}
}

// mongoActions has the spellings that the server accepts. A tailing cursor removes nothing.
var mongoActions = actionsOf(map[Action]string{
	Inserts: "insert",
	Updates: "update findAndModify findandmodify",
	Deletes: "delete findOneAndDelete",
	Queues:  "tailing",
})

type mongo struct {
	*Conn
	requests []*mongoRequest // one for each of Conn.pending
	unsure   []Write         // their replies did not tell whether they have taken effect
}

type mongoRequest struct {
	*call
	number  int    // that its next reply will refer to
	verb    string // in lower case
	tails   bool   // its cursor waits for new documents, as that of a change stream does
	attempt *mongoAttempt
}

// The commands are in lower case here, because the server accepts some in two spellings.
var (
	mongoHellos  = set("hello ismaster")
	mongoLogins  = set("saslstart saslcontinue authenticate getnonce logout")
	mongoChanges = set("insert update delete findandmodify bulkwrite")
	mongoReads   = set("find aggregate count distinct getmore killcursors listindexes collstats")
	mongoSchemas = set("create drop createindexes dropindexes collmod")
	// These and all other commands get no further word into their name, because that may be a user.
	mongoOtherWrites = set("dropdatabase renamecollection mapreduce applyops createuser updateuser dropuser")
)

func (m *mongo) nextMessage(r *reader) (message *mongoMessage, id int64) {
	next, ok := m.nextFrame(r, mongoFrames)
	if !ok {
		return nil, 0
	}

	message = parseMongo(next)
	isCompressed := littleEndian(next.header[12:]) == mongoOpCompressed
	offer := func(key string, value bson) {
		r.offer(value.integer())
		if isCompressed { // otherwise, the reader has searched the text already
			r.offerText([]byte(key))
			if value.kind == bsonString || value.kind == bsonBinary {
				r.offerText(value.data)
			}
		}
	}
	if isCompressed { // compression may have joined the digits of two numbers
		r.claimID()
		r.idOfPiece = 0
	}

	message.body.walk(offer)
	for _, name := range slices.Sorted(maps.Keys(message.sequences)) {
		for _, document := range message.sequences[name] {
			document.walk(offer)
		}
	}

	id = r.claimID()
	m.piece.batchID = cmp.Or(m.piece.batchID, id)
	return message, id
}

func (m *mongo) fromClient(r *reader) bool {
	message, id := m.nextMessage(r)
	if message == nil {
		return false
	}
	if len(m.requests) >= recentMax { // a driver has one request on a connection
		m.giveUp()
		return false
	}

	verb, _ := message.body.first()
	request := &mongoRequest{number: message.number, verb: strings.ToLower(verb)}
	request.tails = m.tails(request.verb, message)
	request.call = &call{command: m.commandOf(request, message), id: id}
	m.enterSession(request, message)
	m.sayCall(request.call)

	if message.moreToCome { // the write concern is 0, so no reply comes
		return true
	}
	m.requests = append(m.requests, request)
	m.pending = append(m.pending, request.call)
	return true
}

func (m *mongo) tails(verb string, message *mongoMessage) bool {
	_, argument := message.body.first()
	if verb == "getmore" {
		return m.sessions.tailing.get(argument.integer())
	}
	return message.body.field("tailable").integer() != 0 || hasStage(message, "$changeStream")
}

func hasStage(message *mongoMessage, name string) bool {
	return slices.ContainsFunc(message.list("pipeline"), func(stage bson) bool { return stage.field(name).exists() })
}

func (m *mongo) commandOf(request *mongoRequest, message *mongoMessage) command {
	written, _ := message.body.first()
	if request.verb == "findandmodify" && message.body.field("remove").integer() != 0 {
		written = "findOneAndDelete" // as drivers call it; the name must tell that a job is gone
	}
	onCollection := func() command {
		return mongoActions.onTable(command{shape: mongoShape(message)}, written, m.collection(request.verb, message))
	}

	switch verb := request.verb; {
	case mongoHellos[verb] && message.body.field("client").exists(): // only the first one has it ("MongoDB Handshake")
		return handshake
	case mongoHellos[verb]: // the server may delay its reply, but the driver waits for no work
		return command{name: "hello", rank: filler}
	case mongoLogins[verb]:
		return login

	case verb == "committransaction":
		return command{name: written, control: commit}
	case verb == "aborttransaction":
		return command{name: written, control: rollback}

	case verb == "getmore" && request.tails:
		// Its own name keeps the pages of a long result from hiding a dead consumer.
		return mongoActions.onTable(command{writes: true, polls: true, blocks: true}, "tailing", "getMore", m.collection(verb, message))
	case mongoChanges[verb] || mongoSchemas[verb] || hasStage(message, "$out") || hasStage(message, "$merge"):
		cmd := onCollection()
		cmd.writes = true
		cmd.adds = mongoAdds(verb, message)
		cmd.polls = mongoChanges[verb]
		return cmd
	case mongoReads[verb]:
		return onCollection()
	case isVerb(written):
		return command{name: nameOf(written), writes: mongoOtherWrites[verb]}
	}
	return command{name: "command", writes: message.cut}
}

// collection returns a name without its database, which may differ between tenants.
func (m *mongo) collection(verb string, message *mongoMessage) string {
	_, argument := message.body.first()
	name := argument.text()
	if verb == "getmore" {
		name = message.body.field("collection").text()
	}
	if namespaces := message.list("nsInfo"); len(namespaces) > 0 { // of bulkWrite
		_, name, _ = strings.Cut(namespaces[0].field("ns").text(), ".")
	}

	if threeDigits.MatchString(name) { // as for a table
		return m.generalise(name)
	}
	return mask.Text(name)
}

// mongoShape leaves out what a driver adds to a command, since that may change with the server.
func mongoShape(message *mongoMessage) uint32 {
	verb, _ := message.body.first()
	words := []string{verb}
	for _, name := range []string{"filter", "query", "sort", "projection", "pipeline", "update", "updates", "deletes"} {
		for _, part := range append(message.sequences[name], message.body.field(name)) {
			part.walk(func(key string, value bson) { words = append(words, strings.TrimPrefix(key, "$"), value.text()) })
		}
	}
	return shapeOf(words)
}

func (m *mongo) fromServer(r *reader) bool {
	message, id := m.nextMessage(r)
	if message == nil {
		return false
	}

	at := slices.IndexFunc(m.requests, func(request *mongoRequest) bool { return request.number == message.answers })
	if at < 0 { // its request was in a gap
		return true
	}

	request := m.requests[at]
	if message.moreToCome { // an exhaust cursor, or a stream of heartbeats: each reply answers the one before it
		request.number = message.number
	} else {
		m.requests = slices.Delete(m.requests, at, at+1)
		m.pending = slices.Delete(m.pending, at, at+1)
	}

	o := request.outcomeOf(message)
	m.noteCursor(request, message.body.field("cursor"), o)
	m.settle(request, message, o, id)
	m.sayReply(request.call, o.replyTo(request.name), o)
	return true
}

// noteCursor remembers whether a cursor tails. If the lab has missed its start, it shows by staying open without a result.
func (m *mongo) noteCursor(request *mongoRequest, cursor bson, o outcome) {
	if id := cursor.field("id").integer(); id != 0 {
		m.sessions.tailing.put(id, request.tails || request.verb == "getmore" && o == empty)
	}
}

func (request *mongoRequest) outcomeOf(reply *mongoMessage) outcome {
	body := reply.body
	cursor := body.field("cursor")
	isOpen := cursor.field("id").integer() != 0
	hasErrors := body.field("writeErrors").hasMembers() || body.field("writeConcernError").exists() || body.field("nErrors").integer() > 0

	switch {
	case hasErrors || reply.isRefusal():
		return failed
	case reply.cut:
		return full
	case mongoChanges[request.verb] || request.verb == "count":
		return fullIf(reply.count() > 0)
	case request.verb == "distinct":
		return fullIf(body.field("values").hasMembers())
	case request.verb == "getmore": // the last page of a result may be empty
		return fullIf(cursor.field("nextBatch").hasMembers() || !isOpen && !request.tails)
	case cursor.exists() && !request.writes:
		return fullIf(cursor.field("firstBatch").hasMembers() || isOpen)
	}
	return neutral
}

func fullIf(hasData bool) outcome {
	if hasData {
		return full
	}
	return empty
}

func (m *mongoMessage) isRefusal() bool { return !m.cut && m.body.field("ok").integer() == 0 }

// count returns how many documents a command has inserted or matched.
func (m *mongoMessage) count() int64 {
	count := m.body.field("lastErrorObject").field("n").integer() // of findAndModify
	for _, name := range []string{"n", "nInserted", "nUpserted", "nMatched", "nDeleted"} {
		count += m.body.field(name).integer()
	}
	return count
}
