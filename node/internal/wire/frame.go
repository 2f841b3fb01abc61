package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"raftlab/raft"
)

// A frame consists of the length of a message (4 bytes), the CRC32C of the message (4 bytes), and the message. The checksum of
// TCP is not sufficient, because it misses one of 65,536 damaged segments.
//
// A frame with the length zero has no message. It is a keep-alive if its last 4 bytes are zero. Otherwise it is an echo request, and
// these bytes contain a 16-bit number and the bitwise complement of this number. The receiver sends the same frame back, so that the
// sender can measure the round-trip time.
const frameHead = 8

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrChecksum means that a frame was damaged in transit. The caller must then close the stream.
var ErrChecksum = errors.New("wire: frame does not match its checksum")

// AppendFrame appends a frame that contains m. If m cannot be encoded, it returns b unchanged.
func AppendFrame(b []byte, m *raft.Message) ([]byte, error) {
	start := len(b)
	framed, err := AppendBinary(append(b, make([]byte, frameHead)...), m)
	if err != nil {
		return b, err
	}
	message := framed[start+frameHead:]
	binary.BigEndian.PutUint32(framed[start:], uint32(len(message)))
	binary.BigEndian.PutUint32(framed[start+4:], crc32.Checksum(message, castagnoli))
	return framed, nil
}

// AppendKeepAlive appends a keep-alive, which is a frame of zeros.
func AppendKeepAlive(b []byte) []byte { return append(b, make([]byte, frameHead)...) }

// AppendEcho appends an echo request, or the identical answer to an echo request.
func AppendEcho(b []byte, number uint16) []byte {
	b = binary.BigEndian.AppendUint16(append(b, 0, 0, 0, 0), number)
	return binary.BigEndian.AppendUint16(b, ^number)
}

// Reader reads messages from a stream of frames.
type Reader struct {
	// Next calls Echo with the number of each echo request or answer. If Echo is nil, Next returns ErrChecksum for an echo
	// frame.
	Echo func(number uint16)

	r      *bufio.Reader
	buf    []byte
	pieces assembly
}

func NewReader(r io.Reader) *Reader { return &Reader{r: bufio.NewReaderSize(r, 64<<10)} }

// Next returns the next complete message and skips keep-alives. Next returns io.EOF if the stream ends between two frames.
func (r *Reader) Next() (raft.Message, error) {
	for {
		var head [frameHead]byte
		if _, err := io.ReadFull(r.r, head[:]); err != nil {
			return raft.Message{}, err
		}
		size, sum := binary.BigEndian.Uint32(head[:]), binary.BigEndian.Uint32(head[4:])
		if size&flagPiece != 0 {
			complete, err := r.pieces.read(r.r, size, sum)
			if err != nil {
				return raft.Message{}, err
			}
			if complete {
				return Decode(r.pieces.message)
			}
			continue
		}
		if size > MaxFrame {
			return raft.Message{}, fmt.Errorf("%w: a frame of %d bytes", ErrTooLarge, size)
		}
		if size == 0 {
			switch {
			case sum == 0:
			case r.Echo == nil || uint16(sum>>16) != ^uint16(sum):
				return raft.Message{}, ErrChecksum
			default:
				r.Echo(uint16(sum >> 16))
			}
			continue
		}
		if err := r.fill(int(size)); err != nil {
			return raft.Message{}, err
		}
		if crc32.Checksum(r.buf, castagnoli) != sum {
			return raft.Message{}, ErrChecksum
		}
		return Decode(r.buf)
	}
}

// fill reads size bytes into r.buf. Memory is allocated only as bytes arrive, because the length in a damaged frame may be wrong.
func (r *Reader) fill(size int) error {
	const step = 64 << 10
	r.buf = r.buf[:0]
	for len(r.buf) < size {
		have := len(r.buf)
		n := min(size-have, max(step, cap(r.buf)-have))
		if cap(r.buf) < have+n {
			r.buf = append(make([]byte, 0, min(size, 2*have+n)), r.buf...)
			n = min(size, cap(r.buf)) - have
		}
		r.buf = r.buf[:have+n]
		if _, err := io.ReadFull(r.r, r.buf[have:]); err != nil {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return err
		}
	}
	return nil
}

// ReadFrame reads one message, and leaves the bytes after it in r.
func ReadFrame(r *bufio.Reader) (raft.Message, error) { return (&Reader{r: r}).Next() }
