package sim

import (
	"fmt"
	"slices"
	"strings"
)

// FaultKind is the type of a fault. In the comments below, "the node" is the target Fault.Who, and N is Fault.N.
type FaultKind uint8

const (
	Isolate      FaultKind = iota // no messages between the node and all others
	Mute                          // messages from the node are lost
	Deaf                          // messages to the node are lost
	Split                         // no messages between two groups of nodes: node i+1 is in the first group if bit i of N is set
	OneWay                        // messages from the first group of nodes to the second are lost; N as for Split
	Bridge                        // like Split, but the node exchanges messages with both groups
	Clog                          // messages from the node to node N+1 are delayed until the fault ends; N = slotsMax means the leader
	ClientsCut                    // clients cannot reach the node
	Lossy                         // N percent of all messages are lost
	Crash                         // power failure: any part of the data that was not fsynced may be lost; N has the same meaning as for Kill
	Kill                          // the process ends, but the disk keeps all written data; process_faults.go describes N
	CrashAll                      // power failure of all nodes
	CrashInstall                  // power failure after the next snapshot has arrived, and before the node empties its log
	CrashCall                     // power failure after N more calls that change the file system
	CrashSend                     // power failure right after the next message of type N is sent, before any other message
	Stop                          // SIGTERM: the node transfers its leadership and closes its log
	Pause                         // the process is suspended
	Drift                         // a tick of the node's clock takes N percent of the normal time
	Jump                          // the node's clock jumps forward by N ticks
	SlowSync                      // each fsync takes N ms longer
	StuckSync                     // no fsync returns until the fault ends
	Full                          // the disk is full; disk_faults.go describes N
	SyncFails                     // the next fsync fails
	Flip                          // the process ends, and one bit on its disk changes; disk_faults.go describes N
	Restore                       // the disk is copied, and the node later starts on the copy; disk_restore.go describes N
	LoseLog                       // the log is deleted, and the snapshots stay
	Wipe                          // the disk is lost; the node comes back with an empty disk and a new id
	Add                           // a new node joins
	Remove                        // the node is removed from the cluster
	Churn                         // each new leader gets requests to remove N+1 members; duringTransfers describes another use of N
	Topple                        // each new leader soon crashes or is cut off; toppler.go describes N
	Transfer                      // leadership is transferred to node N+1
	Snapshot                      // the node takes a snapshot
	Stray                         // N messages arrive from another cluster
	Delay                         // messages of type N take longer than an election timeout
	Rest                          // clients start no new operations
	Sleep                         // all machines are suspended for N minutes
	Move                          // the node restarts at a new address, or exchanges its address with the node N slots later
	Release                       // the node restarts with an older or newer release that supports format level N
	SmallDisk                     // the disk has room only for the node's present data, its reserved space, and N kB more
	Rot                           // the next snapshot file that the node sends cannot be read; disk_faults.go describes N

	faultKinds
)

var faultNames = [faultKinds]string{
	Isolate: "isolate", Mute: "mute", Deaf: "deaf", Split: "split", OneWay: "one-way", Bridge: "bridge", Clog: "clog",
	ClientsCut: "clients-cut", Lossy: "lossy", Crash: "crash", Kill: "kill", CrashAll: "crash-all", CrashInstall: "crash-at-install", CrashCall: "crash-at-call", CrashSend: "crash-at-send",
	Stop: "stop", Pause: "pause", Drift: "drift", Jump: "jump", SlowSync: "slow-sync", StuckSync: "stuck-sync", Full: "full",
	SyncFails: "sync-fails", Flip: "flip", Restore: "restore", LoseLog: "lose-log", Wipe: "wipe", Add: "add", Remove: "remove", Churn: "churn", Topple: "topple", Transfer: "transfer", Snapshot: "snapshot", Stray: "stray",
	Delay: "delay", Rest: "rest", Sleep: "sleep", Move: "move", Release: "release", SmallDisk: "small-disk", Rot: "rot",
}

func (k FaultKind) String() string { return faultNames[k] }

func parseKind(s string) (FaultKind, error) {
	i := slices.Index(faultNames[:], s)
	if i < 0 {
		return 0, fmt.Errorf("unknown fault %q; the fault types are %s", s, strings.Join(faultNames[:], ", "))
	}
	return FaultKind(i), nil
}

// FaultCounts contains the number of injected faults of each type. Its length is part of the released API, so Rot counts as Flip.
type FaultCounts [Rot]int

func (c *FaultCounts) count(k FaultKind) {
	if k == Rot {
		k = Flip
	}
	c[k]++
}

func (c *FaultCounts) Add(o FaultCounts) {
	for k := range c {
		c[k] += o[k]
	}
}

// String lists the fault types that occurred, the most frequent first.
func (c FaultCounts) String() string { return c.Most(len(c)) }

// Most lists the n most frequent fault types, and the number of other types.
func (c FaultCounts) Most(n int) string {
	var kinds []FaultKind
	for k := range c {
		if c[k] > 0 {
			kinds = append(kinds, FaultKind(k))
		}
	}

	slices.SortStableFunc(kinds, func(a, b FaultKind) int { return c[b] - c[a] })
	var words []string
	for _, k := range kinds[:min(n, len(kinds))] {
		words = append(words, fmt.Sprintf("%s %d", k, c[k]))
	}

	if more := len(kinds) - len(words); more > 0 {
		words = append(words, fmt.Sprintf("%d other types", more))
	}
	return strings.Join(words, ", ")
}
