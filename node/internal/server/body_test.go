package server

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"raftlab/node"
	"raftlab/node/internal/kv"
)

// Without the early error reply, the client would wait for the connection timeout of more than a minute.
func TestAClientGetsTheErrorWhileItStillSendsTheBody(t *testing.T) {
	m := startOne(t, nil)
	for _, c := range []struct {
		target string
		length string
		want   int
	}{
		{"/k?timeout=100ms", "5", http.StatusRequestTimeout},
		{"/k?timeout=never", "5", http.StatusBadRequest}, // the node refuses the request before it reads the body
		{"/k?timeout=60s", "5000000", http.StatusRequestEntityTooLarge},
		{"/livez", "5", http.StatusMethodNotAllowed},
	} {
		conn, err := net.Dial("tcp", m.address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, "PUT "+c.target+" HTTP/1.1\r\nHost: localhost\r\nContent-Length: "+c.length+"\r\n\r\nab"); err != nil {
			t.Fatal(err)
		}
		conn.SetReadDeadline(time.Now().Add(20 * time.Second))
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Errorf("%s: the client got no reply: %v", c.target, err)
			continue
		}
		response.Body.Close()
		if response.StatusCode != c.want || !response.Close {
			t.Errorf("%s: got status %s and connection closed: %v; want status %d and a closed connection",
				c.target, response.Status, response.Close, c.want)
		}
	}
}

// A request does not count toward InFlightMax while the node waits for its body. If the body never arrives, the reply has status
// 408.
func TestSlowBodiesDoNotCountTowardTheLimit(t *testing.T) {
	const inFlight = 4
	m := startOne(t, func(c *Config) { c.InFlightMax = inFlight })
	var slow []net.Conn
	for range 3 * inFlight {
		conn, err := net.Dial("tcp", m.address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "PUT /slow?timeout=300ms HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1048576\r\n\r\n")
		slow = append(slow, conn)
	}
	for range 20 {
		do(t, m, "PUT", "/k", "v").want(t, http.StatusOK)
		do(t, m, "GET", "/k", "").want(t, http.StatusOK)
	}
	for _, conn := range slow {
		conn.SetReadDeadline(time.Now().Add(20 * time.Second))
		b := make([]byte, 12)
		if _, err := conn.Read(b); err != nil || string(b) != "HTTP/1.1 408" {
			t.Errorf("the reply to a request without its body was %q (%v), want 408", b, err)
		}
	}
	do(t, m, "GET", "/slow", "").want(t, http.StatusNotFound)
}

func TestOnlyLargeValuesWaitForMemory(t *testing.T) {
	var fake *fakeNode
	m := startOne(t, func(c *Config) {
		fake = newFake(c.Node)
		c.Node, c.LargeValuesMax = fake, kv.ValueBytesMax
	})
	large := strings.Repeat("x", kv.ValueBytesMax*2/3)
	entered, leave := make(chan struct{}, 2), make(chan struct{})
	fake.propose = func(ctx context.Context, command []byte) (node.Applied, error) {
		if len(command) > len(large) {
			entered <- struct{}{}
			select {
			case <-leave:
			case <-ctx.Done():
				return node.Applied{}, node.ErrUnknown
			}
		}
		return fake.Node.Propose(ctx, command)
	}
	replies := make(chan reply, 2)
	put := func() { replies <- callHandler(m.server, "PUT", "/large", large) }
	go put()
	<-entered
	callHandler(m.server, "PUT", "/other?timeout=50ms", large).wantError(t, 429, "too_many_requests")
	callHandler(m.server, "PUT", "/small", large[:largeValue-1]).want(t, 200)
	go put() // this second request waits until the first one has released its memory
	close(leave)
	for range 2 {
		(<-replies).want(t, 200)
	}
	if got := callHandler(m.server, "GET", "/large", "").body; got != large {
		t.Errorf("the value has %d bytes, want %d", len(got), len(large))
	}
}

func TestABatchOfRenewalsNeedsNoneOfTheMemoryForUploads(t *testing.T) {
	t.Parallel()
	m := startOne(t, func(c *Config) { c.LargeValuesMax = kv.ValueBytesMax })
	m.server.keys.uploads.memory.TryAcquire(kv.ValueBytesMax) // as an upload that never ends

	renewal := fmt.Sprintf(`{"renew": %q},`, `"value":"`+strings.Repeat("k", 500))
	renewals := `{"then":[` + strings.Repeat(renewal, kv.TxnStepsMax-1) + `{"renew":"k"}]}`
	callHandler(m.server, "POST", "/v1/txn?timeout=60s", renewals).want(t, http.StatusOK)

	upload := `{"then":[{"renew":"k"},{"value":"` + strings.Repeat("v", largeValue) + `","put":"k"}]}`
	callHandler(m.server, "POST", "/v1/txn?timeout=100ms", upload).want(t, http.StatusTooManyRequests)
	callHandler(m.server, "PUT", "/k?timeout=100ms", renewals).want(t, http.StatusTooManyRequests)
}

func TestAStalledUploadGets408WhenAnotherWaitsForItsMemory(t *testing.T) {
	t.Parallel()
	m := startOne(t, func(c *Config) { c.LargeValuesMax = kv.ValueBytesMax })
	conn, err := net.Dial("tcp", m.address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	part := strings.Repeat("v", 2*largeValue)
	fmt.Fprintf(conn, "PUT /slow?timeout=60s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", kv.ValueBytesMax, part)
	eventually(t, "the upload has all the memory", func() bool {
		free := m.server.keys.uploads.memory.TryAcquire(1)
		if free {
			m.server.keys.uploads.memory.Release(1)
		}
		return !free
	})
	callHandler(m.server, "PUT", "/other?timeout=40s", part).want(t, http.StatusOK)
	conn.SetReadDeadline(time.Now().Add(time.Minute))
	if reply, err := io.ReadAll(conn); err != nil || !strings.HasPrefix(string(reply), "HTTP/1.1 408") {
		t.Errorf("the stalled upload got %q (%v), want status 408 and a closed connection", reply, err)
	}
}

func TestAConnectionWhoseBodyCameTooLateIsNotKept(t *testing.T) {
	m := startOne(t, nil)
	conn, err := net.Dial("tcp", m.address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))

	// The body arrives after the timeout, but in time for net/http to discard it and keep the connection.
	fmt.Fprint(conn, "PUT /k?timeout=1ms HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\n")
	late := time.AfterFunc(100*time.Millisecond, func() { fmt.Fprint(conn, "hello") })
	defer late.Stop()

	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil || response.StatusCode == http.StatusRequestTimeout && !response.Close {
		t.Errorf("got %+v, %v; want the end of the connection after a 408", response, err)
	}
}
