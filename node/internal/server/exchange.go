package server

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"raftlab/node/internal/audit"
	"raftlab/raft"
)

// exchange is one request with its reply, and the values for the log line and the metrics.
type exchange struct {
	http.ResponseWriter
	r      *http.Request
	id     string  // X-Request-ID
	route  string  // label "route" of the metrics, such as "/{key}" or "none"
	code   int     // status code; 0 until the header is written
	failed string  // failure.code of an error reply, for the log line
	rights *rights // of the caller
	behind bool    // this node has not applied the write of this request in time

	bodies   *bodyBudget // nil unless the body is large
	reserved int64       // bytes that this request has acquired from it
	reply    reservation // memory for a large reply
	conn     *connection // nil if the request has not come through Server.Listener
	writes   bool        // the request may propose a command
	series   *series     // the metrics of the route; nil if there is none

	values     [8]string // of headers, so that each needs no allocation; see setHeader
	valuesUsed int
}

func (x *exchange) WriteHeader(code int) {
	if x.code == 0 {
		x.code = code
	}
	x.ResponseWriter.WriteHeader(code)
}

func (x *exchange) Write(b []byte) (int, error) {
	if x.code == 0 {
		x.code = http.StatusOK
	}
	return x.ResponseWriter.Write(b)
}

// setHeader sets a header of the reply. The name must have its canonical form.
func (x *exchange) setHeader(name, value string) {
	n := x.valuesUsed
	if n == len(x.values) {
		x.Header()[name] = []string{value}
		return
	}
	x.values[n], x.valuesUsed = value, n+1
	x.Header()[name] = x.values[n : n+1 : n+1]
}

// Unwrap lets http.ResponseController reach the connection.
func (x *exchange) Unwrap() http.ResponseWriter { return x.ResponseWriter }

// All replies can share these header values, because net/http does not modify them.
var (
	noSniff = []string{"nosniff"}
	noStore = []string{"no-store"} // value of Cache-Control; otherwise a cache between a client and a node could return old values
)

// newExchange returns the exchange for a request, and sets the headers that every reply has. The reply to a PUT has only eight
// headers in the map, because a Go map with more entries needs three times the memory.
func (s *shared) newExchange(w http.ResponseWriter, r *http.Request) *exchange {
	x := &exchange{rights: noRights, ResponseWriter: w, r: r, id: requestID(r.Header), route: "none"}
	h := w.Header()
	x.conn, _ = r.Context().Value(connectionKey{}).(*connection)
	x.setHeader("X-Request-Id", x.id)
	h["X-Content-Type-Options"] = noSniff
	h["Raft-Served-By"] = s.servedBy
	if name := s.clusterName(); name != nil {
		h[headerCluster] = name
	}

	if r.Method != http.MethodPut && r.Method != http.MethodDelete { // caches never store replies to these methods (RFC 9110 §9.3)
		h["Cache-Control"] = noStore
	}
	return x
}

// finish records the metrics and the log line of a request. If the handler has panicked, finish first replies with status 500.
func (s *shared) finish(x *exchange, began time.Time) {
	audit.End(x)
	if p := recover(); p != nil {
		if p == http.ErrAbortHandler {
			panic(p)
		}
		s.log.Error("bug in a handler", "request_id", x.id, "method", x.r.Method, "path", x.r.URL.EscapedPath(), "panic", p, "stack", string(debug.Stack()))
		if x.code != 0 {
			panic(http.ErrAbortHandler) // closes the connection, so that the client notices the incomplete reply
		}
		s.fail(x, &failure{status: http.StatusInternalServerError, code: "bug", unknown: true,
			message: "internal error (a bug in raftd); the request may have taken effect"})
	}
	now := time.Now()
	if x.writes {
		x.conn.replied.Store(new(now))
	}
	took := now.Sub(began)
	s.metrics.observe(x, took)
	if strings.HasSuffix(x.route, "/{key}") && x.code < 500 {
		s.metrics.served.Add(1)
		s.metrics.servedMicros.Add(took.Microseconds())
	}
	if s.log.Enabled(x.r.Context(), slog.LevelDebug) {
		s.log.Debug("request", "request_id", x.id, "method", x.r.Method, "path", x.r.URL.EscapedPath(), "code", x.code,
			"failure", x.failed, "took", took, "from", x.r.RemoteAddr, "token", x.rights.name)
	}
}

// sendBody sends a reply. After a HEAD request, sendBody sends only the headers.
func (s *shared) sendBody(x *exchange, status int, contentType string, body []byte) {
	if sendHeader(x, status, contentType, len(body)) {
		x.Write(body) // an error means that the client has disconnected
	}
}

// sendHeader sends the headers of a reply, and reports whether the body must follow.
func sendHeader(x *exchange, status int, contentType string, length int) bool {
	x.setHeader("Content-Type", contentType)
	if x.r.Method == http.MethodHead || length >= 2<<10 { // net/http adds the length of shorter bodies
		x.setHeader("Content-Length", strconv.Itoa(length))
	}
	x.WriteHeader(status)
	return x.r.Method != http.MethodHead
}

func (s *shared) text(x *exchange, status int, lines string) {
	s.sendBody(x, status, typeUTF8, []byte(lines))
}

// setPosition sets the reply headers Raft-Index, Raft-Term and, if the leader is known, Raft-Leader.
func setPosition(x *exchange, index raft.Index, term raft.Term, leader string) {
	x.setHeader("Raft-Index", strconv.FormatUint(uint64(index), 10))
	x.setHeader("Raft-Term", strconv.FormatUint(uint64(term), 10))
	if leader != "" {
		x.setHeader("Raft-Leader", leader)
	}
}

