package protocol

import (
	"math/rand/v2"
	"syscall"
	"time"

	"raftlab/internal/virtual/wire"
)

// Lab is the way from a supervisor to the conductor. It sets Message.At.
type Lab interface {
	Tell(wire.Message)
	Ask(wire.Message) (int64, syscall.Errno)
	Page() *wire.Page
}

// Recorder runs in the supervisor, and tells the lab's disk what happens below the Mounts that are Recorded. The real kernel executes the
// calls on the real directory, except for Sync and SyncAll. No other thread runs between Before and After.
type Recorder interface {
	// Before may refuse a call with an error. For a Write, it may shorten Data; the program then sees a short write.
	Before(*FileCall) syscall.Errno
	// After follows if the kernel has executed the call with success. For a Write, Data is then what was written.
	After(*FileCall)
	// Sync begins a call of the kind Sync or SyncAll. If it returns true, the thread waits for wire.Synced with this ID.
	Sync(id int, c *FileCall) (waits bool, err syscall.Errno)
}

// SyncTime chooses the length of an fsync. That of a fast disk takes up to a millisecond.
func SyncTime(random *rand.Rand) time.Duration {
	const least, most = 100 * time.Microsecond, time.Millisecond
	return least + time.Duration(random.Int64N(int64(most-least)))
}

// FileKind says what a FileCall does. The comments name the fields that it uses besides Path.
type FileKind int

const (
	Create   FileKind = iota // Mode; a new regular file. FD and Inode are set only for After
	Write                    // FD, Offset, Data; also for O_APPEND, sendfile and the like. With O_SYNC or O_DSYNC, a Sync follows
	Truncate                 // FD, Size; also for O_TRUNC
	Allocate                 // FD, Offset, Size, Mode: the flags of fallocate(2)
	Map                      // FD, Offset, Size; a shared mapping of a file that is open for writing
	Sync                     // FD, of a file or a directory; for msync and O_DSYNC, Offset and Size, which is otherwise zero
	SyncAll                  // no Path
	Mkdir                    // Mode
	Remove                   // of a file or a directory
	Rename                   // To; both are below the same Mount
	Link                     // To: the new name
	Symlink                  // To: the content of the link
	Special                  // Mode; a named pipe or a Unix socket; for a socket, only After is called
	Chmod                    // Mode
	Touch                    // Time
)

// FileCall is a call that changes a file, in one form for all system calls that have this effect.
type FileCall struct {
	Kind FileKind
	// Path and To are absolute in the service, without symbolic links. A call by descriptor has the present path of the file, or the last
	// one if Unlinked.
	Path, To string
	Unlinked bool
	// FD is a descriptor of the supervisor that is valid during the call. It shares its offset and its flags with the program, so open
	// /proc/self/fd/FD to read or to keep the file. Inode is the real number of that file, which the kernel uses again after a removal.
	FD           int
	Inode        uint64
	Offset, Size int64
	Data         []byte // valid during the call
	Mode         uint32 // for After of Create, Mkdir, Special and Chmod: st_mode as it is then
	Time         int64  // of the last change, by the wall clock of the service
	IsFull       bool   // for a Sync: see wire.FullSync
}
