package promises

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// stored is what a cluster has told its clients before it ended. A sample has it in storedFile, beside the data.
type stored struct {
	Subnet       string
	Members      string
	Content      map[string]string
	Acknowledged map[string]string // the writes just before the kill
	Retries      []write
}

const storedFile = "stored.json"

func (p project) writeStored(s stored) {
	text, _ := json.MarshalIndent(s, "", " ") // strings and bytes always have an encoding
	p.write(storedFile, string(text))
}

// levelOf returns the latest format level of a release.
func levelOf(release string) int {
	if release == today {
		return 10
	}

	level := 0
	for _, first := range []string{oldest, oldest, level3, level4, level5, level6, level7, level8, level9} { // the first release with each level
		if slices.Index(releases, release) >= slices.Index(releases, first) {
			level++
		}
	}
	return level
}

// dataAt returns the data directories of three nodes that were killed while clients wrote at this format level.
func dataAt(level int) func(project) {
	return func(p project) {
		c := newCluster(p.t, p.dir, randomSubnet(), 3)
		c.start(p.release)
		s := stored{Subnet: c.subnet, Retries: c.fill(min(level, levelOf(p.release)))}
		s.Content = c.content(0)
		s.Members = c.members(0)
		s.Acknowledged = c.writeUntilKilled()
		c.close()
		p.writeStored(s)
	}
}

var (
	dataOfLevel1 = sample{name: "data-of-level-1", first: oldest, last: level2, write: dataAt(1)}
	data         = sample{name: "data", first: oldest, write: dataAt(levelOf(today))}
)

func TestDataDirectoriesOfEarlierReleasesOpenWhole(t *testing.T) {
	t.Parallel()
	data.each(t, func(t *testing.T, release string) {
		t.Parallel()
		openData(data.open(t, release))
	})
}

func TestDataDirectoriesOfEarlierReleasesAtLevel1OpenWhole(t *testing.T) {
	t.Parallel()
	dataOfLevel1.each(t, func(t *testing.T, release string) {
		t.Parallel()
		openData(dataOfLevel1.open(t, release))
	})
}

// A saved sample has one moment of the kill. This test has another each time.
func TestDataDirectoriesThatThePreviousReleaseHasJustWrittenOpenWhole(t *testing.T) {
	t.Parallel()
	openData(data.writeAnew(t, previous))
}

func TestDataDirectoriesAtTodaysLevelOpenWhole(t *testing.T) {
	t.Parallel()
	openData(data.writeAnew(t, today))
}

func openData(p project) {
	t := p.t
	var want stored
	readJSON(t, p.file(storedFile), &want)

	c := newCluster(t, p.dir, want.Subnet, 3)
	c.start(today)
	c.compare(p.release, want.Content, want.Acknowledged)
	if got := c.members(0); got != want.Members {
		t.Errorf("the cluster id and voters were %s, and today's raftd reads %s", want.Members, got)
	}
	c.retry(want.Retries)
	for _, address := range c.addresses {
		output(t, "", path(today, "raftd"), "health", "--ready", "--url", "http://"+address)
	}

	c.kill()
	output(t, "", path(today, "raftd"), "wal", "verify", c.data(1))
	output(t, "", path(today, "raftd"), "wal", "dump", c.data(2))
}

var backup = sample{name: "backup", first: level2, write: func(p project) {
	c := newCluster(p.t, p.dir, randomSubnet(), 1)
	c.start(p.release)
	s := stored{Retries: c.fill(levelOf(p.release))}
	s.Content = c.content(0)
	output(p.t, p.dir, path(p.release, "raftd"), "backup", "--from", "http://"+c.addresses[0], "--out", "backup")

	c.close()
	must(p.t, os.RemoveAll(c.data(0)))
	p.writeStored(s)
}}

func TestBackupsOfEarlierReleasesAreRestoredWhole(t *testing.T) {
	t.Parallel()
	backup.each(t, func(t *testing.T, release string) {
		t.Parallel()
		p := backup.open(t, release)
		var want stored
		readJSON(t, p.file(storedFile), &want)

		c := newCluster(t, t.TempDir(), randomSubnet(), 1)
		output(t, p.dir, path(today, "raftd"), "restore", "--in", "backup", "--data", c.data(0), "--advertise", c.addresses[0])
		c.start(today)
		c.compare(release, want.Content, nil)
		c.retry(want.Retries)
	})
}

// A write is a request with an idempotency key, and the index of its log entry.
type write struct {
	Path   string
	Header map[string]string
	Body   []byte
	Index  string
}

