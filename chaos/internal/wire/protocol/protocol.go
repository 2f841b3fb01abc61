// Package protocol names the messages of a TCP connection.
//
//	conn := protocol.NewConn(isID)
//	conn.Feed(true, []byte("POST /orders/123456789/pay?card=4711 HTTP/1.1\r\n\r\n"), false).Name // POST /orders/ID/pay
//	conn.Feed(false, []byte("HTTP/1.1 204 No Content\r\n\r\n"), false).Name                      // 204 to POST /orders/ID/pay
//
// It knows HTTP/1, HTTP/2 with gRPC, FastCGI, PostgreSQL, MySQL, MongoDB, Redis, AMQP 0-9-1, NATS, and other protocols of text lines. All
// else is opaque, and is named by its size. Decoding is synchronous and deterministic, its memory is bounded, and no input ends it.
//
// A reader cuts each direction into the units of the protocol. A decoder, one in each file, turns these into calls and their outcomes.
// calls.go pairs them, transaction.go follows what they store, name.go keeps the values out of their names, and meaning.go
// passes on their verbs, subjects and outcomes.
package protocol

import (
	"cmp"
	"maps"
	"slices"
)

// Conn decodes both directions of one connection. It recognises the protocol by the bytes, and not by the port.
type Conn struct {
	// What lasts as long as the connection, also across a gap.
	isID          func(number int64) bool
	protocol      *protocol            // nil if it is not known
	prepared      map[string]*prepared // statements of SQL, by their handle
	subscriptions map[string]string    // names of requests, by a key that the decoder chooses
	transactions  uint64
	turns         turns
	sessions      *Sessions
	isPostgres    bool

	// What a gap destroys.
	opening        opening
	decoder        decoder // nil before the protocol is recognised, and while the bytes are opaque
	client, server reader
	pending        []*call      // in the order in which the server will answer them
	batch          *batch       // the calls that have no name yet
	transaction    *transaction // as the client sees it
	ledger         ledger       // as the server has confirmed it

	piece piece
}

// A decoder follows one protocol. Each method reads one unit, and returns false if the piece ends before this unit does.
type decoder interface {
	fromClient(r *reader) bool
	fromServer(r *reader) bool
}

// entriesMax limits each map and queue of a connection.
const entriesMax = 4096

// NewConn returns the decoder for a new connection. `isID` reports whether a number of nine digits is the id of a request of the load.
func NewConn(isID func(number int64) bool) *Conn {
	return &Conn{
		isID:          isID,
		sessions:      &Sessions{},
		prepared:      map[string]*prepared{},
		subscriptions: map[string]string{},
		client:        reader{isID: isID},
		server:        reader{isID: isID},
	}
}

// Message is what one piece of a connection means. A piece with several commands is one message, because a fault hits all of them.
type Message struct {
	// Name is the same in each request and in each copy of the project, such as "INSERT INTO charges", "COMMIT", "reply to COMMIT",
	// "empty reply to BRPOP jobs", "POST /orders/ID/pay" or "201 to POST /orders". It has commands, tables, keys and routes, but no values.
	// It is empty if the piece only continues a message that has its name already, or is too short to have one.
	Name string
	Meaning
	// Reply means that it answers a request. A message that a server sends by itself, such as basic.deliver, is none.
	Reply bool
	// Empty means that the reply says that there is nothing: no rows, nil, 204, an empty list or line.
	Empty bool
	// Setup means a login or a handshake. Its Name is a constant.
	Setup bool
	// Opaque means that Name has only a size, as under TLS.
	Opaque bool
	// Rest says whether the latest message with a name goes on in the next piece of this direction.
	Rest Rest
	// Errors has the codes with which Refuse can answer this request, such as "500 503 429".
	Errors string

	// Asks has each request of a client's piece by itself, and Fruitless those to which this piece says that there is nothing.
	Asks, Fruitless []Ask

	// ID is the id of a request of the load that this piece contains, or else that of the request that it answers, or else the latest one of
	// its transaction. Zero means none.
	ID int64
	// Transaction numbers the transactions of the connection from 1. It is zero outside of one. BEGIN, COMMIT and their replies are inside.
	// Those of MongoDB have their numbers from Sessions.
	Transaction uint64

	// Durable means that it can change data for good, or take a job: a COMMIT that has written, a write outside of a transaction, a POST,
	// a publish, a delivery, an acknowledgement, and each reply to these that is not the empty result of a poll.
	Durable bool
	// Stored has the writes that the server confirms with this piece. Those of AMQP count when they pass, as most get no reply.
	Stored []Write
	// Mixed has the ids that share a command or a reply, as in a batch of jobs. ID and Write.ID name only the first of them.
	Mixed []int64
}

