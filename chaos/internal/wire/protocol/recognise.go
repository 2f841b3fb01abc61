package protocol

import (
	"bytes"
	"regexp"
)

// A protocol tells how to recognise its bytes.
type protocol struct {
	// client and server match the first bytes of a connection, as Latin-1, if this side sends them.
	client, server *regexp.Regexp
	// resumes reports whether a piece after a gap begins a message from which a new decoder can go on. It is nil if none can.
	resumes func(fromClient bool, data []byte) bool
	start   func(c *Conn, resumed bool) decoder
}

// protocols are tried in this order. MongoDB comes first, because its size may look like another signature. Lines come last, because they
// match the most.
func protocols() []*protocol {
	return []*protocol{
		mongoProtocol(), tlsProtocol(), postgresProtocol(), redisProtocol(), http1Protocol(), http2Protocol(), amqpProtocol(),
		fastcgiProtocol(), mysqlProtocol(), natsProtocol(), linesProtocol(),
	}
}

// openingMax is the longest first line that is recognised.
const openingMax = 8 << 10

// opening collects the first bytes of a connection until they tell its protocol.
type opening struct {
	over       bool
	fromClient bool
	data       []byte
}

// recognise looks for a decoder. It returns the bytes to decode, with those that it has held back, or nil if it needs more of them.
func (c *Conn) recognise(fromClient bool, data []byte) []byte {
	o := &c.opening
	if len(o.data) > 0 && o.fromClient != fromClient {
		c.sayOpaque(o.fromClient, len(o.data)) // too late for its name, but the reply refers to it
		c.piece = piece{}
		c.switchTo(nil)
	}
	if o.over {
		c.resume(fromClient, data)
		return data
	}

	inLongLine := len(o.data) > signatureMax && len(o.data) < openingMax && isText(data) && bytes.IndexByte(data, '\n') < 0
	o.fromClient = fromClient
	o.data = append(o.data, data...)
	if inLongLine {
		return nil
	}

	data = o.data
	head := latin1(data[:min(len(data), openingMax)])
	for _, p := range protocols() {
		signature := p.server
		if fromClient {
			signature = p.client
		}
		if signature != nil && signature.MatchString(head) {
			c.switchTo(p)
			return data
		}
	}

	if len(data) < openingMax && unfinished.MatchString(head) {
		return nil
	}
	c.switchTo(nil)
	return data
}

// signatureMax is the length of the longest signature that is no line.
const signatureMax = 16

func beginsWith(signature *regexp.Regexp, data []byte) bool {
	return signature.MatchString(latin1(data[:min(len(data), signatureMax)]))
}

// unfinished matches bytes that may still become a signature: those of a frame with a small size, of TLS, of MySQL, of MongoDB, of FastCGI,
// of AMQP, of Redis, or a line without its end.
var unfinished = regexp.MustCompile(`^(?s:\x00(\x00.{0,6})?|\x16|.(\x00(\x00(\x00\x0a?)?)?)?|` +
	`.[\x00-\x07](\x00(\x00.{0,4}|\x00.{4}\x00{1,4}([\xd4\xdd](\x07\x00?)?)?)?)?|\x01[\x01\x09](\x00.{0,4})?|` +
	`AMQP\x00.{0,2}|\*\d{0,7}(\r\n?)?|\w[^\x00-\x08\n]*)$`)

func (c *Conn) resume(fromClient bool, data []byte) {
	candidates := []*protocol{c.protocol}
	if c.protocol == nil {
		candidates = protocols()
	}

	for _, p := range candidates {
		if p.resumes != nil && p.resumes(fromClient, data) {
			c.giveUp()
			c.protocol = p
			c.decoder = p.start(c, true)
			return
		}
	}
}

// latin1 makes a rune of each byte, so that a regular expression can match binary data.
func latin1(data []byte) string {
	runes := make([]rune, len(data))
	for i, b := range data {
		runes[i] = rune(b)
	}
	return string(runes)
}

func isText(data []byte) bool {
	return !bytes.ContainsFunc(data, func(r rune) bool { return r < '\t' })
}
