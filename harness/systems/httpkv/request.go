package httpkv

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// This file turns a line such as `PUT /kv/{key} {value}` or `KV/Get {"key":"{key}"}` into a request.

// IfMatch is the request of a cas that is a put with the header If-Match. The replies of the store must then contain an ETag.
const IfMatch = "If-Match"

const (
	jsonType = "application/json"
	formType = "application/x-www-form-urlencoded"
	textType = "text/plain"
)

// request is a gRPC call if it has no path. Its method is then a name such as KV/Get.
type request struct {
	method, path, body string
}

var (
	requestLine = regexp.MustCompile(`(?s)^([A-Z]+) +(/\S*)\s*(.*)$`)
	callLine    = regexp.MustCompile(`(?s)^/?([\w.]+/\w+)\s*(\{.*)?$`)
	jsonStart   = regexp.MustCompile(`^(\{\s*["}]|\[|")`)
	// numeric matches the placeholders that may stand in JSON without quotes.
	numeric = regexp.MustCompile(`\{(id|client|number|port|port2)\}`)
)

// parseRequest returns the zero value for a line that checkRequest refuses.
func parseRequest(line string) request {
	if parts := callLine.FindStringSubmatch(line); parts != nil {
		return request{method: parts[1], body: cmp.Or(parts[2], "{}")}
	}

	parts := requestLine.FindStringSubmatch(line)
	if parts == nil {
		return request{}
	}
	return request{method: parts[1], path: parts[2], body: parts[3]}
}

// inBase64 returns {key64} for {key}.
func inBase64(name string) string { return strings.TrimSuffix(name, "}") + "64}" }

var nextRequest = regexp.MustCompile(`\n([A-Z]+ +/|[\w.]+/\w+\s*\{)`)

// requestsOf returns the requests of a task. A body may have line breaks of its own.
func requestsOf(task string) []string {
	return strings.Split(nextRequest.ReplaceAllString(task, "\x00$1"), "\x00")
}

// checkRequest returns an error unless the line is a request with all the required placeholders, and perhaps the optional ones.
func (s *System) checkRequest(line, example string, required, optional []string) error {
	r := parseRequest(line)
	if r.method == "" || r.isCall() != (s.GRPC != nil) {
		return fmt.Errorf("%s must be a request such as %s", quoted(line), quoted(example))
	}
	if err := checkPlaceholders(line, slices.Concat(required, optional)); err != nil {
		return err
	}
	for _, name := range required {
		if !strings.Contains(line, name) && !strings.Contains(line, inBase64(name)) {
			return fmt.Errorf("%s is missing %s; write a request such as %s", quoted(line), name, quoted(example))
		}
	}

	if _, err := url.ParseRequestURI(r.path); err != nil && !r.isCall() {
		return fmt.Errorf("%q has no valid path: %w", line, errors.Unwrap(err))
	}
	if r.contentType() == jsonType && !json.Valid([]byte(numeric.ReplaceAllString(r.body, "1"))) {
		return fmt.Errorf(`the body %s is no valid JSON; a placeholder stands in quotes, as in {"value":"{value}"}`, r.body)
	}
	return nil
}

// example returns the one of two examples that fits the transport.
func (s *System) example(ofHTTP, ofGRPC string) string {
	if s.GRPC != nil {
		return ofGRPC
	}
	return ofHTTP
}

func (r request) isCall() bool { return r.path == "" }

// contentType must see the body before its placeholders are filled, because a value may look like JSON or like a form.
func (r request) contentType() string {
	switch {
	case r.body == "":
		return ""
	case r.isCall() || jsonStart.MatchString(r.body):
		return jsonType
	case strings.Contains(r.body, "="):
		return formType
	}
	return textType
}

// fill replaces the placeholders, which come in pairs with their values. Each value is escaped for its place, so it stays text.
func (r request) fill(pairs ...string) request {
	replace := func(text string, escape func(string) string) string {
		return placeholder.ReplaceAllStringFunc(text, func(found string) string {
			for pair := range slices.Chunk(pairs, 2) {
				if pair[0] == found {
					return escape(pair[1])
				}
				if inBase64(pair[0]) == found {
					return escape(base64.StdEncoding.EncodeToString([]byte(pair[1])))
				}
			}
			return found
		})
	}

	filled := request{method: r.method}
	path, query, hasQuery := strings.Cut(r.path, "?")
	filled.path = replace(path, url.PathEscape)
	if hasQuery {
		filled.path += "?" + replace(query, escapeQuery)
	}

	switch r.contentType() {
	case jsonType:
		filled.body = replace(r.body, escapeJSON)
	case formType:
		filled.body = replace(r.body, escapeQuery)
	default:
		filled.body = replace(r.body, func(value string) string { return value })
	}
	return filled
}

// escapeQuery writes a space as %20, because a server that only decodes percent signs would keep a "+".
func escapeQuery(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

func escapeJSON(text string) string {
	quoted, _ := json.Marshal(text) // cannot fail for a string
	return string(quoted[1 : len(quoted)-1])
}

func (r request) String() string { return shown(strings.TrimSpace(r.method+" "+r.path) + " " + r.body) }
