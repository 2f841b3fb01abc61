package main

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/node/internal/format"
	"raftlab/node/internal/wal"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// The test adds a command of the next format level, which this release cannot read, to the log of a node.
func TestDataOfANewerReleaseIsRefusedAndNotChanged(t *testing.T) {
	t.Parallel()
	m := start(t, "", t.TempDir())
	m.put("k", "v")
	m.kill()
	changeLog(t, m.data, func(entries []raft.Entry) []raft.Entry {
		last := entries[len(entries)-1]
		return []raft.Entry{{Term: last.Term, Index: last.Index + 1, Data: []byte{byte(format.Latest + 1), 1, 0}}}
	})
	before := contents(t, m.data)
	for range 2 {
		out, err := command(t, "--listen", m.address, "--data", m.data)
		if err == nil || !strings.Contains(out, fmt.Sprintf("needs raftd of format level %d or newer", format.Latest+1)) {
			t.Fatalf("raftd exited with %v and printed\n%s\nwant an error that names the format level", err, out)
		}
	}
	if contents(t, m.data) != before {
		t.Error("raftd refused to start but changed the data directory")
	}
}

// contents returns the names and contents of all files in a directory as one string.
func contents(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	err := filepath.WalkDir(dir, func(path string, entry os.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		all.WriteString(path)
		all.Write(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

// changeLog calls `change` with the log entries of a stopped node, and appends the returned entries to the log. A returned entry
// replaces an old entry with the same index.
func changeLog(t *testing.T, dir string, change func([]raft.Entry) []raft.Entry) {
	t.Helper()
	log, found, err := wal.Open(vfs.OS{}, dir, wal.Sizes{})
	if err == nil {
		err = errors.Join(log.Append(&found.HardState, change(found.Entries)), log.Sync(), log.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// The archive in `golden` contains the data directory of a node that ran the first version of raftd and was killed. The directory
// has a snapshot up to entry 20 and a log from entry 11 to 33. The directory was created with these commands:
//
//	raftd --port 18731 --data DIR --snapshot-entries 20 --tail-entries 10
//	curl -X PUT -d "value $i" -H "Idempotency-Key: golden-$i" localhost:18731/key$i   # i from 1 to 30
//	curl -X DELETE localhost:18731/key3
//
// If a test with this directory fails, an upgrade of raftd loses data.
const (
	golden        = "testdata/data-v1.tar.gz"
	goldenAddress = "127.0.0.1:18731"
	goldenID      = "f5dd5a96498f6157"
	goldenCluster = "a01d9960c769ffcc"
)

func TestADataDirectoryOfTheFirstVersionStillWorks(t *testing.T) {
	t.Parallel()
	m := start(t, "", unpack(t, golden), "--advertise", goldenAddress)
	var status struct {
		ID, Cluster string
		Term        int
		Snapshot    int
		Keys        int
	}
	if err := json.Unmarshal([]byte(m.ask(200, "GET", "/__pyraft/status", "")), &status); err != nil {
		t.Fatal(err)
	}
	if status.ID != goldenID || status.Cluster != goldenCluster || status.Term < 3 || status.Snapshot < 20 || status.Keys != 29 {
		t.Errorf("the node has the status %+v, want the identity from the archive and 29 keys", status)
	}
	for i := 1; i <= 30; i++ {
		key, value := fmt.Sprint("key", i), fmt.Sprint("value ", i)
		if i == 3 {
			m.ask(404, "GET", "/"+key, "")
			continue
		}
		m.expect(key, value)
		// The node must remember the idempotency keys from the snapshot and from the log.
		session := fmt.Sprint("golden-", i)
		m.ask(422, "PUT", "/"+key, "another value", "Idempotency-Key", session)
		m.ask(200, "PUT", "/"+key, value, "Idempotency-Key", session)
	}
	m.ask(200, "PUT", "/key3", "value 3", "Idempotency-Key", "golden-3")
	m.ask(404, "GET", "/key3", "") // key3 was deleted later, and the retry of its write must not take effect again
}

// unpack extracts an archive into a temporary directory and returns the directory.
func unpack(t *testing.T, archive string) string {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	compressed, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for files := tar.NewReader(compressed); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, filepath.FromSlash(header.Name))
		if header.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o755)
		} else {
			var data []byte
			if data, err = io.ReadAll(files); err == nil {
				err = os.WriteFile(path, data, 0o644)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
