package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"raftlab/internal/testenv"
	"raftlab/node/client"
)

// Both proxies send each page to another node.
func TestListingsWorkThroughTheProxyConfigurations(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for name := range proxyArgs {
		t.Run(name, func(t *testing.T) {
			proxy, _ := startProxy(t, name)
			c, err := client.New(client.Config{Nodes: []string{proxy.address}})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()

			t.Run("500 readers beside abandoned listings", func(t *testing.T) { listBesideAbandoned(t, c) })
			t.Run("a cleanup job", func(t *testing.T) { listAndDelete(t, c) })
			t.Run("plain HTTP", func(t *testing.T) { listWithoutRetries(t, c, proxy) })
		})
	}
}

func mustTransact(t *testing.T, c *client.Client, ops ...client.Op) {
	t.Helper()
	for chunk := range slices.Chunk(ops, 40) {
		_, err := c.Txn(t.Context(), client.Txn{Then: chunk})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func plantTree(t *testing.T, c *client.Client, prefix string, keys int, value string) {
	t.Helper()
	var puts []client.Op
	for i := range keys {
		puts = append(puts, client.OpPut(fmt.Sprintf("%s%04d", prefix, i), client.Value{Data: []byte(value)}))
	}
	mustTransact(t, c, puts...)
}

func listBesideAbandoned(t *testing.T, c *client.Client) {
	const keys = 40
	plantTree(t, c, "svc/", keys, "old")
	var rests []func() (client.Entry, error, bool)
	for range 500 {
		next, stop := iter.Pull2(c.ListWith(t.Context(), client.ListOptions{Prefix: "svc/", PageSize: 10}))
		defer stop()
		next()
		rests = append(rests, next)
	}

	mustTransact(t, c, client.OpDeletePrefix("svc/"))
	plantTree(t, c, "svc/", keys/2, "new")
	for i := range 500 {
		for range c.ListWith(t.Context(), client.ListOptions{Prefix: "svc/0"[:i%6], PageSize: 1}) {
			break
		}
	}

	var readers sync.WaitGroup
	for _, next := range rests {
		readers.Go(func() {
			for seen := 1; seen < keys; seen++ {
				e, err, _ := next()
				if err != nil || e.Key != fmt.Sprintf("svc/%04d", seen) || string(e.Value.Data) != "old" {
					t.Errorf("after %d keys, a reader gets %q with %q, and the error %v", seen, e.Key, e.Value.Data, err)
					return
				}
			}
		})
	}
	readers.Wait()
}

// The values of the first page exceed the recent versions of a node.
func listAndDelete(t *testing.T, c *client.Client) {
	const keys = 1200
	plantTree(t, c, "job/", keys, strings.Repeat("x", 16_000))
	mustTransact(t, c, client.OpPut("job/status", client.Value{}))

	deletes := []client.Op{client.OpDelete("job/status")}
	seen := 0
	for e, err := range c.ListWith(t.Context(), client.ListOptions{Prefix: "job/", KeysOnly: true}) {
		if err != nil {
			t.Fatalf("after %d keys: %v", seen, err)
		}
		seen++
		deletes = append(deletes, client.OpDelete(e.Key))
		if seen%50 == 0 {
			mustTransact(t, c, deletes...)
			deletes = nil
		}
	}
	if seen != keys+1 {
		t.Errorf("the job has seen %d of %d keys", seen, keys+1)
	}
}

func listWithoutRetries(t *testing.T, c *client.Client, proxy *member) {
	const keys = 12
	plantTree(t, c, "web/", keys, "old")
	query := url.Values{"prefix": {"web/"}, "limit": {"1"}, "values": {"true"}}
	servedBy := map[string]bool{}
	for seen := range keys {
		reply, err := http.Get(proxy.url() + "/v1/kv?" + query.Encode())
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(reply.Body)
		reply.Body.Close()

		var page struct {
			Keys  []struct{ Value string }
			Next  string
			Index uint64
		}
		err = cmp.Or(err, json.Unmarshal(body, &page))
		if err != nil || len(page.Keys) != 1 || page.Keys[0].Value != "old" {
			t.Fatalf("after %d keys, the page is %s, with the error %v", seen, body, err)
		}
		servedBy[reply.Header.Get("Raft-Served-By")] = true
		query.Set("after", page.Next)
		query.Set("at", fmt.Sprint(page.Index))
		plantTree(t, c, "web/", keys, "new")
	}
	if len(servedBy) < 2 {
		t.Errorf("all pages came from %v", servedBy)
	}
}
