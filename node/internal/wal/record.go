package wal

import (
	"encoding/binary"
	"hash/crc32"
)

// recordType is the type of a record. Logs on disk contain these numbers, so a new type must never reuse a number.
type recordType uint8

const (
	recordSegment  recordType = iota + 1 // first record of each file; see segmentHead
	recordEntry                          // one entry of the raft log
	recordState                          // term and vote
	recordTruncate                       // deletes all entries after index
	recordCluster                        // the id of the cluster that the node has joined
	recordMark                           // sync mark after the last batch; proves that all earlier records are durable
	recordSeal                           // last record of a full file; proves that the next file existed
	recordReset                          // deletes all entries; index is the last entry of a snapshot, so the next entry has index+1
	recordDrop                           // the payload is the number of the first file that is still needed

	recordTypes
)

func (t recordType) String() string {
	names := [...]string{"", "segment", "entry", "state", "truncate", "cluster", "mark", "seal", "reset", "drop"}
	if int(t) < len(names) {
		return names[t]
	}
	return "unknown"
}

// format.go describes the format of a record.
const (
	recordHead  = 40 // bytes before the payload
	recordMin   = 48 // size of a record without payload
	recordAlign = 8
	// maxPayload is the largest payload that Append accepts, in bytes.
	maxPayload = 64 << 20

	flagMore = 1 // the next record belongs to the same batch
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// record is a decoded record. Its payload shares memory with the bytes of the file.
type record struct {
	kind    recordType
	more    bool
	entry   uint8 // raft.EntryType, entries only
	segment uint64
	prev    uint32 // CRC of the previous record; it does not match in old records that the log has not overwritten yet
	synced  uint32 // when the log appended this record, the file was durable up to this offset
	term    uint64
	index   uint64
	payload []byte
	crc     uint32
}

// recordSize returns the size of a record on disk, with its padding.
func recordSize(payload int) int {
	return (recordHead + payload + crc32.Size + recordAlign - 1) / recordAlign * recordAlign
}

// append appends the encoded record to b, and also returns the CRC of the record.
func (r *record) append(b []byte) ([]byte, uint32) {
	start := len(b)
	var flags uint8
	if r.more {
		flags = flagMore
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(r.payload)))
	b = append(b, byte(r.kind), flags, r.entry, 0)
	b = binary.BigEndian.AppendUint64(b, r.segment)
	b = binary.BigEndian.AppendUint32(b, r.prev)
	b = binary.BigEndian.AppendUint32(b, r.synced)
	b = binary.BigEndian.AppendUint64(b, r.term)
	b = binary.BigEndian.AppendUint64(b, r.index)
	b = append(b, r.payload...)
	for len(b)-start < recordSize(len(r.payload))-crc32.Size {
		b = append(b, 0)
	}
	crc := crc32.Checksum(b[start:], castagnoli)
	return binary.BigEndian.AppendUint32(b, crc), crc
}

// parse reads the record at the start of b. parse returns false if the record is incomplete or does not match its CRC.
func parse(b []byte) (r record, size int, ok bool) {
	if len(b) < recordMin {
		return record{}, 0, false
	}
	length := uint64(binary.BigEndian.Uint32(b))
	r.kind = recordType(b[4])
	if r.kind == 0 || r.kind >= recordTypes || b[5]&^flagMore != 0 || b[7] != 0 || length > uint64(len(b)) {
		return record{}, 0, false
	}
	size = recordSize(int(length))
	if size > len(b) {
		return record{}, 0, false
	}
	body := b[:size-crc32.Size]
	r.crc = binary.BigEndian.Uint32(b[len(body):])
	if crc32.Checksum(body, castagnoli) != r.crc {
		return record{}, 0, false
	}
	r.more = b[5]&flagMore != 0
	r.entry = b[6]
	r.segment = binary.BigEndian.Uint64(b[8:])
	r.prev = binary.BigEndian.Uint32(b[16:])
	r.synced = binary.BigEndian.Uint32(b[20:])
	r.term = binary.BigEndian.Uint64(b[24:])
	r.index = binary.BigEndian.Uint64(b[32:])
	r.payload = b[recordHead : recordHead+length]
	return r, size, true
}
