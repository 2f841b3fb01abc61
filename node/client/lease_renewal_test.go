package client_test

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/node/client"
)

// lockNode is a node with one lock, which its first contender gets.
type lockNode struct {
	key  atomic.Pointer[string]
	puts atomic.Int32
}

func (n *lockNode) reply(r *http.Request) (status, body string) {
	switch {
	case r.Method == http.MethodPut:
		n.puts.Add(1)
		n.key.Store(new(strings.TrimPrefix(r.URL.Path, "/v1/kv/")))
	case r.URL.Path == "/v1/watch":
		return "403", ""
	case r.URL.Query().Has("values"):
		return "200", fmt.Sprintf(`{"keys":[{"key":%q,"etag":"7","ttl_ms":1,"lock":true,"content_type":"text/plain","value":"{\"token\":0}"}]}`, *n.key.Load())
	}
	return "200", "{}"
}

// hold keeps the lock in virtual time, for many TTLs.
func (n *lockNode) hold(t *testing.T) {
	t.Helper()
	c, _ := client.New(client.Config{Nodes: []string{"n1:8000"}, Dial: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go n.serve(far)
		return near, nil
	}})
	defer c.Close()

	lease, err := c.Lock(t.Context(), "job", 3*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer lease.Release(t.Context())

	select {
	case <-lease.Context().Done():
		t.Error("the lease was lost")
	case <-time.After(2 * time.Minute):
	}
}

func (n *lockNode) serve(conn net.Conn) {
	defer conn.Close()
	r, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil {
		return
	}
	_ = r.Body.Close() // reads the body

	status, body := n.reply(r)
	fmt.Fprintf(conn, "HTTP/1.1 %s\r\nRaft-Served-By: n1\r\nRaft-Index: 7\r\nConnection: close\r\n\r\n%s", status, body)
}

func TestALeaseWritesItsKeyOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n lockNode
		n.hold(t)
		if n.puts.Load() != 1 {
			t.Errorf("watchers were woken by %d writes", n.puts.Load())
		}
	})
}

// The attempt of a renewal and its deadline end at the same time.
func TestAHolderWhoseRenewalsHangDrawsTheSameRandomNumbersEachTime(t *testing.T) {
	nextDraws := map[uint64]bool{}
	for range 20 {
		synctest.Test(t, func(t *testing.T) {
			random := rand.NewChaCha8([32]byte{})
			node := &queueNode{watch: replying(http.StatusTooManyRequests)}
			c, places := listing(t, client.Config{Random: random}, node)
			if _, err := c.Lock(t.Context(), "job", time.Second); err != nil {
				t.Fatal(err)
			}

			places[0].run(hanging)
			time.Sleep(800 * time.Millisecond) // of virtual time
			c.Close()
			synctest.Wait()
			nextDraws[random.Uint64()] = true
		})
	}

	if len(nextDraws) > 1 {
		t.Errorf("the runs have left Config.Random in %d states", len(nextDraws))
	}
}
