// Package protocol names the messages of a TCP connection.
package protocol

// Conn decodes both directions of one connection. It recognises the protocol by the bytes, and not by the port.
type Conn struct{}

// NewConn returns the decoder for a new connection. `isID` reports whether a number of nine digits is the id of a request of the load.
func NewConn(isID func(number int64) bool) *Conn { return &Conn{} }

// Message is what one piece of a connection means. A piece with several commands is one message, because a fault hits all of them.
type Message struct {
	// Name is the same in each request and in each copy of the project, such as "INSERT INTO charges", "COMMIT", "reply to COMMIT",
	// "empty reply to BRPOP jobs", "POST /orders/ID/pay" or "201 to POST /orders". It has commands, tables, keys and routes, but no values.
	// It is empty if the piece only continues a message that has its name already, or is too short to have one.
	Name string
	// Reply means that it answers a request. A message that a server sends by itself, such as basic.deliver, is none.
	Reply bool
	// Empty means that the reply says that there is nothing: no rows, nil, 204, an empty list or line.
	Empty bool
	// Setup means a login or a handshake. Its Name is a constant.
	Setup bool
	// Opaque means that Name has only a size, as under TLS.
	Opaque bool

	// ID is the id of a request of the load that this piece contains, or else that of the request that it answers, or else the latest one of
	// its transaction. Zero means none.
	ID int64
	// Transaction numbers the transactions of the connection from 1. It is zero outside of one. BEGIN, COMMIT and their replies are inside.
	Transaction uint64

	// Durable means that it can change data for good, or take a job: a COMMIT that has written, a write outside of a transaction, a POST,
	// a publish, a delivery, an acknowledgement, and each reply to these that is not the empty result of a poll.
	Durable bool
	// Stored has the writes that the server confirms with this piece.
	Stored []Write
}

// Write is a statement that adds something each time that it takes effect, such as an INSERT or an INCR. An upsert is none, and neither is
// a push into a queue, which may rightly get a job twice.
type Write struct {
	Name string // as Message.Name of the statement alone
	ID   int64  // as Message.ID
}

// Feed decodes the next bytes of one direction. `gap` says that bytes are missing before them. Feed does not keep `data`.
func (c *Conn) Feed(fromClient bool, data []byte, gap bool) Message { return Message{} }

// Waiting returns the names of the requests by which the client waits for work now: its subscriptions, such as basic.consume, SUBSCRIBE and
// LISTEN, and its blocking reads that have no answer yet, such as BRPOP. The name of a request alone is as in Message.
func (c *Conn) Waiting() []string { return nil }

// InDoubt returns the writes that may have taken effect if the connection ends now: the client has sent them, with their COMMIT if they
// need one, and the server has not answered.
func (c *Conn) InDoubt() []Write { return nil }
