package raftkv

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"raftlab/harness"
	"raftlab/internal/history/calls"
	"raftlab/internal/node/openapitest"
	"raftlab/linearizability"
)

// ownSystem returns an adapter that believes that it has started its nodes.
func ownSystem(t *testing.T) *System {
	s := New(Options{})
	t.Cleanup(s.Close)
	node := harness.Node{Name: "n1", Address: "n1:8000"}
	s.Spec(node, []harness.Node{node})
	return s
}

func errorBody(code string, definite bool) string {
	return fmt.Sprintf(`{"error":%q,"definite":%t}`, code, definite)
}

func TestOnlyTheRepliesOfTheAPIDocumentAreAllowed(t *testing.T) {
	for _, c := range []struct {
		request string
		status  int
		body    string
		allowed bool
	}{
		{"GET /k", 404, errorBody("key_not_found", true), true},
		{"PUT /k", 503, errorBody("no_leader", true), true},
		{"PUT /k", 504, errorBody("timeout", false), true},
		{"PUT /k?redirect", 307, "", true},
		{"POST /v1/renew/k", 412, errorBody("condition_failed", true), true},
		{"GET /v1/kv?at=7", 409, errorBody("list_changed", true), true},

		{"GET /k", 400, errorBody("bad_parameter", true), false},
		{"GET /k", 504, errorBody("timeout", false), false},
		{"GET /v1/kv", 404, errorBody("key_not_found", true), false},
		{"GET /v1/kv", 409, errorBody("list_changed", true), false},
		{"PUT /k", 200, "", false}, // without an index
		{"PUT /k", 307, "", false},
		{"PUT /k", 401, errorBody("unauthorized", true), false},
		{"PUT /k", 412, errorBody("condition_failed", true), false},
		{"PUT /k", 500, errorBody("bug", false), false},
		{"PUT /k", 503, errorBody("timeout", true), false},
		{"PUT /k", 504, errorBody("timeout", true), false},
	} {
		method, target, _ := strings.Cut(c.request, " ")
		reply := &http.Response{StatusCode: c.status, Header: http.Header{"Raft-Served-By": {"n1"}}, Request: httptest.NewRequest(method, target, nil)}

		violation := ownSystem(t).checkReply(reply, []byte(c.body))
		if (violation == "") != c.allowed {
			t.Errorf("%d %s for %s: got the violation %q, want allowed = %t", c.status, c.body, c.request, violation, c.allowed)
		}
	}
}

func description(t *testing.T) *openapitest.Description {
	t.Helper()
	text, err := os.ReadFile("../../../node/internal/server/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	d, err := openapitest.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// Any other error fails a run, so the description has each error that a run under faults can see.
func TestEachAllowedErrorIsInTheOpenAPIDescription(t *testing.T) {
	d := description(t)
	for _, allowed := range allowedErrors {
		for _, code := range allowed.codes {
			if !slices.Contains(d.ErrorCodes(fmt.Sprint(allowed.status)), code) {
				t.Errorf("openapi.json lacks the error %d %s", allowed.status, code)
			}
		}
	}
}

// holdToDescription fails the test if the adapter sees a reply that openapi.json rules out, or sees none.
func holdToDescription(t *testing.T, s *System) {
	d := description(t)
	var bodies atomic.Int64
	s.inspect = func(reply *http.Response, body []byte) {
		isWhole := int64(len(body)) == reply.ContentLength
		if isWhole {
			bodies.Add(1)
		} else {
			body = nil
		}

		err := d.Check(reply.Request, reply.StatusCode, reply.Header, body)
		if err != nil {
			t.Error(err)
		}
	}

	t.Cleanup(func() {
		if bodies.Load() == 0 {
			t.Error("no reply was held to openapi.json")
		}
	})
}

func TestA400IsABugOnEveryPathOfTheAdapter(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Raft-Served-By", "n1")
		http.Error(w, errorBody("bad_parameter", true), http.StatusBadRequest)
	}))
	defer node.Close()
	c := dial(t, ownSystem(t), node.Listener.Addr().String())

	for id := range int64(8) { // some of the queries use the Go client
		for _, kind := range []linearizability.Kind{linearizability.Get, calls.Query} {
			op := linearizability.Operation{ID: id, Kind: kind, Key: "k"}
			if len(scriptFor(op, true).mishaps) > 0 {
				continue
			}
			result := c.Do(t.Context(), op)
			if !result.Bug || !strings.Contains(result.Error, notAllowed) {
				t.Errorf("%s #%d returned %+v, want a bug", kind, id, result)
			}
		}
	}
}
