package server

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"raftlab/node/internal/audit"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// The node stores every value with one of these content types, and returns this type in the reply to a GET.
const (
	typeJSON   = "application/json"
	typeText   = "text/plain"
	typeBinary = "application/octet-stream"
)

const typeUTF8 = typeText + "; charset=utf-8"

// servedType returns the Content-Type of the reply to a GET. Browsers and Python's requests (get_encoding_from_headers) read text without a
// charset as Latin-1. ASCII needs no charset, and JSON has none (RFC 8259 §11), so clients that compare these types keep working.
func servedType(item kv.Item) string {
	if item.ContentType != typeText {
		return item.ContentType
	}

	beyondASCII := bytes.ContainsFunc(item.Value, func(r rune) bool { return r >= utf8.RuneSelf })
	if beyondASCII && utf8.Valid(item.Value) {
		return typeUTF8
	}
	return typeText
}

// isEncoded reports whether the body has a content coding. Their names ignore case (RFC 9110 §8.4.1).
func isEncoded(h http.Header) bool {
	coding, _ := header(h, "Content-Encoding")
	return coding != "" && !strings.EqualFold(coding, "identity")
}

// storedType converts the Content-Type of a request to typeJSON, typeText or typeBinary.
func storedType(h http.Header) (string, *failure) {
	if isEncoded(h) {
		coding, _ := header(h, "Content-Encoding")
		return "", refuse(http.StatusUnsupportedMediaType, "unsupported_type", "Content-Encoding: %s is not supported; send the value unencoded", coding)
	}
	given := h.Get("Content-Type")
	switch given { // fast path without parsing, for the types that nearly all clients send
	case typeJSON, typeText, typeBinary:
		return given, nil
	case "":
		return typeBinary, nil
	case "application/x-www-form-urlencoded": // curl -d
		return typeText, nil
	}
	media, _, err := mime.ParseMediaType(given)
	if err != nil {
		return "", refuse(http.StatusUnsupportedMediaType, "unsupported_type", "Content-Type: %s: %v", given, err)
	}
	switch media {
	case typeJSON, typeText:
		return media, nil
	case "application/x-www-form-urlencoded":
		return typeText, nil
	case "multipart/form-data":
		return "", refuse(http.StatusUnsupportedMediaType, "unsupported_type", "multipart/form-data is not supported; send the value itself as the body")
	}
	return typeBinary, nil
}

// largeValue is the smallest size, in bytes, of a value for which a request reserves memory. For smaller values, InFlightMax
// bounds the memory.
const largeValue = 16 << 10

// readValue reads a body of at most 1 MiB. If Content-Length is larger, readValue refuses the request at once, so that a client
// with Expect: 100-continue never sends the body.
func (k *keyHandler) readValue(x *exchange, p parameters) ([]byte, *failure) {
	length := x.r.ContentLength
	if length > kv.ValueBytesMax {
		drain(x)
		return nil, tooLarge()
	}
	if length >= 0 && length < largeValue {
		value := make([]byte, length)
		_, err := io.ReadFull(x.r.Body, value)
		return value, bodyFailure(err)
	}
	body := http.MaxBytesReader(x.ResponseWriter, x.r.Body, kv.ValueBytesMax)
	// A client can send less than its Content-Length. Therefore reserve memory only after the first 16 KiB of the body have
	// arrived.
	value := bytes.NewBuffer(make([]byte, 0, bytes.MinRead+largeValue))
	n, err := value.ReadFrom(io.LimitReader(body, largeValue))
	if err == nil && n == largeValue {
		x.bodies = k.budgetFor(x, value.Bytes())
		if f := k.reserveMemory(x, p); f != nil {
			return nil, f
		}
		value.Grow(int(x.reserved-n) + bytes.MinRead)
		n, err = k.readAtPace(x, value, body)
		n += largeValue
		audit.Hold(x, audit.Bodies, int64(value.Len()), k.uploads.bytesMax+k.renewals.bytesMax)
	}
	if err == nil && length >= 0 && n != length {
		err = io.ErrUnexpectedEOF
	}
	if large := (*http.MaxBytesError)(nil); errors.As(err, &large) {
		drain(x)
		return nil, tooLarge()
	}
	return value.Bytes(), bodyFailure(err)
}

// readAtPace reads the rest of a large body. It gives up if the client falls behind while other requests wait for the memory.
func (k *keyHandler) readAtPace(x *exchange, to *bytes.Buffer, body io.Reader) (int64, error) {
	pace := watchPace(patience, func(behind bool) bool { return !behind || x.bodies.waiting.Load() == 0 }, func() { limitRead(x, 0) })
	n, err := to.ReadFrom(pacedReader{body, pace})
	if pace.stop() { // even if the last byte has just arrived: after a failed read, net/http cancels the context of the connection
		x.Header()["Connection"] = []string{"close"}
		return n, os.ErrDeadlineExceeded
	}
	return n, err
}

