package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/testenv"
	"raftlab/raft"
)

// The test changes a value in the log of one node. All checksums stay valid.
func TestNodesReportANodeWithDifferentData(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 3)
	first, second, third := nodes[0], nodes[1], nodes[2]
	first.put("k", "right")
	third.expect("k", "right")
	third.kill()
	changeLog(t, third.data, func(entries []raft.Entry) []raft.Entry {
		i := slices.IndexFunc(entries, func(e raft.Entry) bool { return bytes.Contains(e.Data, []byte("right")) })
		entries[i].Data = bytes.Replace(entries[i].Data, []byte("right"), []byte("wrong"), 1)
		return entries[i:]
	})
	third = launch(t, third.address, third.data)

	third.awaitAnswer("readyz", "[-]state failed: differs from the state of ")
	third.awaitAnswer("metrics", "raft_state_diverged 1")
	third.awaitAnswer("__pyraft/status", `"replace":"`+third.address+`"`)
	first.awaitAnswer("metrics", "raft_state_diverged 1")
	first.awaitAnswer("readyz", "[+]state ok")
	second.awaitAnswer("metrics", "raft_state_diverged 0")
	first.kill()
	third.kill()
	for _, m := range []*member{first, third} {
		if log := m.stderr.String(); strings.Count(log, "two nodes have different data") != 1 || !strings.Contains(log, "wrong="+third.address) {
			t.Errorf("%s must log exactly one line that names the node with different data, but logged\n%s", m.address, log)
		}
	}
}

// awaitAnswer sends GET requests until the body of the reply contains the given text.
func (m *member) awaitAnswer(path, text string) {
	m.t.Helper()
	await(m.t, func() string {
		if _, reply := m.request("GET", "/"+path, ""); !strings.Contains(reply, text) {
			return fmt.Sprintf("the reply to GET /%s lacks %q:\n%s", path, text, reply)
		}
		return ""
	})
}
