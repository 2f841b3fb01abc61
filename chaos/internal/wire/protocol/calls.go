package protocol

import "cmp"

// A command is what a request means, whatever its values are.
type command struct {
	name  string
	says  Command // see meaning
	shape uint32  // see Ask
	rank  rank

	control   control
	savepoint string // that `control` is about
	isolation isolation

	writes bool // it can change data or take a job
	adds   bool // see Write
	polls  bool // an empty reply means that it has done nothing
	blocks bool // the server answers when it has work

	selects bool // it is named like a read, even if its function may write
}

// login stands for each message that may have a password.
var login = command{name: "login", rank: setup}

// A call is one request.
type call struct {
	command
	id          int64
	transaction *transaction
	batch       *batch

	durable bool
	commits bool // its success makes the writes of the ledger durable

	// What the decoder needs to read the reply.
	kind      byte
	replies   int
	statement *prepared
}

// An outcome is what a reply says. That of a batch is the greatest of its calls.
type outcome int

const (
	neutral outcome = iota // neither data nor its lack, as for BEGIN
	empty
	full
	failed
)

func (o outcome) replyTo(name string) Answer {
	switch o {
	case empty:
		return Answer{To: name, Outcome: Nothing}
	case failed:
		return Answer{To: name, Outcome: Failed}
	}
	return Answer{To: name, Outcome: Done}
}

// A batch is the calls that a client sends in one go. They share a name, and their replies share one too, which comes with the last of
// them. So the name of a reply does not depend on when the server flushes its buffer.
type batch struct {
	names      names
	unfinished bool // the decoder knows that more belongs to it
	unanswered int

	request  call      // the sum of its calls
	commands []Command // those that its name stands for
	reply    struct {
		outcome outcome
		id      int64
		durable bool
	}
}

// piece collects the meaning of the piece that is being decoded.
type piece struct {
	Message        // but its ID is only that of the context
	batchID  int64 // that of the batch that it ends, which does not depend on where the piece begins
	names    names
	outcome  outcome
	protobuf *Protobuf
}

func (p *piece) message(containedID int64) Message {
	m := p.Message
	m.ID = cmp.Or(p.batchID, containedID, m.ID)
	m.Name = p.names.join()
	m.Meaning = p.names.meaning()
	m.Setup = p.names.highest() == setup
	m.Empty = p.outcome == empty && !m.Setup
	m.Opaque = m.Opaque && !m.Setup
	return m
}

// touch notes that the piece is a part of this call, or of its reply.
func (c *Conn) touch(call *call) {
	c.piece.ID = cmp.Or(c.piece.ID, call.requestID())
	if call.transaction != nil {
		c.piece.Transaction = call.transaction.number
	}
}

func (call *call) requestID() int64 {
	id := call.id
	if call.batch != nil {
		id = cmp.Or(id, call.batch.request.id)
	}
	if call.transaction != nil {
		id = cmp.Or(id, call.transaction.id)
	}
	return id
}

// say names a message at once. It is for what a server sends by itself, and for protocols whose replies have no order.
func (c *Conn) say(cmd command, id int64) *call {
	return c.sayCall(&call{command: cmd, id: id, durable: cmd.writes})
}

func (c *Conn) sayCall(call *call) *call {
	c.piece.names.add(call.name, call.weight(), Answer{}, call.meaning())
	c.piece.Asks = withAsk(c.piece.Asks, call.command)
	c.continueRequest(call)
	return call
}

// push names a message that a server sends by itself.
func (c *Conn) push(cmd command, id int64) *call {
	if cmd.rank == ordinary {
		c.piece.outcome = max(c.piece.outcome, full)
	}
	return c.say(cmd, id)
}

func (c *Conn) continueRequest(call *call) {
	c.touch(call)
	c.piece.Durable = c.piece.Durable || call.durable
}

func (c *Conn) continueReply(call *call) {
	c.touch(call)
	c.piece.Reply = true
}

// sayReply names the reply to a call that `say` has returned. Without an answer, the piece only continues that reply.
func (c *Conn) sayReply(call *call, answer Answer, o outcome) {
	c.continueReply(call)
	c.noteOutcome(call, o)
	c.piece.names.add(answer.name(), call.weight(), answer, call.meaning())
	c.piece.outcome = max(c.piece.outcome, o)
	c.piece.Durable = c.piece.Durable || call.hasDurableReply(o)
}

func (call *call) hasDurableReply(o outcome) bool {
	// A request that names an id looks for no work. Its empty reply only says that there is nothing to tell.
	foundNothing := o == empty && call.polls && call.id == 0
	return call.durable && !foundNothing
}

// send adds a call to the batch. It gets no reply.
func (c *Conn) send(cmd command, id int64) *call {
	if c.batch == nil {
		c.batch = &batch{}
	}

	call := &call{command: cmd, id: id, batch: c.batch}
	c.piece.Asks = withAsk(c.piece.Asks, cmd)
	c.enterTransaction(call)
	c.continueRequest(call)

	c.batch.names.add(cmd.name, cmd.weight(), Answer{}, cmd.meaning())
	sum := &c.batch.request
	sum.id = cmp.Or(sum.id, id)
	sum.transaction = cmp.Or(call.transaction, sum.transaction)
	sum.durable = sum.durable || call.durable
	return call
}

// ask is send for a call that the server will answer, after all earlier ones.
func (c *Conn) ask(cmd command, id int64) *call {
	call := c.send(cmd, id)
	call.batch.unanswered++
	c.pending = append(c.pending, call)
	if len(c.pending) > 4*entriesMax {
		c.giveUp()
	}
	return call
}

// endRequests names the batch at the end of a piece, unless the piece ends inside a request.
func (c *Conn) endRequests() {
	b := c.batch
	if b == nil || b.unfinished || c.client.inUnit() {
		if c.transaction != nil {
			c.touch(&call{transaction: c.transaction})
		}
		return
	}

	c.batch = nil
	b.request.name = b.names.join()
	b.request.rank = b.names.highest()
	b.commands = b.names.meaning().Commands
	b.names = names{}
	c.piece.names.add(b.request.name, b.request.rank, Answer{}, b.commands...)
	c.piece.batchID = b.request.id
	c.continueRequest(&b.request)
}

// oldest returns the call that the server answers next. If there is none, it returns a blank call.
func (c *Conn) oldest() *call {
	if len(c.pending) == 0 {
		return &call{}
	}
	return c.pending[0]
}

// answer ends the oldest call.
func (c *Conn) answer(o outcome) {
	id := c.server.claimID()
	if len(c.pending) == 0 {
		return
	}

	call := c.pending[0]
	c.pending[0] = nil
	c.pending = c.pending[1:]

	b := call.batch
	b.unanswered--
	b.reply.outcome = max(b.reply.outcome, o)
	b.reply.id = cmp.Or(b.reply.id, id)
	b.reply.durable = b.reply.durable || call.hasDurableReply(o)

	c.noteOutcome(call, o)
	c.confirm(call, o, id)
	if b.unanswered == 0 && b != c.batch {
		c.piece.batchID = cmp.Or(c.piece.batchID, b.reply.id)
		c.piece.ID = cmp.Or(b.request.requestID(), c.piece.ID)
		answer := b.reply.outcome.replyTo(b.request.name)
		c.piece.names.add(answer.name(), b.request.rank, answer, b.commands...)
		c.piece.outcome = max(c.piece.outcome, b.reply.outcome)
		c.touch(&b.request)
	}

	c.continueReply(call)
	c.piece.Durable = c.piece.Durable || b.reply.durable
}
