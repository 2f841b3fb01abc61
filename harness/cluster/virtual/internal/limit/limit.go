// Package limit names what virtual time does differently from Linux, and collects the differences that a run has met.
//
// A verdict is worth less if the program has asked for something that the lab only pretends to have. So the code that meets such a case
// adds a sentence to the Set of the run, and the verdict prints each sentence once. A sentence says what was different, and what the user
// can do. A difference that no program has met is not added: it would hide those that matter.
//
// # Rare differences
//
// harness/docs/guides/virtual-time.md has the differences that most users meet. These hold for all programs:
//
//   - Threads switch at system calls. Goroutines switch where they wait, and at some locks. In a third of the processes, such a switch can
//     take up to 20 ms, as on a busy machine.
//   - A connect, an fsync or a message to localhost can take up to 0.25 ms longer, because the lab runs each service for this long before
//     it delivers anything.
//   - A stopped service refuses connections.
//   - A name server shuffles the addresses of replicas. If any service runs from an image, a stopped service has no DNS name, as in Docker.
//   - A Go program that computes for 40 s in one virtual second ends the run, also if it waits in between. Such a run has no verdict, and
//     its hunt is UNKNOWN. The guide has the limits for a process that never waits.
//   - A power cut never undoes a change of the permissions or times of a file. A restart changes the numbers of inodes.
//
// These hold for images, beside the gaps in the table of package kernel:
//
//   - A cluster's node gets GOMAXPROCS=1 in three of four starts, because a Go program with one thread costs the lab less CPU time. If the
//     service sets GOMAXPROCS itself, the lab keeps that value.
//   - Another processor or kernel can keep a seed from repeating.
//   - Each run repeats the first start, such as initdb.
//   - A health check is not repeated after it has passed once. The test of an application executes it whenever it needs the result.
//   - A service sees wrong times for the files of another in a shared volume, and inotify reports them up to 50 ms late.
//   - The events of Linux AIO come only from io_getevents, and never from the ring in memory.
//   - /proc and /sys show an idle machine, and /proc is read-only. A filter of seccomp has no effect.
//
// These hold for Go programs:
//
//   - No finalizer runs, no weak pointer is cleared, and ReadMemStats returns zeros.
//   - The program is healthy at the first check after it has opened its port.
//   - A kill by the real machine, as for lack of memory, counts as a crash of the program.
//   - runtime/metrics, addresses in memory, and system calls from the program's own assembly code are real, and can keep a seed from
//     repeating.
package limit

import (
	"fmt"
	"slices"
	"sync"
)

// The verdict of a run contains these sentences.
const (
	WholeWrites = "a kill in virtual time never interrupts a write on a node that has files in Node.Data " +
		"(use only Node.FS, or real processes)"
	WeakPause   = "a pause in virtual time stops only the network; timers keep running, which hides lease bugs (use real processes)"
	LargeBuffer = "a connection held more data than Linux would, because of Backend.Buffer, so a write did not block"
	DurableMove = "in virtual time, a rename between two directories makes both durable"
	FreeNames   = "the simulated disk never returns ENOSPC on create or mkdir (use real processes)"
	EarlySync   = "a power cut kept the data of an unfinished fsync, because virtual time makes it durable " +
		"when the program changes the file or a name again (add disk-slow)"
)

// Refused is the limit for a call that has failed. The function that made the call may be unknown.
func Refused(what, function string) string {
	return fmt.Sprintf("the binary asked for %s%s, which virtual time does not support (use containers)", what, in(function))
}

// Ignored is the limit for a call that has succeeded.
func Ignored(what, function string) string {
	return fmt.Sprintf("the binary asked for %s%s, which has no effect in virtual time (use containers)", what, in(function))
}

func in(function string) string {
	if function == "" {
		return ""
	}
	return " in " + function
}

// Set is safe for concurrent use.
type Set struct {
	mu  sync.Mutex
	met []string
}

// Add notes that the run has met a limit.
func (l *Set) Add(limit string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.met, limit) {
		l.met = append(l.met, limit)
	}
}

// Met returns the limits in the order of the alphabet.
func (l *Set) Met() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(slices.Values(l.met))
}
