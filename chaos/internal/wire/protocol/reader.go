package protocol

import (
	"bytes"
	"cmp"
	"math"
)

const (
	// keepMax is how much of one unit a decoder gets to see. The rest is only searched for an id.
	keepMax = 64 << 10

	idDigits = 9
)

// A reader cuts one direction into units, such as lines and frames, whatever its pieces are. It also finds the ids in their text.
// A unit that it returns is valid until the next call.
type reader struct {
	isID func(number int64) bool

	data      []byte // the unread rest of the piece
	idOfPiece int64
	id        int64   // the first since claimID
	mixed     []int64 // see Message

	// The unit that has begun.
	kept   []byte
	seen   int
	digits int   // the length of the run of digits at its end
	number int64 // their value

	// The frame that has begun.
	header   []byte
	bodySize int
	bodyMax  int // how much of a body is kept, if that is not keepMax
}

func (r *reader) begin(data []byte) {
	r.data = data
	r.idOfPiece = 0
	r.mixed = nil
}

func (r *reader) dropUnit() { *r = reader{isID: r.isID, data: r.data, idOfPiece: r.idOfPiece} }

// inUnit reports whether a unit has begun and not ended.
func (r *reader) inUnit() bool { return r.seen > 0 || r.header != nil }

// startsWith reports whether a new unit begins with this byte.
func (r *reader) startsWith(first byte) bool {
	return !r.inUnit() && len(r.data) > 0 && r.data[0] == first
}

// take reads a unit of `size` bytes, and returns at most `keep` of them.
func (r *reader) take(size, keep int) (unit []byte, done bool) {
	r.consume(min(size-r.seen, len(r.data)), keep)
	if r.seen < size {
		return nil, false
	}
	return r.finish(), true
}

// line reads a line, and returns it without its end.
func (r *reader) line() (line []byte, done bool) {
	end := bytes.IndexByte(r.data, '\n')
	if end < 0 {
		r.consume(len(r.data), keepMax)
		return nil, false
	}

	r.consume(end+1, keepMax)
	return bytes.TrimRight(r.finish(), "\r\n"), true
}

// A framing describes frames that have their size in a header.
type framing struct {
	headerSize int
	bodySize   func(header []byte) int // negative if this is no header of the protocol
}

// frame is one unit of a framing. If the header is nonsense, `size` is negative.
type frame struct {
	header, body []byte
	size         int // of the whole body, which may be longer than `body`
}

func (r *reader) frame(f framing) (frame, bool) {
	if r.header == nil {
		header, done := r.take(f.headerSize, f.headerSize)
		if !done {
			return frame{}, false
		}

		r.bodySize = f.bodySize(header)
		if r.bodySize < 0 {
			return frame{size: -1}, true
		}
		r.header = bytes.Clone(header)
	}

	body, done := r.take(r.bodySize, cmp.Or(r.bodyMax, keepMax))
	if !done {
		return frame{}, false
	}

	header := r.header
	r.header = nil
	return frame{header, body, r.bodySize}, true
}

// nextFrame reads a frame, and gives up if its header is nonsense.
func (c *Conn) nextFrame(r *reader, f framing) (frame, bool) {
	next, done := r.frame(f)
	if next.size < 0 {
		c.giveUp()
		return next, false
	}
	return next, done
}

// fills reports whether the data consists of whole frames, which is unlikely for a piece from the middle of one.
func (f framing) fills(data []byte) bool {
	for len(data) >= f.headerSize {
		size := f.bodySize(data[:f.headerSize])
		if size < 0 || size > len(data)-f.headerSize {
			return false
		}
		data = data[f.headerSize+size:]
	}
	return len(data) == 0
}

func (r *reader) consume(count, keep int) {
	part := r.data[:count]
	r.data = r.data[count:]
	r.seen += count
	r.kept = append(r.kept, part[:min(count, max(keep-len(r.kept), 0))]...)

	for _, b := range part {
		switch {
		case isDigit(b):
			r.digits++
			r.number = r.number*10 + int64(b-'0')
		case r.digits > 0:
			r.endNumber()
		}
	}
}

func (r *reader) finish() []byte {
	r.endNumber()
	unit := r.kept
	r.kept = r.kept[:0]
	if len(unit) > keepMax {
		r.kept = nil
	}
	r.seen = 0
	return unit
}

func (r *reader) endNumber() {
	if r.digits == idDigits {
		r.offer(r.number)
	}
	r.digits = 0
	r.number = 0
}

// offer notes a number of the message if it is an id.
func (r *reader) offer(number int64) {
	if number < 1e8 || number >= 1e9 || !r.isID(number) {
		return
	}

	r.id = cmp.Or(r.id, number)
	if r.id != number && len(r.mixed) < 4*entriesMax {
		r.mixed = append(r.mixed, r.id, number)
	}
	r.idOfPiece = cmp.Or(r.idOfPiece, number)
}

// offerText searches one field. In a whole frame, the bytes of a length next to the field may look like further digits.
func (r *reader) offerText(text []byte) {
	field := reader{isID: r.isID, data: text}
	field.take(len(text), 0)
	r.offer(field.id)
	for _, id := range field.mixed {
		r.offer(id)
	}
}

// claimID returns the first id since its last call.
func (r *reader) claimID() int64 {
	id := r.id
	r.id = 0
	return id
}

// fields reads the fields of a binary message. Past its end, each field is zero or empty, because a message may have been cut at keepMax.
type fields []byte

func (f *fields) bytes(count int) []byte {
	count = min(max(count, 0), len(*f))
	field := (*f)[:count]
	*f = (*f)[count:]
	return field
}

func (f *fields) byte() byte { return byte(f.bigEndian(1)) }

func (f *fields) bigEndian(size int) (number int) {
	for _, b := range f.bytes(size) {
		number = number<<8 | int(b)
	}
	return number & math.MaxInt
}

func (f *fields) littleEndian(size int) (number int) {
	for i, b := range f.bytes(size) {
		number |= int(b) << (8 * i)
	}
	return number & math.MaxInt
}

func (f *fields) zeroTerminated() string {
	text, rest, _ := bytes.Cut(*f, []byte{0})
	*f = rest
	return string(text)
}

func bigEndian(data fields) int    { return data.bigEndian(len(data)) }
func littleEndian(data fields) int { return data.littleEndian(len(data)) }

func isDigit(b byte) bool  { return '0' <= b && b <= '9' }
func isLetter(b byte) bool { return 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' }
