package client_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/client"
)

// Package server tests each guarantee of a Get in merged form, with a real node.

func TestGetsGoAloneAtANodeThatCannotOmitLargeValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refused atomic.Int32
		old := onlyCalls(func(w http.ResponseWriter, r *http.Request) {
			answerAs(w, r.Host)
			if r.URL.Query().Has("omit_large") {
				refused.Add(1)
				http.Error(w, `{"error":"bad_parameter"}`, http.StatusBadRequest)
				return
			}
			time.Sleep(10 * time.Millisecond) // of virtual time
		})
		c, _ := listing(t, client.Config{}, old)

		var calls sync.WaitGroup
		for range 8 {
			calls.Go(func() {
				for range 20 {
					_, err := c.Get(within(t), "k")
					if err != nil {
						t.Error(err)
					}
				}
			})
		}
		calls.Wait()
		if refused.Load() != 1 {
			t.Errorf("the node has refused %d merged requests, want 1", refused.Load())
		}
	})
}

// A node drops a write whose connection has closed.
func TestACancelledPutClosesItsConnectionWhileOthersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var waiting atomic.Int32
		paused := onlyCalls(func(w http.ResponseWriter, r *http.Request) {
			answerAs(w, r.Host)
			if r.Method != http.MethodGet {
				waiting.Add(1)
				defer waiting.Add(-1)
				<-r.Context().Done()
			}
		})
		c, _ := listing(t, client.Config{}, paused)
		for range 8 {
			go c.Put(t.Context(), "other", client.Value{})
		}

		short, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		_, err := c.Put(short, "cancelled", client.Value{})
		synctest.Wait()
		if err == nil || waiting.Load() != 8 {
			t.Errorf("the Put has returned %v, and the node has %d requests, want one for each other Put", err, waiting.Load())
		}
	})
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

func TestAThousandGoroutinesReuseTheirConnectionsAndLeaveFew(t *testing.T) {
	testenv.Long(t)
	synctest.Test(t, func(t *testing.T) {
		const goroutines = 1000
		node := &place{conns: make(chan net.Conn, goroutines)}
		node.close = sync.OnceFunc(func() { close(node.conns) })
		var closed atomic.Int32
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(100 * time.Millisecond) // of virtual time, so that all goroutines need a connection at once
			answerAs(w, r.Host)
			_, _ = io.WriteString(w, `{"succeeded":true,"results":[]}`)
		})}
		server.ConnState = func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				closed.Add(1)
			}
		}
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

		time.Sleep(time.Second)
		if left := opened.Load() - closed.Load(); left != 64 {
			t.Errorf("a second after the calls, %d connections are open, want 64", left)
		}
	})
}