// Rest is what a message still lacks. HTTP, FastCGI, AMQP and NATS name a message at its start, and its body may follow in other pieces.
type Rest int

const (
	NoRest      Rest = iota
	RestUnknown      // the bytes do not tell, as under TLS
	RestFollows
)

// A headFirst decoder names a message before its end.
type headFirst interface{ rest(fromClient bool) Rest }

func restIf(follows bool) Rest {
	if follows {
		return RestFollows
	}
	return NoRest
}

// Write is a statement or a call that can change data, or take a job.
type Write struct {
	Name string // as Message.Name of the statement alone
	Command
	ID int64 // as Message.ID

	// Adds means that it adds something each time that it takes effect, as an INSERT or an INCR does. An upsert does not, and neither does
	// a push into a queue, which may rightly get a job twice.
	Adds bool
	// InVain means that the server has found nothing to change.
	InVain bool
	// Borrowed means that ID is only that of its transaction or pipeline.
	Borrowed bool
}

// Feed decodes the next bytes of one direction. `gap` says that bytes are missing before them. Feed does not keep `data`.
func (c *Conn) Feed(fromClient bool, data []byte, gap bool) (message Message) {
	// The bytes come from the tested project. A mistake of a decoder, or of a library below it, may cost names but not the run.
	defer func() {
		if recover() != nil {
			c.giveUp()
			c.piece = piece{}
			c.sayOpaque(fromClient, len(data))
			message = c.piece.message(0)
		}
	}()

	return c.feed(fromClient, data, gap)
}

func (c *Conn) feed(fromClient bool, data []byte, gap bool) Message {
	c.piece = piece{}
	if gap {
		c.giveUp()
	}
	if len(data) == 0 {
		return Message{}
	}

	size := len(data)
	if c.decoder == nil {
		data = c.recognise(fromClient, data)
		if data == nil {
			return Message{}
		}
	}

	r := &c.server
	if fromClient {
		r = &c.client
	}
	mayBeRefused := fromClient && c.isAtRest() && len(data) == size // otherwise, the server has its start
	r.begin(data)
	defer r.begin(nil)

	for more := true; more && c.decoder != nil; {
		if fromClient {
			more = c.decoder.fromClient(r)
		} else {
			more = c.decoder.fromServer(r)
		}
	}

	switch {
	case c.decoder == nil:
		r.take(len(r.data), 0)
		if len(c.piece.names.parts) == 0 {
			c.sayOpaque(fromClient, len(data))
		}
	case fromClient:
		c.endRequests()
	case len(c.pending) > 0 && len(c.piece.names.parts) == 0:
		c.continueReply(c.pending[0])
	}

	if !fromClient {
		c.piece.Asks = nil
	} else if c.piece.names.highest() == filler { // a heartbeat that comes alone
		c.piece.Asks = append(c.piece.Asks, Ask{Name: c.piece.names.join()})
	}
	if mayBeRefused {
		c.piece.Errors = c.errorsOf(data)
	}
	c.piece.Rest = c.restOf(fromClient)
	c.piece.Mixed = r.mixed
	return c.piece.message(r.idOfPiece)
}

