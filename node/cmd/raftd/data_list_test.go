package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"raftlab/internal/testenv"
	"raftlab/node/client"
)

func TestAListPrintsOneStateOfATreeThatIsReplacedBetweenItsPages(t *testing.T) {
	testenv.Slow(t)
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

	toNode := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.address})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("after") {
			transact(client.OpDeletePrefix("shop/"), client.OpPut("shop/0", client.Value{}), client.OpPut("shop/z/1", client.Value{}))
		}
		toNode.ServeHTTP(w, r)
	}))
	defer proxy.Close()

	for flags, want := range map[string]string{"": "shop/0\nshop/z/1\n", "--delimiter /": "shop/0\nshop/z/\n"} {
		for batch := range 11 {
			var puts []client.Op
			for i := range 100 {
				puts = append(puts, client.OpPut("shop/"+strconv.Itoa(100*batch+i), client.Value{}))
			}
			transact(puts...)
		}

		var out strings.Builder
		err = listKeys(newSession("list", strings.Fields("shop/ --nodes "+proxy.URL+" "+flags), &out, io.Discard))
		if err != nil || out.String() != want {
			t.Errorf("raftd list %s printed %.60q with the error %v, want %q", flags, &out, err, want)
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
