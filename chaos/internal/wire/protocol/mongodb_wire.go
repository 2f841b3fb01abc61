package protocol

import (
	"bytes"
	"compress/zlib"
	"io"
	"regexp"
	"strings"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
)

// This file takes the documents out of a message. It follows "MongoDB Wire Protocol" and "Legacy Opcodes" in the manual, and OP_MSG and
// OP_COMPRESSED in the specifications for drivers (github.com/mongodb/specifications).

const (
	mongoOpReply      = 1
	mongoOpQuery      = 2004
	mongoOpCompressed = 2012
	mongoOpMsg        = 2013

	mongoMessageMax = 48_000_000 // maxMessageSizeBytes

	// mongoKeepMax is above keepMax, because the session of a command may come after its documents.
	mongoKeepMax = 1 << 20
)

// A header has the size, the number of the message, that of the message which it answers, and the opcode.
var (
	mongoOpening = regexp.MustCompile(`(?s)^...[\x00-\x02]....\x00{4}[\xd4\xdc\xdd]\x07\x00\x00`)

	mongoFrames = framing{16, func(header []byte) int {
		size := littleEndian(header[:4])
		switch littleEndian(header[12:]) {
		case mongoOpReply, mongoOpQuery, mongoOpCompressed, mongoOpMsg:
			if size <= mongoMessageMax {
				return size - len(header)
			}
		}
		return -1
	}}
)

type mongoMessage struct {
	number, answers int
	moreToCome      bool // a request gets no reply, or a reply is not the last
	cut             bool // its end is missing

	body      bson
	bodyCut   bool
	sequences map[string][]bson // arrays of the body that travel beside it
}

// list returns an array of the body, wherever the driver has put it.
func (m *mongoMessage) list(name string) []bson {
	documents := m.sequences[name]
	for _, document := range m.body.field(name).members() {
		documents = append(documents, document)
	}
	return documents
}

func parseMongo(f frame) *mongoMessage {
	m := &mongoMessage{number: littleEndian(f.header[4:8]), answers: littleEndian(f.header[8:12])}
	opcode := littleEndian(f.header[12:])
	data := fields(f.body)
	size := f.size

	if opcode == mongoOpCompressed {
		opcode = data.littleEndian(4)
		size = data.littleEndian(4)
		compressor := data.byte()
		data = decompressMongo(compressor, data, min(size, mongoKeepMax))
	}
	m.cut = len(data) < size
	m.bodyCut = m.cut

	switch opcode {
	case mongoOpMsg:
		m.readSections(data)
	case mongoOpQuery:
		m.readQuery(data)
	case mongoOpReply:
		data.bytes(4 + 8 + 4 + 4) // flags, cursor, position, count
		m.body = data.bson(bsonDocument)
	}
	return m
}

func (m *mongoMessage) readSections(data fields) {
	const hasChecksum, moreToCome = 1, 2
	flags := data.littleEndian(4)
	m.moreToCome = flags&moreToCome != 0
	if flags&hasChecksum != 0 && !m.cut {
		data = data.bytes(len(data) - 4)
	}

	m.sequences = map[string][]bson{}
	for len(data) > 0 {
		if isBody := data.byte() == 0; isBody {
			m.body = data.bson(bsonDocument)
			m.bodyCut = m.cut && len(data) == 0
			continue
		}

		sequence := fields(data.bytes(data.littleEndian(4) - 4))
		name := sequence.zeroTerminated()
		for len(sequence) > 0 {
			m.sequences[name] = append(m.sequences[name], sequence.bson(bsonDocument))
		}
	}
}

// readQuery reads a command in its form before version 3.6, which drivers still use for their handshake.
func (m *mongoMessage) readQuery(data fields) {
	data.bytes(4) // flags
	if !strings.HasSuffix(data.zeroTerminated(), ".$cmd") {
		return
	}

	data.bytes(4 + 4) // skip, limit
	m.body = data.bson(bsonDocument)
	if wrapped := m.body.field("$query"); wrapped.exists() {
		m.body = wrapped
	}
}

// decompressMongo returns at most `limit` bytes, and fewer if the data is cut or wrong. Snappy gives all or nothing.
func decompressMongo(compressor byte, data []byte, limit int) []byte {
	const withNothing, withSnappy, withZlib, withZstd = 0, 1, 2, 3
	read := func(r io.Reader) []byte {
		plain, _ := io.ReadAll(io.LimitReader(r, int64(limit)))
		return plain
	}

	switch compressor {
	case withNothing:
		return data
	case withSnappy:
		if size, err := snappy.DecodedLen(data); err == nil && size <= limit {
			plain, _ := snappy.Decode(nil, data)
			return plain
		}
	case withZlib:
		if r, err := zlib.NewReader(bytes.NewReader(data)); err == nil {
			return read(r)
		}
	case withZstd:
		withoutGoroutines := zstd.WithDecoderConcurrency(1)
		if r, err := zstd.NewReader(bytes.NewReader(data), withoutGoroutines, zstd.WithDecoderMaxMemory(mongoMessageMax)); err == nil {
			defer r.Close()
			return read(r)
		}
	}
	return nil
}
