package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/testenv"
	"raftlab/node/internal/format"
)

// The second node never sees the transaction, because it joins after a snapshot has replaced the entry.
func TestTransactionsWorkAfterARestartWhileAMemberIsDown(t *testing.T) {
	t.Parallel()
	const txn = `{"then":[{"put":"a","value":"1"}]}`
	first := start(t, "", t.TempDir(), "--tail-entries", "1")
	first.ask(200, "POST", "/v1/txn", txn)
	for range 3 {
		first.put("k", "v")
	}
	first.ask(200, "POST", "/__pyraft/snapshot", "")
	nodes := []*member{start(t, "", t.TempDir(), "--join", first.address), start(t, "", t.TempDir(), "--join", first.address)}
	first.kill()
	for _, m := range nodes {
		m.kill()
	}
	for i, m := range nodes {
		nodes[i] = launch(t, m.address, m.data, "--join", first.address)
	}
	await(t, func() string {
		status, reply := nodes[0].request("POST", "/v1/txn", txn)
		if strings.Contains(reply, "member_too_old") {
			t.Fatalf("the cluster has forgotten that it has used transactions: %s", reply)
		} else if status != 200 {
			return reply + " instead of 200"
		}
		return ""
	})
}

func TestTheFirstRenewalWorksAfterARestartWhileAMemberIsDown(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	nodes := cluster(t, 3)
	nodes[0].ask(200, "PUT", "/k?ttl=1h", "v")
	await(t, func() string { // a member learns the level of another one when this one connects
		for _, m := range nodes[:2] {
			if known, _ := os.ReadFile(filepath.Join(m.data, "snapshots", "lineage.json")); strings.Count(string(known), `"start":`) < 2 {
				return m.address + " does not know both other members"
			}
		}
		return ""
	})

	for _, m := range nodes {
		m.kill()
	}
	for i, m := range nodes[:2] {
		nodes[i] = launch(t, m.address, m.data)
	}

	await(t, func() string {
		status, reply := nodes[0].request("POST", "/v1/renew/k", "")
		if strings.Contains(reply, "member_too_old") {
			t.Fatalf("the cluster has forgotten the level of the missing member: %s", reply)
		} else if status != 200 {
			return reply + " instead of 200"
		}
		return ""
	})
}

// levelAfterALock takes a lock, which uses the latest format level if it may, and returns the status of the node.
func levelAfterALock(m *member, name string) (status nodeStatus) {
	m.t.Helper()
	await(m.t, func() string {
		code, reply := m.request("PUT", "/v1/kv/"+name+"/a?ttl=1h", `{"token":0}`, "Raft-Lock", "true", "If-None-Match", "*", "Idempotency-Key", name, "Idempotency-Since", "1")
		if code != 200 {
			return reply
		}
		return ""
	})

	m.expect("v1/kv/"+name+"/a", `{"token":0}`) // now this node has the entry
	err := json.Unmarshal([]byte(m.ask(200, "GET", "/v1/status", "")), &status)
	if err != nil {
		m.t.Fatal(err)
	}
	return status
}

func TestOneNodeHoldsTheFormatLevelUntilItRestartsWithoutTheFlag(t *testing.T) {
	t.Parallel()
	hold := []string{"--hold-format-level", fmt.Sprint(format.Previous)}
	holder := start(t, "", t.TempDir(), hold...)
	other := start(t, "", t.TempDir(), "--join", holder.address)
	if got := levelAfterALock(holder, "as-leader"); got.FormatLevel > int(format.Previous) || got.HeldLevel != int(format.Previous) {
		t.Fatalf("a leader with the flag shows the level %s", got.format())
	}
	holder.ask(200, "POST", "/__pyraft/leader?timeout=60s&to="+other.address, "")
	if got := levelAfterALock(other, "as-follower"); got.FormatLevel > int(format.Previous) {
		t.Fatalf("the leader of a follower with the flag shows the level %s", got.format())
	}

	holder.stop()
	holder = start(t, holder.address, holder.data)
	if got := levelAfterALock(holder, "released"); got.FormatLevel != int(format.Latest) || got.HeldLevel != 0 {
		t.Fatalf("without the flag, the node shows the level %s", got.format())
	}
	if !strings.Contains(holder.ask(200, "GET", "/metrics", ""), fmt.Sprintln("raftd_format_level", format.Latest)) {
		t.Error("the metric lacks the new level")
	}
	holder.stop()
	if !strings.Contains(holder.stderr.String(), fmt.Sprintf("format_level=%d previous_release_can_open=false", format.Latest)) {
		t.Error("the log lacks the new level")
	}

	late := start(t, holder.address, holder.data, hold...) // the other node needs it for a majority
	levelAfterALock(late, "too-late")
	late.stop()
	if !strings.Contains(late.stderr.String(), "--hold-format-level has no effect") {
		t.Error("the log does not say that the flag came too late")
	}
}

func TestOnlyTheLevelOfASupportedReleaseCanBeHeld(t *testing.T) {
	for _, level := range []int{-1, 0, int(format.Previous) - 1, int(format.Latest) + 1, 256 + int(format.Latest)} {
		_, err := parseOptions([]string{"--hold-format-level", fmt.Sprint(level)}, io.Discard)
		if err == nil || !strings.Contains(err.Error(), "must be between") {
			t.Errorf("the level %d gives the error %v", level, err)
		}
	}
}
