package promises

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
)

func TestDataDirectoriesOfEarlierReleasesOpenWhole(t *testing.T) {
	t.Parallel()
	for release, levels := range map[string][]int{previous: {5}, chains: {5}, level5: {5}, level4: {4}, level3: {3}, level2: {1, 2}, oldest: {1, 2}} {
		for _, level := range levels {
			t.Run(fmt.Sprintf("%s, level %d", release, level), func(t *testing.T) {
				t.Parallel()
				c := newCluster(t, 3)
				c.start(release)
				retries := c.fill(level)
				want, members := c.content(0), c.members(0)
				acknowledged := c.writeUntilKilled()
				c.start(today)
				c.compare(release, want, acknowledged)
				if got := c.members(0); got != members {
					t.Errorf("the cluster id and voters were %s, and today's raftd reads %s", members, got)
				}
				c.retry(retries)
				for i := range c.addresses {
					output(t, "", path(today, "raftd"), "health", "--ready", "--url", "http://"+c.addresses[i])
				}
				c.kill()
				output(t, "", path(today, "raftd"), "wal", "verify", c.data(1))
				output(t, "", path(today, "raftd"), "wal", "dump", c.data(2))
			})
		}
	}
}

func TestBackupsOfEarlierReleasesAreRestoredWhole(t *testing.T) {
	t.Parallel()
	for release, level := range map[string]int{previous: 5, chains: 5, level5: 5, level4: 4, level3: 3, level2: 2} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			old, restored := newCluster(t, 1), newCluster(t, 1)
			old.start(release)
			retries := old.fill(level)
			want := old.content(0)
			file := old.data(0) + ".backup"
			output(t, "", path(release, "raftd"), "backup", "--from", "http://"+old.addresses[0], "--out", file)
			output(t, "", path(today, "raftd"), "restore", "--in", file, "--data", restored.data(0), "--advertise", restored.addresses[0])
			restored.start(today)
			restored.compare(release, want, nil)
			restored.retry(retries)
		})
	}
}

// A write is a request with an idempotency key, and the index of its log entry.
type write struct {
	path   string
	header map[string]string
	body   []byte
	index  string
}

// fill writes values of all types and deletes some, which takes several snapshots. It returns the writes with idempotency keys.
// The header Idempotency-Since needs the format level 2, a transaction the level 3, a ttl or a counter the level 4, and a
// renewal the level 5.
func (c *cluster) fill(level int) (retries []write) {
	c.t.Helper()
	types := []string{"text/plain", "application/json", "application/octet-stream"}
	for i := range 180 {
		w := write{path: "/v1/kv/" + url.PathEscape(fmt.Sprintf("folder/é %d", i%120)), header: map[string]string{"Content-Type": types[i%3]}}
		w.body = []byte(strconv.Itoa(i) + strings.Repeat("0", i*i))
		if i%3 == 2 {
			w.body = append(w.body, 0, 255)
		}
		if level >= 4 && i%5 == 0 {
			w.path += "?ttl=24h"
		}
		if i%4 == 0 {
			w.header["Idempotency-Key"] = fmt.Sprint("write-", i)
			if level >= 2 {
				w.header["Idempotency-Since"] = "1"
			}
		}
		r, err := c.ask(i%len(c.addresses), http.MethodPut, w.path, w.header, w.body)
		if err != nil || r.Status != http.StatusOK {
			c.t.Fatalf("PUT %s: status %d, %s, %v", w.path, r.Status, r.Body, err)
		}
		if level >= 5 && i%10 == 0 { // the key has a ttl
			renewal := strings.Replace(strings.TrimSuffix(w.path, "?ttl=24h"), "/v1/kv/", "/v1/renew/", 1)
			if r, err := c.ask(0, http.MethodPost, renewal, nil, nil); err != nil || r.Status != http.StatusOK {
				c.t.Fatalf("POST %s: status %d, %s, %v", renewal, r.Status, r.Body, err)
			}
		}
		if level >= 3 && i%20 == 19 { // some transactions end in a snapshot, and the last one in the log
			body := fmt.Sprintf(`{"then":[{"put":"ada-%d","value":"7"},{"get":"ada-%[1]d"},{"put":"bob","value":"%[1]d"}]}`, i)
			if level >= 4 {
				body = strings.Replace(body, "[", `[{"add":"counter","by":3,"ttl":"48h"},`, 1)
			}
			header := map[string]string{"Idempotency-Key": fmt.Sprint("transaction-", i)}
			if r, err := c.ask(0, http.MethodPost, "/v1/txn", header, []byte(body)); err != nil || r.Status != http.StatusOK {
				c.t.Fatalf("POST /v1/txn: status %d, %s, %v", r.Status, r.Body, err)
			}
		}
		if w.index = r.Header.Get("Raft-Index"); i%4 == 0 {
			retries = append(retries, w)
		}
	}
	for i := range 10 {
		if r, err := c.ask(0, http.MethodDelete, fmt.Sprintf("/v1/kv/folder%%2F%%C3%%A9%%20%d", i*7), nil, nil); err != nil || r.Status != http.StatusOK {
			c.t.Fatalf("DELETE: status %d, %s, %v", r.Status, r.Body, err)
		}
	}
	return retries
}

