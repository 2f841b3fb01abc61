package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node"
	"raftlab/node/transport"
	"raftlab/raft"
)

// gate delays the leader's reply to a write that the leader has already applied.
type gate struct {
	sync.Mutex
	reached chan struct{} // closed when a reply waits at the gate; nil if the gate does not delay the next reply
	open    chan struct{} // closed by the test to release the delayed reply
}

func (g *gate) arm() (reached <-chan struct{}, open func()) {
	g.Lock()
	defer g.Unlock()
	g.reached, g.open = make(chan struct{}), make(chan struct{})
	return g.reached, sync.OnceFunc(func() { close(g.open) })
}

func (g *gate) pass() {
	g.Lock()
	reached, open := g.reached, g.open
	g.reached = nil
	g.Unlock()
	if reached != nil {
		close(reached)
		<-open
	}
}

// cable opens the TCP connections between nodes, and can break them.
type cable struct {
	sync.Mutex
	mute      bool   // if a node forwards a request, break the connection instead of sending the request
	replyLeft int    // how many bytes of replies a node receives before the connection breaks; -1: no limit
	instead   string // if not empty, all new connections go to this address
	conns     []net.Conn

	// A write that contains trigger sets replyLeft to replyAfter, so that no earlier frame or handshake uses up these bytes.
	trigger    []byte
	replyAfter int
}

func (c *cable) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c.Lock()
	address = cmp.Or(c.instead, address)
	c.Unlock()
	conn, err := (&net.Dialer{}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	c.Lock()
	defer c.Unlock()
	c.conns = append(c.conns, conn)
	return &cableConn{Conn: conn, cable: c}, nil
}

func (c *cable) set(mute bool, replyLeft int) {
	c.Lock()
	defer c.Unlock()
	c.mute, c.replyLeft = mute, replyLeft
	c.trigger = nil
}

// cutReplyTo breaks the connection after some bytes of the reply to the next request that names a key.
func (c *cable) cutReplyTo(key string, replyBytes int) {
	c.Lock()
	defer c.Unlock()
	c.trigger = []byte(key)
	c.replyAfter = replyBytes
}

// cut breaks every open connection.
func (c *cable) cut() {
	c.Lock()
	defer c.Unlock()
	for _, conn := range c.conns {
		conn.Close()
	}
	c.conns = nil
}

// mend heals the faults of the cable, and waits until every follower has a working connection to the leader.
func (w *faultyCluster) mend(t *testing.T) {
	w.cable.set(false, -1)
	for _, m := range w.members {
		eventually(t, "the node can forward a write again", func() bool { return do(t, m, "PUT", "/mended", "v").code == 200 })
	}
}

// cableConn applies the faults of a cable to a connection that carries forwarded requests.
type cableConn struct {
	net.Conn
	cable    *cable
	requests bool
}

var errCut = errors.New("the cable is cut")

func (c *cableConn) Write(b []byte) (int, error) {
	c.cable.Lock()
	c.requests = c.requests || bytes.Contains(b, []byte(transport.RequestProtocol))
	mute := c.cable.mute && c.requests
	if c.requests && c.cable.trigger != nil && bytes.Contains(b, c.cable.trigger) {
		c.cable.replyLeft = c.cable.replyAfter
		c.cable.trigger = nil
	}
	c.cable.Unlock()
	if mute {
		c.Close()
		return 0, errCut
	}
	return c.Conn.Write(b)
}

func (c *cableConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.cable.Lock()
	defer c.cable.Unlock()
	if !c.requests {
		return n, err
	}
	if left := c.cable.replyLeft; left >= 0 && n > left {
		c.Close()
		c.cable.replyLeft = 0
		return left, errCut
	} else if left >= 0 {
		c.cable.replyLeft -= n
	}
	return n, err
}

// faultyCluster is a cluster of three nodes in which a cable can break connections and a gate can delay the replies to
// proposals.
type faultyCluster struct {
	members []*member
	network *network
	cable   *cable
	gate    *gate
	n       int
}

