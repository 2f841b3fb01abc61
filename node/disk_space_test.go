package node

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/lineage"
	"raftlab/node/internal/wal"
	"raftlab/node/storage"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// smallDisk is a cluster of one node on a disk of 4 MiB.
type smallDisk struct {
	t    *testing.T
	disk *faultfs.Mem
	node *Node
	log  *wal.Log
	keys int

	starts lineage.Start
	others int // files of other programs
}

func newSmallDisk(t *testing.T) *smallDisk {
	s := &smallDisk{t: t, disk: faultfs.NewMem()}
	s.disk.Resize(4 << 20)
	log, err := wal.Create(s.disk, "/data", wal.Identity{ID: 1, Address: "n1:8000"}, smallFiles)
	if err == nil {
		_, err = storage.Bootstrap(log, 7, raft.Member{ID: 1, Address: "n1:8000"})
	}
	if err == nil {
		err = log.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	s.start()
	t.Cleanup(s.stop)
	return s
}

var smallFiles = wal.Sizes{Segment: 64 << 10, Chunk: 16 << 10}

func (s *smallDisk) start() {
	s.t.Helper()
	log, found, err := wal.Open(s.disk, "/data", smallFiles)
	if err != nil {
		s.t.Fatal(err)
	}
	directory, err := storage.Join(log, found, s.disk, "/data")
	if err == nil {
		s.starts++
		err = directory.Begin(s.starts)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	s.log = log
	s.node, err = Start(Config{
		ID: 1, Address: "n1:8000", Storage: directory, Transport: nowhere{}, StateMachine: kv.New(),
		TickEvery: time.Millisecond, Raft: raft.Config{ElectionTicks: 100, TailBytes: 128 << 10, MaxUncommittedBytes: 128 << 10},
		SnapshotEntries: -1, SnapshotBytes: 512 << 10, SnapshotBytesMin: 128 << 10,
		DiskReserve: DiskReserve{Space: func() (vfs.Space, error) { return s.disk.Space("") }, Log: 256 << 10},
		Logger:      slog.New(slog.NewTextHandler(s.t.Output(), nil)),
	})
	if err != nil {
		s.t.Fatal(err)
	}
	await(s.t, "the node leads", leads(s.node))
}

func (s *smallDisk) stop() {
	s.node.Stop()
	if err := s.log.Close(); err != nil {
		s.t.Error(err)
	}
}

func (s *smallDisk) do(c kv.Command) {
	s.t.Helper()
	data, err := c.AppendBinary(nil)
	if err != nil {
		s.t.Fatal(err)
	}
	// Repeat the request, because a leader steps down if its disk hangs for an election timeout.
	await(s.t, fmt.Sprintf("the node executes %v %s", c.Op, c.Key), func() bool {
		_, err = s.node.Propose(within(s.t), data)
		return err == nil
	})
}

// put adds a key with a value of 10 kB. If the disk is full, put adds nothing.
func (s *smallDisk) put() {
	s.t.Helper()
	data, err := kv.Command{Op: kv.Put, Key: fmt.Sprint(s.keys), Value: make([]byte, 10_000)}.AppendBinary(nil)
	if err != nil {
		s.t.Fatal(err)
	}
	await(s.t, fmt.Sprintf("the node writes or refuses key %d", s.keys), func() bool {
		_, err = s.node.Propose(within(s.t), data)
		return err == nil || errors.Is(err, ErrDiskFull)
	})
	if err == nil {
		s.keys++
	}
}

// fill adds keys until the disk is full and compacting the log frees no more space.
func (s *smallDisk) fill() {
	s.t.Helper()
	for {
		status := s.node.Status()
		switch {
		case !status.DiskFull:
			s.put()
		case status.First > status.Applied:
			return
		default:
			await(s.t, "a snapshot shortens the log", func() bool { now := s.node.Status(); return !now.DiskFull || now.First > now.Applied })
		}
	}
}

// takeFreeSpace fills the disk with a file outside the data directory, as another program could.
func (s *smallDisk) takeFreeSpace() {
	s.t.Helper()
	s.others++
	other, err := s.disk.Create(fmt.Sprint("/other", s.others))
	for at := int64(0); err == nil; at += 100 {
		_, err = other.WriteAt(make([]byte, 100), at)
	}
	if !vfs.IsFull(err) {
		s.t.Fatal(err)
	}
}

func (s *smallDisk) deleteUpTo(last int) {
	s.t.Helper()
	for i := range last {
		s.do(kv.Command{Op: kv.Delete, Key: fmt.Sprint(i)})
	}
}

func (s *smallDisk) hasSpace() bool { return !s.node.Status().DiskFull }

func TestDeletingKeysFreesAFullDisk(t *testing.T) {
	s := newSmallDisk(t)
	s.fill()
	if s.keys < 80 {
		t.Errorf("a disk of 4 MiB was full after %d keys of 10 kB, want at least 80", s.keys)
	}
	s.stop()
	s.start()
	data, err := kv.Command{Op: kv.Put, Key: "more", Value: make([]byte, 10_000)}.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	await(t, "a command that adds data is refused", func() bool {
		_, err := s.node.Propose(within(t), data)
		return errors.Is(err, ErrDiskFull)
	})
	s.deleteUpTo(s.keys / 2)
	await(t, "the disk has space after keys were deleted", s.hasSpace)
	s.fill()
}

func TestDeletingKeysWorksWhenAnotherProgramHasFilledTheDisk(t *testing.T) {
	s := newSmallDisk(t)
	s.fill()
	s.takeFreeSpace()
	s.deleteUpTo(s.keys)
	await(t, "the disk has space after keys were deleted", s.hasSpace)
}

// While a node writes a snapshot, it releases a part of its reserved disk space, which another program can then
// fill.
func TestDeletingKeysWorksWhenAnotherProgramHasFilledTheReservedSpace(t *testing.T) {
	s := newSmallDisk(t)
	s.fill()
	reserved, err := s.disk.OpenWrite("/data/snapshots/reserve")
	if err == nil {
		err = reserved.Truncate(500_000)
	}
	if err != nil {
		t.Fatal(err)
	}
	s.takeFreeSpace()
	s.deleteUpTo(s.keys)
	await(t, "the disk has space after keys were deleted", s.hasSpace)
}

// Other members could not recognise an older copy of the data directory if the node acknowledged entries to them before its start is durable.
func TestANodeThatCannotSaveItsStartIsNotReadyAndConnectsToNoMember(t *testing.T) {
	s := newSmallDisk(t)
	s.stop()
	s.takeFreeSpace()
	s.start()
	if now := s.node.Status(); !vfs.IsFull(now.DiskErr) || !vfs.IsFull(s.node.Announceable()) {
		t.Errorf("on a full disk, the status has the disk error %v, and Announceable returns %v; want that the disk is full", now.DiskErr, s.node.Announceable())
	}
	s.disk.Resize(8 << 20)
	await(t, "the node saves its start when the disk has space", func() bool { return s.node.Status().DiskErr == nil })
	if err := s.node.Announceable(); err != nil {
		t.Errorf("after the start was saved, Announceable returns %v", err)
	}
}

func TestANodeSavesItsStartInTheSpaceThatItReservedBefore(t *testing.T) {
	s := newSmallDisk(t)
	s.fill()
	s.takeFreeSpace()
	s.stop()
	s.start()
	s.takeFreeSpace()
	if err := s.node.Announceable(); err != nil {
		t.Errorf("after a restart on a full disk, Announceable returns %v, although the node had reserved space", err)
	}
	s.deleteUpTo(s.keys)
}

func TestEnlargingAFullDiskAllowsWritesAgain(t *testing.T) {
	s := newSmallDisk(t)
	s.fill()
	s.disk.Resize(8 << 20)
	await(t, "the disk has space after the disk was enlarged", s.hasSpace)
	s.do(kv.Command{Op: kv.Put, Key: "more", Value: make([]byte, 10_000)})
}

func TestARestartOnAnEnlargedDiskDeletesTheReserveFile(t *testing.T) {
	s := newSmallDisk(t)
	reserved := func() bool {
		names, err := s.disk.List("/data/snapshots")
		if err != nil {
			t.Fatal(err)
		}
		return slices.Contains(names, "reserve")
	}
	s.disk.Resize(1 << 20)
	await(t, "the node reserves disk space", reserved)
	s.stop()
	s.disk.Resize(16 << 20)
	s.start()
	await(t, "the reserve file is deleted", func() bool { return !reserved() })
}

func TestADiskWithoutInodesIsNotReportedAsFull(t *testing.T) {
	var log lines
	n := start(t, func(c *Config, _ *testStorage) {
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		c.DiskReserve = DiskReserve{Space: func() (vfs.Space, error) { return vfs.Space{Total: 1 << 40, Free: 1 << 40, NoFiles: true}, nil }, Log: 1}
	})
	defer n.Stop()
	await(t, "the status and the log say that the disk has no free inode", func() bool { return n.Status().NoInodes && log.count("no free inode") > 0 })
	if log.count("no free inode") != 1 || log.count("disk full") != 0 {
		t.Errorf("the node must log once that the disk has no free inode, and not that it is full:\n%s", log.text.String())
	}
}

// ZFS and btrfs need free space for every write, so reserved space does not help there.
func TestANodeOnACopyOnWriteFileSystemStopsAddingDataEarlier(t *testing.T) {
	for _, copyOnWrite := range []bool{false, true} {
		checks := make(chan struct{}, 100)
		n := start(t, func(c *Config, _ *testStorage) {
			c.DiskReserve = DiskReserve{Log: 1 << 20, Space: func() (vfs.Space, error) {
				select {
				case checks <- struct{}{}:
				default:
				}
				return vfs.Space{Total: 1 << 30, Free: 600 << 10, CopyOnWrite: copyOnWrite}, nil
			}}
		})
		for range 5 { // one check of the disk asks twice
			<-checks
		}
		await(t, fmt.Sprintf("with copy on write %v, the status says so", copyOnWrite), func() bool { return n.Status().DiskFull == copyOnWrite })
		n.Stop()
	}
}
