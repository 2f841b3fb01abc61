// Package records reads and validates individual files of a run directory, for both a live run and `raftlab check`. Unlike package
// record, it doesn't need a complete run.
//
//	problem, _ := records.File{History: history, Written: &counts}.Check()
//
// Start with [File], which decides whether a history is complete and unchanged. logorder.go checks the log indexes in a history,
// logtimes.go reads node logs with their timestamps, and waits.go stores the stack dumps of stalled nodes.
package records

import (
	"fmt"

	"raftlab/chaos/internal/humanize"
	"raftlab/linearizability"
)

// File is a history file with all that is known about it. Unless it is complete and unchanged, it proves nothing, because the missing part
// could contain a violation.
type File struct {
	History linearizability.History
	Written *linearizability.Counts // what the lab has written to the file; nil if this is not known
	Summed  bool                    // run.json has the checksum of the file

	Failed  string // why the lab could not write or read the file
	Changed string // why the file does not match its checksum
	Damaged string // why run.json cannot be read
}

// Check returns why the history cannot be trusted, or else what it was compared with. Both are empty if there is nothing to compare it
// with, as after a killed run.
func (f File) Check() (problem, compared string) {
	read := linearizability.Count(f.History.Operations)
	written := read
	if f.Written != nil {
		written = *f.Written
		written.Unknown = written.Operations - written.OK - written.Failed // also counts operations without a reply
		compared = fmt.Sprintf("%s of %s in history.jsonl", humanize.Thousands(read.Operations), humanize.Count(written.Operations, "operation"))
	} else if f.Summed {
		compared = "the history matches its checksum in run.json"
	}
	switch {
	case f.Failed != "":
		problem = f.Failed
	case f.History.Torn != "":
		problem = "the history is truncated: " + f.History.Torn
	case f.Changed != "":
		problem = f.Changed
	case f.Damaged != "":
		problem = "cannot compare the history with its checksum, because run.json cannot be read: " + f.Damaged
	case read != written:
		problem = fmt.Sprintf("the lab recorded %+v, but the file contains %+v", written, read)
	}
	return problem, compared
}
