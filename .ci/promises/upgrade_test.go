package promises

import (
	"fmt"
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

// The previous release has the format level 9, which does not remember the names of locks.
func TestAnUpgradeUnderLoadLosesNoWriteAndNeverHasTwoHolders(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), randomSubnet(), 3)
	c.start(previous)
	retries := c.fill(levelOf(previous))
	c.putExpiring("locks/script/holder", `{"token":0}`, map[string]string{"If-None-Match": "*"})
	c.putExpiring("locks/login/ada", `{"user":"ada","token":1}`, nil)
	release := c.holdLock(previous, "locks/held")
	acknowledged := c.writeMeanwhile()
	turns := c.contendMeanwhile("locks/contended")
	listing := c.beginListing("listed/")

	var counts []string
	count := func(node int, key string) {
		c.succeed(node, http.MethodPost, "/v1/txn", key, `{"then":[{"add":"counted"}]}`)
	}
	exercise := func(node int) {
		step := fmt.Sprint("step-", len(counts))
		counts = append(counts, step)
		count(node, step)
		c.succeed(node, http.MethodDelete, "/v1/kv?prefix=locks/", "deletion-"+step, "")
		c.expectTaken(node, "locks/held")
		c.expectTaken(node, "locks/script")
		listing.continueAt(node)
		turns.awaitBothReleases()
	}

	for upgraded := range 2 {
		c.restart(upgraded, today)
		for _, leader := range []int{2, upgraded} { // an old leader and a new one
			c.lead(leader)
			exercise(upgraded)
			exercise(2)
		}
	}
	c.restart(1, previous) // these requests have left the way back open
	c.restart(1, today)
	c.restart(2, today)
	exercise(2)

	r, err := c.ask(0, http.MethodGet, "/v1/kv/locks/login/ada", nil, nil)
	if err != nil || r.Status != http.StatusNotFound {
		t.Errorf("after the upgrade, the deletion of a prefix has kept data with a token: status %d, %v", r.Status, err)
	}
	for listing.seen < listedKeys {
		listing.continueAt(listing.seen % len(c.addresses))
	}
	c.putExpiring("locks/new/holder", `{"token":0}`, map[string]string{"Raft-Lock": "true"})
	r, err = c.ask(0, http.MethodPut, "/v1/kv/locks/new/holder", nil, []byte("data"))
	if err != nil || r.Status != http.StatusConflict {
		t.Errorf("after the upgrade, a write over a new lock has the status %d: %v", r.Status, err)
	}
	c.expectLostToken("locks/script/expired")
	turns.end()
	release()

	c.retry(retries)
	for _, key := range counts {
		count(2, key)
	}
	written := acknowledged()
	for node := range c.addresses {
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
	if log, _ := os.ReadFile(c.log(2, previous)); !strings.Contains(string(log), "format level 10") {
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
