package diskfault

import (
	"math/rand/v2"
	"path"
	"strings"
	"time"
)

// Call selects a file system call, at which the disk stops its program.
type Call struct {
	Name  string `json:"name"`            // write, fsync (also fdatasync, and of a directory) or rename
	After bool   `json:"after,omitempty"` // the call takes effect, but the program does not see it return
	Nth   int    `json:"nth"`             // from 1; counts the calls since the request that have this name and match File
	File  string `json:"file,omitempty"`  // see Matches; a rename has the new name
	// Within limits the wait for the call. Then the program is stopped anyway.
	Within time.Duration `json:"within_ns"`
}

// Stop is the result of waiting for a Call.
type Stop struct {
	Calls int    `json:"calls"`          // how many calls were counted
	File  string `json:"file,omitempty"` // the file of the selected call; empty if the call did not come
}

// Matches reports whether a pattern such as *.wal or snap/db matches the last elements of a path. The empty pattern matches every path.
func Matches(pattern, file string) bool {
	elements := strings.Split(file, "/")
	last := elements[max(0, len(elements)-1-strings.Count(pattern, "/")):]
	match, _ := path.Match(pattern, strings.Join(last, "/"))
	return match || pattern == ""
}

// The kinds of Damage.
const (
	FlipBit = "bit"   // inverts a bit in a byte that is not zero
	CutTail = "tail"  // shortens a file; zeros at its end do not count as content
	OldCopy = "older" // puts back what was there some time ago
)

// Damage kills the program, and changes a random one of its files that have content.
type Damage struct {
	Kind string `json:"kind"`
	// File selects the files; see Matches. If it is empty, OldCopy affects all files at once.
	File  string        `json:"file,omitempty"`
	Bytes int64         `json:"bytes,omitempty"`  // for CutTail: the largest number of bytes to remove
	Age   time.Duration `json:"age_ns,omitempty"` // for OldCopy: how long the program runs on after the disk has made the copy
	Seed  uint64        `json:"seed"`
}

// Choose returns the index of the file to damage, given the sizes of all files. In half of the cases each byte is as likely as any other, as
// on a real disk. Otherwise each file is, so that small files with votes and positions are hit too.
func (Damage) Choose(sizes []int64, random *rand.Rand) int {
	if random.IntN(2) == 0 {
		return random.IntN(len(sizes))
	}
	var chosen int
	var total int64
	for i, size := range sizes {
		if total += size; size > 0 && random.Int64N(total) < size {
			chosen = i
		}
	}
	return chosen
}

// Damaged is the result of a Damage.
type Damaged struct {
	Files  []string `json:"files,omitempty"` // empty if no file could be damaged
	Offset int64    `json:"offset"`          // of the inverted bit, or of the new end of the file
	Bit    int      `json:"bit"`
	Bytes  int64    `json:"bytes,omitempty"` // removed by CutTail
	// Inode identifies the file with the inverted bit. It is zero if no bit is inverted any more, for example because the program has
	// overwritten it.
	Inode       uint64 `json:"inode,omitempty"`
	BitRepaired bool   `json:"bit_repaired,omitempty"`
	AllRestored bool   `json:"all_restored,omitempty"` // all files were put back as they were before the damage
}

// RepairMark is a file in the directory of a simulated disk that is not mounted. If it exists, the next start repairs the last Damage: it
// inverts the bit again if that is possible, and otherwise restores all files.
const RepairMark = "repair"
