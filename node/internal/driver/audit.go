package driver

import (
	"maps"
	"slices"

	"raftlab/raft"
)

// Auditor is the state machine of raftd-lab, which asserts the budgets of its node. The Driver calls it on its own goroutine, and only if
// audit.Enabled.
type Auditor interface {
	BeforeTick(*Driver)
	// BeforePropose may replace the Answer of each proposal. The proposals of earlier calls may be refused after it too.
	BeforePropose(*Driver, []Proposal)
}

// Internals has what an Auditor needs beyond Driver.Status and Driver.Raft.
type Internals struct {
	MemberMemory   map[raft.ID]int64 // as in Config; the caller must not change it
	OldestProposal raft.Index        // the first entry whose proposer has no answer; zero if there is none
	OldestRead     uint64            // the number of the first read without an answer; zero if there is none
	AnsweredReads  uint64
}

// InternalsOf is no method, so that the linker leaves it out of a release.
func InternalsOf(d *Driver) Internals {
	in := Internals{MemberMemory: d.config.MemberMemory, AnsweredReads: d.readNext - uint64(len(d.reads))}
	if len(d.proposed) > 0 {
		in.OldestProposal = slices.Min(slices.Collect(maps.Keys(d.proposed)))
	}
	if len(d.reads) > 0 {
		in.OldestRead = slices.Min(slices.Collect(maps.Keys(d.reads)))
	}
	return in
}
