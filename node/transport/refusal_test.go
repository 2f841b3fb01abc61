package transport

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// Another program at the address of a stopped node may answer with status 410. Only an answer with the id of this cluster means that
// the node was removed.
func TestOnlyANodeOfTheClusterCanReportARemoval(t *testing.T) {
	for cluster, believed := range map[string]bool{"": false, hexID(0xbad): false, hexID(uint64(ours)): true} {
		told, asked := make(chan raft.ID, 100), make(chan struct{}, 100)
		other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			asked <- struct{}{}
			w.Header().Set(headerCluster, cluster)
			http.Error(w, "the page has gone", http.StatusGone)
		}))
		a := newNode(t, 1, func(c *setup) { c.OnRemoved = func(by raft.ID) { told <- by } })
		a.SetMembers([]raft.Member{{ID: 2, Address: other.Listener.Addr().String()}})
		for range 3 { // the third request shows that the transport has processed the first two answers
			select {
			case <-asked:
			case <-time.After(10 * time.Second):
				t.Fatal("the transport sent no request to the other program within 10 s")
			}
		}
		if got := len(told) > 0; got != believed {
			t.Errorf("after status 410 with the cluster id %q, the transport reported that the node was removed: %t, want %t", cluster, got, believed)
		}
		other.Close()
	}
}

// A web site lets its host name resolve to the address of a node (DNS rebinding). Its pages can then set all headers of this request
// except Origin, which the browser sets.
func TestAWebPageCannotSendASnapshot(t *testing.T) {
	n := newNode(t, 2, nil)
	for origin, want := range map[string]int{"http://evil.example:7000": http.StatusForbidden, "null": http.StatusForbidden, "": http.StatusBadRequest} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+n.address+SnapshotPath, strings.NewReader("no Raft message"))
		if err != nil {
			t.Fatal(err)
		}
		r.Header = http.Header{headerCluster: {hexID(uint64(ours))}, headerFrom: {hexID(9)}, headerTo: {hexID(uint64(n.id))}, format.Header: {format.Text()}}
		if origin != "" {
			r.Header.Set("Origin", origin)
		}
		reply, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = reply.Body.Close()
		if reply.StatusCode != want {
			t.Errorf("a snapshot with the header Origin: %q got status %d, want %d", origin, reply.StatusCode, want)
		}
	}
}

// A node without a token refuses requests to a loopback address with an unknown host name, unless they have this header.
func TestHandshakesHaveAHeaderThatNoWebPageCanSet(t *testing.T) {
	if h := newNode(t, 1, nil).handshakeHeader(2, ours, ""); h.Get("Sec-Raftlab") == "" {
		t.Errorf("the handshake has the headers %v; the header Sec-Raftlab is missing", h)
	}
}

// Another program at the address of a peer refuses each request with a new reason.
func TestRefusalsWithChangingReasonsAreLoggedOnce(t *testing.T) {
	asked := make(chan struct{}, 100)
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked <- struct{}{}
		http.Error(w, fmt.Sprintf("no such page, %d", len(asked)), http.StatusNotFound)
	}))
	defer other.Close()
	a := newNode(t, 1, nil)
	a.SetMembers([]raft.Member{{ID: 2, Address: other.Listener.Addr().String()}})
	eventually(t, "the other program refuses five requests", func() bool { return len(asked) >= 5 })
	if n := a.log.count("peer refused the stream"); n != 1 {
		t.Errorf("the node logged %d refusals, want 1", n)
	}
}

// A refusing node sends its reason as JSON. A node of an older release sends a line of text.
func TestRefusalIsReadAsJSONOrText(t *testing.T) {
	for body, want := range map[string]string{
		`{"error":"stream_refused","message":"this is node n2","definite":true}` + "\n": "transport: 409 this is node n2",
		"transport: this is node n2\n": "transport: 409 transport: this is node n2",
		`{"error":`:                    `transport: 409 {"error":`,
		"":                             "transport: 409 ",
	} {
		r := &http.Response{StatusCode: http.StatusConflict, Body: io.NopCloser(strings.NewReader(body))}
		if got := refusal(r).Error(); got != want {
			t.Errorf("the body %q was read as %q, want %q", body, got, want)
		}
	}
}

func TestRefusalForLackOfTLSNamesTheFlagThatHelps(t *testing.T) {
	peer := httptest.NewTLSServer(http.NotFoundHandler())
	defer peer.Close()
	reply, err := http.Get("http://" + peer.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	if got := refusal(reply).Error(); !strings.Contains(got, "--tls-optional") {
		t.Errorf("the reply of a peer with TLS was read as %q; want advice about --tls-optional", got)
	}
}
