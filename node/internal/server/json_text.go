package server

import (
	"bytes"
	"unicode/utf8"
)

// withoutMark removes the byte order mark that many Windows programs write. RFC 8259 §8.1 lets a parser ignore it, and forbids sending it,
// so the node stores JSON without it.
func withoutMark(text []byte) []byte { return bytes.TrimPrefix(text, []byte("\xef\xbb\xbf")) }

// wrongEncoding says why a text cannot be JSON in UTF-8, or returns an empty string. JSON begins with an ASCII character, so UTF-16 and
// UTF-32 have a byte order mark or a zero in the first two bytes (RFC 4627 §3).
func wrongEncoding(text []byte) string {
	head := string(text[:min(2, len(text))])
	switch {
	case head == "\xff\xfe", head == "\xfe\xff", len(head) == 2 && (head[0] == 0) != (head[1] == 0):
		return "not UTF-8 (it looks like UTF-16 or UTF-32); convert it to UTF-8"
	case !utf8.Valid(text):
		return "not UTF-8; convert it to UTF-8, and base64-encode binary values"
	}
	return ""
}
