// Package tapwire connects the lab with `agent tap`. It has the frames that both exchange, and the lab's end, which is a containers.Tap.
//
// The agent writes Ready, and then a Piece for each packet with news. The lab answers each Piece that waits with a Verdict. The agent
// answers Intercept, Release, Break and Replace with Done, in their order.
package tapwire

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net/netip"
	"slices"
)

// Kind says what a Frame means.
type Kind byte

const (
	Ready Kind = iota + 1 // the rules of the agent are in force
	Piece
	Done

	Verdict   // with Hold, or without
	Intercept // with On, or without
	Release
	Break   // with Reset, or without
	Replace // with FromClient, or without
)

// Flags are the truth values of a Frame.
type Flags byte

const (
	FromClient Flags = 1 << iota
	Gap
	End
	Waits // the piece waits for a Verdict
	Hold
	On
	Reset
)

// If returns the flags if the condition is true, and otherwise none.
func (f Flags) If(condition bool) Flags {
	if condition {
		return f
	}
	return 0
}

// Frame is one message in either direction.
type Frame struct {
	Kind   Kind
	Flags  Flags
	Conn   uint64
	Number uint64 // of a piece that waits; its Verdict repeats it. In Replace, the bytes to discard

	Client, Server netip.AddrPort // of a Piece
	Data           []byte         // of a Piece, or of Replace
}

func (f Frame) Has(flag Flags) bool { return f.Flags&flag != 0 }

// fieldMax is the largest size of an IP packet without jumbograms, and so limits the data of a piece.
const fieldMax = 1 << 16

// Append adds the frame to a buffer: the kind and the flags as bytes, the numbers as varints, and each other field after its length.
func (f Frame) Append(b []byte) []byte {
	b = append(b, byte(f.Kind), byte(f.Flags))
	b = binary.AppendUvarint(b, f.Conn)
	b = binary.AppendUvarint(b, f.Number)
	if f.Kind != Piece && f.Kind != Replace {
		return b
	}

	client, _ := f.Client.MarshalBinary() // it never fails
	server, _ := f.Server.MarshalBinary()
	for _, field := range [][]byte{client, server, f.Data} {
		b = binary.AppendUvarint(b, uint64(len(field)))
		b = append(b, field...)
	}
	return b
}

// Reader reads frames. After its first error, it reads nothing more.
type Reader struct {
	in    *bufio.Reader
	field []byte
	err   error
}

func NewReader(in io.Reader) *Reader { return &Reader{in: bufio.NewReaderSize(in, fieldMax)} }

// Next returns the next frame. Its Data is valid until the next call.
func (r *Reader) Next() (Frame, error) {
	f := Frame{Kind: Kind(r.readByte()), Flags: Flags(r.readByte())}
	if r.err == nil && (f.Kind < Ready || f.Kind > Replace) {
		r.err = fmt.Errorf("a frame has the unknown kind %d", f.Kind)
	}
	f.Conn = r.readNumber()
	f.Number = r.readNumber()
	if f.Kind == Piece || f.Kind == Replace {
		f.Client = r.readAddress()
		f.Server = r.readAddress()
		f.Data = r.readField()
	}
	return f, r.err
}

func (r *Reader) readByte() (b byte) {
	if r.err == nil {
		b, r.err = r.in.ReadByte()
	}
	return b
}

func (r *Reader) readNumber() (n uint64) {
	if r.err == nil {
		n, r.err = binary.ReadUvarint(r.in)
	}
	return n
}

func (r *Reader) readAddress() (address netip.AddrPort) {
	field := r.readField()
	if r.err == nil {
		r.err = address.UnmarshalBinary(field)
	}
	return address
}

func (r *Reader) readField() []byte {
	size := r.readNumber()
	if r.err == nil && size > fieldMax {
		r.err = fmt.Errorf("a frame has a field of %d bytes", size)
	}
	if r.err != nil || size == 0 {
		return nil
	}

	r.field = slices.Grow(r.field[:0], int(size))[:size]
	_, r.err = io.ReadFull(r.in, r.field)
	return r.field
}
