package snapshot

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"raftlab/raft"
)

// This is the format of a snapshot file. The number before each field is its size in bytes. Numbers are big-endian. The checksum of
// a chunk or of the footer continues the previous checksum, as with crc32.Update. It therefore also detects a chunk that is missing,
// repeated, moved or from another snapshot.
//
//	header  8 "raftsnp" and version 1, 8 index, 8 term, 8 configuration index,
//	        4 length of configuration, configuration, 4 CRC32C
//	chunk   4 length, 1 to 262,144; 4 CRC32C of length and data; data
//	footer  4 zero; 4 CRC32C of the other fields; 8 number of chunks; 8 number of data bytes
const (
	headSize   = 36 // size of the header fields before the configuration
	chunkHead  = 8
	footerSize = chunkHead + 16
	maxChunk   = 256 << 10
	// maxConfiguration is the largest size of an encoded configuration in bytes. A reader must allocate memory for the
	// configuration before it can verify the checksum. Without a limit, a damaged length could demand 4 GiB.
	maxConfiguration = 1 << 20
)

var (
	magic      = []byte("raftsnp\x01") // the last byte is the version of the format
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

func appendHeader(b []byte, s raft.Snapshot) ([]byte, error) {
	configuration, err := s.Configuration.AppendBinary(nil)
	if err != nil {
		return nil, fmt.Errorf("snapshot: encode configuration: %w", err)
	}
	if s.Index == 0 || len(configuration) > maxConfiguration {
		return nil, fmt.Errorf("snapshot: cannot write a snapshot up to entry %d with a configuration of %d bytes: the index must be above 0, and the configuration must have at most %d bytes",
			s.Index, len(configuration), maxConfiguration)
	}
	start := len(b)
	b = append(b, magic...)
	b = binary.BigEndian.AppendUint64(b, uint64(s.Index))
	b = binary.BigEndian.AppendUint64(b, uint64(s.Term))
	b = binary.BigEndian.AppendUint64(b, uint64(s.ConfigurationIndex))
	b = binary.BigEndian.AppendUint32(b, uint32(len(configuration)))
	b = append(b, configuration...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli)), nil
}

// decoder reads a snapshot file or stream and verifies its checksums.
type decoder struct {
	r        io.Reader
	raw      []byte // the bytes of the header, chunk or footer that was read last
	at       int64  // offset of raw in the file
	crc      uint32
	chunks   uint64
	bytes    uint64
	snapshot raft.Snapshot
}

// damage describes wrong bytes in a snapshot, or a failed read.
type damage struct {
	at     int64
	reason string
	err    error // the read error; nil if the bytes were read, but are wrong
}

func (d *damage) Error() string {
	if d.err != nil {
		return fmt.Sprintf("at byte %d: %s: %v", d.at, d.reason, d.err)
	}
	return fmt.Sprintf("at byte %d: %s", d.at, d.reason)
}

func (d *damage) Unwrap() error { return d.err }

func (d *decoder) damaged(format string, args ...any) error {
	return &damage{at: d.at, reason: fmt.Sprintf(format, args...)}
}

// readMore appends the next n bytes of the file to d.raw.
func (d *decoder) readMore(n int, what string) error {
	have := len(d.raw)
	if cap(d.raw) < have+n {
		d.raw = append(make([]byte, 0, have+n), d.raw...)
	}
	d.raw = d.raw[:have+n]
	switch _, err := io.ReadFull(d.r, d.raw[have:]); {
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return d.damaged("the snapshot ends inside %s", what)
	case err != nil:
		return &damage{at: d.at, reason: "read " + what, err: err}
	}
	return nil
}

func (d *decoder) next() { d.at, d.raw = d.at+int64(len(d.raw)), d.raw[:0] }

