// Package diskfault defines the requests that inject disk faults, and the counters that a simulated disk returns. Package
// internal/disk implements the simulated disk.
package diskfault

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"
)

// Faults are the active faults of a disk. The zero value is a disk without faults.
type Faults struct {
	SyncDelay  time.Duration `json:"sync_delay_ns,omitempty"` // added to each fsync
	SyncHang   bool          `json:"sync_hang,omitempty"`     // no fsync returns until the fault ends
	SyncError  string        `json:"sync_error,omitempty"`    // EIO or ENOSPC: each fsync returns this error and makes nothing durable
	WriteError string        `json:"write_error,omitempty"`   // each write returns this error and writes nothing
	// Spread makes SyncDelay the mean of random delays. It needs the ability control.SpreadFaults.
	Spread bool `json:"spread,omitempty"`
	// Full means that the disk has no free block. A write succeeds only if it needs no new block of 4 KiB: it changes a
	// block that contains data or that fallocate(2) has reserved, or it writes only zeros. Zeros never occupy a block, as on a
	// disk with thin provisioning or compression. A program therefore cannot reserve space by writing zeros. Deleting a file frees no
	// space, as if another program used the freed blocks immediately.
	Full bool `json:"full,omitempty"`
	// Filled means that the real file system below the simulated disk is full, so that the kernel returns ENOSPC. The
	// program can still use space that it has reserved or freed. If the real file system is not a tmpfs, the request fails.
	Filled bool `json:"filled,omitempty"`
}

// PowerCut describes a power cut and what happens to data that was not fsynced.
type PowerCut struct {
	// If WriteBack is true, the disk makes all written data durable at the start of the period Hold, as the kernel does after
	// some seconds. The power cut can then remove only data that is written during this period.
	WriteBack bool `json:"write_back,omitempty"`
	// Gather is the length of a period before the power cut. In this period, each fsync takes longer by half of Gather. Slow
	// fsyncs let the program write more data at once, so that the power cut can tear a write.
	Gather time.Duration `json:"gather_ns,omitempty"`
	// Hold is the time for which the program continues before the power cut. During Hold, an fsync returns only if it has
	// nothing to make durable.
	Hold time.Duration `json:"hold_ns,omitempty"`
	// Keep says how much of the data that is not yet durable survives: none, some or all. With Keep "some", random sectors
	// survive. Creations, renames and removals of files that are not durable yet survive up to a random point. With Keep
	// "all", a power cut has the same result as a process crash.
	Keep string `json:"keep"`
	// Journal makes names as durable as on ext4 and XFS, which promise more than POSIX: the fsync of a new file also saves its name, the new
	// directories above it, and all earlier changes of names ("safe file flush" in Pillai et al., OSDI 2014). Each change of an inode is in
	// the same journal, so the next fsync of that file saves all changes of names before it. An fdatasync does so only after a change of the
	// size or the blocks, as by the first write into a hole or into reserved space.
	Journal bool   `json:"journal,omitempty"`
	Seed    uint64 `json:"seed"`
	// Flip is the number of bits that the power cut inverts. The disk inverts no bit of a zero byte, because a file may end
	// with unused zeros.
	Flip int    `json:"flip,omitempty"`
	In   string `json:"in,omitempty"` // suffix of the names of the files in which bits may be inverted; empty: all files
}

