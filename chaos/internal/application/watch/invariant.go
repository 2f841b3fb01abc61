package watch

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
)

// This file interprets what an invariant prints. It changes that invariant, and violate also tells the damages which requests are wrong.

// invariant is an application.Rule during a run.
type invariant struct {
	application.Invariant
	hosts   []*container
	twin    containers.Twin // instead of the hosts, if they are jobs
	limits  []int           // the numbers of lines at which its command may truncate its output
	held    time.Time       // when its latest try without a violation began
	at      time.Time       // when its violation was seen
	intact  time.Time       // `held` when its output began; after damage, only the other requests have held
	before  string          // its output before the load began
	pending string          // what the lab still waits for
}

// result is the result of one try of an invariant.
type result struct {
	output string // the violation
	in     string // the replica that has printed it
	full   bool   // with the requests that were wrong before, the output has reached a limit of the command
	ran    bool   // there is a violation, or each replica has said that there is none
}

// read returns the violation that a command has printed, or why it has no result. Like diff, a script may also report a violation with the
// exit code 1. This counts only while no fault disturbs it, because test runners report a lost connection in the same way.
func read(out containers.Output, undisturbed bool) (violation, problem string) {
	stdout := strings.TrimSpace(out.Stdout)
	stderr := strings.TrimSpace(out.Stderr)

	switch {
	case stdout != "" && stderr != "" && out.Exit == 0 && !undisturbed: // a script may have compared the empty output of a query that failed
		return "", "it printed to stderr during a fault: " + application.Shorten(stderr)
	case stdout != "" && (out.Exit == 0 || out.Exit == 1 && stderr == "" && undisturbed):
		return stdout, ""
	case out.Exit != 0:
		return "", exitText(out)
	case stderr != "": // the exit code of a pipeline hides the failure of its first command
		return "", "it printed only to stderr (if this is harmless, add 2>/dev/null): " + application.Shorten(stderr)
	}
	return "", ""
}

// note counts a try that began at a time, and returns its result without an output that is ignored. `problem` says why it has no result.
func (i *invariant) note(found result, problem string, began time.Time) result {
	if !found.ran {
		i.Problem = cmp.Or(problem, i.Problem, errDisturbed.Error())
		return found
	}

	i.Problem = ""
	i.Runs++
	if i.IgnoredFrom > 0 {
		found.output = ""
	}
	if found.output == "" && !i.isViolated() {
		i.held = later(i.held, began)
	}
	return found
}

// noteDespiteTrouble records the last try in `eventually` while a service doesn't work. Unfinished work is then no violation.
func (i *invariant) noteDespiteTrouble(found result) {
	i.Final = i.Output != "" || (found.ran && found.output == "")
	if found.output != "" && !i.Final {
		i.Problem = "it printed " + application.Invariant{Output: found.output}.Brief()
	}
}

// violate adds an output that has lasted. If it may be only damage, its requests are remembered, and the invariant stays open.
func (i *invariant) violate(found result, at time.Time, known *damages, hadFault bool) {
	if i.Output == "" {
		i.In = found.in
		i.at = at
		i.intact = i.held
	}
	i.Output = strings.TrimSpace(i.Output + "\n" + found.output)
	i.Scope = ""
	if !i.Changing {
		i.Scope = known.scopeOf(found.output)
	}
	if i.Scope == application.HitRequests && found.full {
		i.Scope = application.HiddenRequests
	}

	if i.Scope == application.HitRequests {
		known.remember(i.Name, known.ids.in(found.output))
		i.Scope = application.UnknownRequests
		i.Final = false
		i.Growing = false
		i.held = at
		return
	}
	i.Faultless = !hadFault || (i.Eventually && slices.Equal(sortedLines(found.output), sortedLines(i.before)))
}

// ignoreFrom makes the invariant ignore all further output, because the fault `twice` with this number explains it.
func (i *invariant) ignoreFrom(number int, at time.Time) {
	i.IgnoredFrom = number
	i.held = at
	i.Growing = false
	i.Changing = false
}

// isDamaged reports whether the invariant has failed only for requests that a fault has hit, and fresh requests haven't yet shown whether
// later ones are right.
func (i *invariant) isDamaged() bool { return i.Scope == application.UnknownRequests }

// isViolated reports whether it has ended the run.
func (i *invariant) isViolated() bool { return i.Output != "" && !i.isDamaged() }

// record returns the invariant for the record, with times that count from `zero`.
func (i *invariant) record(zero time.Time) application.Invariant {
	r := i.Invariant
	held := i.held
	if r.Output != "" {
		r.At = i.at.Sub(zero)
		held = i.intact
	}
	if !held.IsZero() {
		r.HeldAt = held.Sub(zero)
	}
	return r
}