// A failure is a reply that reports an error.
type failure struct {
	status  int
	code    string // for programs
	message string // for people: what is wrong, and what to do
	unknown bool   // the write may have happened, or may still happen
	retry   bool   // the same request may soon succeed
}

// refuse returns a failure with the given status, for a request that had no effect.
func refuse(status int, code, format string, args ...any) *failure {
	return &failure{status: status, code: code, message: fmt.Sprintf(format, args...)}
}

// tooMany returns a failure with status 429, for a request that exceeds a limit of this node and had no effect.
func tooMany(format string, args ...any) *failure {
	return &failure{status: http.StatusTooManyRequests, code: tooManyRequests, message: fmt.Sprintf(format, args...), retry: true}
}

// pending returns a failure with status 504, for a write that may have happened or may still happen.
func pending(code, message string) *failure {
	return &failure{status: http.StatusGatewayTimeout, code: code, message: message, unknown: true}
}

// unavailable returns a failure with status 503, for a request that had no effect because of a temporary problem.
func unavailable(code, format string, args ...any) *failure {
	return &failure{status: http.StatusServiceUnavailable, code: code, message: fmt.Sprintf(format, args...), retry: true}
}

type failureReply struct {
	Status    string    `json:"status,omitempty"` // "pending" if the status code is 504, else empty
	Error     string    `json:"error"`
	Message   string    `json:"message"`
	Definite  bool      `json:"definite"`
	Leader    *string   `json:"leader"`
	Term      raft.Term `json:"term"`
	RequestID string    `json:"request_id"`
}

func (s *shared) fail(x *exchange, f *failure) {
	status := s.node.Status()
	if f.code == noLeader && status.Removed {
		f = wasRemoved
	}
	if f.code == noLeader && status.Outdated != "" {
		f = isOutdated(status.Outdated)
	}
	if f.code == noLeader && hasLostFiles(status) {
		f = refuse(http.StatusServiceUnavailable, noLeader, "try another node: %v", status.DiskErr)
	}
	reply := failureReply{Error: f.code, Message: f.message, Definite: !f.unknown, Term: status.Term, RequestID: x.id}
	if f.status == http.StatusGatewayTimeout {
		reply.Status = "pending"
	}
	h := x.Header()
	if status.LeaderAddress != "" {
		reply.Leader = &status.LeaderAddress
		h.Set("Raft-Leader", status.LeaderAddress)
	}
	if x.r.Context().Err() != nil { // after a failed read, net/http cancels the context of each later request on the connection too
		h["Connection"] = []string{"close"}
	}
	if f.retry {
		// Most elections take less than a second, but Retry-After allows only whole seconds. Clients can use the shorter delay in
		// Raft-Retry-After-Ms.
		h.Set("Retry-After", "1")
		h.Set("Raft-Retry-After-Ms", "150")
	}
	if f.status == http.StatusUnsupportedMediaType && isEncoded(x.r.Header) {
		h.Set("Accept-Encoding", "identity") // RFC 9110 §12.5.3
	}
	x.failed = f.code
	if f.code == tooManyRequests {
		audit.Refused(x, f.code, f.message)
	}
	if f.status == http.StatusForbidden && f.code == "forbidden" {
		s.log.Warn("rejected a request: its token lacks permission", "token", x.rights.name, "host", hostOf(x.r.RemoteAddr), "method", x.r.Method,
			"route", x.route, "request_id", x.id)
	}
	if x.r.ContentLength != 0 {
		limitRead(x, bodyRestTimeout)
	}
	passing := f.status == http.StatusServiceUnavailable || f.status == http.StatusTooManyRequests
	if !passing || !RefuseEvents(x, x.r, f.code) {
		s.json(x, f.status, reply)
	}
}

func (s *shared) json(x *exchange, status int, document any) {
	s.sendBody(x, status, "application/json", jsonLine(document))
}

func jsonLine(document any) []byte {
	body, err := json.Marshal(document)
	if err != nil {
		panic(fmt.Sprintf("server: marshal %T: %v", document, err)) // impossible for the types of this package
	}
	return append(body, '\n')
}

const requestIDBytesMax = 128

// requestID returns the X-Request-ID of the client. If this id is missing, too long, or has characters that are unsafe in a
// log, requestID returns a new id.
func requestID(h http.Header) string {
	id := h.Get("X-Request-Id")
	if id == "" || len(id) > requestIDBytesMax {
		return newRequestID()
	}
	for i := range len(id) {
		if c := id[i]; c <= ' ' || c >= 0x7f || c == '"' || c == '\\' || c == '<' || c == '>' {
			return newRequestID()
		}
	}
	return id
}

func newRequestID() string {
	const digits = "0123456789abcdef"
	var id [16]byte
	for i, n := 0, rand.Uint64(); i < len(id); i, n = i+1, n>>4 {
		id[i] = digits[n&15]
	}
	return string(id[:])
}

// redirects reports whether this node sends the client to the leader instead of serving the request.
func (s *shared) redirects(x *exchange, p parameters) bool {
	return (s.redirect || p.redirect) && s.node.Status().Role != raft.Leader
}

// sendToLeader replies with status 307. After 301 or 302, many clients would not repeat the method and the body.
func (s *shared) sendToLeader(x *exchange, p parameters) *failure {
	ctx, cancel := s.deadline(x, p)
	defer cancel()
	leader, err := s.node.leaderAddress(ctx)
	if err != nil {
		return refusal(err)
	}

	location := schemeOf(x.r) + "://" + leader + escapedPath(x.r.URL)
	if x.r.URL.RawQuery != "" {
		location += "?" + x.r.URL.RawQuery
	}
	h := x.Header()
	h.Set("Location", location)
	h.Set("Raft-Leader", leader)
	s.text(x, http.StatusTemporaryRedirect, "the leader is at "+location+"\n")
	return nil
}