func (d *decoder) header() error {
	if err := d.readMore(headSize, "the header"); err != nil {
		return err
	}
	if !bytes.Equal(d.raw[:7], magic[:7]) {
		return d.damaged("not a snapshot")
	}
	if version := d.raw[7]; version != magic[7] {
		return d.damaged("unsupported format version %d; this program reads version %d", version, magic[7])
	}
	size := binary.BigEndian.Uint32(d.raw[32:])
	if size > maxConfiguration {
		return d.damaged("the header announces a configuration of %d bytes, more than the limit of %d bytes", size, maxConfiguration)
	}
	if err := d.readMore(int(size)+crc32.Size, "the header"); err != nil {
		return err
	}
	body := d.raw[:headSize+int(size)]
	d.crc = crc32.Checksum(body, castagnoli)
	if binary.BigEndian.Uint32(d.raw[len(body):]) != d.crc {
		return d.damaged("the header does not match its checksum")
	}
	word := func(at int) uint64 { return binary.BigEndian.Uint64(d.raw[at:]) }
	d.snapshot = raft.Snapshot{Index: raft.Index(word(8)), Term: raft.Term(word(16)), ConfigurationIndex: raft.Index(word(24))}
	if err := d.snapshot.Configuration.UnmarshalBinary(body[headSize:]); err != nil {
		return d.damaged("configuration: %v", err)
	}
	return nil
}

// chunk returns the data of the next chunk. The data is valid until the next call. After a correct footer, chunk returns io.EOF.
func (d *decoder) chunk() ([]byte, error) {
	d.next()
	if err := d.readMore(chunkHead, fmt.Sprintf("chunk %d", d.chunks+1)); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(d.raw)
	switch {
	case size == 0:
		return nil, d.footer()
	case size > maxChunk:
		return nil, d.damaged("chunk %d has %d bytes, more than the limit of %d bytes", d.chunks+1, size, maxChunk)
	}
	if err := d.readMore(int(size), fmt.Sprintf("chunk %d", d.chunks+1)); err != nil {
		return nil, err
	}
	data := d.raw[chunkHead:]
	d.crc = chunkSum(d.crc, d.raw[:4], data)
	if binary.BigEndian.Uint32(d.raw[4:]) != d.crc {
		return nil, d.damaged("chunk %d does not match its checksum", d.chunks+1)
	}
	d.chunks++
	d.bytes += uint64(size)
	return data, nil
}

func (d *decoder) footer() error {
	if err := d.readMore(footerSize-chunkHead, "the footer"); err != nil {
		return err
	}
	d.crc = chunkSum(d.crc, d.raw[:4], d.raw[chunkHead:])
	switch {
	case binary.BigEndian.Uint32(d.raw[4:]) != d.crc:
		return d.damaged("the footer does not match its checksum")
	case binary.BigEndian.Uint64(d.raw[8:]) != d.chunks || binary.BigEndian.Uint64(d.raw[16:]) != d.bytes:
		return d.damaged("the file has %d chunks with %d bytes, but the footer names other numbers", d.chunks, d.bytes)
	}
	var one [1]byte
	switch n, err := io.ReadFull(d.r, one[:]); {
	case n > 0:
		return &damage{at: d.at + footerSize, reason: "bytes follow the footer"}
	case !errors.Is(err, io.EOF):
		return &damage{at: d.at + footerSize, reason: "read the end of the snapshot", err: err}
	}
	return io.EOF
}

func chunkSum(before uint32, length, data []byte) uint32 {
	return crc32.Update(crc32.Update(before, castagnoli, length), castagnoli, data)
}

func appendFooter(b []byte, before uint32, chunks, size uint64) []byte {
	at := len(b)
	b = append(b, make([]byte, chunkHead)...)
	b = binary.BigEndian.AppendUint64(b, chunks)
	b = binary.BigEndian.AppendUint64(b, size)
	binary.BigEndian.PutUint32(b[at+4:], chunkSum(before, b[at:at+4], b[at+chunkHead:]))
	return b
}
