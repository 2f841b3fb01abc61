package raftkv

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

// oneKeyNode is a node that stores the name of one key at index 7, and never deletes it.
type oneKeyNode struct {
	mu  sync.Mutex
	key string
}

func (n *oneKeyNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	w.Header().Set("Raft-Served-By", "n1")
	w.Header().Set("Raft-Index", "7")

	if r.Method == http.MethodPut {
		n.key = strings.TrimPrefix(r.URL.Path, "/v1/kv/")
	}
	fmt.Fprintf(w, `{"keys":[{"key":%q,"etag":"\"7\"","content_type":"application/json","ttl_ms":3600000,"lock":true,"value":"{\"token\":0}"}]}`, n.key)
}

func applicationOf(t *testing.T, n *oneKeyNode) *application {
	node := httptest.NewServer(n)
	t.Cleanup(node.Close)
	c := dial(t, ownSystem(t), node.Listener.Addr().String()).(*client)

	app, err := c.application(t.Context(), linearizability.Operation{})
	if err != nil {
		t.Fatal(err)
	}
	return app
}

func TestAWriteSurvivesEachTransientMishap(t *testing.T) {
	for _, m := range transient {
		app := applicationOf(t, new(oneKeyNode))
		c, ctx := app.newCall(t.Context(), true, script{mishaps: []mishap{m}})
		_, err := app.client.Put(ctx, "k", raftd.Value{Data: []byte("v")})
		c.end(t.Context())

		index, _ := c.position()
		if violation := app.takeViolation().text; err != nil || index != 7 || violation != "" {
			t.Errorf("after %+v, Put returned %v at index %d, with the violation %q", m, err, index, violation)
		}
	}
}

func TestARefusalAfterALostReplyHidesAWriteThatTookEffect(t *testing.T) {
	node := new(oneKeyNode)
	app := applicationOf(t, node)

	c, ctx := app.newCall(t.Context(), true, script{mishaps: []mishap{{reply: lost}, refusal(http.StatusUnauthorized, "unauthorized")}, persists: true})
	defer c.end(t.Context())
	_, err := app.client.Put(ctx, "k", raftd.Value{Data: []byte("v")})

	node.mu.Lock()
	defer node.mu.Unlock()
	if raftd.OutcomeOf(err) != raftd.Unknown || node.key != "k" {
		t.Errorf("Put returned %v, and the node has the key %q; want an unknown outcome and k", err, node.key)
	}
}

func TestARetryMustKeepItsIdempotencySince(t *testing.T) {
	for since, allowed := range map[string]bool{"5": true, "9": false} {
		app := applicationOf(t, new(oneKeyNode))
		app.newCall(t.Context(), true, script{mishaps: []mishap{{reply: lost}}})

		for _, sent := range []string{"5", since} {
			attempt := httptest.NewRequest(http.MethodPut, "/v1/kv/k", nil)
			attempt.Header = http.Header{"Idempotency-Key": {"a"}, "Idempotency-Since": {sent}}
			app.begin("n1", attempt)
		}
		if violation := app.takeViolation().text; (violation == "") != allowed {
			t.Errorf("a retry with %s after 5 has the violation %q", since, violation)
		}
	}
}

func TestALeaseIsHeldAgainstWhatTheStoreHasConfirmed(t *testing.T) {
	for want, check := range map[string]func(*holder){
		"":                          (*holder).checkExpiry,
		"later than its last":       func(h *holder) { h.ttl -= time.Minute; h.checkExpiry() },
		"has not ended":             func(h *holder) { h.checkEnded(h.app, "its key is gone") },
		"in the queue of the lock,": func(h *holder) { awaitLeftover(t, h) },
	} {
		h := &holder{app: applicationOf(t, new(oneKeyNode)), ttl: time.Hour}
		var err error
		h.lease, err = h.app.client.Lock(t.Context(), "job", h.ttl)
		if err != nil {
			t.Fatal(err)
		}

		check(h)
		violation := h.app.takeViolation().text
		if !strings.Contains(violation, want) || want == "" && violation != "" {
			t.Errorf("got the violation %q, want %q", violation, want)
		}
	}
}

// awaitLeftover repeats checkGone, which gives up quickly on a slow machine.
func awaitLeftover(t *testing.T, h *holder) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for h.app.violation.Load() == nil && ctx.Err() == nil {
		h.app.checkGone(ctx, h.key())
	}
}

func TestAWatchMustLeaveASilentNode(t *testing.T) {
	for silence, allowed := range map[time.Duration]bool{5 * time.Second: true, 12 * time.Second: false} {
		app := applicationOf(t, new(oneKeyNode))
		app.system.simulated.Store(true)

		(&link{app: app, node: "n1", isStream: true}).checkSilence(silence)
		if violation := app.takeViolation().text; (violation == "") != allowed {
			t.Errorf("a silence of %v has the violation %q", silence, violation)
		}
	}
}
