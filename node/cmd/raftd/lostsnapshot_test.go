package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// The leader still has the state in memory, so it must take the snapshot again. A new node needs the snapshot, because the log of the
// leader keeps only one entry.
func TestTheLeaderReplacesALostSnapshot(t *testing.T) {
	testenv.Long(t)
	for how, lose := range map[string]func(file string, content []byte) error{
		"a byte is damaged": func(file string, content []byte) error {
			content[len(content)/2] ^= 1
			return os.WriteFile(file, content, 0o600)
		},
		"the file is missing": func(file string, _ []byte) error { return os.Remove(file) },
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			first := start(t, freeAddress(t), t.TempDir(), "--tail-entries", "1")
			for i := range 20 {
				first.put(fmt.Sprint("k", i), strings.Repeat("v", 1000))
			}
			damage := func() {
				t.Helper()
				files, err := filepath.Glob(filepath.Join(first.data, "snapshots", "*.snap"))
				if err != nil || len(files) != 1 {
					t.Fatalf("the node has the snapshots %v (error %v), want one", files, err)
				}
				content, err := os.ReadFile(files[0])
				if err == nil {
					err = lose(files[0], content)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			first.ask(200, "POST", "/__pyraft/snapshot", "")
			damage()
			mustRun(t, "backup", "--from", "http://"+first.address, "--out", filepath.Join(t.TempDir(), "backup"))
			damage()
			start(t, freeAddress(t), t.TempDir(), "--join", first.address).expect("k7", strings.Repeat("v", 1000))

			first.kill() // its log is written until then
			if lines := strings.Count(first.stderr.String(), "cannot send snapshot"); lines > 5 {
				t.Errorf("the leader logged %d times that it cannot send a snapshot, want a few lines", lines)
			}
		})
	}
}
