package sim

import (
	"fmt"
	"strings"
	"time"
)

// Options selects the plan of a run and its reports.
type Options struct {
	// Plan is the plan to run; nil means the plan that Draw makes from the seed.
	Plan *Plan
	// Trace receives one sentence for each event. A run with Trace is many times slower.
	Trace func(sentence string)
	// Story is the number of lines in Result.Story: the last lines of the trace. A run with Story is as slow as a run with Trace.
	Story int
	// Picture records the run for a diagram; nil means no recording.
	Picture *Picture
	// SkipMarks leaves Result.Marks empty, which saves a tenth of the time. The events and the checks stay the same.
	SkipMarks bool
}

// Result is what a run did, and whether a check failed.
type Result struct {
	Plan      Plan
	Failure   *Failure // nil: no property was violated
	TraceHash uint64   // hash of all events; equal runs have equal hashes
	Events    uint64
	Messages  uint64 // number of messages between nodes
	Calls     int    // client calls that returned
	Virtual   time.Duration
	Faults    FaultCounts
	Marks     map[string]bool // the rare events that occurred, see AllMarks
	Story     []string
}

// Failure is the first violation that a check found.
type Failure struct {
	Check   string // name of the check: figure-3, ledger, linearizability, liveness ...
	Title   string // the name of the anomaly and the message, such as "Stale read: read 7 returned ..."
	Message string
	At      time.Duration

	// NodeError quotes the error that a healed node has met again and again. Only a liveness failure can have one.
	NodeError string
}

func (f *Failure) Error() string { return fmt.Sprintf("%s, after %v: %s", f.Check, f.At, f.Message) }

// Reason returns the message without digits. Two failures with the same cause usually have the same reason, although they
// name different nodes and entries.
func (f *Failure) Reason() string {
	return strings.Map(func(c rune) rune {
		if c >= '0' && c <= '9' {
			return -1
		}
		return c
	}, f.Check+": "+f.Message)
}

// Run simulates one cluster. If a check fails, Result.Failure describes the violation. Run returns an error only if the plan
// is not valid.
func Run(seed uint64, options Options) (Result, error) {
	var plan Plan
	if options.Plan != nil {
		plan = *options.Plan
	} else {
		plan = Draw(seed)
	}
	if err := plan.Validate(); err != nil {
		return Result{}, err
	}

	w := newWorld(plan, options)
	w.begin()
	w.runToEnd()
	return w.result(), nil
}
