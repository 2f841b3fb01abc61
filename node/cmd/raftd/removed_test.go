package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// A removed node restarts with the same command line, including --join.
func TestARemovedNodeDoesNotRejoinAfterARestart(t *testing.T) {
	t.Parallel()
	nodes := cluster(t, 3)
	removed := nodes[2]
	removed.kill()
	nodes[0].ask(200, "DELETE", "/__pyraft/peer/"+removed.address, "")
	launch(t, removed.address, removed.data, "--join", nodes[0].address)
	for i := range 20 { // the cluster must accept writes while the removed node runs
		nodes[1].put("k", fmt.Sprint(i))
	}
	nodes[0].awaitAddresses([]string{nodes[0].address, nodes[1].address})
}

// The leader sends no messages to a removed node, so the node may never receive the entry that removes it. The other nodes
// must refuse the streams of the removed node and name the reason.
func TestARemovedNodeLearnsThatItWasRemoved(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 2)
	first, second := nodes[0], nodes[1]
	first.put("k", "v") // commits the promotion of the second node, which a removal must follow
	first.ask(200, "DELETE", "/__pyraft/peer/"+second.address, "")
	second.awaitRefusal("removed", "this node was removed from its cluster and has stopped serving; try another")
	second.kill()
	second = launch(t, second.address, second.data) // the log of this node does not contain the removal
	second.awaitRefusal("removed", "stop it, empty its data directory and start it with --join")
	second.ask(503, "GET", "/readyz", "")
	first.put("k", "v")
}

// awaitRefusal sends GET requests until the reply has the given error code, and a message that contains the given text.
func (m *member) awaitRefusal(code, says string) {
	m.t.Helper()
	await(m.t, func() string {
		var body struct {
			Error, Message string
			Definite       bool
		}
		_, text := m.request("GET", "/k", "")
		if err := json.Unmarshal([]byte(text), &body); err != nil || body.Error != code || !body.Definite || !strings.Contains(body.Message, says) {
			return fmt.Sprintf("%s replies %s, want the error %q and a message with %q", m.address, text, code, says)
		}
		return ""
	})
}

// copyData copies the data directory of a node that writes nothing at the moment, and returns the path of the copy.
func (m *member) copyData() string {
	m.t.Helper()
	to := filepath.Join(m.t.TempDir(), "copy")
	if err := os.CopyFS(to, os.DirFS(m.data)); err != nil {
		m.t.Fatal(err)
	}
	return to
}

func TestANodeOnAnOlderCopyIsRefusedAndCanRejoinAsANewNode(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 3)
	first, third := nodes[0], nodes[2]
	third.stop()
	backup := third.copyData()
	third = start(t, third.address, third.data, "--join", first.address)
	first.put("k", "precious")
	third.stop()

	third = launch(t, third.address, backup, "--join", first.address)
	third.awaitRefusal("no_leader", "older copy of its data directory")
	third.ask(503, "GET", "/readyz", "")
	if status := third.ask(200, "GET", "/__pyraft/status", ""); !strings.Contains(status, `"outdated":"the data directory is an older copy`) {
		t.Errorf("the status does not say that the data directory is outdated: %s", status)
	}
	third.stop()
	third = launch(t, third.address, backup)
	third.awaitRefusal("no_leader", "empty its data directory and start it with --join") // the other nodes must refuse the old copy again after a restart
	first.ask(200, "DELETE", "/__pyraft/peer/"+third.address, "")
	third.awaitRefusal("removed", "empty its data directory and start it with --join") // an excluded node must learn that it was removed
	third.stop()
	start(t, third.address, t.TempDir(), "--join", first.address).expect("k", "precious")
}

// Each restarted node hears from the third node and from the node on the copy. It must admit the third node.
func TestACopyDoesNotReplaceARunningNode(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 3)
	for _, m := range nodes {
		m.awaitStreams(2)
	}
	third := nodes[2]
	launch(t, "", third.copyData())
	nodes[0].put("k", "v") // the copy lacks this entry
	for range 5 {
		nodes[1].kill()
		nodes[1] = start(t, nodes[1].address, nodes[1].data)
		third.awaitStreams(2)
	}
	if status := third.ask(200, "GET", "/__pyraft/status", ""); strings.Contains(status, `"outdated"`) {
		t.Errorf("the cluster has excluded the running node in favour of its copy: %s", status)
	}
}

func TestAClusterCanMoveByCopyingItsDataDirectories(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 3)
	nodes[0].put("k", "v")
	for _, m := range nodes {
		m.kill()
	}
	for i, m := range nodes {
		nodes[i] = launch(t, m.address, m.copyData())
	}
	for _, m := range nodes {
		m.awaitReady()
		m.expect("k", "v")
	}
	for _, m := range nodes {
		await(t, func() string {
			if status := m.ask(200, "GET", "/__pyraft/status", ""); strings.Contains(status, `"unconfirmed":true`) {
				return m.address + " has not caught up, so its vote does not count yet"
			}
			return ""
		})
	}
	// The votes of all nodes count again, so two restarted nodes must be a quorum.
	for _, m := range nodes {
		m.kill()
	}
	for i, m := range nodes[:2] {
		nodes[i] = launch(t, m.address, m.data)
	}
	nodes[0].awaitReady()
	nodes[0].put("k", "w")
}

// During a rolling upgrade, the operator copies the directory of each stopped node. The upgrade fails, and the operator starts all
// nodes on the copies. The copy of the third node knows that the other two nodes have restarted since their copies, so it refuses them.
func TestAClusterThatRefusesMostOfItsRestoredNodesCanBeRecovered(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes, copies := cluster(t, 3), []string{}
	nodes[0].put("k", "precious")
	for i, m := range nodes {
		m.stop()
		copies = append(copies, m.copyData())
		nodes[i] = start(t, m.address, m.data)
		for _, m := range nodes {
			m.awaitStreams(2)
		}
	}
	for _, m := range nodes {
		m.stop()
	}
	for i, m := range nodes {
		nodes[i] = launch(t, m.address, copies[i])
	}
	first, second, third := nodes[0], nodes[1], nodes[2]
	for _, m := range []*member{first, second} {
		m.awaitRefusal("no_leader", "first start all members; as a last resort, run raftd recover on a node that is not excluded")
		m.stop()
		if !strings.Contains(m.stderr.String(), "raftd recover") {
			t.Errorf("the log of %s does not name raftd recover", m.address)
		}
		if out, err := command(t, "recover", "--data", m.data, "--advertise", m.address); err == nil || !strings.Contains(out, "use another member's directory") {
			t.Errorf("raftd recover on the excluded node %s returned %v, want an error that names the other members:\n%s", m.address, err, out)
		}
	}
	third.stop()
	if out, err := command(t, "recover", "--data", third.data, "--advertise", third.address); err != nil {
		t.Fatalf("raftd recover failed: %v\n%s", err, out)
	}
	start(t, third.address, third.data).expect("k", "precious")
	start(t, first.address, t.TempDir(), "--join", third.address).expect("k", "precious")
}

// awaitStreams waits until n other nodes accept messages from this node.
func (m *member) awaitStreams(n int) {
	m.t.Helper()
	await(m.t, func() string {
		if got := len(openStream.FindAllString(m.ask(200, "GET", "/metrics", ""), -1)); got != n {
			return fmt.Sprintf("%s has streams to %d nodes, want %d", m.address, got, n)
		}
		return ""
	})
}

var openStream = regexp.MustCompile(`(?m)^raft_peer_connected\{.*\} 1$`)
