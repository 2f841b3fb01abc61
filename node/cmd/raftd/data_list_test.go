package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"raftlab/internal/testenv"
	"raftlab/node/client"
)

func TestAListPrintsOneStateOfATreeThatIsReplacedBetweenItsPages(t *testing.T) {
	testenv.Long(t)
	n := start(t, "", t.TempDir())
	c, err := client.New(client.Config{Nodes: []string{n.address}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	transact := func(ops ...client.Op) {
		_, err := c.Txn(t.Context(), client.Txn{Then: ops})
		if err != nil {
			t.Error(err)
		}
	}

	var forgets atomic.Bool
	toNode := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.address})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("after") {
			transact(client.OpDeletePrefix("shop/"), client.OpPut("shop/new", client.Value{}))
		}
		if forgets.Load() && r.URL.Query().Has("at") {
			r.Header.Set("Raft-Listing", "1-1-1") // no node has the state of another cluster
		}
		toNode.ServeHTTP(w, r)
	}))
	defer proxy.Close()

	var tree string
	for i := range 1100 {
		tree += fmt.Sprintf("shop/%04d\n", i)
	}
	for stateIsLost, want := range map[bool]string{false: tree, true: "shop/new\n"} {
		forgets.Store(stateIsLost)
		transact(client.OpDeletePrefix("shop/"))
		for keys := range slices.Chunk(strings.Fields(tree), 100) {
			var puts []client.Op
			for _, key := range keys {
				puts = append(puts, client.OpPut(key, client.Value{}))
			}
			transact(puts...)
		}

		var out strings.Builder
		err = listKeys(newSession("list", []string{"shop/", "--nodes", proxy.URL}, &out, io.Discard))
		if err != nil || out.String() != want {
			t.Errorf("raftd list printed %d bytes, %.60q, with the error %v; want %d bytes, %.60q", out.Len(), &out, err, len(want), want)
		}
	}
}

func TestAListOfAPatternIsNoEmptyTree(t *testing.T) {
	t.Parallel()
	n := start(t, "", t.TempDir())
	expectCommand(t, exitOK, "put", "shop/a", "v", "--nodes", n.address)

	expectCommand(t, exitFailure, "list", "shop/*", "--nodes", n.address)
	expectCommand(t, exitFailure, "list", "shop/*", "--count", "--nodes", n.address)
	expectCommand(t, exitOK, "list", "empty/*", "--nodes", n.address)
}

// Each of these names is missing, or ends with a star, beside thousands of keys that begin almost like it.
func TestAnOrdinaryScriptPassesTheGuardsAgainstMistakenNames(t *testing.T) {
	testenv.Long(t)
	n := start(t, "", t.TempDir())
	c, err := client.New(client.Config{Nodes: []string{n.address}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for batch := range 100 {
		puts := []client.Op{client.OpPut("jobs/*", client.Value{})}
		for i := range 100 {
			puts = append(puts, client.OpPut(fmt.Sprint("jobs/1", 100*batch+i), client.Value{}))
		}
		_, err = c.Txn(t.Context(), client.Txn{Then: puts})
		if err != nil {
			t.Fatal(err)
		}
	}

	for _, line := range []string{"delete jobs/1", "delete job", "list jobs/*", "delete jobs/*", "delete --prefix jobs/", "delete jobs/"} {
		expectCommand(t, exitOK, append(strings.Fields(line), "--nodes", n.address)...)
	}
}
