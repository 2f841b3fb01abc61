package known

import (
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/report"
	"raftlab/internal/sets"
)

// Evidence is what some runs have shown about one symptom. A finding that a hunt writes accepts no more than that.
type Evidence struct {
	WithoutFaults bool     `json:"without_faults,omitempty"` // a run has shown it before any fault
	Causes        []string `json:"causes,omitempty"`         // each was the only one that fits the record of a run
}

// EvidenceIn returns the evidence of one run. It reads the files of the run, without which no cause is proven.
func EvidenceIn(s failure.Symptom, run verdict.Result) Evidence {
	e := Evidence{WithoutFaults: len(Injected(run.Faults, failure.Failure{s}.TimeIn(run)).without(fault.Idle)) == 0}

	if files, err := report.Read(run.Dir); err == nil {
		if causes := files.StoryOf(verdict.Violation(s)).Diagnosis.Causes; len(causes) == 1 { // several are only candidates
			e.Causes = []string{causes[0].Name}
		}
	}
	return e
}

// Join returns the evidence of both.
func (e Evidence) Join(other Evidence) Evidence {
	causes := slices.Sorted(slices.Values(sets.Union(e.Causes, other.Causes)))
	return Evidence{WithoutFaults: e.WithoutFaults || other.WithoutFaults, Causes: causes}
}

// Fits reports whether runs with this evidence may have the bug of the finding.
func (f Finding) Fits(e Evidence) bool {
	lacksFault := e.WithoutFaults && f.NeedsFault != nil && *f.NeedsFault
	hasOtherCause := len(f.Causes) > 0 && len(sets.Except(e.Causes, f.Causes)) > 0
	return !lacksFault && !hasOtherCause
}

// Narrowed returns the finding with the evidence in those fields that it leaves open.
func (f Finding) Narrowed(e Evidence) Finding {
	if f.NeedsFault == nil && len(f.Faults) == 0 { // a list of faults already needs them
		f.NeedsFault = new(!e.WithoutFaults)
	}
	if len(f.Causes) == 0 {
		f.Causes = e.Causes
	}
	return f
}
