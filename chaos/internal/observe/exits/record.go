package exits

import (
	"fmt"
	"math"
	"time"

	"raftlab/internal/text/stacks"
)

// Record has the exits of a run in their order, and all that can explain them. Its times are on the clock of the history.
type Record struct {
	Exits []Exit `json:"all,omitempty"`
	// Services has the exits of an application, or of the services beside the nodes of a cluster.
	Services []Exit  `json:"services,omitempty"`
	Causes   []Cause `json:"causes,omitempty"`
	Declarations
	Incomplete string `json:"incomplete,omitempty"` // why exits may be missing
	// WarmUp is nil if the run has ended before its faults, and in the runs of 0.4.0 and earlier.
	WarmUp *WarmUp `json:"warm_up,omitempty"`
}

// WarmUp is what the logs of the services have shown before the first fault.
type WarmUp struct {
	Services []string `json:"services,omitempty"` // whose logs the lab has read
	Crashes  []string `json:"crashes,omitempty"`  // see LoggedCrash.Pattern
}

// Exit is the end of one process of a node.
type Exit struct {
	Node string        `json:"node"`
	At   time.Duration `json:"at_ns"`
	Code int           `json:"code"`           // the exit code, or 128 + the signal
	Line string        `json:"line,omitempty"` // its last words: an assertion, panic or exception, or else the last message
	// Reports has the first line of each panic or stack that belongs to the last words.
	Reports []string `json:"reports,omitempty"`
	Evicted bool     `json:"evicted,omitempty"` // the platform had asked the process to stop
	Asked   string   `json:"asked,omitempty"`   // see containers.Exit
	Own     bool     `json:"own,omitempty"`     // no other program has ended it, whatever its code says
	// Function is where it has failed, if the language has written its last words.
	Function string `json:"function,omitempty"`
	// Calls are the frames of the program that have led to os.Exit, the innermost first. Only virtual time has them.
	Calls []stacks.Frame `json:"calls,omitempty"`
	// Tail has the last lines of a service.
	Tail []string `json:"tail,omitempty"`
	// Crash names the proven bug of which a service of an application has died.
	Crash string `json:"crash,omitempty"`
}

// Cause is something that the lab has done, and at which a correct node may end.
type Cause struct {
	Kind Kind          `json:"kind"`
	Node string        `json:"node,omitempty"` // empty for all nodes
	From time.Duration `json:"from_ns"`
	To   time.Duration `json:"to_ns"`
	Code int           `json:"code,omitempty"` // of Stop: what the signal leaves as the exit code
	Why  string        `json:"why,omitempty"`  // of Stuck: what the node has failed to do

	Spares []string `json:"spares,omitempty"` // the exceptions from all nodes
}

// open is the end of a cause that still lasts.
const open = time.Duration(math.MaxInt64 / 2)

// Kind is the type of a Cause. The tables in rules.go say which exits belong to each.
type Kind string

const (
	Stuck     Kind = "stuck"      // the lab kills a node that neither works nor ends
	Kill      Kind = "kill"       // a fault sends SIGKILL, or cuts the power
	Stop      Kind = "stop"       // a fault sends the stop signal
	DiskError Kind = "disk-error" // the disk has refused a call of the process
	NoRoom    Kind = "no-room"    // the file system is full, also for the next process
	HeldSync  Kind = "held-sync"  // an fsync has taken long enough for a watchdog
	NoMemory  Kind = "no-memory"  // the kernel has killed a process of the node at its memory limit
	Damage    Kind = "damage"     // the node has damaged files
	OldBuild  Kind = "old-build"  // the node has said that its build is too old
	Removal   Kind = "removal"    // the lab has asked for the removal of the node, and has not seen it return
	Joining   Kind = "joining"    // the node is no member yet
	Mistake   Kind = "mistake"    // the lab runs the node on the wrong data, or beside a node of another cluster
	Starting  Kind = "starting"   // the load has not begun, and the node may miss its peers
	AnyFault  Kind = "any-fault"  // it excuses no exit, but a declared one may repeat meanwhile
)

// Verdict is what an exit means for the run.
type Verdict string

const (
	Injected  Verdict = "injected"  // it is a fault of the lab
	Declared  Verdict = "declared"  // the project says that it is deliberate
	Excused   Verdict = "excused"   // the lab has given it a reason: a warning
	Killed    Verdict = "killed"    // the lab had to kill the node: UNKNOWN
	Signalled Verdict = "signalled" // another program seems to have ended it: UNKNOWN
	Crashed   Verdict = "crashed"   // it has no excuse: FAIL
)

// Word returns the verdict as users read it.
func (v Verdict) Word() string {
	if v == Excused {
		return "expected"
	}
	return string(v)
}

// Judged is an exit with its verdict.
type Judged struct {
	Exit
	Verdict Verdict
	Cause   Cause // zero if it has none
	Loops   bool  // it is declared, but repeats without a fault
	// IsAccepted means that the lab had to kill the node, and the project declares this.
	IsAccepted bool
}

// IsAllowed reports whether the node has ended by itself, as a correct one may. An operator would start it again.
func (j Judged) IsAllowed() bool { return j.Verdict == Excused || j.Verdict == Declared }

// IsExplained reports whether the run goes on with the node.
func (j Judged) IsExplained() bool {
	return j.IsAllowed() || j.Verdict == Injected || j.Verdict == Killed
}

// String says what has happened, with the last words.
func (j Judged) String() string {
	switch {
	case j.Cause.Kind == Stuck:
		return fmt.Sprintf("the lab had to kill %s, which %s", j.Node, j.Cause.Why) + j.quote("; last log line: ")
	case j.Cause.Kind != "" && j.Verdict == Crashed:
		return fmt.Sprintf("%s exited unexpectedly %s, with code %d", j.Node, ruleOf(j.Cause.Kind).words, j.Code) + j.quote(" after logging: ")
	case j.Cause.Kind != "":
		return fmt.Sprintf("%s exited %s, with code %d", j.Node, ruleOf(j.Cause.Kind).words, j.Code) + j.quote("; last log line: ")
	case j.Verdict == Declared:
		return fmt.Sprintf("%s exited as declared, with code %d", j.Node, j.Code) + j.quote("; last log line: ")
	case j.Verdict == Signalled && j.isClean():
		return fmt.Sprintf("%s exited with code 0, but %s", j.Node, j.Asked)
	case j.Verdict == Signalled:
		return fmt.Sprintf("%s was killed by a signal (%v) that the lab did not send; a SIGKILL may come from the kernel's OOM killer", j.Node, j.signal())
	case j.Loops:
		return fmt.Sprintf("%s exited in a crash loop with code %d", j.Node, j.Code) + j.quote(" after logging: ")
	}
	return fmt.Sprintf("%s exited unexpectedly with code %d", j.Node, j.Code) + j.quote(" after logging: ")
}

func (e Exit) quote(introduction string) string {
	if e.Line == "" {
		return ""
	}
	return introduction + e.Line
}
