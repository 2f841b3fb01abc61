package protocol

import (
	"bytes"
	"cmp"
	"regexp"
	"strconv"
	"strings"

	h2 "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/encoding/protowire"
)

// This file follows RFC 9113 and "gRPC over HTTP2". After a gap, the tables of HPACK are lost, so the connection stays opaque.

var (
	http2Preface = regexp.MustCompile(`^PRI \* HTTP/2\.0\r\n`)
	// A server of gRPC sends its settings without waiting for the client.
	http2Settings = regexp.MustCompile(`(?s)^\x00\x00.\x04\x00{5}`)

	http2Frames = framing{9, func(header []byte) int { return bigEndian(header[:3]) }}

	grpcMethod = regexp.MustCompile(`^/[\w.]+/\w+$`)
	// grpcRead matches the methods that change nothing by the custom of Google's API guide, and of the health and reflection services.
	grpcRead = regexp.MustCompile(`/(Get|BatchGet|List|Search|Query|Find|Read|Range|Check|Watch|ServerReflection)([A-Z]\w*)?$`)
)

func http2Protocol() *protocol {
	return &protocol{client: http2Preface, server: http2Settings, start: func(c *Conn, _ bool) decoder {
		return &http2{Conn: c, requests: newHTTP2Side(&c.client), responses: newHTTP2Side(&c.server), streams: map[uint32]*stream{}}
	}}
}

type http2 struct {
	*Conn
	opened              bool
	requests, responses *http2Side
	streams             map[uint32]*stream
}

// http2Side decodes the frames of one direction.
type http2Side struct {
	source *bytes.Buffer
	framer *h2.Framer
	hpack  *hpack.Decoder

	// The block of headers that has begun.
	headers    map[string]string
	endsStream bool

	named uint32 // the stream of the latest message with a name; zero once this side has ended it
}

type stream struct {
	call     *call
	isGRPC   bool
	answered bool // its reply has a name

	isOK      bool
	bodyStart []byte

	requests, responses grpcMessages
}

func newHTTP2Side(r *reader) *http2Side {
	side := &http2Side{source: &bytes.Buffer{}, headers: map[string]string{}}
	side.framer = h2.NewFramer(nil, side.source)

	side.hpack = hpack.NewDecoder(4096, func(field hpack.HeaderField) {
		// A field of one byte may stand for a long value in the table, so only short ones are searched.
		r.offerText([]byte(field.Value[:min(len(field.Value), 256)]))
		if field.IsPseudo() && len(field.Name) <= len(":status") || field.Name == "content-type" || field.Name == "grpc-status" {
			put(side.headers, field.Name, field.Value)
		}
	})
	side.hpack.SetAllowedMaxDynamicTableSize(1 << 20)
	side.hpack.SetMaxStringLength(keepMax)
	return side
}

func (h *http2) fromClient(r *reader) bool {
	if h.opened {
		return h.frame(r, h.requests)
	}

	preface, done := r.take(len(h2.ClientPreface), len(h2.ClientPreface))
	switch {
	case !done:
	case string(preface) == h2.ClientPreface:
		h.opened = true
		h.say(handshake, 0)
	default:
		h.giveUp()
	}
	return done
}

func (h *http2) fromServer(r *reader) bool { return h.frame(r, h.responses) }

func (h *http2) frame(r *reader, side *http2Side) bool {
	raw, ok := h.nextFrame(r, http2Frames)
	if !ok {
		return false
	}

	fromClient := side == h.requests
	header, _ := h2.ReadFrameHeader(bytes.NewReader(raw.header))
	defer h.followStream(side, header, len(h.piece.names.parts))
	if header.Type == h2.FrameData { // not by the framer, since it may be cut
		h.data(r, fromClient, header, raw)
		return true
	}

	side.source.Write(raw.header)
	side.source.Write(raw.body)
	parsed, err := side.framer.ReadFrame()
	if err != nil {
		h.giveUp()
		return false
	}

	// PING and WINDOW_UPDATE get no name, because flow control sends them by chance.
	switch f := parsed.(type) {
	case *h2.SettingsFrame:
		h.say(handshake, 0)
	case *h2.GoAwayFrame:
		h.say(command{name: "goodbye"}, 0)
	case *h2.RSTStreamFrame:
		h.reset(fromClient, f.StreamID)
	case *h2.HeadersFrame:
		side.endsStream = f.StreamEnded()
		h.headerFragment(r, side, f.StreamID, f.HeaderBlockFragment(), f.HeadersEnded())
	case *h2.ContinuationFrame:
		h.headerFragment(r, side, f.StreamID, f.HeaderBlockFragment(), f.HeadersEnded())
	case *h2.PushPromiseFrame:
		h.headerFragment(r, side, f.PromiseID, f.HeaderBlockFragment(), f.HeadersEnded())
	}
	return true
}

