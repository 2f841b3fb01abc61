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

// The previous release has the format level 5. Once it has the level 6, this test needs the release level5 instead.
func TestAPrefixIsDeletedOnlyAfterTheLastMemberIsUpgradedUnderLoad(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), randomSubnet(), 3)
	c.start(previous)
	c.fill(5)
	acknowledged := c.writeMeanwhile()

	for upgraded := range 2 {
		c.restart(upgraded, today)
		for _, leader := range []int{2, upgraded} { // an old leader and a new one
			c.lead(leader)
			status, body := c.deleteFolder(upgraded)
			if status != http.StatusServiceUnavailable || !strings.Contains(body, "member_too_old") || !strings.Contains(body, "format level 6") {
				t.Fatalf("with %d new nodes and the leader n%d, the deletion got %d %s, want member_too_old", upgraded+1, leader+1, status, body)
			}
		}
	}
	c.restart(1, previous) // the refused deletions have left the way back open
	c.restart(1, today)
	c.restart(2, today)

	const keys = `"deleted":110`
	for r := (reply{}); !strings.Contains(string(r.Body), keys); {
		var err error
		r, err = c.ask(2, http.MethodDelete, "/v1/kv?prefix=folder/", map[string]string{"Idempotency-Key": "folder"}, nil)
		if err != nil || r.Status != http.StatusGatewayTimeout && !strings.Contains(string(r.Body), keys) {
			t.Fatalf("after the upgrade, the deletion got %d %s and the error %v, want %s", r.Status, r.Body, err, keys)
		}
	}

	written := acknowledged()
	for node := range c.addresses {
		if left := c.get(node, "/v1/kv?prefix=folder/&count").Body; !strings.Contains(string(left), `"count":0,`) {
			t.Errorf("n%d counts %s, want no key", node+1, left)
		}
	}
	for _, key := range written {
		c.get(0, "/v1/kv/"+key)
	}
	t.Logf("%d writes were acknowledged meanwhile", len(written))

	c.stop(2)
	c.launch(2, previous)
	c.awaitEnd(2)
	if log, _ := os.ReadFile(c.log(2, previous)); !strings.Contains(string(log), "format level 6") {
		t.Errorf("the old release does not name the level that it lacks:\n%s", log)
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
