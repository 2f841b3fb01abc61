package exits

import (
	"regexp"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/internal/backend/containers"
)

// rule says which exits one kind of cause explains.
type rule struct {
	kind    Kind
	verdict Verdict // empty for an occasion
	words   string  // complete "n1 exited"

	// lasts means that the cause meets each new process until it ends. Any other cause meets one process, and ends with it.
	lasts bool
	// fits accepts an exit until `grace` after the end of the cause.
	fits  func(Exit) bool
	grace time.Duration
	// fitsLate accepts a later one, if the cause has explained none yet. It may be nil.
	fitsLate func(Exit) bool
	// isLogged means that the cause is an entry of Raft's log, which also a process that begins after its end may apply.
	isLogged bool
}

const (
	shutdownMax = 5 * time.Second // what a node may need to end
	reportMax   = time.Second     // what a backend may need to see a kill
)

// rules has what the lab has done itself. Its signals come first, because a node that the lab kills has not ended for any other cause.
var rules = []rule{
	{kind: Stuck, verdict: Killed, fits: Exit.isKill, grace: reportMax},
	{kind: Kill, verdict: Injected, words: "by SIGKILL", lasts: true, fits: Exit.isKill, grace: reportMax},
	{kind: Mistake, verdict: Injected, words: "after an operator's mistake", lasts: true, fits: Exit.isRefusal},

	// A store may keep the error of a background write until it needs the file.
	{kind: DiskError, verdict: Excused, words: "after a disk error", fits: Exit.mayBeChosen, grace: shutdownMax,
		fitsLate: Exit.namesDiskError},
	{kind: NoRoom, verdict: Excused, words: "with a full disk", lasts: true, fits: Exit.mayBeChosen, grace: shutdownMax,
		fitsLate: Exit.namesDiskError},
	{kind: Damage, verdict: Excused, words: "with damaged files", lasts: true, fits: Exit.mayBeChosen},
	{kind: NoMemory, verdict: Excused, words: "at its memory limit", lasts: true, fits: Exit.mayBeChosen},

	// The lab starts the nodes at once, and a newcomer before it adds it.
	{kind: Starting, verdict: Excused, words: "during cluster startup", lasts: true, fits: Exit.couldNotJoin},
	{kind: Joining, verdict: Excused, words: "before it had joined", lasts: true, fits: Exit.couldNotJoin, grace: shutdownMax},
}

// occasions has the situations in which some stores choose to exit. Such an exit fails unless it is declared, and a declaration can name
// its occasion.
var occasions = []rule{
	{kind: HeldSync, words: "after a long fsync", fits: anyExit, grace: shutdownMax},
	{kind: OldBuild, words: "with the old build", lasts: true, fits: Exit.hasOwnCode},
	// A node that was away may apply its removal when it is a member again.
	{kind: Removal, words: "after its removal", lasts: true, fits: Exit.mayBeChosen, grace: shutdownMax, fitsLate: Exit.isClean,
		isLogged: true},
	{kind: Starting, words: "during cluster startup", lasts: true, fits: anyExit},
	{kind: Stop, words: "after its stop signal", fits: Exit.mayBeChosen, grace: reportMax},
}

// Kinds returns the kinds of causes that explain an exit without a declaration.
func Kinds() (kinds []Kind) {
	for _, r := range rules {
		kinds = append(kinds, r.kind)
	}
	return kinds
}

// Excuse says why an exit that the lab has not injected fails no check. The text is the same in each run.
func (j Judged) Excuse() string {
	if j.Verdict == Excused {
		return "a node may exit " + ruleOf(j.Cause.Kind).words
	}
	return "the exit is declared"
}

func ruleOf(kind Kind) rule {
	for _, r := range slices.Concat(rules, occasions) {
		if r.kind == kind {
			return r
		}
	}
	return rule{}
}

func anyExit(Exit) bool { return true }

func (e Exit) signal() syscall.Signal { return syscall.Signal(e.Code - 128) }

func (e Exit) isKill() bool { return e.signal() == syscall.SIGKILL }

func (e Exit) isRefusal() bool { return e.Code == 1 && len(e.Reports) == 0 }

func (e Exit) isClean() bool { return e.Code == 0 }

// hasOwnCode reports whether the program has called exit. The standard signals have the numbers 1 to 31 (signal(7)).
func (e Exit) hasOwnCode() bool { return e.signal() < 1 || e.signal() > 31 }

// mayBeChosen includes SIGABRT, with which a program may end on purpose. The check of the logs finds a failed assertion.
func (e Exit) mayBeChosen() bool {
	return !slices.Contains([]syscall.Signal{syscall.SIGSEGV, syscall.SIGILL, syscall.SIGFPE}, e.signal())
}

// fatalReport matches what the runtimes of Go and Java print for such a signal, before they exit with another code.
var fatalReport = regexp.MustCompile(`(?m)(?:\[signal |^#  |^)(SIG(?:SEGV|ILL|FPE))(?:: | \(0x)`)

// FatalSignal returns the name of the signal that has ended a process, if no program would choose it. Otherwise it is empty.
func FatalSignal(exit containers.Exit) string {
	e := Exit{Code: exit.Code}
	if !e.mayBeChosen() {
		return unix.SignalName(e.signal())
	}

	const goPanic, abort = 2, 128 + int(syscall.SIGABRT)
	report := fatalReport.FindStringSubmatch(exit.Log)
	if report == nil || e.Code != goPanic && e.Code != abort {
		return ""
	}
	return report[1]
}

func (e Exit) isFromOutside() bool {
	return slices.Contains([]syscall.Signal{syscall.SIGKILL, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP}, e.signal())
}

// obeys reports whether a process has ended by a stop signal that leaves this code. As process 1, a Go program without a handler cannot
// die of the signal, and exits with 2 (dieFromSignal in its runtime).
func (e Exit) obeys(code int) bool {
	lacksHandler := e.Code == 2 && len(e.Reports) == 0 && !e.Own
	return e.isClean() || e.Code == code || lacksHandler
}

// The texts of EIO and ENOSPC. Go begins them in lower case, glibc does not, and musl and SQLite say "I/O error".
const (
	IOError = `(?i:input/output error|I/O error|\bEIO\b)`
	NoSpace = `(?i:no space left on device|disk is full|\bENOSPC\b)`
)

// OfDisk matches both.
var OfDisk = regexp.MustCompile(IOError + "|" + NoSpace)

func (e Exit) namesDiskError() bool { return e.hasOwnCode() && OfDisk.MatchString(e.Line) }

func (e Exit) couldNotJoin() bool { return e.mayBeChosen() && containers.SaysJoinFailed(e.Line) }
