package watch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sets"
)

// This file follows the successes and failures of one load, and decides whether it works. It changes only that load.

// load is the user's commands that run beside one service, in turn. The fields down to `enough` never change.
type load struct {
	Service  string
	commands []application.Command
	twin     containers.Twin
	enough   time.Duration // successes in a row for so long show that it works, however often it has relapsed

	begun     int                    // number of executions
	proven    map[string]time.Time   // when the latest success of each request began
	refuted   map[string]loadFailure // the latest failure of each request
	round     time.Duration          // until all of several requests had succeeded for the first time
	running   map[int64]execution    // by the id of the operation
	successes []time.Time            // when the successes since the latest failure began
	failed    time.Time              // when the latest failure ended
	failures  int
	relapses  []time.Time   // when each row of successes began that a failure has ended
	problem   string        // of the latest failure
	exit      int           // code of the latest execution
	needed    int           // number of successes in a row that show that the load works; 0 before the first one
	longest   time.Duration // of a success before the first fault
	flaky     bool          // it has failed between successes before the first fault
}

type loadFailure struct {
	ended   time.Time
	problem string
}

// execution is a command that is still running.
type execution struct {
	began time.Time
	kill  context.CancelCauseFunc
}

// streak is the number of successes in a row after which a quick load works again. One success may come from the one replica that has
// recovered.
const streak = 8

// note records the end of an execution of a named request. `problem` is empty after a success.
func (l *load) note(request string, began time.Time, problem string, t *timeline) {
	if problem != "" {
		if len(l.successes) > 0 {
			l.relapses = append(l.relapses, l.successes[0])
		}
		l.successes = nil
		l.failed = time.Now()
		l.problem = problem
		l.failures++
		l.refuted[request] = loadFailure{l.failed, problem}
		l.flaky = l.flaky || !t.warm && l.needed > 0
		return
	}

	if l.proven[request].IsZero() && len(l.commands) > 1 {
		l.round = time.Since(t.loadBegan)
	}
	l.proven[request] = later(l.proven[request], began)
	l.successes = append(l.successes, began)

	if !t.warm {
		l.needed = min(l.needed+1, streak)
		l.longest = max(l.longest, time.Since(began))
		l.flaky = l.flaky && len(l.successes) < 2*streak // those failures were of the start
	}
}

// worksSince reports whether the load has succeeded for long enough since a time. If one replica stays broken, a row of successes comes by
// luck sooner or later, so each relapse requires a longer one.
func (l *load) worksSince(t, now time.Time) bool {
	for _, command := range l.commands {
		if l.proven[command.Request].Before(t) {
			return false
		}
	}

	row := countSince(l.successes, t)
	if l.flaky || row == 0 {
		return row > 0
	}

	needed := max(l.needed, 1)
	outlastsLuck := row >= needed*(1+countSince(l.relapses, t)) || now.Sub(l.succeededAfter(t)) >= l.enough
	return row >= needed && outlastsLuck
}

func countSince(times []time.Time, t time.Time) (n int) {
	for _, at := range times {
		if !at.Before(t) {
			n++
		}
	}
	return n
}

// succeededAfter returns when the first success of the current row began that isn't older than t. There must be one.
func (l *load) succeededAfter(t time.Time) time.Time {
	return l.successes[slices.IndexFunc(l.successes, func(began time.Time) bool { return !began.Before(t) })]
}

func (l *load) trouble() application.Trouble {
	return application.Trouble{Service: l.Service, Container: l.Service, Symptom: application.LoadFails, Detail: loadDetail(l.problem)}
}

// advice names the usual causes of a load that has never worked. A shell exits with 126 or 127 if it can't start a binary.
func (l *load) advice() string {
	if l.exit == 126 || l.exit == 127 {
		return fmt.Sprintf("the image of %s must contain every command, and a script must be executable and have LF line endings", l.Service)
	}
	return fmt.Sprintf("it runs in its own container next to %s, so address services by name, not as localhost", l.Service)
}

// check says whether the load works again, and returns its troubles if that is overdue.
func (l *load) check(a wait, timeLimit time.Duration, now time.Time) (condition, []trouble) {
	if l.worksSince(a.since, now) {
		return condition{since: l.succeededAfter(a.since)}, nil
	}

	found := condition{missing: "its load"}
	overdue := now.Sub(a.deadline) - l.grace()
	if overdue > 0 && (l.failed.After(a.deadline) || overdue > timeLimit/2) {
		return found, l.troubles(a)
	}
	return found, nil
}

// failing returns the requests that keep the load from working.
func (l *load) failing(a wait) []application.Command {
	return sets.Filter(l.commands, func(c application.Command) bool {
		succeeded := l.proven[c.Request]
		failed := l.refuted[c.Request].ended
		return succeeded.Before(a.since) || failed.After(succeeded) || failed.After(a.deadline)
	})
}

func (l *load) failingChecks(a wait) (checks []string) {
	for _, c := range l.failing(a) {
		checks = append(checks, application.LoadCheck(c, l.commands).Check())
	}
	return checks
}

// troubles returns one for each request that keeps an overdue load from working. If none stands out, all have one.
func (l *load) troubles(a wait) (all []trouble) {
	failing := l.failing(a)
	if len(failing) == 0 {
		failing = l.commands
	}

	for _, c := range failing {
		t := application.LoadCheck(c, l.commands)
		t.Detail = loadDetail(l.refuted[c.Request].problem)
		all = append(all, trouble{t, a.since})
	}
	return all
}

func loadDetail(problem string) string {
	if problem == "" {
		return "does not finish"
	}
	return "fails with " + problem
}

// grace is the time that a load gets beyond the deadline. An execution that hangs gets twice its usual time, and so does the next one. With
// several requests, each must also get its turn.
func (l *load) grace() time.Duration { return 4*l.longest + 2*l.round }

var errAbandoned = errors.New("inconclusive: the lab killed the command because it did not finish")

// abandonRuns kills the executions that began before a time, if they have had `patience` since then beside their usual time. A client
// without a timeout may wait forever for an answer that a fault has swallowed, which is no bug in the application.
func (l *load) abandonRuns(t time.Time, patience time.Duration) {
	for _, e := range l.running {
		if !e.began.After(t) && time.Since(t) > patience+2*l.longest {
			e.kill(errAbandoned)
		}
	}
}
