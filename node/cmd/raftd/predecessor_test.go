package main

import (
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// restored stops the nodes, restores their backup at the address of the first one, and returns the new data directory.
func restored(t *testing.T, nodes []*member, stopped ...*member) (data string) {
	t.Helper()
	file, data := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "new")
	mustRun(t, "backup", "--from", nodes[0].url(), "--out", file)
	nodes[0].put("k", "later")
	for _, m := range stopped {
		m.stop()
	}
	mustRun(t, "restore", "--in", file, "--data", data, "--advertise", nodes[0].address)
	return data
}

// An operator restores a backup on one node, and then starts the others with their old data. These are a majority of the old cluster.
func TestNodesWithOldDataLeaveServiceWhenTheyMeetTheRestoredCluster(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 3)
	nodes[0].put("k", "precious")
	data := restored(t, nodes, nodes...)
	first := start(t, nodes[0].address, data, "--join", nodes[0].address)
	for _, old := range nodes[1:] {
		launch(t, old.address, old.data, "--join", nodes[0].address).awaitRefusal("no_leader", "its cluster was replaced")
	}
	first.expect("k", "precious")
	first.stop()
	start(t, first.address, data, "--join", first.address).expect("k", "precious") // the nodes of the old cluster still run
}

func TestARestoredOrRecoveredNodeDoesNotStartBesideTheOldCluster(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 3)
	address := nodes[0].address
	data := restored(t, nodes, nodes[0])
	mustRun(t, "recover", "--data", nodes[0].data, "--advertise", address)
	for name, data := range map[string]string{"restored": data, "recovered": nodes[0].data} {
		if out, err := command(t, "--listen", address, "--data", data, "--join", address); err == nil || !strings.Contains(out, "would split clients across two clusters") {
			t.Errorf("the %s node ended with %v, want an error that says that the old cluster still runs:\n%s", name, err, out)
		}
	}
	nodes[1].expect("k", "later")
}

// raftd restore runs once for a new cluster, but operators of etcd run such a command on each node.
func TestOnlyOneOfTheNodesThatWereRestoredFromABackupStarts(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 2)
	file, data := filepath.Join(t.TempDir(), "backup"), t.TempDir()
	mustRun(t, "backup", "--from", nodes[0].url(), "--out", file)
	for _, m := range nodes {
		m.stop()
		mustRun(t, "restore", "--in", file, "--data", filepath.Join(data, m.address), "--advertise", m.address)
	}
	first, second := nodes[0].address, nodes[1].address
	start(t, first, filepath.Join(data, first), "--join", first)
	if out, err := command(t, "--listen", second, "--data", filepath.Join(data, second), "--join", second); err == nil || !strings.Contains(out, "would split clients across two clusters") {
		t.Errorf("the second restored node ended with %v, want an error that names the first one:\n%s", err, out)
	}
}

// refusesToStart fails the test unless the node ends with an error that names the other cluster.
func refusesToStart(t *testing.T, address, data string) {
	t.Helper()
	m := launch(t, address, data, "--join", address)
	ended := make(chan struct{})
	go func() { m.cmd.Wait(); close(ended) }()
	defer func() { m.cmd.Process.Kill(); <-ended }()
	await(t, func() string {
		select {
		case <-ended:
			if !strings.Contains(m.stderr.String(), "would split clients across two clusters") {
				t.Fatal("the node ended, but has not named the other cluster")
			}
			return ""
		default:
		}
		if status, _ := m.request("PUT", "/k", "second cluster"); status == 200 {
			t.Fatal("the node acknowledges a write beside the other cluster")
		}
		return "the node still runs"
	})
}

// The backup lists only the first node, so the restored node cannot ask the others. They connect to it.
func TestARestoredNodeDoesNotStartBesideNodesThatJoinedAfterTheBackup(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, 1)
	data := restored(t, nodes)
	for range 2 {
		nodes = append(nodes, start(t, "", t.TempDir(), "--join", nodes[0].address))
	}
	nodes[0].stop()
	refusesToStart(t, nodes[0].address, data)
	nodes[1].expect("k", "later")
}

// After raftd restore or raftd recover, the configuration has one member. A later raftd recover must not forget the old members.
func TestNodesWithOldDataLeaveServiceIfTheRestoredNodeWasAlsoRecovered(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 3)
	address, data := nodes[0].address, restored(t, nodes, nodes...)
	mustRun(t, "recover", "--data", data, "--advertise", address)
	start(t, address, data, "--join", address)
	for i, old := range nodes[1:] {
		nodes[1+i] = launch(t, old.address, old.data, "--join", address)
	}
	await(t, func() string {
		status, reply := nodes[1].request("GET", "/k", "")
		if status == 200 {
			t.Fatalf("the old cluster serves the value %q beside the new one", reply)
		} else if !strings.Contains(reply, "its cluster was replaced") {
			return reply
		}
		return ""
	})
}

func TestARepeatedRecoverDoesNotStartBesideTheOldCluster(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, 3)
	nodes[0].put("k", "v")
	nodes[0].stop()
	for range 2 {
		mustRun(t, "recover", "--data", nodes[0].data, "--advertise", nodes[0].address)
	}
	refusesToStart(t, nodes[0].address, nodes[0].data)
	nodes[1].expect("k", "v")
}

// The backup knows none of the node ids that return.
func TestARestoreExcludesNodesWhateverTheirIDs(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for name, restoreFirst := range map[string]bool{"nodes that joined after the backup": false, "nodes of an earlier restore": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "backup")
			first := start(t, "", t.TempDir())
			mustRun(t, "backup", "--from", first.url(), "--out", file)
			restoreAt := func(m *member) *member {
				data := filepath.Join(t.TempDir(), "new")
				mustRun(t, "restore", "--in", file, "--data", data, "--advertise", m.address)
				return start(t, m.address, data, "--join", m.address)
			}
			if restoreFirst {
				first.stop()
				first = restoreAt(first)
			}
			second := start(t, "", t.TempDir(), "--join", first.address)
			third := start(t, "", t.TempDir(), "--join", first.address)
			for _, m := range []*member{first, second, third} {
				m.kill()
			}
			restoreAt(second)
			old := launch(t, third.address, third.data, "--join", second.address)
			old.awaitRefusal("no_leader", "its cluster was replaced")
			if _, reply := old.request("GET", "/k?consistency=stale", ""); strings.Contains(reply, "older copy") {
				t.Errorf("the node of a replaced cluster names a wrong cause: %s", reply)
			}
		})
	}
}
