package containers

import (
	"context"
	"regexp"
	"sync"
	"time"
)

// Exit is the end of one process of a node.
type Exit struct {
	Node string
	At   time.Time
	Code int    // the exit code, or 128 + the signal
	Log  string // the end of what this process has written
	// Evicted means that the platform had asked the process to stop, as Kubernetes does when a pod is deleted.
	Evicted bool
	// Asked says what else may have asked the process to stop. A process that obeys exits with code 0, as if it had ended by itself.
	Asked string
	// Own means that the process has ended itself, whatever its code says. Only virtual time can tell.
	Own bool
	// Stack is that of the goroutine that has called os.Exit. Only virtual time has it.
	Stack string
	// Crash names the proven bug of which a service of an application has died. The lab sets it, and no backend.
	Crash string
}

// ExitLogMax limits Exit.Log, in bytes. A dump of all threads can follow the reason of a crash.
const ExitLogMax = 1 << 20

// LogMax is how much the lab reads of the log of one node, in bytes. A run with a longer log cannot pass. The story of a failed run needs
// several times as much memory.
const LogMax = 64 << 20

// ExitRecorder is a cluster that sees each end of a process, whoever causes it, and whoever starts the next process.
type ExitRecorder interface {
	// TakeExits returns the exits since its last call, including each that a probe has shown. The first call begins the recording;
	// earlier exits may be missing, as may those after an error. Only one goroutine at a time may call it.
	TakeExits(ctx context.Context) ([]Exit, error)
}

// ExitQueue keeps what a backend knows about its exits until TakeExits. It is safe for concurrent use.
type ExitQueue[T any] struct {
	mu       sync.Mutex
	isWanted bool
	waiting  []T
}

// earlyMax limits a queue before its first Take, which may never come.
const earlyMax = 16

// Add appends an exit.
func (q *ExitQueue[T]) Add(exit T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.isWanted || len(q.waiting) < earlyMax {
		q.waiting = append(q.waiting, exit)
	}
}

// Take empties the queue.
func (q *ExitQueue[T]) Take() []T {
	q.mu.Lock()
	defer q.mu.Unlock()

	taken := q.waiting
	q.waiting = nil
	q.isWanted = true
	return taken
}

var (
	joins = regexp.MustCompile(`(?i)\bjoin(ing|.?cluster)?\b`)
	fails = regexp.MustCompile(`(?i)fail|cannot|can't|could ?n|unable|error|fatal|panic|refused|tried for|not? (the )?leader`)
)

// SaysJoinFailed reports whether the last words of a node are that it could not join its cluster.
func SaysJoinFailed(line string) bool { return joins.MatchString(line) && fails.MatchString(line) }
