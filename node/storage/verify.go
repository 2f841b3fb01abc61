package storage

import (
	"fmt"
	"io"
	"path/filepath"

	"raftlab/node/internal/lineage"
	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
	"raftlab/node/storage/vfs"
)

// Verify checks the log with wal.Verify, and then prints the last entry of the directory. The log may lack this entry, because a
// snapshot replaces old entries. Before raftd recover, an operator compares the last entries of all remaining nodes. Verify also prints
// whether the cluster has excluded the directory as an older copy, because such a directory must not be chosen.
func Verify(fsys vfs.FS, dir string, w io.Writer) error {
	found, err := wal.Verify(fsys, dir, w)
	if err != nil {
		return err
	}
	latest, err := snapshot.Newest(fsys, filepath.Join(dir, wal.SnapshotDir)) // after wal.Verify, because a running node may take a snapshot and drop entries
	if err != nil {
		return err
	}
	entries, _, err := entriesAfter(latest, found)
	if err != nil {
		return err
	}
	last := wal.Position{Index: latest.Index, Term: latest.Term}
	if n := len(entries); n > 0 {
		last = wal.Position{Index: entries[n-1].Index, Term: entries[n-1].Term}
	}
	refusal, err := lineage.Refusal(fsys, filepath.Join(dir, wal.SnapshotDir), found.Identity.Cluster)
	if err != nil {
		return err
	}
	if lineage.IsReplaced(refusal) {
		fmt.Fprintf(w, "excluded     this directory's cluster was replaced, so recover from a member of the new one; reason: %s\n", refusal)
	} else if refusal != "" {
		fmt.Fprintf(w, "excluded     the cluster refuses this directory as an older copy, so recover from another member; reason: %s\n", refusal)
	}
	_, err = fmt.Fprintf(w, "last entry   %d, of term %d\ncomplete     no durable log data is damaged or missing\n", last.Index, last.Term)
	return err
}