func newFaultyCluster(t *testing.T) *faultyCluster {
	w := &faultyCluster{cable: &cable{replyLeft: -1}, gate: &gate{}}
	w.network = newNetwork()
	w.network.beforeReply = w.gate.pass
	w.members, _ = startThreeOn(t, w.network, func(c *Config) {
		fake := newFake(c.Node)
		fake.propose = func(ctx context.Context, command []byte) (node.Applied, error) {
			applied, err := fake.Node.Propose(ctx, command)
			w.gate.pass()
			return applied, err
		}
		c.Node = fake
		c.Dial = w.cable.dial
	})
	return w
}

func (w *faultyCluster) leader(t *testing.T) *member {
	var found *member
	eventually(t, "every node knows the same leader", func() bool {
		found = nil
		for _, m := range w.members {
			if m.node.Status().Role == raft.Leader {
				found = m
			}
		}
		for _, m := range w.members {
			if found == nil || m.node.Status().Leader != found.id {
				return false
			}
		}
		_, err := found.node.ReadIndex(t.Context())
		return err == nil
	})
	return found
}

func (w *faultyCluster) follower(t *testing.T) *member {
	leader := w.leader(t)
	for _, m := range w.members {
		if m != leader {
			return m
		}
	}
	return nil
}

// attempt is a write that can succeed only once, because it creates a key or deletes one version of the key.
type attempt struct {
	method, path, body string
	headers            []string
}

func (w *faultyCluster) attempt(t *testing.T, method string) attempt {
	w.n++
	a := attempt{method: method, path: fmt.Sprintf("/key-%d", w.n), headers: []string{"Idempotency-Key", fmt.Sprintf("id-%d", w.n)}}
	if method == "PUT" {
		a.body, a.headers = "mine", append(a.headers, "If-None-Match", "*")
		return a
	}
	put := do(t, w.leader(t), "PUT", a.path, "old").want(t, 200)
	a.headers = append(a.headers, "If-Match", put.h.Get("ETag"))
	return a
}

func (a attempt) wire() string {
	request := a.method + " " + a.path + "?timeout=20s HTTP/1.1\r\nHost: localhost\r\nContent-Length: " + fmt.Sprint(len(a.body)) + "\r\n"
	for i := 0; i < len(a.headers); i += 2 {
		request += a.headers[i] + ": " + a.headers[i+1] + "\r\n"
	}
	return request + "\r\n" + a.body
}

// retry sends the write until it succeeds, then once more to every node, and checks that it took effect only once. The condition
// of the write (If-None-Match or If-Match) holds only once. Later requests succeed only because the nodes recognise the
// Idempotency-Key.
func (w *faultyCluster) retry(t *testing.T, a attempt) reply {
	t.Helper()
	var r reply
	eventually(t, "the retry gets a status other than 503 and 504", func() bool {
		r = do(t, w.follower(t), a.method, a.path, a.body, a.headers...)
		return r.code != 503 && r.code != 504
	})
	r.want(t, 200)
	index := r.h.Get("Raft-Index")
	for _, m := range w.members {
		if again := do(t, m, a.method, a.path, a.body, a.headers...).want(t, 200); again.h.Get("Raft-Index") != index || again.h.Get("Idempotent-Replayed") != "true" {
			t.Errorf("a repeated %s got the headers %v, want Idempotent-Replayed: true, and Raft-Index %s as in the first successful reply", a.method, again.h, index)
		}
		switch get := do(t, m, "GET", a.path, ""); {
		case a.method == "DELETE":
			get.want(t, 404)
		case get.want(t, 200).h.Get("ETag") != `"`+index+`"` || get.body != a.body:
			t.Errorf("GET returned %q with ETag %s, want the value that was written at index %s", get.body, get.h.Get("ETag"), index)
		}
	}
	return r
}

// stages lists the moments of a write at which the tests break a connection.
var stages = []struct {
	name     string
	status   int    // status of the follower's reply if its connection to the leader breaks at this stage
	replayed string // expected header Idempotent-Replayed of the retry; "?" accepts any value
}{
	{"before send", 503, ""},
	{"after append", 504, "?"},
	{"after commit", 504, "true"},
	{"before reply", 504, "true"},
}