// Counters count the operations and faults of a disk. The counters survive power cuts and restarts of the program. A
// counter never decreases, unless its JSON name contains "now".
type Counters struct {
	Written     uint64    `json:"written_bytes"`
	WrittenBack uint64    `json:"written_back_sectors"` // sectors made durable by PowerCut.WriteBack
	Syncs       uint64    `json:"syncs"`                // successful fsyncs of files and directories
	Unsynced    uint64    `json:"unsynced_bytes_now"`   // bytes in sectors that a power cut may remove
	Held        uint64    `json:"held"`                 // number of fsyncs that a fault has delayed so far
	HeldNow     uint64    `json:"held_now"`             // number of fsyncs that a fault delays now
	HeldMost    int64     `json:"held_most_ns"`         // longest delay of an fsync in nanoseconds, including current fsyncs
	Refused     uint64    `json:"refused"`              // number of calls that returned ENOSPC because the disk was full
	Room        uint64    `json:"room_bytes_now"`       // free bytes of the real file system
	Failed      uint64    `json:"failed"`               // number of calls that returned Faults.SyncError or Faults.WriteError
	Unseen      bool      `json:"unseen_now"`           // a traced process writes files with io_uring, and no fault affects these writes
	Unreadable  bool      `json:"unreadable_now"`       // a traced process uses io_uring, and the kernel does not show whether it writes files
	Cuts        uint64    `json:"power_cuts"`
	Lost        uint64    `json:"lost_bytes"` // written bytes that a power cut removed
	LostSec     uint64    `json:"lost_sectors"`
	LostFailed  uint64    `json:"lost_after_failed_fsync,omitempty"` // those of the lost sectors whose fsync had failed
	KeptSec     uint64    `json:"kept_sectors"`                      // sectors that survived a power cut although they were not durable
	LostNames   uint64    `json:"lost_names"`                        // creations, renames and removals that a power cut reverted
	Flipped     uint64    `json:"flipped_bits"`
	Flips       []Flip    `json:"flips,omitempty"`   // every inverted bit
	Stops       []Stop    `json:"stops,omitempty"`   // one for each request with a Call
	Damages     []Damaged `json:"damages,omitempty"` // one for each Damage

	// LastCut says what the last power cut has undone in which file, and LastFailed which call has last failed. Each may be empty.
	LastCut    []string `json:"last_cut,omitempty"`
	LastFailed string   `json:"last_failed,omitempty"`
}

// Flip is the position of a bit that a power cut has inverted.
type Flip struct {
	File   string `json:"file"`
	Offset int64  `json:"offset"`
	Bit    int    `json:"bit"`
}

// These files are in the directory of a simulated disk.
const (
	Socket = "control.sock"  // default control socket
	Saved  = "counters.json" // counters at the last end of the program or power cut; read this file only while the disk is not mounted
)

func ReadSaved(r io.Reader) (Counters, error) {
	var c Counters
	if err := json.NewDecoder(r).Decode(&c); err != nil {
		return c, fmt.Errorf("diskfault: %s: %w", Saved, err)
	}
	return c, nil
}

// Request is one line to the control socket. At most one field of a Request is set, apart from At. An empty Request changes nothing, and
// returns the counters.
type Request struct {
	Set    *Faults   `json:"set,omitempty"`
	Cut    *PowerCut `json:"cut,omitempty"`
	At     *Call     `json:"at,omitempty"` // with Cut: the moment of the power cut
	Damage *Damage   `json:"damage,omitempty"`
	Repair bool      `json:"repair,omitempty"` // invert the bit of the last Damage again, if it is still there
}

// Reply contains the counters after a Request, or an error.
type Reply struct {
	Counters Counters `json:"counters"`
	Error    string   `json:"error,omitempty"`
	Broken   bool     `json:"broken,omitempty"` // the error is ErrBroken
}

// ErrBroken means that the disk could not complete a simulated power cut. The disk may have lost durable data, so later
// violations do not prove a bug in the node.
var ErrBroken = errors.New("the simulated disk failed during a power cut")

func (r Reply) Err() error {
	switch {
	case r.Error == "":
		return nil
	case r.Broken:
		return fmt.Errorf("%w: %s", ErrBroken, r.Error)
	}
	return errors.New(r.Error)
}

// KillSignal tells the agent to kill its program with SIGKILL. If the agent itself were killed, its counters would be lost, and so would the
// changes that the program has made in a shared memory map, which survive a real crash.
const KillSignal = syscall.SIGALRM

// KillTime is how long a backend waits after KillSignal before it kills the agent.
const KillTime = 3 * time.Second

// ExitUnsupported is the exit code of the agent if it cannot mount a disk.
const ExitUnsupported = 3

// askTimeout limits Ask, unless the deadline of the context is earlier.
const askTimeout = 30 * time.Second

// Ask sends one request to a control socket, and returns the counters after the request.
func Ask(ctx context.Context, socket string, q Request) (Counters, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	fail := func(err error) (Counters, error) { return Counters{}, fmt.Errorf("diskfault: ask: %w", err) }
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", socket)
	if err != nil {
		return fail(err)
	}
	defer conn.Close()
	until, _ := ctx.Deadline()
	_ = conn.SetDeadline(until)
	if err := json.NewEncoder(conn).Encode(q); err != nil {
		return fail(err)
	}
	var reply Reply
	if err := json.NewDecoder(conn).Decode(&reply); err != nil {
		return fail(err)
	}
	if err := reply.Err(); err != nil {
		return fail(err)
	}
	return reply.Counters, nil
}
