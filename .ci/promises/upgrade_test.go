package promises

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// The previous release has the format level 6, at which the deletion of a prefix deletes locks, and a retry needs its session.
func TestAnUpgradeUnderLoadBreaksNoLockAndRepeatsNoWrite(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), randomSubnet(), 3)
	c.start(previous)
	retries := c.fill(6)
	const lock = "/v1/kv/folder/lock/holder"
	c.succeed(0, http.MethodPut, lock+"?ttl=1h", "lock", `{"token":0}`)
	acknowledged := c.writeMeanwhile()

	var counts []string
	count := func(node int, key string) {
		c.succeed(node, http.MethodPost, "/v1/txn", key, `{"then":[{"add":"counted"}]}`)
	}
	for upgraded := range 2 {
		c.restart(upgraded, today)
		for _, leader := range []int{2, upgraded} { // an old leader and a new one
			c.lead(leader)
			status, body := c.deleteFolder(upgraded)
			if status != http.StatusServiceUnavailable || !strings.Contains(body, "member_too_old") || !strings.Contains(body, "format level 7") {
				t.Fatalf("with %d new nodes and the leader n%d, the deletion got %d %s, want member_too_old", upgraded+1, leader+1, status, body)
			}

			counts = append(counts, fmt.Sprint("count-", len(counts)))
			count(upgraded, counts[len(counts)-1])
			c.succeed(upgraded, http.MethodDelete, "/v1/kv?prefix=ada-", "tree-"+counts[len(counts)-1], "")
		}
	}
	c.restart(1, previous) // these requests have left the way back open
	c.restart(1, today)
	c.restart(2, today)

	deletion := c.succeed(2, http.MethodDelete, "/v1/kv?prefix=folder/", "folder", "")
	if !strings.Contains(deletion, `"deleted":110,"kept":1`) {
		t.Errorf("after the upgrade, the deletion got %s, want 110 deleted keys and the lock", deletion)
	}
	c.retry(retries)
	for _, key := range counts {
		count(2, key)
	}

	written := acknowledged()
	for node := range c.addresses {
		c.get(node, lock)
		if sum := string(c.get(node, "/v1/kv/counted").Body); sum != fmt.Sprint(len(counts)) {
			t.Errorf("n%d has counted %s of %d requests", node+1, sum, len(counts))
		}
	}
	for _, key := range written {
		c.get(0, "/v1/kv/"+key)
	}
	t.Logf("%d writes were acknowledged meanwhile", len(written))

	c.stop(2)
	c.launch(2, previous)
	c.awaitEnd(2)
	if log, _ := os.ReadFile(c.log(2, previous)); !strings.Contains(string(log), "format level 7") {
		t.Errorf("the old release does not name the level that it lacks:\n%s", log)
	}
}

// succeed repeats a write with an idempotency key until its outcome is known, and returns the body of the reply.
func (c *cluster) succeed(node int, method, path, key, body string) string {
	c.t.Helper()
	for {
		r, err := c.ask(node, method, path, map[string]string{"Idempotency-Key": key}, []byte(body))
		switch {
		case err == nil && r.Status == http.StatusOK:
			return string(r.Body)
		case err != nil || r.Status != http.StatusGatewayTimeout:
			c.t.Fatalf("%s %s: status %d, %s, %v", method, path, r.Status, r.Body, err)
		}
	}
}

// writeMeanwhile writes new keys at each node, until the returned function is called. This function returns the acknowledged keys.
func (c *cluster) writeMeanwhile() (end func() []string) {
	var ended atomic.Bool
	var clients sync.WaitGroup
	keys := make([][]string, len(c.addresses))
	for node := range c.addresses {
		clients.Go(func() {
			for i := 0; !ended.Load(); i++ {
				key := fmt.Sprintf("load-%d-%d", node, i)
				r, err := c.ask(node, http.MethodPut, "/v1/kv/"+key, nil, []byte("v"))
				if err == nil && r.Status == http.StatusOK {
					keys[node] = append(keys[node], key)
				}
				time.Sleep(10 * time.Millisecond) // leaves CPU time for the other tests
			}
		})
	}

	end = func() []string {
		ended.Store(true)
		clients.Wait()
		return slices.Concat(keys...)
	}
	c.t.Cleanup(func() { end() })
	return end
}

func (c *cluster) restart(node int, release string) {
	c.t.Helper()
	c.stop(node)
	c.launch(node, release)
	c.awaitReady(node, c.log(node, release))
}

func (c *cluster) stop(node int) {
	c.t.Helper()
	_ = c.processes[node].Signal(syscall.SIGTERM)
	c.awaitEnd(node)
}

func (c *cluster) awaitEnd(node int) {
	c.t.Helper()
	select {
	case <-c.processes[node].ended:
	case <-time.After(time.Minute):
		c.t.Fatalf("n%d still runs after a minute", node+1)
	}
}

// lead makes a node the leader.
func (c *cluster) lead(node int) {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		r, err := c.ask(node, http.MethodPost, "/__pyraft/leader?to="+c.addresses[node], nil, nil)
		if err == nil && r.Status == http.StatusOK {
			return
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("n%d does not become the leader: %d %s, %v", node+1, r.Status, r.Body, err)
		}
	}
}

// deleteFolder is not cluster.ask, which would repeat a request after member_too_old. It repeats only the other refusals of a busy cluster.
func (c *cluster) deleteFolder(node int) (status int, body string) {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		request, _ := http.NewRequest(http.MethodDelete, "http://"+c.addresses[node]+"/v1/kv?prefix=folder/", nil) // the URL is valid
		r, err := http.DefaultClient.Do(request)
		if err != nil {
			c.t.Fatal(err)
		}
		text, _ := io.ReadAll(r.Body) // the caller checks the text
		r.Body.Close()

		passing := r.StatusCode >= http.StatusServiceUnavailable && !strings.Contains(string(text), "member_too_old")
		if !passing || time.Now().After(deadline) {
			return r.StatusCode, string(text)
		}
	}
}