// writeUntilKilled kills all nodes while clients write, and returns the acknowledged writes.
func (c *cluster) writeUntilKilled() map[string]string {
	acknowledged := map[string]string{}
	var mutex sync.Mutex
	var clients sync.WaitGroup
	enough := make(chan struct{}, 1)
	for client := range 4 {
		clients.Go(func() {
			for i := 0; ; i++ {
				key := fmt.Sprintf("late-%d-%d", client, i)
				r, err := c.ask(client%len(c.addresses), http.MethodPut, "/v1/kv/"+key, map[string]string{"Content-Type": "text/plain"}, []byte(key))
				if err != nil {
					return
				}
				mutex.Lock()
				if r.Status == http.StatusOK {
					acknowledged[key] = describe(r.Header.Get("ETag"), "text/plain", []byte(key))
				}
				if len(acknowledged) >= 40 {
					select {
					case enough <- struct{}{}:
					default:
					}
				}
				mutex.Unlock()
			}
		})
	}
	<-enough
	c.kill()
	clients.Wait()
	return acknowledged
}

func describe(etag, contentType string, value []byte) string {
	return fmt.Sprintf("%s %s %d bytes %.40q", etag, contentType, len(value), value)
}

// content returns the version, the type, the value and the ttl of every key.
func (c *cluster) content(node int) map[string]string {
	c.t.Helper()
	all := map[string]string{}
	for after := ""; ; {
		var page struct {
			Keys []struct {
				Key string
				TTL int64 `json:"ttl_ms"`
			}
			Next string
		}
		if err := json.Unmarshal(c.get(node, "/v1/kv?limit=1000&after="+url.QueryEscape(after)).Body, &page); err != nil {
			c.t.Fatal(err)
		}
		for _, k := range page.Keys {
			r := c.get(node, "/v1/kv/"+url.PathEscape(k.Key))
			all[k.Key] = describe(r.Header.Get("ETag"), r.Header.Get("Content-Type"), r.Body)
			if k.TTL != 0 {
				all[k.Key] += fmt.Sprintf(", ttl %d ms", k.TTL)
			}
		}
		if after = page.Next; after == "" {
			return all
		}
	}
}

// compare checks that every node has exactly the wanted keys and the acknowledged writes. A node may also have writes that were in
// progress when it was killed.
func (c *cluster) compare(release string, want, acknowledged map[string]string) {
	c.t.Helper()
	if len(want) < 100 {
		c.t.Fatalf("the %s release stored only %d keys", release, len(want))
	}
	for node := range c.addresses {
		got := c.content(node)
		for _, expected := range []map[string]string{want, acknowledged} {
			for key, value := range expected {
				if got[key] != value {
					c.t.Errorf("the %s release stored %q as %s, and today's raftd reads %q from the same data: keep the format, or add a migration", release, key, value, got[key])
				}
			}
		}
		for key, value := range got {
			if _, known := want[key]; !known && !strings.HasPrefix(key, "late-") {
				c.t.Errorf("today's raftd reads %q as %s, and the %s release had deleted it", key, value, release)
			}
		}
	}
}

// retry sends writes again. The cluster must remember them, and reply what it replied to the first attempt.
func (c *cluster) retry(writes []write) {
	c.t.Helper()
	for _, w := range writes {
		r, err := c.ask(0, http.MethodPut, w.path, w.header, w.body)
		if err != nil || r.Status != http.StatusOK || r.Header.Get("Idempotent-Replayed") != "true" || r.Header.Get("ETag") != strconv.Quote(w.index) {
			c.t.Errorf("today's raftd does not remember the idempotency key %s of entry %s: status %d, ETag %s, %v, %.200s", w.header["Idempotency-Key"], w.index, r.Status, r.Header.Get("ETag"), err, r.Body)
		}
	}
}
