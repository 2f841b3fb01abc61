package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/testenv"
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
