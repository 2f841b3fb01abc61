package verdict

import (
	"slices"

	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/monitoring"
)

// withoutInferred returns a record that knows no leader if the lab has only inferred it. A wrong guess must neither break a rule nor take
// an excuse away.
func withoutInferred(r record.Record) record.Record {
	if !r.Observed.Inferred {
		return r
	}

	r.Observed = monitoring.Observed{}
	r.Samples = nil
	r.Faults = slices.Clone(r.Faults)
	for i := range r.Faults {
		r.Faults[i].Leader = ""
		r.Faults[i].Term = 0
		r.Faults[i].HitLeader = false
	}
	return r
}

// withInferred is for the coverage, which cannot fail, and which must see whether the faults have hit their aim.
func (j judge) withInferred() *judge {
	if j.result.Observed.Inferred {
		j.Observed = j.result.Observed
		j.Faults = j.result.Faults
		j.built = nil
		j.causes = nil
	}
	return &j
}
