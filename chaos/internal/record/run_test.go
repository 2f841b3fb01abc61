package record

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/linearizability"
)

// runWithHistory returns a run directory, the path of its history, and the digest of that.
func runWithHistory(t *testing.T) (dir, path, digest string) {
	t.Helper()
	dir = t.TempDir()
	path = filepath.Join(dir, harness.HistoryFile)
	recorder, err := linearizability.Create(path, linearizability.Header{Seed: 7})
	if err != nil {
		t.Fatal(err)
	}
	unclosed := recorder.Close()
	digest, err = Digest(dir)
	if err != nil || unclosed != nil {
		t.Fatal(err, unclosed)
	}
	return dir, path, digest
}

func TestAnOpenedRunReadsItsHistoryOnce(t *testing.T) {
	dir, path, digest := runWithHistory(t)
	run := Open(dir)
	_, err := run.History()
	if err != nil || os.Remove(path) != nil {
		t.Fatal(err)
	}

	history, err := run.History()
	changed := run.HistoryChanged(digest)
	if err != nil || history.Header.Seed != 7 || changed != "" {
		t.Errorf("without the file, the run has the header %+v, the error %v and the doubt %q", history.Header, err, changed)
	}
}

func TestAChangeOfTheHistoryIsNoticedEvenIfItCannotBeParsed(t *testing.T) {
	dir, path, digest := runWithHistory(t)
	err := os.WriteFile(path, []byte("no history\n"), 0o644)
	if err != nil {
		t.Fatal(err)
	}

	changed := Open(dir).HistoryChanged(digest)
	if !strings.Contains(changed, "changed after the run") {
		t.Errorf("got %q", changed)
	}
}
