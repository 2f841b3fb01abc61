package watch

import (
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

const (
	// Next adds no more to a buffer that is half full, but fills at least fillBytesMin and at most fillBytes.
	fillBytes, fillBytesMin = 16 << 10, 32
	// BufferBytes is the largest useful size for the buffer of Next.
	BufferBytes = 2 * fillBytes
)

// pieceBytes returns the size of the pieces in which each watcher encodes a larger value by itself. An encoding of the whole value would
// stay in memory as long as the slowest reader needs. It is a multiple of 3, so that base64 has no padding in between.
func pieceBytes(fill int) int { return fill / 8 * 3 }

// Cursor is a position in the log of a cluster.
type Cursor struct {
	Cluster raft.ClusterID
	Index   raft.Index
}

// String returns the form that ParseCursor reads.
func (c Cursor) String() string { return fmt.Sprintf("%016x-%d", uint64(c.Cluster), c.Index) }

// noCursor is the id of the server-sent event `reset`. After an empty id, a browser would go back to the cursor in its URL.
const noCursor = "none"

// ParseCursor reads a cursor of a stream. An empty text is the zero Cursor.
func ParseCursor(text string) (c Cursor, ok bool) {
	if text == "" || text == noCursor {
		return Cursor{}, true
	}
	first, second, _ := strings.Cut(text, "-")
	cluster, err1 := strconv.ParseUint(first, 16, 64)
	index, err2 := strconv.ParseUint(second, 10, 64)
	return Cursor{raft.ClusterID(cluster), raft.Index(index)}, err1 == nil && err2 == nil
}

// encoder writes the parts of a stream that depend on its form and cluster.
type encoder struct {
	cluster string // the beginning of each cursor
	events  bool
	fill    int // the size from which the current call of Next adds no more
}

func newEncoder(cluster raft.ClusterID, events bool) encoder {
	return encoder{cluster: fmt.Sprintf("%016x-", uint64(cluster)), events: events}
}

func (e *encoder) appendCursor(b []byte, index raft.Index) []byte {
	return strconv.AppendUint(append(b, e.cluster...), uint64(index), 10)
}

func (e *encoder) appendType(b []byte, name string) []byte {
	if e.events {
		b = append(b, "data: "...)
	}
	return append(append(append(b, `{"type":"`...), name...), '"')
}

func appendIndex(b []byte, index raft.Index) []byte {
	return strconv.AppendUint(append(b, `,"index":`...), uint64(index), 10)
}

// appendResumable begins a line that has a cursor.
func (e *encoder) appendResumable(b []byte, name string, index raft.Index) []byte {
	if e.events {
		b = append(e.appendCursor(append(b, "id: "...), index), '\n')
	}
	b = append(appendIndex(e.appendType(b, name), index), `,"cursor":"`...)
	return append(e.appendCursor(b, index), '"')
}

func (e *encoder) appendTail(b []byte) []byte {
	if e.events {
		return append(b, "}\n\n"...)
	}
	return append(b, "}\n"...)
}

func (e *encoder) appendMark(b []byte, name string, index raft.Index) []byte {
	return e.appendTail(e.appendResumable(b, name, index))
}

func (e *encoder) appendChangeHead(b []byte, index raft.Index) []byte {
	return append(e.appendResumable(b, "change", index), `,"changes":[`...)
}

func (e *encoder) appendStateHead(b []byte, index raft.Index) []byte {
	return append(appendIndex(e.appendType(b, "state"), index), `,"changes":[`...)
}

func (e *encoder) appendReset(b []byte, index raft.Index, reason string) []byte {
	if e.events {
		b = append(b, "id: "+noCursor+"\n"...)
	}
	return e.appendReason(appendIndex(e.appendType(b, "reset"), index), reason)
}

func (e *encoder) appendEnd(b []byte, reason string) []byte {
	return e.appendReason(e.appendType(b, "end"), reason)
}

func (e *encoder) appendReason(b []byte, reason string) []byte {
	return e.appendTail(append(AppendEscaped(append(b, `,"reason":"`...), reason), '"'))
}

// encoding has the JSON objects of the changes of an entry. That of a change with a large value is empty.
type encoding struct {
	text []byte
	ends []int32
}

func encode(changes []kv.Change) *encoding {
	e, size := &encoding{ends: make([]int32, len(changes))}, 0
	for _, c := range changes {
		if !isLarge(c, fillBytes) {
			if size += len(c.Key) + 96; c.Item != nil {
				size += len(c.Item.Value)
			}
		}
	}
	e.text = make([]byte, 0, size)
	for i, c := range changes {
		if !isLarge(c, fillBytes) {
			e.text = appendChange(e.text, c)
		}
		e.ends[i] = int32(len(e.text))
	}
	return e
}

func (e *encoding) of(i int) []byte {
	if i == 0 {
		return e.text[:e.ends[0]]
	}
	return e.text[e.ends[i-1]:e.ends[i]]
}

func isLarge(c kv.Change, fill int) bool {
	return c.Item != nil && len(c.Item.Value) > pieceBytes(fill)
}

// line is the list of changes in a line, as far as it is not sent yet.
type line struct {
	changes []kv.Change // nil when the line is complete
	encoded *encoding   // may be nil
	filter  Filter
	next    int    // position in changes
	rest    []byte // of the large value that is being sent
	text    bool   // rest is sent as text, and not in base64
}

func (l *line) done() bool { return l.changes == nil }

// skip goes to the next change that the filter selects, and reports whether there is one.
func (l *line) skip() bool {
	for l.next < len(l.changes) && !l.filter.reports(&l.changes[l.next]) {
		l.next++
	}
	return l.next < len(l.changes)
}

// appendSome continues the line, until it is complete or the buffer is full. The change at l.next must be selected.
func (l *line) appendSome(b []byte, e *encoder) []byte {
	for len(b) < e.fill {
		switch c := l.changes[l.next]; {
		case l.rest != nil:
			b = l.appendPiece(b, pieceBytes(e.fill))
			if l.rest != nil {
				continue
			}
		case isLarge(c, e.fill):
			l.rest, l.text = c.Item.Value, utf8.Valid(c.Item.Value)
			b = appendUpToValue(b, c, l.text)
			continue
		case l.encoded != nil:
			b = append(b, l.encoded.of(l.next)...)
		default:
			b = appendChange(b, c)
		}
		if l.next++; !l.skip() {
			*l = line{}
			return e.appendTail(append(b, ']'))
		}
		b = append(b, ',')
	}
	return b
}

func (l *line) appendPiece(b []byte, most int) []byte {
	n := min(len(l.rest), most)
	for l.text && n < len(l.rest) && !utf8.RuneStart(l.rest[n]) { // AppendEscaped must see whole characters
		n--
	}
	b = AppendValue(b, l.rest[:n], l.text)
	if l.rest = l.rest[n:]; len(l.rest) > 0 {
		return b
	}
	l.rest = nil
	return append(b, `"}`...)
}

func appendChange(b []byte, c kv.Change) []byte {
	if c.Item != nil {
		text := utf8.Valid(c.Item.Value)
		return append(AppendValue(appendUpToValue(b, c, text), c.Item.Value, text), `"}`...)
	}
	b = append(AppendEscaped(append(b, `{"key":"`...), c.Key), `","deleted":true`...)
	if c.Expired {
		b = append(b, `,"expired":true`...)
	}
	return append(b, '}')
}

func appendUpToValue(b []byte, c kv.Change, text bool) []byte {
	b = append(AppendEscaped(append(b, `{"key":"`...), c.Key), `","version":`...)
	b = append(strconv.AppendUint(b, uint64(c.Item.ModIndex), 10), `,"content_type":"`...)
	b = append(AppendEscaped(b, c.Item.ContentType), '"')
	if ttl := c.Item.TTL(); ttl != 0 {
		b = strconv.AppendInt(append(b, `,"ttl_ms":`...), ttl.Milliseconds(), 10)
	}
	if kv.LockToken(c.Key, c.Item) != 0 {
		b = append(b, `,"lock":true`...)
	}
	if c.Renewed {
		b = append(b, `,"renewed":true`...)
	}
	if text {
		return append(b, `,"value":"`...)
	}
	return append(b, `,"base64":"`...)
}

// AppendValue appends the content of a JSON string with a value, as text or in base64.
func AppendValue(b, value []byte, text bool) []byte {
	if text {
		return AppendEscaped(b, value)
	}
	return base64.StdEncoding.AppendEncode(b, value)
}

// AppendEscaped appends the content of a JSON string (RFC 8259 §7). It also escapes U+0085, U+2028 and U+2029, at which many readers split
// lines, such as str.splitlines in Python.
func AppendEscaped[T string | []byte](b []byte, text T) []byte {
	const digits = "0123456789abcdef"
	from := 0
	for i := range len(text) {
		c := text[i]
		if !mayEscape[c] {
			continue
		}
		r, size := rune(c), 1
		if c >= utf8.RuneSelf {
			r, size = utf8.DecodeRuneInString(string(text[i:min(i+3, len(text))]))
			if r != '\u0085' && r != '\u2028' && r != '\u2029' {
				continue
			}
		}
		b, from = append(b, text[from:i]...), i+size
		switch c {
		case '"', '\\':
			b = append(b, '\\', c)
		case '\n':
			b = append(b, '\\', 'n')
		default:
			b = append(b, '\\', 'u', digits[r>>12], digits[r>>8&15], digits[r>>4&15], digits[r&15])
		}
	}
	return append(b, text[from:]...)
}

// mayEscape has the first bytes of the characters that AppendEscaped escapes.
var mayEscape = func() (is [256]bool) {
	for c := range is {
		is[c] = c < ' ' || c == '"' || c == '\\' || c == 0xc2 || c == 0xe2
	}
	return is
}()
