package protocol

import (
	"bufio"
	"bytes"
	"cmp"
	"math"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// net/http parses the heads. Its bodies block on a connection, so their ends are found here, by RFC 9112, sections 6.3 and 7.1.

var http1Opening = regexp.MustCompile(`^[A-Z-]{3,16} \S+ HTTP/1\.[01]\r?\n`)

func http1Protocol() *protocol {
	return &protocol{
		client:  http1Opening,
		resumes: func(fromClient bool, data []byte) bool { return fromClient && http1Opening.Match(data) },
		start:   func(c *Conn, _ bool) decoder { return &http1{Conn: c} },
	}
}

type http1 struct {
	*Conn
	request, response http1Message
	unanswered        []*call
}

// http1Message is the message that one side is sending.
type http1Message struct {
	call  *call
	phase http1Phase
	head  []byte
	size  int    // of the body or the chunk
	start []byte // of the body
	isOK  bool   // the status is 2xx
}

type http1Phase int

const (
	inHead http1Phase = iota
	inBody
	inChunkSize
	inChunk
	inTrailer
)

var (
	safeMethods = set("GET HEAD OPTIONS TRACE CONNECT")
	httpActions = actions{http.MethodDelete: Deletes}
)

func (c *Conn) httpCommand(method, target string) command {
	if !isVerb(method) {
		method = "*"
	}

	route := ""
	if parsed, err := url.ParseRequestURI(target); err == nil {
		route = c.generalise(parsed.Path)
	}

	path, query, _ := strings.Cut(target, "?")
	words := strings.FieldsFunc(query, func(r rune) bool { return r == '&' || r == '=' })
	return httpActions.named(command{shape: shapeOf(append(words, method, path)), writes: !safeMethods[method]}, method, route)
}

// bodyStartMax is enough to tell an empty body.
const bodyStartMax = 16

var emptyBodies = set(`[] {} null ""`)

// endBody notes whether a response says that there is nothing.
func (c *Conn) endBody(call *call, isOK bool, start []byte) {
	text := string(bytes.Join(bytes.Fields(start), nil))
	o := full
	if isOK && len(start) < bodyStartMax && (text == "" || emptyBodies[text]) {
		o = empty
	}
	c.noteOutcome(call, o)
	c.piece.outcome = max(c.piece.outcome, o)
}

func (h *http1) rest(fromClient bool) Rest {
	if fromClient {
		return restIf(h.request.phase != inHead)
	}
	return restIf(h.response.phase != inHead)
}

func (h *http1) fromClient(r *reader) bool {
	m := &h.request
	if m.phase != inHead {
		if len(r.data) == 0 {
			return false
		}

		call := m.call
		more, _ := h.body(m, r)
		call.id = cmp.Or(call.id, r.claimID())
		h.continueRequest(call)
		return more
	}

	head, more := h.head(m, r)
	if head == nil {
		return more
	}

	request, err := http.ReadRequest(head)
	if err != nil || len(h.unanswered) >= entriesMax {
		h.giveUp()
		return false
	}

	call := h.say(h.httpCommand(request.Method, request.RequestURI), r.claimID())
	h.unanswered = append(h.unanswered, call)
	m.beginBody(call, request.ContentLength, request.TransferEncoding)
	return true
}

func (h *http1) fromServer(r *reader) bool {
	m := &h.response
	if m.phase != inHead {
		if len(r.data) == 0 {
			return false
		}

		h.sayReply(m.call, Answer{}, neutral)
		more, ended := h.body(m, r)
		if ended {
			h.endBody(m.call, m.isOK, m.start)
		}
		return more
	}

	head, more := h.head(m, r)
	if head == nil {
		return more
	}

	call := &call{name: "nothing"} // such as 408, before the server closes an idle connection
	if len(h.unanswered) > 0 {
		call = h.unanswered[0]
	}

	method := call.verb()
	response, err := http.ReadResponse(head, &http.Request{Method: method})
	if err != nil {
		h.giveUp()
		return false
	}

	status := response.StatusCode
	if status < http.StatusOK && status != http.StatusSwitchingProtocols {
		h.continueReply(call)
		return true
	}

	h.unanswered = h.unanswered[min(len(h.unanswered), 1):]
	h.sayReply(call, Answer{To: call.name, Status: status}, neutral)
	h.store(call, outcomeOfStatus(strconv.Itoa(status)))
	m.isOK = status/100 == 2 && method != http.MethodHead

	switch {
	case status == http.StatusSwitchingProtocols || method == http.MethodConnect && m.isOK:
		h.upgrade(call, response.Header.Get("Upgrade"))
	case response.Body == http.NoBody:
		h.endBody(call, m.isOK, nil)
	default:
		m.beginBody(call, response.ContentLength, response.TransferEncoding)
	}
	return true
}

// upgrade leaves HTTP/1, such as for a WebSocket or a tunnel.
func (h *http1) upgrade(call *call, to string) {
	if !strings.EqualFold(to, "h2c") {
		h.switchTo(nil)
		return
	}

	// The request becomes stream 1 (RFC 7540, section 3.2).
	h.switchTo(http2Protocol())
	h.decoder.(*http2).streams[1] = &stream{call: call}
}

// head reads one line, and returns the head if this line has ended it.
func (h *http1) head(m *http1Message, r *reader) (head *bufio.Reader, more bool) {
	line, done := r.line()
	if !done || len(line) == 0 && len(m.head) == 0 {
		return nil, done
	}

	m.head = append(append(m.head, line...), '\n')
	if len(m.head) > 2*keepMax {
		h.giveUp()
		return nil, false
	}
	if len(line) > 0 {
		return nil, true
	}

	head = bufio.NewReaderSize(bytes.NewReader(m.head), len(m.head))
	m.head = nil
	return head, true
}

func (m *http1Message) beginBody(call *call, length int64, encodings []string) {
	m.call = call
	m.start = nil

	switch {
	case len(encodings) > 0: // net/http accepts only chunked
		m.phase = inChunkSize
	case length < 0: // it ends with the connection
		m.phase = inBody
		m.size = math.MaxInt
	case length > 0:
		m.phase = inBody
		m.size = int(length)
	}
}

// body reads one unit, and reports whether that has ended the body.
func (h *http1) body(m *http1Message, r *reader) (more, ended bool) {
	if m.phase == inBody || m.phase == inChunk {
		start, done := r.take(m.size, bodyStartMax-len(m.start))
		if !done {
			return false, false
		}

		m.start = append(m.start, start...)
		if m.phase == inChunk {
			m.phase = inChunkSize
			return true, false
		}
		m.phase = inHead
		return true, true
	}

	line, done := r.line()
	switch {
	case !done:
		return false, false
	case m.phase == inTrailer && len(line) == 0:
		m.phase = inHead
		return true, true
	case m.phase == inTrailer || len(line) == 0: // a field, or the line end after a chunk
		return true, false
	}

	digits, _, _ := strings.Cut(string(line), ";")
	size, err := strconv.ParseUint(strings.TrimSpace(digits), 16, 31)
	if err != nil {
		h.giveUp()
		return false, false
	}

	m.size = int(size)
	m.phase = inChunk
	if size == 0 {
		m.phase = inTrailer
	}
	return true, false
}

// outcomeOfStatus says whether a server has dealt with a write. Most statuses from 400 to 499 are its last word, such as 409 for a write
// that it has already. But 408 (RFC 9110, section 15.5.9) and 429 (RFC 6585, section 4) ask for another try.
func outcomeOfStatus(status string) outcome {
	if strings.HasPrefix(status, "5") || status == "408" || status == "429" {
		return failed
	}
	return full
}
