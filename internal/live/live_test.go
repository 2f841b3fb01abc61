package live

import (
	"context"
	"encoding/json"
	"errors"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// twoNodes is a Source with two nodes. Node a replies, and node b does not.
type twoNodes struct {
	asked atomic.Int64
	open  atomic.Int64
}

func (*twoNodes) Members() []Member {
	return []Member{{Address: "a:1", Name: "n1"}, {Address: "b:2", Name: "n2"}}
}

func (s *twoNodes) View(_ context.Context, address string) (json.RawMessage, error) {
	s.asked.Add(1)
	if address == "b:2" {
		return nil, errors.New("connection refused")
	}
	return json.RawMessage(`{"term":3}`), nil
}

func (s *twoNodes) Follow(ctx context.Context, address string, tell func(Event)) error {
	if address == "b:2" {
		return errors.New("connection refused")
	}
	s.open.Add(1)
	defer s.open.Add(-1)
	for {
		tell(Event{Sentence: "n1@3 leader: commit 7"})
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// record is an http.ResponseWriter that allows a test to read the reply while the handler is still writing.
type record struct {
	*httptest.ResponseRecorder
	mu sync.Mutex
}

func (r *record) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ResponseRecorder.Write(b)
}

func (r *record) SetReadDeadline(time.Time) error  { return nil }
func (r *record) SetWriteDeadline(time.Time) error { return nil }

func (r *record) text() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.Body.String()
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(10 * time.Second); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("condition not met after 10 s: " + what)
		}
	}
}

func TestNodesAreQueriedOnlyWhileAViewerIsConnected(t *testing.T) {
	source := &twoNodes{}
	w := Watch(source)
	if source.asked.Load() != 0 {
		t.Error("the Watcher queried nodes before the first viewer connected")
	}
	ctx, cancel := context.WithCancel(t.Context())
	out := &record{ResponseRecorder: httptest.NewRecorder()}
	var serving sync.WaitGroup
	serving.Go(func() { w.Serve(ctx, out) })
	for _, want := range []string{
		"event: view\ndata: {", `"address":"a:1","name":"n1","view":{"term":3},"silent_ms":0`, `"address":"b:2","name":"n2","error":"connection refused","silent_ms":-1`,
		"event: raft\ndata: {\"address\":\"a:1\",", "n1@3 leader: commit 7",
	} {
		eventually(t, "the stream contains "+want, func() bool { return strings.Contains(out.text(), want) })
	}
	w.Keep("faults", []string{"pause n2"})
	w.Keep("faults", []string{"pause n1"})
	later := &record{ResponseRecorder: httptest.NewRecorder()}
	serving.Go(func() { w.Serve(ctx, later) })
	eventually(t, "the second viewer receives only the latest event from Keep", func() bool {
		return strings.Contains(later.text(), "event: faults\ndata: [\"pause n1\"]\n\n") && !strings.Contains(later.text(), "pause n2")
	})
	w.Tell("lab", map[string]string{"sentence": "killed n1"})
	eventually(t, "the viewer receives the event from Tell", func() bool { return strings.Contains(out.text(), "event: lab\ndata: {\"sentence\":\"killed n1\"}\n\n") })
	cancel()
	serving.Wait()
	w.Close()
	if source.open.Load() != 0 {
		t.Error("after the last viewer has disconnected, the Watcher still follows the events of a node")
	}
	before := source.asked.Load()
	time.Sleep(2 * askEvery)
	if source.asked.Load() != before {
		t.Error("after the last viewer has disconnected, the Watcher still queries the nodes")
	}
}

func TestTheNumberOfViewersIsBounded(t *testing.T) {
	w := Watch(&twoNodes{})
	var leave []func()
	for range viewersMax {
		_, l := w.join()
		leave = append(leave, l)
	}
	out := httptest.NewRecorder()
	w.Serve(t.Context(), out)
	if out.Code != 429 {
		t.Errorf("a viewer above the limit got status %d, want 429", out.Code)
	}
	for _, l := range leave {
		l()
	}
	w.Close()
}

func TestReadEventsCallsTellForEachEvent(t *testing.T) {
	stream := ": hello\n\nid: 1\nevent: raft\ndata: {\"number\":1,\"time\":\"2026-01-02T03:04:05Z\",\"sentence\":\"n1@2 leader: commit 3\"}\n\nevent: lost\ndata: {\"lost\":4}\n\nevent: end\ndata: {}\n\n"
	var got []string
	if err := ReadEvents(strings.NewReader(stream), func(e Event) { got = append(got, e.Sentence) }); err != nil || len(got) != 1 || got[0] != "n1@2 leader: commit 3" {
		t.Errorf("ReadEvents found the events %q (error %v), want only the event of type raft", got, err)
	}
}

func TestTheLivePageIsSmallAndObeysItsSecurityPolicy(t *testing.T) {
	page, err := Page(Options{Title: `a "title" </script>`, Events: "/events", Keys: "/v1/kv/", Curl: "curl", URL: "http://127.0.0.1:8000"})
	if err != nil {
		t.Fatal(err)
	}
	if len(page) >= 60_000 {
		t.Errorf("the page has %d bytes, want less than 60,000", len(page))
	}
	text := string(page)
	for _, want := range []string{"<style>" + pageCSS + "</style>", "<script>" + pageJS + "</script>", `data-events="/events"`, `data-url="http://127.0.0.1:8000"`, "a &#34;title&#34; &lt;/script&gt;"} {
		if !strings.Contains(text, want) {
			t.Errorf("the page lacks %.60s", want)
		}
	}
	for _, digest := range []string{digest(pageCSS), digest(pageJS)} {
		if !strings.Contains(Policy, "'sha256-"+digest+"'") {
			t.Errorf("the security policy lacks the hash of the style or the script: %s", Policy)
		}
	}
}