// brokenAt calls `send` to send a request. When the request reaches the given stage, brokenAt calls `cut` to break the
// connection.
func (w *faultyCluster) brokenAt(t *testing.T, stage string, send func() (finish func()), cut func()) {
	t.Helper()
	leader := w.leader(t)
	switch stage {
	case "after append":
		last := leader.node.Status().Last
		w.network.Cut(leader.id, true)
		finish := send()
		eventually(t, "the leader has appended the command", func() bool { return leader.node.Status().Last > last })
		cut()
		finish()
		w.network.Cut(leader.id, false)
	case "after commit":
		reached, open := w.gate.arm()
		defer open()
		finish := send()
		<-reached
		cut()
		open()
		finish()
	default: // at the other stages, `send` also breaks the connection
		send()()
	}
}

// If the connection breaks during a write, the follower's reply must tell the client whether the write may have taken effect.
func TestTheReplyIsCorrectWhenTheConnectionToTheLeaderBreaks(t *testing.T) {
	testenv.Long(t)
	w := newFaultyCluster(t)
	for _, stage := range stages {
		for _, method := range []string{"PUT", "DELETE"} {
			for _, replyBytes := range []int{0, 10, 40} { // before the connection breaks, the follower receives nothing, a part of the frame header, or a part of the reply
				if stage.name != "before reply" && replyBytes > 0 {
					continue
				}
				t.Run(fmt.Sprintf("%s %s %d", stage.name, method, replyBytes), func(t *testing.T) {
					a := w.attempt(t, method)
					follower := w.follower(t)
					w.mend(t)
					var r reply
					w.brokenAt(t, stage.name, func() func() {
						switch stage.name {
						case "before send":
							w.cable.set(true, -1)
						case "before reply":
							w.cable.cutReplyTo(a.path[1:], replyBytes)
						}
						answered := make(chan struct{})
						go func() {
							defer close(answered)
							r = do(t, follower, a.method, a.path+"?timeout=20s", a.body, a.headers...)
						}()
						return func() { <-answered }
					}, w.cable.cut)
					w.mend(t)
					r.wantError(t, stage.status, map[int]string{503: "leader_unreachable", 504: "unknown"}[stage.status])
					if replayed := w.retry(t, a).h.Get("Idempotent-Replayed"); replayed != stage.replayed && stage.replayed != "?" {
						t.Errorf("after a first attempt with status %d, the retry got Idempotent-Replayed: %q, want %q",
							r.code, replayed, stage.replayed)
					}
				})
			}
		}
	}
}

func TestARetryAfterABrokenConnectionGetsTheFirstResult(t *testing.T) {
	w := newFaultyCluster(t)
	for _, stage := range stages {
		for _, method := range []string{"PUT", "DELETE"} {
			for _, at := range []string{"leader", "follower"} {
				t.Run(stage.name+" "+method+" "+at, func(t *testing.T) {
					a := w.attempt(t, method)
					asked := w.leader(t)
					if at == "follower" {
						asked = w.follower(t)
					}
					conn, err := net.Dial("tcp", asked.address)
					if err != nil {
						t.Fatal(err)
					}
					defer conn.Close()
					w.brokenAt(t, stage.name, func() func() {
						request := a.wire()
						if stage.name == "before send" {
							request = request[:len(request)-1-len(a.body)] // without the end of the headers and without the body
						}
						if _, err := io.WriteString(conn, request); err != nil {
							t.Fatal(err)
						}
						if stage.name == "before reply" {
							conn.SetReadDeadline(time.Now().Add(20 * time.Second))
							if _, err := io.ReadFull(conn, make([]byte, 9)); err != nil {
								t.Fatal(err)
							}
						}
						return func() { conn.Close() }
					}, func() { conn.Close() })
					if replayed := w.retry(t, a).h.Get("Idempotent-Replayed"); replayed != stage.replayed && stage.replayed != "?" {
						t.Errorf("the retry got Idempotent-Replayed: %q, want %q", replayed, stage.replayed)
					}
				})
			}
		}
	}
}
