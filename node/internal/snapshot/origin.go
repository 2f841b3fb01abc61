package snapshot

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"

	"raftlab/node/internal/format"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// Origin is what a backup says about its cluster, in addition to the snapshot. It is zero in the backups of earlier releases.
//
// Earlier releases must be able to restore a backup, and their format has no free field. The Origin therefore takes the form of two more
// ids in Configuration.Removed, which no restore uses: originMark with the level as its last byte, and the cluster id. If the data
// is guarded, guardedMark stands before them.
type Origin struct {
	Cluster raft.ClusterID
	Level   format.Level // the highest format level that the cluster has used
	Guarded bool         // the data was served with a token
}

const (
	originMark  raft.ID = 0x6f726967696e0000 // "origin"
	guardedMark raft.ID = 0x6775617264656400 // "guarded"
)

// OriginOf returns the Origin of a backup with this header.
func OriginOf(s raft.Snapshot) Origin {
	ids := s.Configuration.Removed
	if n := len(ids); n >= 2 && ids[n-2]&^0xff == originMark {
		return Origin{Cluster: raft.ClusterID(ids[n-1]), Level: format.Level(ids[n-2]), Guarded: n >= 3 && ids[n-3] == guardedMark}
	}
	return Origin{}
}

// header returns the header of a backup.
func (o Origin) header(s raft.Snapshot) ([]byte, error) {
	ids := slices.Clone(s.Configuration.Removed)
	if o.Guarded {
		ids = append(ids, guardedMark)
	}
	s.Configuration.Removed = append(ids, originMark|raft.ID(o.Level), raft.ID(o.Cluster))
	return appendHeader(nil, s)
}

// WriteBackup writes a backup to a stream, without a Store, and returns its size.
func WriteBackup(to io.Writer, s raft.Snapshot, o Origin, writeState func(io.Writer) error) (int64, error) {
	header, err := o.header(s)
	if err != nil {
		return 0, err
	}

	w := &Writer{file: streamFile{to: to}, temp: "a backup"}
	err = w.putHeader(header)
	if err == nil {
		err = writeState(w)
	}
	if err == nil {
		err = w.flush()
	}
	if err == nil {
		err = w.put(appendFooter(nil, w.crc, w.chunks, w.bytes))
	}
	return w.at, err
}

// streamFile is a stream with the two methods of a file that Writer.put calls. Writer.put only appends.
type streamFile struct {
	vfs.File
	to io.Writer
}

func (f streamFile) WriteAt(b []byte, _ int64) (int, error) { return f.to.Write(b) }

func (streamFile) Sync() error { return nil }

// WithOrigin turns a snapshot file of the given size into a backup, and returns the size of the backup. The reader verifies all checksums.
func WithOrigin(file io.Reader, size int64, o Origin) (io.Reader, int64, error) {
	b := &backupReader{d: decoder{r: file}}
	if err := b.d.header(); err != nil {
		return nil, 0, err
	}
	head, err := o.header(b.d.snapshot)
	if err != nil {
		return nil, 0, err
	}
	b.crc = binary.BigEndian.Uint32(head[len(head)-crc32.Size:])
	return io.MultiReader(bytes.NewReader(head), b), size + int64(len(head)-len(b.d.raw)), nil
}

// backupReader returns the chunks and the footer of a snapshot file, with checksums that continue those of another header.
type backupReader struct {
	d    decoder
	crc  uint32
	rest []byte
	err  error
}

func (b *backupReader) Read(to []byte) (int, error) {
	if len(b.rest) == 0 && b.err == nil {
		if _, b.err = b.d.chunk(); b.err == nil || b.err == io.EOF { // a chunk and the footer have their checksum at the same place
			b.rest = b.d.raw
			b.crc = chunkSum(b.crc, b.rest[:4], b.rest[chunkHead:])
			binary.BigEndian.PutUint32(b.rest[4:], b.crc)
		}
	}
	if len(b.rest) == 0 {
		return 0, b.err
	}
	n := copy(to, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}