// bodyFailure returns nil if err is nil.
func bodyFailure(err error) *failure {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		return refuse(http.StatusRequestTimeout, "slow_body", "the body did not arrive in time; nothing was done")
	}
	return refuse(http.StatusBadRequest, "bad_body", "the body is truncated: %v", err)
}

// drain reads a part of a body that is too large. Without drain, net/http would close the connection, and a client that is
// still writing would get a connection reset instead of the 413.
func drain(x *exchange) {
	if x.r.Header.Get("Expect") == "" { // a client with Expect: 100-continue has not sent the body yet
		limitRead(x, bodyRestTimeout)
		io.CopyN(io.Discard, x.r.Body, 2*kv.ValueBytesMax) // an error means that the client has disconnected
	}
}

func tooLarge() *failure {
	return refuse(http.StatusRequestEntityTooLarge, "too_large", "the value is larger than %d bytes", kv.ValueBytesMax)
}

// checkValue returns nil if the value can be stored.
func checkValue(value []byte, contentType string, emptyAllowed bool) *failure {
	switch {
	case len(value) == 0 && contentType == typeJSON:
		return refuse(http.StatusBadRequest, "bad_json", "the body is empty, which is not JSON; send null, \"\" or another content type")
	case len(value) == 0 && !emptyAllowed:
		return refuse(http.StatusBadRequest, "empty_body", "the body is empty; to store an empty value, send the request to /v1/kv/…")
	case contentType != typeJSON:
		return nil
	}
	if wrong := wrongEncoding(value); wrong != "" {
		return refuse(http.StatusBadRequest, "bad_json", "the body is not valid JSON: it is %s", wrong)
	}
	if !json.Valid(value) {
		var any json.RawMessage
		return refuse(http.StatusBadRequest, "bad_json", "the body is not valid JSON: %v", json.Unmarshal(value, &any))
	}
	return nil
}

const etagRule = `the strong entity tag of an earlier reply, such as "17" with the quotes, or *`

// etag returns the entity tag of a value that was written by the log entry with the given index.
func etag(index raft.Index) string {
	var b [len(`"18446744073709551615"`)]byte
	return string(append(strconv.AppendUint(append(b[:0], '"'), uint64(index), 10), '"'))
}

// parseETag returns the index in an entity tag. It accepts only tags that the function etag can return, so it refuses "017".
func parseETag(tag string) (raft.Index, bool) {
	if len(tag) < 3 || tag[0] != '"' || tag[len(tag)-1] != '"' || tag[1] == '0' || tag[1] == '+' {
		return 0, false
	}
	n, err := strconv.ParseUint(tag[1:len(tag)-1], 10, 64)
	return raft.Index(n), err == nil
}

// header joins the values of a repeated header with commas (RFC 9110 §5.2).
func header(h http.Header, name string) (string, bool) {
	values := h[name]
	if len(values) == 0 {
		return "", false
	}
	return strings.TrimSpace(strings.Join(values, ", ")), true
}

// writeConditions copies If-Match and If-None-Match into the command. The state machine checks them when it applies the command.
func writeConditions(c *kv.Command, h http.Header) *failure {
	match, hasMatch := header(h, "If-Match")
	noneMatch, hasNoneMatch := header(h, "If-None-Match")
	switch {
	case hasMatch && hasNoneMatch:
		return refuse(http.StatusBadRequest, "bad_condition", "If-Match and If-None-Match cannot be combined")
	case hasMatch && match == "*":
		c.IfExists = true
	case hasMatch:
		index, ok := parseETag(match)
		if strings.HasPrefix(match, "W/") {
			return refuse(http.StatusBadRequest, "bad_condition", "If-Match: %s: must be %s; compressing proxies weaken ETags: remove W/, or turn compression off", match, etagRule)
		}
		if !ok {
			return refuse(http.StatusBadRequest, "bad_condition", "If-Match: %s: must be %s", match, etagRule)
		}
		c.IfMatch = index
	case hasNoneMatch && c.Op == kv.Delete:
		return refuse(http.StatusBadRequest, "bad_condition", "DELETE does not accept If-None-Match: %s; the header is only for a create-only PUT", noneMatch)
	case hasNoneMatch && noneMatch == "*":
		c.IfNoneMatch = true
	case hasNoneMatch:
		return refuse(http.StatusBadRequest, "bad_condition", "If-None-Match: %s: PUT accepts only *, meaning that the key must not exist", noneMatch)
	}
	return nil
}

