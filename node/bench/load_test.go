package main

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestEachValueIdentifiesItsWrite(t *testing.T) {
	key, other := appendKey(nil, 17), appendKey(nil, 18)
	if len(key) != keyBytes {
		t.Fatalf("key %s has %d bytes, want %d", key, len(key), keyBytes)
	}
	vs := newValues(256)
	v := vs.fill(nil, key, 123)
	if len(v) != 256 || !json.Valid(v) || !vs.belongs(v, key) || vs.belongs(v, other) || vs.belongs(v[:255], key) {
		t.Errorf("fill returned %s; want 256 bytes of valid JSON that belong to key 17 and not to key 18", v)
	}
	if want := `"k00000000017-000000000123-`; !strings.HasPrefix(string(v), want) {
		t.Errorf("the value %s does not begin with %s", v, want)
	}
	first := bytes.Clone(v)
	if again := vs.fill(v, other, 9); !vs.belongs(again, other) || bytes.Equal(first, again) {
		t.Errorf("fill did not replace the key in the reused value %s", again)
	}
	if !bytes.Equal(first, vs.fill(nil, key, 123)) {
		t.Error("fill returned two different values for the same write")
	}
}

// memory is an HTTP server with a store in memory. The server calls fault for each write, if it is set. If fault returns false,
// the server does not store the write.
type memory struct {
	sync.Mutex
	values map[string][]byte
	writes int
	fault  func(writes int, w http.ResponseWriter) (store bool)
}

func (m *memory) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.Lock()
	defer m.Unlock()
	if r.Method == http.MethodGet {
		w.Write(m.values[r.URL.Path])
		return
	}
	body, _ := io.ReadAll(r.Body)
	m.writes++
	if m.fault == nil || m.fault(m.writes, w) {
		m.values[r.URL.Path] = body
		io.WriteString(w, `{"status":"ok"}`)
	}
}

func runAgainst(t *testing.T, store http.Handler, spec load) *measured {
	t.Helper()
	server := httptest.NewServer(store)
	defer server.Close()
	spec.Protocol, spec.Target = speakRaftdHTTP, strings.TrimPrefix(server.URL, "http://")
	spec.Members = []string{spec.Target, spec.Target}
	spec.Connections, spec.Keys, spec.ValueBytes = 4, 50, 128
	spec.FirstNumber, spec.Measure, spec.Verify = 1, 100*time.Millisecond, 40
	spec.PIDs = []int{os.Getpid()}
	in, err := json.Marshal(spec)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var out bytes.Buffer
	if err := runLoad(ctx, bytes.NewReader(in), &out); err != nil {
		t.Fatal(err)
	}
	m := new(measured)
	if err := json.Unmarshal(out.Bytes(), m); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestLoadReportsNoErrorForACorrectStore(t *testing.T) {
	store := &memory{values: make(map[string][]byte)}
	if m := runAgainst(t, store, load{Op: opFill}); m.Verified != 40 || m.Wrong+m.Errors != 0 || len(store.values) != 50 {
		t.Errorf("after every key was written once, the store has %d keys and the result is %+v; want 50 keys, 40 verified keys and no errors", len(store.values), m)
	}
	m := runAgainst(t, store, load{Op: opPut})
	// The speed of the machine decides how many keys the measurement writes.
	if m.Verified == 0 || m.Verified > 40 || m.Wrong+m.Errors != 0 || m.Ops == 0 || m.P50 <= 0 || m.P99 < m.P50 || m.Max < m.P99 || m.Seconds != 0.1 {
		t.Errorf("the result of a measurement of PUTs is %+v; want operations, 1 to 40 verified keys and no errors", m)
	}
	if m.Ops > store.writes || int(m.LastNumber) < store.writes-50 {
		t.Errorf("the result has %d acknowledged writes and LastNumber %d, but the store received %d writes", m.Ops, m.LastNumber, store.writes)
	}
	if m := runAgainst(t, store, load{Op: opGet}); m.Wrong+m.Errors+m.Verified != 0 || m.Ops == 0 {
		t.Errorf("the result of a measurement of GETs is %+v; want operations, no verified keys and no errors", m)
	}
}

func TestLoadDetectsAStoreThatLosesWrites(t *testing.T) {
	m := runAgainst(t, &memory{values: make(map[string][]byte), fault: func(writes int, w http.ResponseWriter) bool {
		if writes%3 == 0 {
			io.WriteString(w, `{"status":"ok"}`) // confirms the write, but does not store it
			return false
		}
		return true
	}}, load{Op: opPut})
	if m.Wrong == 0 || m.FirstWrong == "" {
		t.Errorf("the store lost a third of the writes, but the result reports no wrong values: %+v", m)
	}
}

func TestLoadDoesNotCountRefusedWrites(t *testing.T) {
	m := runAgainst(t, &memory{values: make(map[string][]byte), fault: func(_ int, w http.ResponseWriter) bool {
		http.Error(w, "no leader", http.StatusServiceUnavailable)
		return false
	}}, load{Op: opPut})
	if m.Ops != 0 || m.Errors == 0 || !strings.Contains(m.FirstError, "503") || m.Wrong != 0 {
		t.Errorf("the store refused every write; want a result with errors and without operations, got %+v", m)
	}
}

func TestLoadDetectsAReadThatReturnsTheValueOfAnotherKey(t *testing.T) {
	foreign := newValues(128).fill(nil, appendKey(nil, 9999), 1)
	m := runAgainst(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(foreign) }), load{Op: opGet})
	if m.Ops != 0 || m.Errors == 0 || !strings.Contains(m.FirstError, "never written") {
		t.Errorf("every read returned the value of another key; want a result with errors and without operations, got %+v", m)
	}
}

// A write that got an error may still take effect, so the load must not report its value as wrong.
func TestLoadDoesNotVerifyWritesWithAnUnknownOutcome(t *testing.T) {
	m := runAgainst(t, &memory{values: make(map[string][]byte), fault: func(writes int, w http.ResponseWriter) bool {
		if writes%7 == 0 {
			w.WriteHeader(http.StatusGatewayTimeout)
		}
		return true
	}}, load{Op: opPut})
	if m.Wrong != 0 || m.Verified == 0 || m.Errors == 0 {
		t.Errorf("some writes were stored, but answered with an error; want a result with errors and without wrong values, got %+v", m)
	}
}
