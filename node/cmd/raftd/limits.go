package main

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"path/filepath"

	"raftlab/node"
	"raftlab/node/internal/wal"
	"raftlab/node/storage/vfs"
)

// limits has sizes in bytes that depend on the size of the disk and of the memory.
type limits struct {
	log         wal.Sizes
	snapshot    int   // the node takes a snapshot after commands of this total size
	tail        int   // total size of the log entries that the node keeps for slow followers after a snapshot
	uncommitted int   // maximum total size of the uncommitted commands on the leader
	bodies      int   // maximum total size of the large values in concurrent client requests
	logReserve  int64 // disk space reserved for the log

	// While the data is smaller than the log, the node takes a snapshot earlier: after this size of commands, or this number of entries.
	snapshotMin, entriesMin int

	entries  int // the node takes a snapshot after this number of entries
	inflight int // maximum total size of the entries on their way to one follower
	memory   node.MemoryBudget
}

func (o *options) limits(disk int64) limits {
	part := func(n, least, most int64) int { return int(min(max(disk/n, least<<20), most<<20)) }
	l := limits{
		log:         wal.Sizes{Segment: int64(part(64, 1, 16))},
		snapshot:    min(o.snapshotBytes, part(8, 8, 1<<20)),
		tail:        part(32, 2, 16),
		uncommitted: part(16, 4, 64),
	}
	l.bodies = l.uncommitted / 8 // the leader also holds the large values that up to seven other nodes forward
	l.entries, l.inflight = o.snapshotEntries, 16<<20

	// Each snapshot writes all data, so with a fixed length of the log, the cost of a write would grow with the data. By default, only the
	// disk and the memory limit the log.
	if o.heap > 0 && o.logGrows {
		l.snapshot, l.entries = part(8, 8, 1<<10), 0
	}
	l.fitInto(o.heap)
	l.snapshotMin, l.entriesMin = min(l.snapshot, cmp.Or(o.snapshotBytes, l.snapshot))/4, o.snapshotEntries

	l.logReserve = max(int64(l.uncommitted)+2*l.log.Segment, int64(part(8, 8, 20)))
	if o.lab {
		l.log = labLogSizes
	}
	return l
}

// labLogSizes are so small that a node begins and deletes log files even in a short run of raftlab.
var labLogSizes = wal.Sizes{Segment: 64 << 10, Chunk: 32 << 10}

// disk is the file system of the data directory.
type disk interface {
	vfs.FS
	Space(dir string) (vfs.Space, error)
}

func (o *options) disk() disk {
	if o.labDisk != nil {
		return o.labDisk
	}
	return vfs.OS{}
}

// space returns the size and the free space of the disk for the data directory. The data directory may not exist yet.
func (o *options) space() (vfs.Space, error) {
	for dir := o.data; ; dir = filepath.Dir(dir) {
		space, err := o.disk().Space(dir)
		if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return space, err
		}
	}
}

// measuredLimits returns the limits for the disk of the data directory. If the size of this disk is unknown, measuredLimits
// assumes a large disk.
func (o *options) measuredLimits() limits {
	space, err := o.space()
	if err != nil {
		return o.limits(1 << 50)
	}
	return o.limits(space.Total)
}

// diskReserve returns how much disk space the node reserves. If the free space is unknown, the node reserves nothing.
func (o *options) diskReserve(l limits) node.DiskReserve {
	if _, err := o.space(); err != nil {
		return node.DiskReserve{}
	}
	return node.DiskReserve{Space: o.space, Log: l.logReserve}
}

const (
	// filesReserved is the number of file descriptors for the log, snapshots and other nodes, and for connections above the limit of
	// clients. Two nodes have up to eight connections with each other.
	filesReserved = 128
	// connectionBytes is the memory of a connection that waits for the rest of a small value.
	connectionBytes = 48 << 10
)

// connectionsMax returns the maximum number of connections to clients. They get at most half of the memory beside the data, and the file descriptors that
// are not reserved, but at least half of all.
func connectionsMax(heap int64) int {
	most := int64(math.MaxInt32)
	if heap > 0 {
		most = (heap - dataBytesMax(heap)) / 2 / connectionBytes
	}
	if files := openFilesMax(); files > 0 {
		most = min(most, max(files-filesReserved, files/2))
	}
	return int(max(1, min(most, math.MaxInt32)))
}

// watchesPerConnection returns how many watches count as one connection. Five fit into connectionBytes, but each needs a file descriptor.
// Watches may use 7/16 of the connections, and the other 9/16 keep their descriptors. `files` is 0 if the limit is unknown.
func watchesPerConnection(connections int, files int64) int {
	const most = 5
	if files <= 0 {
		return most
	}
	spare := min(files, math.MaxInt32) - filesReserved - int64(connections)
	return int(min(1+max(spare, 0)*16/7/int64(connections), most))
}