// checkReadConditions refuses a malformed condition before the key is read.
func checkReadConditions(h http.Header) *failure {
	if match, has := header(h, "If-Match"); has && match != "*" {
		if _, ok := parseETag(match); !ok {
			return refuse(http.StatusBadRequest, "bad_condition", "If-Match: %s: must be %s", match, etagRule)
		}
	}
	return nil
}

// matchFails reports whether a GET must fail, because its If-Match does not match the current version (RFC 9110 §13.1.1).
func matchFails(h http.Header, current raft.Index) bool {
	match, has := header(h, "If-Match")
	return has && match != "*" && match != etag(current)
}

// checkListCondition evaluates If-Match for a list, which has no entity tag (RFC 9110 §13.1.1).
func checkListCondition(h http.Header) *failure {
	match, has := header(h, "If-Match")
	if has && match != "*" {
		return refuse(http.StatusPreconditionFailed, "condition_failed", "condition failed: a listing has no ETag; for consistent pages, use the at parameter")
	}
	return nil
}

// notModified reports whether If-None-Match contains the ETag of the current version. The header can be a list with weak tags
// (RFC 9110 §13.1.2).
func notModified(h http.Header, current raft.Index) bool {
	list, has := header(h, "If-None-Match")
	if !has {
		return false
	}
	for tag := range strings.SplitSeq(list, ",") {
		tag = strings.TrimSpace(tag)
		if tag == "*" || strings.TrimPrefix(tag, "W/") == etag(current) {
			return true
		}
	}
	return false
}

// idempotencyKey returns the value of Idempotency-Key, including any quotes.
func idempotencyKey(h http.Header) (string, *failure) {
	values := h["Idempotency-Key"]
	if len(values) == 0 {
		return "", nil
	}
	key := strings.TrimSpace(values[0])
	odd := func(r rune) bool { return r <= ' ' || r >= 0x7f }
	if len(values) > 1 || key == "" || len(key) > kv.IdempotencyKeyBytesMax || strings.ContainsFunc(key, odd) {
		// Refuse a malformed key: if the node ignored it, a retry could take effect a second time.
		return "", refuse(http.StatusBadRequest, "bad_idempotency_key",
			"Idempotency-Key must be given once, with 1 to %d visible ASCII characters, such as a random UUID", kv.IdempotencyKeyBytesMax)
	}
	return key, nil
}

// idempotencySince returns the value of the header Idempotency-Since, or zero. The header contains the Raft-Index of a reply
// that the client received before it sent this write for the first time.
func idempotencySince(h http.Header, key string) (raft.Index, *failure) {
	values := h["Idempotency-Since"]
	if len(values) == 0 {
		return 0, nil
	}
	index, err := strconv.ParseUint(values[0], 10, 64)
	if len(values) > 1 || err != nil || index == 0 || key == "" {
		return 0, refuse(http.StatusBadRequest, "bad_idempotency_since",
			"Idempotency-Since must be given once, together with an Idempotency-Key; set it to the Raft-Index of any response received before the write's first attempt; got %.40q", values[0])
	}
	return raft.Index(index), nil
}

// awaitValue reads the body within the timeout of the request. Slow uploads do not count toward the in-flight limit.
func (k *keyHandler) awaitValue(x *exchange, p parameters) ([]byte, *failure) {
	k.inFlight.Add(-1)
	defer k.inFlight.Add(1)
	if x.r.ContentLength == 0 {
		return nil, nil
	}
	limitRead(x, p.timeout)
	defer limitRead(x, connectionTimeout)
	return k.readValue(x, p)
}

// limitRead sets the timeout for the rest of the body.
func limitRead(x *exchange, limit time.Duration) {
	http.NewResponseController(x).SetReadDeadline(time.Now().Add(limit)) // fails only in tests, with a ResponseWriter that does not support deadlines
}

// checkKey returns nil if the decoded key is valid.
func checkKey(key string) *failure {
	switch {
	case key == "":
		return refuse(http.StatusBadRequest, "bad_key", "the key is empty; it must be 1 to %d bytes long", kv.KeyBytesMax)
	case len(key) > kv.KeyBytesMax:
		return refuse(http.StatusBadRequest, "bad_key", "the key is %d bytes long; it must be 1 to %d", len(key), kv.KeyBytesMax)
	case !utf8.ValidString(key):
		return refuse(http.StatusBadRequest, "bad_key", "the key is not valid UTF-8 after percent-decoding")
	}
	return nil
}
