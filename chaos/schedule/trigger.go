package schedule

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
)

// Trigger is the condition for the start of an event: a time, or a state of the cluster or of the clients.
type Trigger struct {
	On   Signal
	Time time.Duration // for AtTime: time since the end of the warm-up
	N    uint64        // for AtOps, AtCommit and AtTerm: the number to reach
	Node string        // for WhenLeader: the new leader; if empty, any node

	// The next fields are only for triggers with `when`. The fault begins After the event. If Within is not zero, and the event has not
	// happened so long after the start of the previous fault, the lab continues as if it had.
	After, Within time.Duration
}

type Signal string

const (
	AtTime     Signal = ""       // at 2.1s
	AtOps      Signal = "ops"    // at ops 500: 500 operations have ended since the warm-up
	AtCommit   Signal = "commit" // at commit 1200: a node reports this commit index
	AtTerm     Signal = "term"   // at term 4: a node reports this term or a later one
	WhenLeader Signal = "leader" // when leader: after the first election since the start of the previous event

	WhenRestart  Signal = "restart"  // when restart: an earlier fault has started a process again, since the start of the previous event
	WhenHeal     Signal = "heal"     // when heal: an earlier fault has ended, since the start of the previous event
	WhenSnapshot Signal = "snapshot" // when snapshot: a node reports a new snapshot, since the start of the previous event
)

var whenSignals = []Signal{WhenLeader, WhenRestart, WhenHeal, WhenSnapshot}

const triggerForms = "at 2s, at ops 500, at commit 1200, at term 4, when leader, when leader n2, " +
	"when restart +50ms, when heal, when snapshot within 5s"

// At returns a trigger that starts a fault at the time d after the end of the warm-up.
func At(d time.Duration) Trigger { return Trigger{Time: d} }

func (t Trigger) String() string {
	switch {
	case t.On == AtTime:
		return fmt.Sprintf("at %v", t.Time)
	case slices.Contains(whenSignals, t.On):
		text := strings.TrimSpace(fmt.Sprintf("when %s %s", t.On, t.Node))
		if t.After > 0 {
			text += fmt.Sprintf(" +%v", t.After)
		}
		if t.Within > 0 {
			text += fmt.Sprintf(" within %v", t.Within)
		}
		return text
	}
	return fmt.Sprintf("at %s %d", t.On, t.N)
}

// parseTrigger parses the trigger at the start of a line, and returns the remaining words.
func parseTrigger(line []string) (t Trigger, rest []string, err error) {
	bad := fmt.Errorf("%q does not say when the fault starts; use a trigger such as %s", strings.Join(line, " "), triggerForms)
	if len(line) < 2 {
		return t, nil, bad
	}

	switch {
	case line[0] == "at" && slices.Contains([]Signal{AtOps, AtCommit, AtTerm}, Signal(line[1])):
		if len(line) < 3 {
			return t, nil, bad
		}
		t.On = Signal(line[1])
		if t.N, err = strconv.ParseUint(line[2], 10, 63); err != nil || t.N == 0 {
			return t, nil, fmt.Errorf("at %s %q: want a whole number above 0", line[1], line[2])
		}
		return t, line[3:], nil
	case line[0] == "at":
		t.Time, err = offset(line[1])
		return t, line[2:], err
	case line[0] == "when" && slices.Contains(whenSignals, Signal(line[1])):
		return parseWhen(line[1:])
	}
	return t, nil, bad
}

// parseWhen parses the words after `when`, such as `leader n2 +50ms within 5s`, and returns the remaining words.
func parseWhen(words []string) (t Trigger, rest []string, err error) {
	t.On = Signal(words[0])
	rest = words[1:]
	if t.On == WhenLeader && len(rest) > 0 && fault.NodeName.MatchString(rest[0]) {
		t.Node, rest = rest[0], rest[1:]
	}

	for err == nil && len(rest) > 1 {
		switch {
		case strings.HasPrefix(rest[0], "+") && t.After == 0:
			t.After, err = offset(rest[0])
			rest = rest[1:]
		case rest[0] == "within" && t.Within == 0:
			if t.Within, err = offset(rest[1]); err == nil && t.Within == 0 {
				err = errors.New("the time after `within` must be longer than 0s")
			}
			rest = rest[2:]
		default:
			return t, rest, nil
		}
	}
	return t, rest, err
}

// validate returns an error if the trigger can never fire after these events.
func (t Trigger) validate(before []Event) error {
	negative := t.After < 0 || t.Within < 0
	misplaced := t.After+t.Within > 0 && !slices.Contains(whenSignals, t.On)

	switch {
	case negative || misplaced:
		return errors.New("only a trigger with `when` can have an offset or a limit, and they must not be negative")
	case t.Within > 0:
	case t.On == WhenHeal && len(before) == 0:
		return errors.New("`when heal` needs an earlier fault")
	case t.On == WhenRestart && !slices.ContainsFunc(before, func(e Event) bool { return e.Fault.MayRestart() }):
		return errors.New("`when restart` needs an earlier fault that kills a process, such as kill")
	}
	return nil
}

// waitsUntilEnd reports whether only the end of the schedule limits the wait for the trigger. The lab heals and restarts by its own plan.
func (t Trigger) waitsUntilEnd() bool {
	return t.Within == 0 && !slices.Contains([]Signal{AtTime, WhenHeal, WhenRestart}, t.On)
}

// plannedEnd estimates when the last fault ends. A line with `when` counts from the line before it.
func plannedEnd(events []Event) (last time.Duration) {
	var begins, ends time.Duration // of the previous line
	for _, e := range events {
		switch e.When.On {
		case AtTime:
			begins = e.When.Time
		case WhenRestart, WhenHeal:
			begins = ends + e.When.After
		case WhenLeader, WhenSnapshot:
			begins += e.When.Within + e.When.After
		default:
			continue
		}
		ends = begins + e.For
		last = max(last, ends)
	}
	return last
}