func (c *Conn) restOf(fromClient bool) Rest {
	if d, ok := c.decoder.(headFirst); ok {
		return d.rest(fromClient)
	}

	isOpaque := c.decoder == nil || c.Encrypted()
	if isOpaque && c.turns.large && c.turns.fromClient == fromClient {
		return RestUnknown
	}
	return NoRest
}

// Encrypted reports whether the connection has begun TLS.
func (c *Conn) Encrypted() bool {
	_, isTLS := c.decoder.(*tls)
	return isTLS
}

// IsPostgres reports whether the connection has begun with the protocol of PostgreSQL. It may have switched to TLS since.
func (c *Conn) IsPostgres() bool { return c.isPostgres }

// Unknown reports whether the connection has a protocol without a decoder, such as MQTT or WebSocket.
func (c *Conn) Unknown() bool { return c.protocol != nil && c.protocol.start == nil }

// Stream returns the name of a request of HTTP or gRPC whose response is open, or an empty string. One that stays so may be a
// subscription, which Waiting lacks.
func (c *Conn) Stream() string {
	switch d := c.decoder.(type) {
	case *http1:
		if d.response.phase != inHead {
			return d.response.call.name
		}
	case *http2:
		if len(d.streams) > 0 {
			oldest := slices.Min(slices.Collect(maps.Keys(d.streams)))
			return d.streams[oldest].call.name
		}
	case *fastcgi:
		if d.answering != nil {
			return d.answering.call.name
		}
	}
	return ""
}

// giveUp makes the connection opaque, until a piece begins a message of its protocol.
func (c *Conn) giveUp() {
	c.opening = opening{over: true}
	c.decoder = nil
	c.client.dropUnit()
	c.server.dropUnit()
	c.pending = nil
	c.batch = nil
	c.transaction = nil
	c.ledger = ledger{}
}

// switchTo hands the rest of the connection to another protocol, or makes it opaque for good if that is nil.
func (c *Conn) switchTo(next *protocol) {
	c.giveUp()
	c.protocol = next
	if next == nil {
		c.protocol = &protocol{}
		return
	}
	c.decoder = next.start(c, false)
}

// Waiting returns the requests by which the client waits for work now: its subscriptions, such as basic.consume, SUBSCRIBE and LISTEN,
// and its blocking reads that have no answer yet, such as BRPOP. Each comes once for each channel or read. A subscription has only its name.
func (c *Conn) Waiting() (asks []Ask) {
	for _, name := range c.subscriptions {
		asks = append(asks, Ask{Name: name})
	}
	for _, call := range c.pending {
		if call.blocks {
			asks = append(asks, call.asAsk())
		}
	}

	slices.SortStableFunc(asks, func(a, b Ask) int { return cmp.Compare(a.Name, b.Name) })
	return asks
}

// InDoubt returns the writes that may have taken effect if the connection ends now: the client has sent them, with their COMMIT if they
// need one, and the server has not answered.
func (c *Conn) InDoubt() []Write {
	if d, ok := c.decoder.(*mongo); ok {
		return d.inDoubt()
	}

	var writes []Write
	ledger := c.ledger.clone()
	for _, call := range c.pending {
		writes = append(writes, ledger.apply(call, full)...)
	}

	for _, call := range c.openHTTPCalls() {
		if call.writes {
			writes = append(writes, call.write(full))
		}
	}
	return writes
}

func (c *Conn) openHTTPCalls() (calls []*call) {
	switch d := c.decoder.(type) {
	case *http1:
		return d.unanswered
	case *fastcgi:
		return d.unanswered()
	case *http2:
		for _, number := range slices.Sorted(maps.Keys(d.streams)) {
			if s := d.streams[number]; !s.answered {
				calls = append(calls, s.call)
			}
		}
	}
	return calls
}

// put sets a key, unless that would make the map too large.
func put[K comparable, V any](entries map[K]V, key K, value V) {
	if _, exists := entries[key]; exists || len(entries) < entriesMax {
		entries[key] = value
	}
}
