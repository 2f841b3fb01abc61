package wal

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"raftlab/node/storage/vfs"
)

// If a node uses a damaged log, Verify reads the log at least verifyTries times before it reports the damage. The last two reads
// must find the same damage. If a node writes to the log while Verify reads it, Verify may miss an earlier write and see a later
// one, which looks like damage.
const verifyTries = 5

// Verify reads the log like Open, and prints and returns what it finds. Verify takes no lock and changes no file, so a node may use
// the log at the same time. If the log is damaged, Verify returns a *CorruptError.
func Verify(fsys vfs.FS, dir string, w io.Writer) (Recovered, error) {
	inUse, err := isInUse(fsys, dir)
	if err != nil {
		return Recovered{}, fmt.Errorf("wal: verify: %w", err)
	}
	out := bufio.NewWriter(w)
	if inUse {
		fmt.Fprintln(out, "in use       by a running node; entries written from now on are not checked")
	}
	var s scan
	var t tail
	var found listing
	var before string
	for try := 1; ; try++ {
		s = scan{page: pageSize}
		if found, err = find(fsys, dir); err == nil {
			t, err = s.readDirectory(fsys, dir, found.segments)
		}
		if err == nil || errors.Is(err, ErrNotExist) || !inUse || try >= verifyTries && err.Error() == before {
			break
		}
		if try >= 10*verifyTries {
			return Recovered{}, fmt.Errorf("wal: verify: %s changes faster than it can be read; stop the node first: %w", dir, err)
		}
		before = err.Error()
	}
	if err != nil {
		return Recovered{}, errors.Join(err, out.Flush())
	}
	fmt.Fprintf(out, "node         %v of cluster %v, created with the address %s\n", s.identity.ID, s.identity.Cluster, s.identity.Address)
	fmt.Fprintf(out, "term %d, vote %v\n", s.state.Term, s.state.Vote)
	if len(s.entries) == 0 {
		fmt.Fprintf(out, "entries      none; the next is %d, after an entry of term %d\n", s.last.Index+1, s.last.Term)
	} else {
		fmt.Fprintf(out, "entries      %d to %d, of terms %d to %d\n", s.base.Index+1, s.last.Index, s.entries[0].Term, s.last.Term)
	}
	files := found.segments
	fmt.Fprintf(out, "files        %d, %s to %s\n", len(files), segmentName(files[0]), segmentName(files[len(files)-1]))
	if torn := t.tornBytes(); torn > 0 {
		fmt.Fprintf(out, "unfinished   %d bytes at byte %d of %s: a write that was never acknowledged; the next start removes it\n",
			torn, t.end, segmentName(t.head.number))
	}
	return Recovered{Identity: s.identity, HardState: s.state, Base: s.base, Entries: s.entries, Torn: t.tornBytes()}, out.Flush()
}
