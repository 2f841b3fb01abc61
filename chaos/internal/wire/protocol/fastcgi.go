package protocol

import (
	"bytes"
	"cmp"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file follows the "FastCGI Specification" 1.0, and RFC 3875 for the variables and the response. A message has the name that it would
// have in HTTP. net/http/fcgi is a whole server, and does not export its records.

// The types of records (section 8).
const (
	fastcgiBegin     = 1
	fastcgiAbort     = 2
	fastcgiEnd       = 3
	fastcgiParams    = 4
	fastcgiStdin     = 5
	fastcgiStdout    = 6
	fastcgiGetValues = 9
	fastcgiValues    = 10
	fastcgiUnknown   = 11
)

var (
	fastcgiOpening = regexp.MustCompile(`(?s)^\x01(\x01..\x00\x08|\x09\x00\x00..).\x00`)

	// A header has the version, the type, the number of the request, and the sizes of the content and the padding (section 3.3).
	fastcgiRecords = framing{8, func(header []byte) int {
		if header[0] != 1 || header[1] < fastcgiBegin || header[1] > fastcgiUnknown {
			return -1
		}
		return bigEndian(header[4:6]) + int(header[6])
	}}
)

func fastcgiProtocol() *protocol {
	return &protocol{
		client:  fastcgiOpening,
		resumes: func(fromClient bool, data []byte) bool { return fromClient && beginsWith(fastcgiOpening, data) },
		start:   func(c *Conn, _ bool) decoder { return &fastcgi{Conn: c, requests: map[int]*fastcgiRequest{}} },
	}
}

// fastcgiRequestsMax limits the open requests of a connection. nginx and Apache have only one.
const fastcgiRequestsMax = 64

type fastcgi struct {
	*Conn
	requests           map[int]*fastcgiRequest
	sending, answering *fastcgiRequest // whose message has got the latest name, until its end
}

type fastcgiRequest struct {
	call   *call  // nil until the variables have ended
	head   []byte // the variables, and later the head of the response
	status int    // zero until that head has ended
	start  []byte // of the body of the response
}

func (f *fastcgi) rest(fromClient bool) Rest {
	if fromClient {
		return restIf(f.sending != nil)
	}
	return restIf(f.answering != nil)
}

func (f *fastcgi) unanswered() (calls []*call) {
	for _, number := range slices.Sorted(maps.Keys(f.requests)) {
		if request := f.requests[number]; request.call != nil && request.status == 0 {
			calls = append(calls, request.call)
		}
	}
	return calls
}

func (f *fastcgi) nextRecord(r *reader) (kind byte, number int, content []byte, ok bool) {
	record, ok := f.nextFrame(r, fastcgiRecords)
	if !ok {
		return 0, 0, nil, false
	}
	return record.header[1], bigEndian(record.header[2:4]), record.body[:bigEndian(record.header[4:6])], true
}

func (f *fastcgi) fromClient(r *reader) bool {
	kind, number, content, ok := f.nextRecord(r)
	if !ok {
		if f.sending != nil {
			f.continueRequest(f.sending.call)
		}
		return false
	}

	id := r.claimID()
	request := f.requests[number]
	switch {
	case kind == fastcgiGetValues:
		f.say(handshake, 0)
	case kind == fastcgiBegin && len(f.requests) >= fastcgiRequestsMax:
		f.giveUp()
	case kind == fastcgiBegin:
		f.requests[number] = &fastcgiRequest{}
	case request == nil: // the server ignores it too (section 3.3)

	case request.call == nil:
		if kind == fastcgiParams {
			f.variables(request, content)
		}
	case kind == fastcgiAbort:
		f.say(command{name: nameOf("abort", request.call.name)}, request.call.id)
		f.sending = nil
	default:
		request.call.id = cmp.Or(request.call.id, id)
		f.continueRequest(request.call)
		if kind == fastcgiStdin && len(content) == 0 && f.sending == request {
			f.sending = nil
		}
	}
	return true
}

// variables names a request at the empty record that ends them. A variable may lie in two records.
func (f *fastcgi) variables(request *fastcgiRequest, content []byte) {
	if len(content) > 0 {
		request.head = appendUpTo(request.head, content, keepMax)
		return
	}

	values := map[string]string{}
	for pairs := fields(request.head); len(pairs) > 0; {
		nameSize := fastcgiSize(&pairs)
		valueSize := fastcgiSize(&pairs)
		name := pairs.bytes(nameSize)
		value := pairs.bytes(valueSize)

		values[string(name)] = string(value)
		f.client.offerText(value)
	}

	// Most applications have one script for all routes. RFC 3875 lacks REQUEST_URI, but nginx, Apache and Caddy send it.
	target := cmp.Or(values["REQUEST_URI"], values["SCRIPT_NAME"]+values["PATH_INFO"]+"?"+values["QUERY_STRING"])
	request.call = f.say(f.httpCommand(values["REQUEST_METHOD"], target), f.client.claimID())
	request.head = nil
	f.sending = request
}

// fastcgiSize reads one byte, or four if the highest bit is set (section 3.4).
func fastcgiSize(pairs *fields) int {
	first := int(pairs.byte())
	if first < 0x80 {
		return first
	}
	return (first&0x7f)<<24 | pairs.bigEndian(3)
}

func (f *fastcgi) fromServer(r *reader) bool {
	kind, number, content, ok := f.nextRecord(r)
	if !ok {
		if f.answering != nil {
			f.sayReply(f.answering.call, Answer{}, neutral)
		}
		return false
	}

	request := f.requests[number]
	if kind == fastcgiEnd {
		delete(f.requests, number)
	}

	switch {
	case kind == fastcgiValues || kind == fastcgiUnknown:
		f.sayReply(&call{command: handshake}, full.replyTo(handshake.name), full)
	case request == nil || request.call == nil:
	case kind == fastcgiEnd:
		f.end(request)
	case kind != fastcgiStdout: // a line for the log
		f.continueReply(request.call)
	case request.status == 0:
		f.responseHead(request, content)
	default:
		request.start = appendUpTo(request.start, content, bodyStartMax)
		f.sayReply(request.call, Answer{}, neutral)
	}

	if kind == fastcgiEnd {
		r.claimID()
	}
	return true
}

var cgiHeadEnd = regexp.MustCompile(`(^|\n)\r?\n`)

// responseHead names a response at the empty line after its head.
func (f *fastcgi) responseHead(request *fastcgiRequest, content []byte) {
	request.head = append(request.head, content...)
	end := cgiHeadEnd.FindIndex(request.head)
	if end == nil {
		f.continueReply(request.call)
		if len(request.head) > keepMax {
			f.giveUp()
		}
		return
	}

	request.status = cgiStatus(request.head[:end[0]])
	request.start = appendUpTo(nil, request.head[end[1]:], bodyStartMax)
	request.head = nil

	f.sayReply(request.call, Answer{To: request.call.name, Status: request.status}, neutral)
	f.store(request.call, outcomeOfStatus(strconv.Itoa(request.status)))
	f.piece.batchID = cmp.Or(f.piece.batchID, f.server.claimID())
	f.answering = request
}

// cgiStatus follows RFC 3875, sections 6.2.1 and 6.2.3: without a status, a document is 200, and a redirect is 302.
func cgiStatus(head []byte) int {
	status := http.StatusOK
	for line := range strings.Lines(string(bytes.ToLower(head))) {
		name, value, _ := strings.Cut(line, ":")
		digits, _, _ := strings.Cut(strings.TrimSpace(value), " ")
		code, _ := strconv.Atoi(digits)

		switch {
		case name == "status" && 100 <= code && code <= 999:
			return code
		case name == "location":
			status = http.StatusFound
		}
	}
	return status
}

func (f *fastcgi) end(request *fastcgiRequest) {
	if f.sending == request {
		f.sending = nil
	}
	if f.answering == request {
		f.answering = nil
	}

	call := request.call
	if request.status == 0 { // such as FCGI_OVERLOADED
		f.sayReply(call, failed.replyTo(call.name), failed)
		return
	}

	isOK := request.status/100 == 2 && call.verb() != http.MethodHead
	f.sayReply(call, Answer{}, neutral)
	f.endBody(call, isOK, request.start)
}

func appendUpTo(kept, data []byte, limit int) []byte {
	return append(kept, data[:min(len(data), limit-len(kept))]...)
}
