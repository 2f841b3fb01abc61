package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/client"
)

// busy returns a client that merges each Get and Put, because calls for the key "busy" never end. Its other requests pass `handle`.
func busy(t *testing.T, handle func(w http.ResponseWriter, r *http.Request, node http.Handler)) *client.Client {
	arrived := make(chan struct{})
	c := through(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		switch r.URL.Path {
		case "/v1/kv": // the index before a write
			node.ServeHTTP(w, r)
		case "/v1/kv/busy":
			arrived <- struct{}{}
			<-t.Context().Done()
		default:
			handle(w, r, node)
		}
	})

	write(t, connect(t, sharedNode(t)), "ready", "")
	for range 2 { // turnsMax
		go c.Put(t.Context(), "busy", client.Value{})
		<-arrived
		go c.Get(t.Context(), "busy")
		<-arrived
	}
	return c
}

// onlyMerged fails the test for a Get or Put with a request of its own.
func onlyMerged(t *testing.T) func(http.ResponseWriter, *http.Request, http.Handler) {
	return func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method != http.MethodPost {
			t.Errorf("%s %s was not merged", r.Method, r.URL)
		}
		node.ServeHTTP(w, r)
	}
}

func TestAMergedGetReturnsWhatASingleOneDoes(t *testing.T) {
	single, merging, ctx := connect(t, sharedNode(t)), busy(t, onlyMerged(t)), within(t)
	var calls sync.WaitGroup
	for key, value := range map[string]client.Value{
		"merged/text":   {Data: []byte("grün\n"), ContentType: "text/plain", TTL: time.Hour},
		"merged/json":   {Data: []byte(`{"a": 1}`), ContentType: "application/json"},
		"merged/binary": {Data: []byte{0xff, 0}},
		"merged/ ?%2F":  {},
	} {
		calls.Go(func() {
			version, errPut := merging.Put(ctx, key, value)
			want, errSingle := single.Get(ctx, key)
			got, errMerged := merging.Get(ctx, key)
			got.ExpiresIn = got.ExpiresIn.Round(time.Hour)
			want.ExpiresIn = want.ExpiresIn.Round(time.Hour)

			isStored := string(want.Data) == string(value.Data) && want.TTL == value.TTL && want.Version == version
			if err := errors.Join(errPut, errSingle, errMerged); err != nil || !isStored || !reflect.DeepEqual(got, want) {
				t.Errorf("%s was written with the version %d, and is read as %+v alone and as %+v merged: %v", key, version, want, got, err)
			}
		})
	}
	calls.Wait()

	_, want := single.Get(ctx, "merged/missing")
	_, got := merging.Get(ctx, "merged/missing")
	if !reflect.DeepEqual(got, want) {
		t.Errorf("a missing key gives %#v, want %#v", got, want)
	}
}

func TestMergedPutsKeepTheirOwnConditionsAndVersionsAlthoughRepliesAreLost(t *testing.T) {
	var requests atomic.Int32
	c := busy(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if requests.Add(1) <= 3 {
			node.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		node.ServeHTTP(w, r)
	})

	const keys = 20
	var versions sync.Map
	var won atomic.Int32
	var calls sync.WaitGroup
	for i := range 3 * keys {
		calls.Go(func() {
			version, err := c.Put(within(t), fmt.Sprint("contended/", i%keys), client.Value{}, client.IfAbsent())
			if errors.Is(err, client.ErrCondition) {
				return
			}
			_, isTaken := versions.LoadOrStore(version, true)
			if err != nil || isTaken {
				t.Errorf("a write has got the version %d and the error %v", version, err)
			}
			won.Add(1)
		})
	}
	calls.Wait()
	if won.Load() != keys {
		t.Errorf("%d writes have created one of %d keys", won.Load(), keys)
	}
}

func TestACallGoesAloneIfItsMergedRequestIsRefused(t *testing.T) {
	c := busy(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method == http.MethodPost {
			r.URL.Path = "/v1/unknown" // as a node before 0.4.0 takes a batch
		}
		node.ServeHTTP(w, r)
	})
	write(t, c, "alone", "v")
	got, err := c.Get(within(t), "alone")
	if err != nil || string(got.Data) != "v" {
		t.Errorf("Get returned %+v and %v", got, err)
	}
}

func TestOnlyANodeCanSayThatAMergedPutHadNoEffect(t *testing.T) {
	for servedBy, want := range map[string]client.Outcome{"n1": client.Failed, "": client.Unknown} {
		c := busy(t, func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
			w.Header().Set("Raft-Served-By", "n1")
			if r.Method == http.MethodPost {
				w.Header().Set("Raft-Served-By", servedBy)
			}
			w.WriteHeader(http.StatusBadRequest)
		})
		_, err := c.Put(within(t), "refused", client.Value{})
		if client.OutcomeOf(err) != want {
			t.Errorf("after a batch that %q has refused, Put says %q; want the outcome %v", servedBy, err, want)
		}
	}
}

func TestAShortDeadlineEndsNoAttemptOfAnotherCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		slow := onlyCalls(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			attempts.Add(int32(strings.Count(r.URL.Path+string(body), "patient")))
			time.Sleep(time.Second) // of virtual time
			answerAs(w, r.Host)
			results := strings.Repeat(`,{"existed":true,"version":1}`, strings.Count(string(body), `"get"`))
			fmt.Fprintf(w, `{"results":[%s]}`, strings.TrimPrefix(results, ","))
		})
		c, _ := listing(t, client.Config{}, slow, slow)
		for range 2 { // turnsMax
			go c.Get(t.Context(), "busy")
			time.Sleep(10 * time.Millisecond)
		}

		hurried, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		go c.Get(hurried, "hurried")
		_, err := c.Get(within(t), "patient")
		if err != nil || attempts.Load() != 1 {
			t.Errorf("the patient call has returned %v after %d attempts, want success after one", err, attempts.Load())
		}
	})
}

func TestAThousandGoroutinesReuseTheirConnections(t *testing.T) {
	testenv.Long(t)
	synctest.Test(t, func(t *testing.T) {
		const goroutines = 1000
		node := &place{conns: make(chan net.Conn, goroutines)}
		node.close = sync.OnceFunc(func() { close(node.conns) })
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(100 * time.Millisecond) // of virtual time, so that all goroutines need a connection at once
			answerAs(w, r.Host)
			_, _ = io.WriteString(w, `{"succeeded":true,"results":[]}`)
		})}
		go server.Serve(node)
		defer server.Close()

		var opened atomic.Int32
		c, _ := client.New(client.Config{Nodes: []string{"node:1"}, Dial: func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			node.conns <- far
			opened.Add(1)
			return near, nil
		}})
		defer c.Close()

		for range 3 {
			var calls sync.WaitGroup
			for range goroutines {
				calls.Go(func() {
					_, err := c.Txn(t.Context(), client.Txn{}) // is never merged
					if err != nil {
						t.Error(err)
					}
				})
			}
			calls.Wait()
		}
		if opened.Load() != goroutines {
			t.Errorf("three rounds of %d calls have opened %d connections", goroutines, opened.Load())
		}
	})
}
