package wal

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/node/storage/vfs"
)

func TestOpenIgnoresOnlyFilesThatCannotBelongToTheLog(t *testing.T) {
	for name, advice := range map[string]string{ // the advice in the error; empty if the log ignores the file
		"monday.backup":            "",
		"notes.txt":                "",
		".DS_Store":                "",
		"snapshot.backup":          "",
		"0000000000000001.wal.bak": "if it is only a copy, move it to another directory",
		"snapshots.old":            "if it is only a copy, move it to another directory",
		RemovedName:                "delete everything in", // the rest of the data may be deleted already
	} {
		ignored := advice == ""
		dir := t.TempDir()
		l, err := Create(vfs.OS{}, dir, self, small)
		must(t, err)
		must(t, l.Append(nil, entries(1, 1, "kept")))
		must(t, l.Close())
		must(t, os.WriteFile(filepath.Join(dir, name), []byte("x"), 0o600))
		l, found, err := Open(vfs.OS{}, dir, small)
		switch {
		case ignored && (err != nil || !slices.Equal(found.Foreign, []string{name}) || len(found.Entries) != 1):
			t.Errorf("%s: Open returned the error %v, %d entries and the foreign files %q; want one entry and this file", name, err, len(found.Entries), found.Foreign)
		case !ignored && (!errors.Is(err, ErrForeign) || !strings.Contains(err.Error(), advice)):
			t.Errorf("%s: Open returned the error %v, want an ErrForeign with the advice %q", name, err, advice)
		}
		if err == nil {
			must(t, l.Close())
		}
	}
}
