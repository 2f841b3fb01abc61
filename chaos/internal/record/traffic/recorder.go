package traffic

import (
	"cmp"
	"io"
	"regexp"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/internal/backend/containers"
)

const (
	// backlogMax limits the events that are not decoded yet. A run that passes with less traffic never pays for the decoders.
	backlogMax = 400_000

	messagesMax = 100_000
	// BodyMax is the size of the largest message whose Body is read.
	BodyMax = 256 << 10

	// writesApart is the longest time between the first and the last write of a message without a length. A response that stays open
	// has many messages.
	writesApart = time.Millisecond
)

var contentLength = regexp.MustCompile(`\n(?i:content-length):`)

// Recorder implements containers.Witness. The zero value is ready for use.
type Recorder struct {
	Dir  string  // for a temporary file
	Rate float64 // of the load, in operations per second
	// Schema describes the messages of gRPC. It may be nil.
	Schema Schema

	mu      sync.Mutex
	tally   tally
	backlog []event
	spool   spool // has the data of the backlog

	conns  map[uint64]*conn // nil until the backlog is decoded
	record Record           // its times count from 1970
}

// event is a piece that was sent, the end of one direction, or an arrival.
type event struct {
	at               time.Duration
	conn             uint64
	fromClient, end  bool
	sender, receiver string
	size             int
	arrived          uint64
}

type conn struct {
	decoder        *protocol.Conn // nil after both ends have closed
	client, server direction
	open           int // requests without a reply
	only           int // the position of the open request, if no other one has overlapped with it
}

type direction struct {
	sent   uint64
	flying []flight
	ended  bool

	latest     int    // the index of its latest message
	unfinished bool   // that message may go on
	sized      bool   // it has announced its length
	text       []byte // of that message
}

// flight is a message that has not arrived.
type flight struct {
	message int
	end     uint64 // the bytes of its direction up to its end
}

// Tapped implements containers.Listener.
func (*Recorder) Tapped(containers.Tap, error) {}

// See implements containers.Listener.
func (r *Recorder) See(p containers.Piece) (hold bool) {
	if len(p.Data) > 0 {
		r.count(p.Sender, p.Receiver)
	}
	r.add(event{conn: p.Conn, fromClient: p.FromClient, end: p.End, sender: p.Sender, receiver: p.Receiver}, p.Data)
	return false
}

// Arrived implements containers.Witness.
func (r *Recorder) Arrived(conn uint64, fromClient bool, total uint64) {
	r.add(event{conn: conn, fromClient: fromClient, arrived: total}, nil)
}

func (r *Recorder) add(e event, data []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()

	e.at = time.Duration(time.Now().UnixNano())
	e.size = len(data)
	if r.conns == nil && len(r.backlog) < backlogMax {
		err := r.spool.add(r.Dir, data)
		if err == nil {
			r.postpone(e)
			return
		}
	}

	r.decodeBacklog()
	r.decode(e, data)
}

// postpone appends an event to the backlog. It doubles the capacity itself, because append would copy a long slice much more often.
func (r *Recorder) postpone(e event) {
	if len(r.backlog) == cap(r.backlog) {
		r.backlog = slices.Grow(r.backlog, len(r.backlog)+1)
	}
	r.backlog = append(r.backlog, e)
}

// Close forgets the messages that are not decoded yet.
func (r *Recorder) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.backlog = nil
	r.spool.clear()
}

// Record returns the messages until now, on a clock that begins at `zero`.
func (r *Recorder) Record(zero time.Time) Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.decodeBacklog()

	sinceZero := func(at time.Duration) time.Duration {
		if at == 0 {
			return 0
		}
		return at - time.Duration(zero.UnixNano())
	}
	record := Record{Messages: slices.Clone(r.record.Messages), Full: sinceZero(r.record.Full)}
	for i := range record.Messages {
		m := &record.Messages[i]
		m.Sent = sinceZero(m.Sent)
		m.Arrived = sinceZero(m.Arrived)
	}
	return record
}

func (r *Recorder) decodeBacklog() {
	if r.conns != nil {
		return
	}
	r.conns = map[uint64]*conn{}

	spooled := r.spool.reader()
	for _, e := range r.backlog {
		data := make([]byte, e.size)
		if _, err := io.ReadFull(spooled, data); err != nil {
			r.record.Full = cmp.Or(r.record.Full, e.at)
		}
		r.decode(e, data)
	}
	r.backlog = nil
	r.spool.clear()
}