// followStream updates http2Side.named after a frame, before which the piece had so many names.
func (h *http2) followStream(side *http2Side, header h2.FrameHeader, names int) {
	if len(h.piece.names.parts) > names && header.StreamID != 0 {
		side.named = header.StreamID
	}

	isHeaders := header.Type == h2.FrameHeaders || header.Type == h2.FrameContinuation
	ends := isHeaders && side.endsStream || header.Type == h2.FrameData && header.Flags.Has(h2.FlagDataEndStream)
	if ends && header.StreamID == side.named {
		side.named = 0
	}
}

func (h *http2) rest(fromClient bool) Rest {
	s := h.streams[h.responses.named]
	if fromClient {
		s = h.streams[h.requests.named]
	}
	if s == nil {
		return NoRest
	}

	messages := s.responses
	if fromClient {
		messages = s.requests
	}
	if messages.count > 0 && messages.left == 0 { // a single call of gRPC still ends its stream, but a streaming one does not
		return RestUnknown
	}
	return RestFollows
}

func (h *http2) headerFragment(r *reader, side *http2Side, number uint32, fragment []byte, isLast bool) {
	_, err := side.hpack.Write(fragment)
	if err == nil && isLast {
		err = side.hpack.Close()
	}
	if err != nil {
		h.giveUp()
	}
	if err != nil || !isLast {
		return
	}

	id := r.claimID()
	s := h.streams[number]
	switch {
	case side == h.requests && s == nil && side.headers[":method"] != "":
		h.request(number, side.headers, id)
	case side == h.responses && s != nil:
		h.response(s, side.headers)
		if side.endsStream {
			h.endResponse(number, s)
		}
	}
	clear(side.headers)
}

func (h *http2) request(number uint32, headers map[string]string, id int64) {
	path := headers[":path"]
	s := &stream{isGRPC: strings.HasPrefix(headers["content-type"], "application/grpc") && grpcMethod.MatchString(path)}

	if s.isGRPC {
		s.requests.method, s.responses.method = path, path
		s.call = h.say(command{name: nameOf(path), writes: !grpcRead.MatchString(path)}, id)
	} else {
		s.call = h.say(h.httpCommand(headers[":method"], path), id)
	}
	put(h.streams, number, s)
}

var finalStatus = regexp.MustCompile(`^[2-5]\d\d$`)

// response reads headers or trailers. The headers of gRPC say nothing about its outcome, so its first message gets the name.
func (h *http2) response(s *stream, headers map[string]string) {
	status := headers[":status"]
	code, hasCode := headers["grpc-status"]

	switch {
	case s.answered:
		h.sayReply(s.call, Answer{}, neutral)
	case s.isGRPC && code == "0":
		h.answerStream(s, empty.replyTo(s.call.name), empty)
	case s.isGRPC && hasCode:
		h.answerStream(s, failed.replyTo(s.call.name), failed)
	case finalStatus.MatchString(status) && (!s.isGRPC || status != "200"):
		s.isOK = status[0] == '2' && s.call.verb() != "HEAD"
		number, _ := strconv.Atoi(status) // it has three digits
		h.answerStream(s, Answer{To: s.call.name, Status: number}, neutral)
		h.store(s.call, outcomeOfStatus(status))
	default:
		h.continueReply(s.call)
	}
}

func (h *http2) answerStream(s *stream, answer Answer, o outcome) {
	s.answered = true
	h.sayReply(s.call, answer, o)
	if o != neutral { // a status of HTTP has no outcome yet
		h.store(s.call, o)
	}
}

func (h *http2) endResponse(number uint32, s *stream) {
	delete(h.streams, number)
	if !s.isGRPC {
		h.endBody(s.call, s.isOK, s.bodyStart)
	}
}

func (h *http2) reset(fromClient bool, number uint32) {
	s := h.streams[number]
	delete(h.streams, number)

	switch {
	case s == nil:
	case fromClient:
		h.say(command{name: nameOf("cancel", s.call.name)}, s.call.id)
	default:
		h.sayReply(s.call, failed.replyTo(s.call.name), failed)
	}
}

