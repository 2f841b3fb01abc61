package raftkv

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/kvdtest"
	"raftlab/internal/harness/polling"
	"raftlab/internal/testenv"
)

// Every link carries 256 KiB/s, so a value of 512 KiB needs two seconds, or four election timeouts, to reach a follower.
// The leader must not lose its leadership while it sends a large value. A machine that stalls for half a second can cause an election too,
// so the test fails only if each of three puts causes one.
func TestALargeValueOnSlowLinksDoesNotCauseAnElection(t *testing.T) {
	testenv.Long(t)
	testenv.Linux(t)
	binary, err := kvdtest.Build(t.TempDir(), "raftlab/node/cmd/raftd")
	if err != nil {
		t.Fatal(err)
	}
	s := New(Options{Binary: binary})
	defer s.Close()
	c, err := process.Start(kvdtest.Deadline(t, 60*time.Second), s, process.Options{Nodes: 3, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	var links []control.Link
	for _, from := range control.Names(c) {
		for _, to := range control.Names(c) {
			if from != to {
				links = append(links, control.Link{From: from, To: to})
			}
		}
	}
	slow, err := c.Shape(t.Context(), links, control.Shape{Rate: 256 << 10})
	if err != nil {
		t.Fatal(err)
	}
	var problem string
	for range 3 {
		if problem = putLarge(t, c, s); problem == "" {
			break
		}
		t.Log(problem)
	}
	if problem != "" {
		t.Error(problem)
	}
	if err := slow.Heal(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// putLarge writes a large value, and returns a message if this write failed or the leader has changed meanwhile.
func putLarge(t *testing.T, c harness.Cluster, s *System) string {
	t.Helper()
	leader, before, err := polling.AwaitLeader(kvdtest.Deadline(t, 20*time.Second), c, s)
	if err != nil {
		t.Fatal(err)
	}
	endpoint, err := c.Endpoint(t.Context(), leader)
	if err != nil {
		t.Fatal(err)
	}
	request, err := http.NewRequestWithContext(kvdtest.Deadline(t, 40*time.Second), http.MethodPut, "http://"+endpoint+"/v1/kv/large?timeout=30s",
		bytes.NewReader(make([]byte, 512<<10)))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/octet-stream")
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	body, _ := io.ReadAll(response.Body)
	_ = response.Body.Close()
	now, after, err := polling.AwaitLeader(kvdtest.Deadline(t, 20*time.Second), c, s)
	if err != nil || now != leader || after.Term != before.Term {
		return fmt.Sprintf("during the put, the leader changed from %s in term %d to %s in term %d; want no election (error of AwaitLeader: %v)",
			leader, before.Term, now, after.Term, err)
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Sprintf("the put of the large value returned status %s and the body %.300q, want status 200", response.Status, body)
	}
	return ""
}
