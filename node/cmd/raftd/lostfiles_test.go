package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// loseFiles changes the data directory of a running node, and waits until the node says so.
func (m *member) loseFiles(lose func(data string) error) {
	m.t.Helper()
	err := lose(m.data)
	if err != nil {
		m.t.Fatal(err)
	}
	m.awaitAnswer("readyz", "has lost files")
}

// restoredFrom starts a new cluster from a backup that the node sends.
func restoredFrom(m *member, query string) *member {
	t := m.t
	t.Helper()
	file, data, address := filepath.Join(t.TempDir(), "backup"), t.TempDir(), freeAddress(t)
	err := os.WriteFile(file, []byte(m.ask(200, "GET", "/__pyraft/snapshot/data"+query, "")), 0o600)
	if err != nil {
		t.Fatal(err)
	}

	mustRun(t, "restore", "--in", file, "--data", data, "--advertise", address)
	return start(t, address, data)
}

func TestANodeThatHasLostItsFilesAcknowledgesNothing(t *testing.T) {
	testenv.Long(t)
	const log = "0000000000000001.wal"
	for how, lose := range map[string]func(string) error{
		"all is deleted":            os.RemoveAll,
		"the log is deleted":        func(data string) error { return os.Remove(filepath.Join(data, log)) },
		"the log is emptied":        func(data string) error { return os.Truncate(filepath.Join(data, log), 0) },
		"the snapshots are deleted": func(data string) error { return os.RemoveAll(filepath.Join(data, "snapshots")) },
		"a copy replaces the log": func(data string) error {
			err := os.CopyFS(data+".copy", os.DirFS(data))
			return errors.Join(err, os.Rename(filepath.Join(data+".copy", log), filepath.Join(data, log)))
		},
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			if strings.HasPrefix(how, "a copy") {
				testenv.Linux(t) // see vfs.Identity
			}
			m := start(t, "", t.TempDir())
			m.put("k", "v")
			m.loseFiles(lose)
			m.awaitAnswer("readyz", "[-]leader failed")

			refusal := m.ask(503, "PUT", "/k", "w")
			if !strings.Contains(refusal, "has lost files") {
				t.Errorf("the refusal does not name the cause: %s", refusal)
			}
			m.awaitAnswer("metrics", "raft_disk_failed 1")
			mustRun(t, "backup", "--from", m.url(), "--out", filepath.Join(t.TempDir(), "backup"))
			m.stop()
		})
	}
}

func TestANodeWhoseFilesAreBackAsksOnlyForARestart(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	m := start(t, "", filepath.Join(t.TempDir(), "data"))
	m.put("k", "v")
	m.loseFiles(func(data string) error { return os.Rename(data, data+".moved") })

	err := os.Rename(m.data+".moved", m.data)
	if err != nil {
		t.Fatal(err)
	}
	m.awaitAnswer("readyz", "they are back: restart this node")
	m.awaitAnswer("", "they are back: restart this node")

	m.stop()
	start(t, m.address, m.data).expect("k", "v")
}

func TestAnEmptyDirectoryDoesNotCountAsTheFilesThatWereLost(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	m := start(t, "", t.TempDir())
	m.loseFiles(func(data string) error { return os.RemoveAll(filepath.Join(data, "snapshots")) })

	err := os.Mkdir(filepath.Join(m.data, "snapshots"), 0o700)
	if err != nil {
		t.Fatal(err)
	}
	m.awaitAnswer("readyz", "the lineage file is missing")
}

// With 64 MiB, the log needs a new file after 1 MiB, which usually comes before the next look at the files.
func TestANodeSurvivesAFailedWriteToItsDeletedDirectory(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	m := start(t, "", t.TempDir(), "--memory", "64MiB")
	m.put("k", "v")
	m.loseFiles(func(data string) error {
		err := os.RemoveAll(data)
		for range 3 {
			m.request("PUT", "/large?timeout=1s", strings.Repeat("v", 1<<20))
		}
		return err
	})
	restoredFrom(m, "").expect("k", "v")
}

func TestABackupFromMemoryHasEachAcknowledgedWriteOrIsAskedToBeStale(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 3)
	nodes[0].put("k", "old")
	nodes[2].expect("k", "old")
	nodes[2].loseFiles(os.RemoveAll)
	nodes[2].awaitAnswer("readyz", "[-]leader failed")

	nodes[0].awaitReady()
	nodes[0].put("k", "new")
	nodes[1].loseFiles(os.RemoveAll)
	nodes[0].loseFiles(os.RemoveAll)
	restoredFrom(nodes[2], "").expect("k", "new")

	nodes[0].kill()
	nodes[2].ask(503, "GET", "/__pyraft/snapshot/data", "")
	restoredFrom(nodes[2], "?consistency=stale").expect("k", "old")
}

func TestADeletedSnapshotIsWrittenAgain(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	m := start(t, "", t.TempDir())
	m.ask(200, "POST", "/__pyraft/snapshot", "")
	snapshots := func() []string {
		files, _ := filepath.Glob(filepath.Join(m.data, "snapshots", "*.snap"))
		return files
	}
	err := os.Remove(snapshots()[0])
	if err != nil {
		t.Fatal(err)
	}

	await(t, func() string {
		if len(snapshots()) == 0 {
			return "the node has no snapshot"
		}
		return ""
	})
}

func TestANodeRestartsAfterItsLineageFileWasDeleted(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	m := cluster(t, 2)[1]
	file := filepath.Join(m.data, "snapshots", "lineage.json")
	err := os.Remove(file)
	if err != nil {
		t.Fatal(err)
	}

	await(t, func() string {
		_, err := os.Stat(file)
		if err != nil {
			return err.Error()
		}
		return ""
	})
	m.stop()
	start(t, m.address, m.data).put("k", "v")
}