func (h *http2) data(r *reader, fromClient bool, header h2.FrameHeader, raw frame) {
	defer r.claimID()
	s := h.streams[header.StreamID]
	if s == nil {
		return
	}

	body := fields(raw.body)
	size := raw.size
	if header.Flags.Has(h2.FlagDataPadded) {
		size = max(size-1-int(body.byte()), 0)
		body = body.bytes(size)
	}

	switch {
	case fromClient:
		if s.isGRPC && s.requests.read(&h.piece, r, body, size) && s.requests.count > 1 {
			h.say(httpActions.named(command{writes: s.call.writes}, "message", "to", s.call.name), r.id)
		}
		s.call.id = cmp.Or(r.id, s.call.id)
		h.continueRequest(s.call)
		return
	case !s.isGRPC:
		s.bodyStart = append(s.bodyStart, body.bytes(bodyStartMax-len(s.bodyStart))...)
		h.sayReply(s.call, Answer{}, neutral)
	case !s.responses.read(&h.piece, r, body, size):
		h.continueReply(s.call)
	case s.answered:
		h.push(httpActions.named(command{writes: s.call.writes}, "message", "of", s.call.name), r.id)
	case size <= grpcPrefixSize:
		h.answerStream(s, full.replyTo(s.call.name), empty)
	default:
		h.answerStream(s, full.replyTo(s.call.name), full)
	}

	if header.Flags.Has(h2.FlagDataEndStream) {
		h.endResponse(header.StreamID, s)
	}
}

// grpcPrefixSize is that of the flag for compression and the size before each message.
const grpcPrefixSize = 5

// Protobuf is a message of gRPC, as far as its first frame has it.
type Protobuf struct {
	Method  string // such as /raft.Raft/RequestVote
	Data    []byte
	IsWhole bool
}

// Protobuf returns the first uncompressed message of gRPC that begins in the latest piece, or nil.
func (c *Conn) Protobuf() *Protobuf { return c.piece.protobuf }

// grpcMessages follows the messages in one direction of a stream.
type grpcMessages struct {
	method     string
	count      int
	prefix     []byte
	left       int  // of the latest message
	fresh      bool // all of it is left
	compressed bool
}

// read reads the start of a frame of `size` bytes, and reports whether a message begins in it.
func (m *grpcMessages) read(p *piece, r *reader, body fields, size int) (begins bool) {
	for size > 0 && len(body) > 0 {
		if m.left > 0 {
			count := min(m.left, size)
			content := body.bytes(count)
			if m.fresh {
				offerProtobuf(r, content, 4)
			}
			if m.fresh && !m.compressed && p.protobuf == nil {
				p.protobuf = &Protobuf{Method: m.method, Data: bytes.Clone(content), IsWhole: len(content) == m.left}
			}
			m.fresh = false
			m.left -= count
			size -= count
			continue
		}

		m.prefix = append(m.prefix, body.byte())
		size--
		if len(m.prefix) == grpcPrefixSize {
			*m = grpcMessages{method: m.method, count: m.count + 1, left: bigEndian(m.prefix[1:]), fresh: true, compressed: m.prefix[0] != 0}
			begins = true
			if m.left == 0 && p.protobuf == nil { // all its fields are zero
				p.protobuf = &Protobuf{Method: m.method, IsWhole: true}
			}
		}
	}
	return begins
}

// offerProtobuf looks for an id in the fields of a message. Without the schema, each string may be a message too.
func offerProtobuf(r *reader, message []byte, depth int) {
	for len(message) > 0 && depth > 0 {
		field, kind, tagSize := protowire.ConsumeTag(message)
		if tagSize < 0 || kind == protowire.StartGroupType {
			return
		}

		value := message[tagSize:]
		size := protowire.ConsumeFieldValue(field, kind, value)
		if size < 0 {
			return
		}
		message = value[size:]

		switch kind {
		case protowire.VarintType:
			number, _ := protowire.ConsumeVarint(value)
			r.offer(int64(number))
		case protowire.BytesType:
			text, _ := protowire.ConsumeBytes(value)
			r.offerText(text)
			offerProtobuf(r, text, depth-1)
		default:
			r.offer(int64(littleEndian(value[:size])))
		}
	}
}
