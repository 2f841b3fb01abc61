package httpkv_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/internal/harness/polling"
)

// inspect returns what a store makes of a node that answers with this body.
func inspect(t *testing.T, store *httpkv.System, body string) (harness.Status, error) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) }))
	defer node.Close()
	defer store.Close()

	store.StatusPath = "/status"
	inspector, ok := harness.Capability[harness.Inspector](store)
	if !ok {
		t.Fatal("a store with a StatusPath is no Inspector")
	}
	return inspector.Inspect(t.Context(), node.Listener.Addr().String())
}

func TestAStoreWithoutAStatusPathIsNoInspector(t *testing.T) {
	_, inspects := harness.Capability[harness.Inspector](&httpkv.System{})
	if inspects {
		t.Error("the lab would ask it for a status")
	}
}

func TestNodesAreComparedOnlyIfTheirStatusHasAState(t *testing.T) {
	for body, hasState := range map[string]bool{`{"role":"Leader","term":7,"leader":2}`: false, `{"role":"leader","term":7,"applied":3}`: true} {
		store := &httpkv.System{}
		status, err := inspect(t, store, body)
		isCompared := polling.ReportsState(store) == nil
		if err != nil || status.Role != "leader" || status.Term != 7 || isCompared != hasState {
			t.Errorf("%s: got %+v and the error %v; compared: %v", body, status, err, isCompared)
		}
	}
}

func TestAStatusOfAnotherFormNeedsParseStatus(t *testing.T) {
	for _, body := range []string{`{"state":"leader","term":7}`, `{"role":"leader"}`, "leader"} {
		_, err := inspect(t, &httpkv.System{}, body)
		if err == nil || !strings.Contains(err.Error(), "set ParseStatus") {
			t.Errorf("%s: got the error %v", body, err)
		}
	}

	parse := func(body []byte) (harness.Status, error) { return harness.Status{Role: string(body), Term: 1}, nil }
	status, err := inspect(t, &httpkv.System{ParseStatus: parse}, "leader")
	if err != nil || status.Role != "leader" {
		t.Errorf("with ParseStatus: got %+v and the error %v", status, err)
	}
}