// decode adds an event to the record. Once the record is full, it still tracks arrivals, so that no recorded message looks lost.
func (r *Recorder) decode(e event, data []byte) {
	isFull := max(len(r.record.Messages), len(r.conns)) >= messagesMax
	if isFull && r.record.Full == 0 {
		r.record.Full = e.at
	}
	isRecorded := len(data) > 0 && r.record.Full == 0

	c := r.conns[e.conn]
	if c == nil && !isRecorded {
		return
	}
	if c == nil {
		c = &conn{decoder: protocol.NewConn(func(int64) bool { return false })}
		r.conns[e.conn] = c
	}

	d := &c.server
	if e.fromClient {
		d = &c.client
	}
	if isRecorded && c.decoder != nil {
		r.noteSent(c, d, e, data)
	}
	for len(d.flying) > 0 && d.flying[0].end <= e.arrived {
		r.record.Messages[d.flying[0].message].Arrived = e.at
		d.flying = d.flying[1:]
	}

	d.ended = d.ended || e.end
	if c.client.ended && c.server.ended {
		c.decoder = nil
	}
	if c.decoder == nil && len(c.client.flying)+len(c.server.flying) == 0 {
		delete(r.conns, e.conn)
	}
}

func (r *Recorder) noteSent(c *conn, d *direction, e event, data []byte) {
	d.sent += uint64(len(data))
	said := c.decoder.Feed(e.fromClient, data, false)

	isFraming := said.Name == "" && !said.Opaque && !d.unfinished // such as a PING of HTTP/2
	if said.Setup || isFraming {
		return
	}

	continues := said.Name == "" && d.unfinished && (d.sized || e.at-r.record.Messages[d.latest].Sent <= writesApart)
	if !continues {
		d.sized = said.Name != "" && said.Rest == protocol.RestFollows && contentLength.Match(data)
		d.latest = len(r.record.Messages)
		d.text = nil
		r.record.Messages = append(r.record.Messages, Message{From: e.sender, To: e.receiver, Sent: e.at})
	}

	m := &r.record.Messages[d.latest]
	m.Bytes += len(data)
	m.Arrived = 0
	if said.Name != "" {
		m.Answers = c.pair(said, e.fromClient, d.latest+1)
	}
	if said.Name != "" && !said.Opaque {
		m.Name = said.Name
		m.Status = said.Answer.Head()
	}

	if n := len(d.flying); n > 0 && d.flying[n-1].message == d.latest {
		d.flying = d.flying[:n-1]
	}
	d.unfinished = said.Rest == protocol.RestFollows || said.Rest == protocol.RestUnknown && said.Opaque
	if !d.unfinished || !d.sized {
		d.flying = append(d.flying, flight{message: d.latest, end: d.sent})
	}

	if protobuf := c.decoder.Protobuf(); protobuf != nil {
		m.Body = r.bodyOfProtobuf(*protobuf, e.fromClient)
	} else if m.Bytes <= BodyMax && len(m.Fields) == 0 {
		d.text = append(d.text, data...)
		m.Body = bodyOf(d.text)
	}
	if !d.unfinished || m.Bytes > BodyMax {
		d.text = nil
	}
}

// bodyOfProtobuf names the fields of a message if the schema has its method.
func (r *Recorder) bodyOfProtobuf(message protocol.Protobuf, isRequest bool) Body {
	var method protoreflect.MethodDescriptor
	if r.Schema != nil {
		method = r.Schema.GRPCMethod(message.Method)
	}

	switch {
	case method == nil:
		return protobufBody(message.Data)
	case isRequest:
		return namedBody(message, method.Input())
	}
	return namedBody(message, method.Output())
}

// pair returns the position of the request that a message answers, or zero. Unknown protocols need not consist of requests and replies.
func (c *conn) pair(said protocol.Message, fromClient bool, position int) (request int) {
	switch {
	case said.Opaque:
	case fromClient:
		c.open += max(1, len(said.Asks))
		c.only = 0
		if c.open == 1 {
			c.only = position
		}
	case said.Reply:
		request = c.only
		c.only = 0
		c.open = max(0, c.open-1)
	}
	return request
}
