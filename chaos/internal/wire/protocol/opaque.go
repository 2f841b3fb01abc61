package protocol

import (
	"fmt"
	"regexp"
)

// sizeClasses are coarse, so that a longer number or name rarely changes the class. The last is below the size of a full segment, and of
// the first records of Go's TLS. So all larger messages have one name, however they are cut.
var sizeClasses = []int{32, 64, 96, 128, 192, 256, 384, 512, 768, 1024}

// turns remembers which side has sent opaque bytes last.
type turns struct {
	request    string // the latest, if it has no reply yet
	fromClient bool
	large      bool // the message may go on
}

// sayOpaque names a piece or a record by its size.
func (c *Conn) sayOpaque(fromClient bool, size int) {
	name := fmt.Sprintf("over %d bytes", sizeClasses[len(sizeClasses)-1])
	large := true
	for _, class := range sizeClasses {
		if size <= class {
			name = fmt.Sprintf("about %d bytes", class)
			large = false
			break
		}
	}

	last := c.turns
	c.turns = turns{request: last.request, fromClient: fromClient, large: large}
	c.piece.Opaque = true

	continues := last.large && last.fromClient == fromClient
	if continues || c.piece.names.highest() >= ordinary {
		return
	}

	var answer Answer
	if fromClient {
		c.turns.request = name
	} else if last.request != "" {
		name = "reply of " + name + " to " + last.request
		answer.To = last.request
		c.turns.request = ""
		c.piece.Reply = true
	}
	c.piece.names.add(name, ordinary, answer, Command{Verb: "opaque"})
}

// The types of the records of TLS (RFC 8446, section 5.1).
const (
	tlsChangeCipherSpec = 20
	tlsHandshake        = 22
	tlsApplicationData  = 23
)

var (
	handshake = command{name: "handshake", rank: setup}
	tlsHello  = regexp.MustCompile(`^\x16\x03`)

	tlsRecords = framing{5, func(header []byte) int {
		if header[0] < tlsChangeCipherSpec || header[0] > tlsApplicationData || header[1] != 3 {
			return -1
		}
		return bigEndian(header[3:])
	}}
)

func tlsProtocol() *protocol {
	return &protocol{
		client:  tlsHello,
		resumes: func(_ bool, data []byte) bool { return tlsRecords.fills(data) },
		start:   func(c *Conn, _ bool) decoder { return &tls{Conn: c} },
	}
}

// tls names records. Version 1.3 disguises the end of its handshake as application data, so that is told by the order of the records.
// A session ticket that comes after the first request looks like the reply to it.
type tls struct {
	*Conn
	awaitsFinished bool // the client has not ended the handshake of version 1.3
	clientAnswered bool // but it has begun to
	awaitsRequest  bool // so the server sends tickets or a greeting
}

func (t *tls) fromClient(r *reader) bool {
	record, ok := t.nextFrame(r, tlsRecords)
	switch {
	case !ok:
	case record.header[0] == tlsHandshake || record.header[0] == tlsChangeCipherSpec:
		t.say(handshake, 0)
	case t.awaitsFinished:
		// Finished has 4 bytes of header, a hash of 32 or 48, its true type, and a tag of 16 (sections 4.4.4 and 5.2).
		t.awaitsFinished = record.size != 53 && record.size != 69
		t.clientAnswered = true
		t.say(handshake, 0)
	default:
		t.awaitsRequest = false
		t.sayOpaque(true, record.size)
	}
	return ok
}

func (t *tls) fromServer(r *reader) bool {
	record, ok := t.nextFrame(r, tlsRecords)
	if !ok {
		return false
	}

	if t.clientAnswered { // also if Finished shared its record with a certificate
		t.awaitsFinished = false
	}
	if record.header[0] == tlsHandshake && isServerHello13(record.body) {
		t.awaitsFinished = true
		t.awaitsRequest = true
	}

	if record.header[0] == tlsHandshake || record.header[0] == tlsChangeCipherSpec || t.awaitsRequest {
		t.sayReply(&call{command: handshake}, full.replyTo(handshake.name), full)
	} else {
		t.sayOpaque(false, record.size)
	}
	return true
}

// isServerHello13 looks at the cipher suite, since only those of version 1.3 begin with 0x13 (section 4.1.3 and appendix B.4).
func isServerHello13(body fields) bool {
	const serverHello = 2
	if body.byte() != serverHello {
		return false
	}

	body.bytes(3 + 2 + 32)       // length, version, random
	body.bytes(int(body.byte())) // session
	return body.byte() == 0x13
}
