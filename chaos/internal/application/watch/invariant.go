package watch

import (
	"cmp"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
)

// invariant is a Rule during a run. Watch.mu guards its fields.
type invariant struct {
	application.Invariant
	hosts    []*container
	twin     containers.Twin // instead of the hosts, if they are jobs
	limits   []int           // see Command.Limits
	held, at time.Time
	intact   time.Time // `held` when its output began; after damage, only the other requests have held
	before   string    // its output before the load began
	pending  string    // what the lab still waits for
}

// result is that of one try of an invariant.
type result struct {
	output string // the violation
	in     string // the replica that has printed it
	full   bool   // with the requests that were wrong before, the output has reached a limit of the command
	ran    bool   // there is a violation, or each replica has said that there is none
}

// read returns the violation that a command has printed, or why it has no result. Like diff, a script may also report a violation with the
// exit code 1. This counts only while all works, because test runners report a lost connection in the same way.
func read(out containers.Output, calm bool) (violation, problem string) {
	stdout := strings.TrimSpace(out.Stdout)
	stderr := strings.TrimSpace(out.Stderr)

	switch {
	case stdout != "" && stderr != "" && out.Exit == 0 && !calm: // a script may have compared the empty output of a query that failed
		return "", "it printed to stderr during a fault: " + application.Shorten(stderr)
	case stdout != "" && (out.Exit == 0 || out.Exit == 1 && stderr == "" && calm):
		return stdout, ""
	case out.Exit != 0:
		return "", exitText(out)
	case stderr != "": // the exit code of a pipeline hides the failure of its first program
		return "", "it printed only to stderr (if this is harmless, add 2>/dev/null): " + application.Shorten(stderr)
	}
	return "", ""
}

// note counts a try that began at a time, and returns what is left to judge of it. `problem` says why it has no result.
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

// noteDespiteTrouble is for the last try in `eventually` while a service does not work. Work that is not done is then no violation.
func (i *invariant) noteDespiteTrouble(found result) {
	i.Final = i.Output != "" || (found.ran && found.output == "")
	if found.output != "" && !i.Final {
		i.Problem = "it printed " + application.Invariant{Output: found.output}.Brief()
	}
}

// violate adds an output that has lasted. If it may be only damage, its requests are remembered, and the invariant stays open.
func (i *invariant) violate(found result, at time.Time, known *damages, m moment) {
	if i.Output == "" {
		i.In = found.in
		i.at = at
		i.intact = i.held
	}
	i.Output = strings.TrimSpace(i.Output + "\n" + found.output)
	i.Scope = ""
	if !i.Changing {
		i.Scope = known.scopeOf(found.output, m)
	}
	if i.Scope == application.HitRequests && found.full {
		i.Scope = application.HiddenRequests
	}

	if i.Scope == application.HitRequests {
		known.remember(i.Name, m.ids.in(found.output))
		i.Scope = application.UnknownRequests
		i.Final = false
		i.Growing = false
		i.held = at
		return
	}
	i.Faultless = m.firstFault.IsZero() || (i.Eventually && sameLines(found.output, i.before))
}

// ignoreFrom lets no output count after the fault `twice` with this number.
func (i *invariant) ignoreFrom(number int, at time.Time) {
	i.IgnoredFrom = number
	i.held = at
	i.Growing = false
	i.Changing = false
}

// isDamaged reports whether an invariant has found requests wrong that a fault has hit, and fresh requests have yet to show the rest.
func (i *invariant) isDamaged() bool { return i.Scope == application.UnknownRequests }

// isViolated reports whether it has ended the run.
func (i *invariant) isViolated() bool { return i.Output != "" && !i.isDamaged() }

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
