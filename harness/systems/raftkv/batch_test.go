package raftkv

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"raftlab/linearizability"
)

func TestANodeWithoutBatchesGetsThePutItself(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Raft-Served-By", "n1")
		if r.URL.Path == batchPath {
			http.Error(w, errorBody(noSuchRoute, true), http.StatusNotFound)
			return
		}

		w.Header().Set("Raft-Index", "7")
		if r.URL.RequestURI() != "/v1/kv/k?ttl=1s" || r.Header.Get("If-Match") != "*" {
			t.Errorf("got %s with the headers %v, want the PUT with its TTL and its condition", r.URL, r.Header)
		}
	}))
	defer node.Close()

	c := dial(t, ownSystem(t), node.Listener.Addr().String()).(*client)
	r := c.newRequest(linearizability.Operation{Kind: linearizability.Put}, "", steps())
	r.query.Set("ttl", "1s")
	r.header.Set("If-Match", "*")
	_, err := r.sendInBatch(t.Context(), http.MethodPut, "/v1/kv/", "k", []byte("v"))

	if result := r.end(err, nil); result.Outcome != linearizability.OK || result.Bug {
		t.Errorf("got %+v, want an acknowledged write", result)
	}
}
