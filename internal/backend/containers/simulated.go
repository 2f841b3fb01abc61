package containers

import "time"

// Simulated is a cluster of programs in virtual time, where the lab provides their clocks, sockets and disks.
type Simulated interface {
	// SetClockRate lets the clocks of a node run so many times as fast as the lab's. They keep the lead that they have gained.
	SetClockRate(node string, rate int) error
	// ReadClock returns what the monotonic clock of a node shows.
	ReadClock(node string) (time.Time, error)
	// LimitBuffers limits what a connection holds for its receiver, as tcp_wmem and tcp_rmem do (tcp(7)). Zero ends the limit.
	LimitBuffers(bytes int)
	// Arm sets a trap at the disk of a node.
	Arm(node string, t Trap) (ArmedTrap, error)
}

// Trap is a fault that waits for one of the next calls with which a program changes its files.
type Trap struct {
	Fault TrapFault
	Nth   int // from 1
	// AnyCall also counts the calls that create, link, remove, truncate or allocate. The Seed then chooses the error, how much a
	// failed write writes, and whether a power cut keeps some unsynced sectors.
	AnyCall bool
	Seed    uint64
	// SkipsRoutine counts from the first call that the program has not been repeating, as it repeats the appends to its log. With AnyCall,
	// it skips the later appends too, because clients may write all the time.
	SkipsRoutine bool
	Journal      bool // see control.PowerCut
	// Staged means that the lab lets the program do one thing while the trap waits, and wants to know its calls. SkipsRoutine then skips
	// only the calls before that thing, and each power cut keeps some unsynced sectors.
	Staged bool
}

// TrapFault is what happens at the call.
type TrapFault int

const (
	KillAfter     TrapFault = iota // a write, an fsync or a rename
	CutPowerAfter                  // the same
	ReturnError                    // one write or fsync returns EIO
	Hang                           // this fsync and all later ones wait until control.Disker.SetDisk ends the fault
)

// ArmedTrap is a Trap at a disk.
type ArmedTrap interface {
	// Sprung is zero until the fault has struck.
	Sprung() TrappedCall
	// Disarm returns how many calls the trap has counted.
	Disarm() (calls int)
	// Seen returns the first calls that a Staged trap has seen, up to the one at which it has sprung. A Hang sees more than it counts.
	Seen() []DiskCall
}

// DiskCall is a call with which a program changes a file or a folder, such as the fsync of data/log.
type DiskCall struct {
	Name string `json:"name"`
	File string `json:"file"`
}

// SeenMax limits the calls that a trap remembers.
const SeenMax = 1000

// TrappedCall is the call at which a trap has sprung.
type TrappedCall struct {
	Name, File string
	At         time.Time
}