// fill writes values of all types and deletes some, which takes several snapshots. It returns the writes with idempotency keys.
// The header Idempotency-Since needs the format level 2, a transaction the level 3, a ttl or a counter the level 4, a
// renewal the level 5, the deletion of a prefix the level 6, the mark of a lock the level 8, its protection the level 9,
// and the memory of its name the level 10.
func (c *cluster) fill(level int) (retries []write) {
	c.t.Helper()
	if level >= 8 { // a snapshot must keep the roles, which decide what deleteTreeWithALock deletes
		c.putExpiring("tree/marked/holder", `{"token":0}`, map[string]string{"Raft-Lock": "true"})
		c.putExpiring("tree/marked/data", `{"token":0}`, nil)
	}

	if level >= 9 { // a snapshot must keep the refusal in its session
		r, err := c.ask(0, http.MethodPut, "/v1/kv/tree/marked/holder", map[string]string{"Idempotency-Key": "refused"}, []byte("data"))
		if err != nil || r.Status != http.StatusConflict {
			c.t.Fatalf("PUT over a lock: status %d, %s, %v", r.Status, r.Body, err)
		}
	}

	if level >= 10 { // a snapshot must keep the name of the lock
		c.expectLostToken("tree/marked/expired")
	}

	types := []string{"text/plain", "application/json", "application/octet-stream"}
	for i := range 180 {
		w := write{Path: "/v1/kv/" + url.PathEscape(fmt.Sprintf("folder/é %d", i%120)), Header: map[string]string{"Content-Type": types[i%3]}}
		w.Body = []byte(strconv.Itoa(i) + strings.Repeat("0", i*i))
		if i%3 == 2 {
			w.Body = append(w.Body, 0, 255)
		}
		if level >= 4 && i%5 == 0 {
			w.Path += "?ttl=24h"
		}
		if i%4 == 0 {
			w.Header["Idempotency-Key"] = fmt.Sprint("write-", i)
			if level >= 2 {
				w.Header["Idempotency-Since"] = "1"
			}
		}
		r, err := c.ask(i%len(c.addresses), http.MethodPut, w.Path, w.Header, w.Body)
		if err != nil || r.Status != http.StatusOK {
			c.t.Fatalf("PUT %s: status %d, %s, %v", w.Path, r.Status, r.Body, err)
		}
		if level >= 5 && i%10 == 0 { // the key has a ttl
			renewal := strings.Replace(strings.TrimSuffix(w.Path, "?ttl=24h"), "/v1/kv/", "/v1/renew/", 1)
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
		if w.Index = r.Header.Get("Raft-Index"); i%4 == 0 {
			retries = append(retries, w)
		}
	}
	for i := range 10 {
		if r, err := c.ask(0, http.MethodDelete, fmt.Sprintf("/v1/kv/folder%%2F%%C3%%A9%%20%d", i*7), nil, nil); err != nil || r.Status != http.StatusOK {
			c.t.Fatalf("DELETE: status %d, %s, %v", r.Status, r.Body, err)
		}
	}
	if level >= 6 {
		c.deleteTreeWithALock()
	}
	return retries
}

func (c *cluster) putExpiring(key, value string, header map[string]string) {
	c.t.Helper()
	r, err := c.ask(0, http.MethodPut, "/v1/kv/"+key+"?ttl=24h", header, []byte(value))
	if err != nil || r.Status != http.StatusOK {
		c.t.Fatalf("PUT %s: status %d, %s, %v", key, r.Status, r.Body, err)
	}
}

// expectLostToken sends the second PUT of a holder whose key is gone, without a header.
func (c *cluster) expectLostToken(key string) {
	c.t.Helper()
	r, err := c.ask(0, http.MethodPut, "/v1/kv/"+key+"?ttl=24h", nil, []byte(`{"token":1}`))
	if err != nil || r.Status != http.StatusPreconditionFailed {
		c.t.Fatalf("PUT of a lost token to %s: status %d, %s, %v", key, r.Status, r.Body, err)
	}
}

// deleteTreeWithALock leaves the deletion of a prefix at the end of the log. Level 6 deletes the key of a lock too, level 7 spares all JSON
// with a token, and level 8 only the lock. So a replay by the rule of another level would give another state.
func (c *cluster) deleteTreeWithALock() {
	c.t.Helper()
	c.putExpiring("tree/leaf", "v", nil)
	c.putExpiring("tree/login/ada", `{"user":"ada","token":1}`, nil)
	c.putExpiring("tree/lock/holder", `{"token":0}`, map[string]string{"If-None-Match": "*"})

	r, err := c.ask(0, http.MethodDelete, "/v1/kv?prefix=tree/", nil, nil)
	if err != nil || r.Status != http.StatusOK {
		c.t.Fatalf("DELETE of a prefix: status %d, %s, %v", r.Status, r.Body, err)
	}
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
		c.t.Fatalf("the release %s stored only %d keys", release, len(want))
	}
	for node := range c.addresses {
		got := c.content(node)
		for _, expected := range []map[string]string{want, acknowledged} {
			for key, value := range expected {
				if got[key] != value {
					c.t.Errorf("the release %s stored %q as %s, and today's raftd reads %q from the same data: keep the format, or add a migration", release, key, value, got[key])
				}
			}
		}
		for key, value := range got {
			if _, known := want[key]; !known && !strings.HasPrefix(key, "late-") {
				c.t.Errorf("today's raftd reads %q as %s, and the release %s had deleted it", key, value, release)
			}
		}
	}
}

// retry sends writes again. The cluster must remember them, and reply what it replied to the first attempt.
func (c *cluster) retry(writes []write) {
	c.t.Helper()
	for _, w := range writes {
		r, err := c.ask(0, http.MethodPut, w.Path, w.Header, w.Body)
		if err != nil || r.Status != http.StatusOK || r.Header.Get("Idempotent-Replayed") != "true" || r.Header.Get("ETag") != strconv.Quote(w.Index) {
			c.t.Errorf("today's raftd does not remember the idempotency key %s of entry %s: status %d, ETag %s, %v, %.200s", w.Header["Idempotency-Key"], w.Index, r.Status, r.Header.Get("ETag"), err, r.Body)
		}
	}
}
