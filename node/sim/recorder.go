package sim

import (
	"fmt"
	"slices"
	"strings"
)

// recorder collects what a run reports: the trace and its hash, the marks, the faults and the first violation. The parts write to it,
// and only the violation affects the run, by ending it.
type recorder struct {
	clock   *clock
	options Options
	picture *Picture // nil records nothing

	hash    uint64   // of all events so far
	lines   []string // the end of the trace
	marks   map[string]bool
	faults  FaultCounts
	failure *Failure
}

// fail records the violation that a check found, and ends the run. Only the first violation is recorded.
func (r *recorder) fail(a anomaly, format string, args ...any) {
	if r.failure != nil {
		return
	}

	r.narrateFailure(a)
	message := fmt.Sprintf(format, args...)
	r.failure = &Failure{Check: a.check, Title: a.name + ": " + message, Message: message, At: r.clock.now}
	r.tell("FAIL %s: %s", a.check, message)
}

// sum mixes two numbers into the trace hash.
func (r *recorder) sum(a, b uint64) {
	h := (r.hash ^ a) * 0x9e3779b97f4a7c15
	h = (h ^ h>>29 ^ b) * 0xbf58476d1ce4e5b9
	r.hash = h ^ h>>32
}

// mark records that a rare event has occurred: see AllMarks.
func (r *recorder) mark(name string) {
	if !r.options.SkipMarks {
		r.marks[name] = true
	}
}

// tracing reports whether anyone reads the trace. On a hot path, ask before you build the arguments of tell.
func (r *recorder) tracing() bool { return r.options.Story > 0 || r.options.Trace != nil }

// tell adds a sentence to the trace.
func (r *recorder) tell(format string, args ...any) {
	if !r.tracing() {
		return
	}

	line := fmt.Sprintf("%12.6f  %s", r.clock.now.Seconds(), fmt.Sprintf(format, args...))
	if r.options.Trace != nil {
		r.options.Trace(line)
	}
	if r.lines = append(r.lines, line); len(r.lines) >= 2*r.options.Story+1000 {
		r.lines = r.lastLines()
	}
}

func (r *recorder) lastLines() []string {
	return slices.Clone(r.lines[max(0, len(r.lines)-r.options.Story):])
}

// raftTrace receives the sentences of package raft.
func (r *recorder) raftTrace(sentence string) {
	for _, s := range sentenceMarks {
		if !r.marks[s.mark] && strings.Contains(sentence, s.part) && strings.Contains(sentence, s.otherPart) {
			r.mark(s.mark)
		}
	}
	r.tell("%s", sentence)
}
