package transport

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/raft"
)

// repeat answers a request with "re: " and the text of the request.
func repeat(request []byte, reply func([]byte)) { reply(append([]byte("re: "), request...)) }

// pair returns two nodes. The first node can send requests to the second, which answers them with the function serve.
func pair(t *testing.T, serve func([]byte, func([]byte)), change func(*setup)) (from, to *testNode) {
	t.Helper()
	from = newNode(t, 1, change)
	to = newNode(t, 2, func(c *setup) { c.Serve = serve })
	from.SetMembers([]raft.Member{to.member()})
	return from, to
}

func TestRequestsGetTheirOwnReplies(t *testing.T) {
	var mu sync.Mutex
	var held []func()
	const requests = 50
	// The replies are sent in the reverse order of the requests.
	from, to := pair(t, func(request []byte, reply func([]byte)) {
		mu.Lock()
		defer mu.Unlock()
		held = append(held, func() { repeat(request, reply) })
		if len(held) == requests {
			slices.Reverse(held)
			go func() {
				for _, answer := range held {
					answer()
				}
			}()
		}
	}, nil)
	var done sync.WaitGroup
	for i := range requests {
		done.Go(func() {
			text := fmt.Sprint("request ", i)
			reply, sent, err := from.Request(limited(t), to.id, []byte(text))
			if string(reply) != "re: "+text || !sent || err != nil {
				t.Errorf("%s got the reply %q, sent = %v and error %v; want \"re: \" and the text of the request", text, reply, sent, err)
			}
		})
	}
	done.Wait()
}

func TestLargeRequestArrivesComplete(t *testing.T) {
	from, to := pair(t, repeat, nil)
	request := bytes.Repeat([]byte("0123456789abcdef"), 1<<16)
	reply, _, err := from.Request(limited(t), to.id, request)
	if err != nil || !bytes.Equal(reply, append([]byte("re: "), request...)) {
		t.Errorf("the reply has %d bytes for a request of %d bytes (error %v), want \"re: \" and the complete request", len(reply), len(request), err)
	}
}

// Request must return sent = true if the peer may have received the request.
func TestBrokenStreamReportsWhetherTheRequestWasSent(t *testing.T) {
	whole := func(then func(net.Conn, frame)) func(net.Conn, *bufio.Reader) {
		return func(conn net.Conn, r *bufio.Reader) {
			if f, err := readFrame(r); err == nil {
				then(conn, f)
			}
		}
	}
	for _, c := range []struct {
		stage string
		serve func(net.Conn, *bufio.Reader)
		dial  func(net.Conn) net.Conn
		sent  bool
	}{
		{"every write fails", func(_ net.Conn, r *bufio.Reader) { r.ReadByte() }, func(c net.Conn) net.Conn { return &writesOnce{Conn: c} }, false},
		{"closed after a part of the request", func(_ net.Conn, r *bufio.Reader) { r.ReadByte() }, nil, true},
		{"closed after the request", whole(func(net.Conn, frame) {}), nil, true},
		{"closed within the reply", whole(func(conn net.Conn, f frame) { conn.Write(appendFrame(nil, f)[:frameHead+1]) }), nil, true},
		{"a damaged reply", whole(func(conn net.Conn, f frame) {
			reply := appendFrame(nil, f)
			reply[len(reply)-1]++
			conn.Write(reply)
		}), nil, true},
	} {
		t.Run(c.stage, func(t *testing.T) {
			from := newNode(t, 1, func(config *setup) {
				config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
					conn, err := new(net.Dialer).DialContext(ctx, network, address)
					if err == nil && c.dial != nil {
						conn = c.dial(conn)
					}
					return conn, err
				}
			})
			from.SetMembers([]raft.Member{{ID: 9, Address: fakeNode(t, RequestProtocol, "", c.serve)}})
			if _, sent, err := from.Request(limited(t), 9, []byte("request")); err == nil || sent != c.sent {
				t.Errorf("Request returned sent = %v and error %v, want sent = %v and an error", sent, err, c.sent)
			}
		})
	}
}

// The client of a follower can read this error.
func TestTheErrorOfAClosedConnectionIsAPlainSentence(t *testing.T) {
	for stage, protocol := range map[string]string{"during the handshake": "other", "after the request": RequestProtocol} {
		from := newNode(t, 1, nil)
		from.SetMembers([]raft.Member{{ID: 9, Address: fakeNode(t, protocol, "", func(_ net.Conn, r *bufio.Reader) { readFrame(r) })}})
		_, _, err := from.Request(limited(t), 9, []byte("request"))
		if want := "the connection was closed"; err == nil || err.Error() != want {
			t.Errorf("if the peer closes the connection %s, Request returns the error %v, want %s", stage, err, want)
		}
	}
}

// writesOnce is a connection on which only the first write succeeds, which sends the handshake.
type writesOnce struct {
	net.Conn
	used bool
}

func (c *writesOnce) Write(b []byte) (int, error) {
	if c.used {
		return 0, errors.New("the link is cut")
	}
	c.used = true
	return c.Conn.Write(b)
}

func TestRequestWithoutAConnectionIsReportedAsNotSent(t *testing.T) {
	from := newNode(t, 1, nil)
	if _, sent, err := from.Request(limited(t), 2, nil); sent || err == nil {
		t.Errorf("a request to an unknown member returns sent = %v and the error %v, want false and an error", sent, err)
	}
	from.SetMembers([]raft.Member{{ID: 2, Address: "127.0.0.1:1"}})
	if _, sent, err := from.Request(limited(t), 2, nil); sent || err == nil {
		t.Errorf("a request to a closed port returns sent = %v and the error %v, want false and an error", sent, err)
	}
}

func TestRequestThatTimesOutCountsAsSent(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		from, to := pair(t, func([]byte, func([]byte)) {}, nil)
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		if _, sent, err := from.Request(ctx, to.id, []byte("x")); !sent || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a request without a reply returned sent = %v and error %v, want true and DeadlineExceeded", sent, err)
		}
	})
}

func TestALateReplyDoesNotAnswerTheNextRequest(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		echoLate := func(request []byte, reply func([]byte)) {
			time.AfterFunc(time.Second, func() { reply(request) })
		}
		from, to := pair(t, echoLate, nil)

		impatient, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		_, _, err := from.Request(impatient, to.id, []byte("first"))
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("the first request returned the error %v, want DeadlineExceeded", err)
		}

		reply, _, err := from.Request(limited(t), to.id, []byte("second"))
		if string(reply) != "second" {
			t.Errorf("the second request got the reply %q and the error %v, want its own reply", reply, err)
		}
	})
}

func TestEndRequestsSparesOneMember(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		from, to := pair(t, func([]byte, func([]byte)) {}, nil)
		time.AfterFunc(time.Second, func() { from.EndRequests(to.id) })
		time.AfterFunc(2*time.Second, func() { from.EndRequests(from.id) })

		began := time.Now()
		_, sent, err := from.Request(limited(t), to.id, []byte("x"))
		if took := time.Since(began); !sent || err == nil || took != 2*time.Second {
			t.Errorf("the request ended after %v with sent = %t and the error %v, want an error after 2 s", took, sent, err)
		}
	})
}

// If a request times out in the queue, Request reports that it was not sent. The transport must then never send it.
func TestWithdrawnRequestIsNeverSent(t *testing.T) {
	var r requester
	r.frameQueue, r.waiting = newFrameQueue(), map[uint64]*call{}
	first, second := r.begin([]byte("first")), r.begin([]byte("second"))
	if !r.withdraw(first) {
		t.Fatal("withdraw returned false for a request that was still in the queue, want true")
	}
	if buf, _, _ := r.take(nil, nil); !bytes.Equal(buf, appendFrame(nil, frame{second.number, []byte("second")})) {
		t.Errorf("the next write is %q, want only the second request", buf)
	}
	if r.withdraw(second) {
		t.Error("withdraw returned true for a request that is already being written, want false")
	}
}

func TestRequestToAnotherClusterIsRefused(t *testing.T) {
	from, to := pair(t, func([]byte, func([]byte)) { t.Error("the node of another cluster served the request, want a refusal") }, nil)
	to.cluster.Store(0xbad)
	if _, sent, err := from.Request(limited(t), to.id, nil); sent || !errors.Is(err, ErrOtherCluster) {
		t.Errorf("a request to a node of another cluster returned sent = %v and error %v, want false and ErrOtherCluster", sent, err)
	}
}

// The peer closes the stream after each reply, so the next request can fail. The transport must not send a request again if the peer
// may have received it.
func TestRequestIsNeverSentTwice(t *testing.T) {
	var arrived atomic.Int64
	from := newNode(t, 1, nil)
	from.SetMembers([]raft.Member{{ID: 9, Address: fakeNode(t, RequestProtocol, "", func(conn net.Conn, r *bufio.Reader) {
		if f, err := readFrame(r); err == nil {
			arrived.Add(1)
			conn.Write(appendFrame(nil, f))
		}
	})}})
	answered := 0
	for range 100 {
		before := arrived.Load()
		_, sent, err := from.Request(limited(t), 9, []byte("x"))
		if n := arrived.Load() - before; n > 1 || err == nil && n != 1 || !sent && n != 0 {
			t.Fatalf("the request arrived %d times, and Request returned sent = %v and error %v; want 1 arrival without an error, at most 1 with an error, and 0 if sent is false", n, sent, err)
		}
		if err == nil {
			answered++
		}
	}
	if answered == 0 {
		t.Error("the peer answered none of 100 requests, want at least one answer")
	}
}

func TestRequestsWithdrawnInAnyOrderLeaveTheOthersInTheQueue(t *testing.T) {
	q := newFrameQueue()
	for number := range uint64(4) {
		q.push(frame{number: number + 1})
	}
	if !q.remove(2) || !q.remove(3) || q.remove(3) {
		t.Error("remove must return true for the requests 2 and 3, and false if request 3 is removed again")
	}
	if len(q.frames) != 2 || q.frames[0].number != 1 || q.frames[1].number != 4 {
		t.Errorf("the queue contains %v, want the requests 1 and 4", q.frames)
	}
}

// limited returns a context that ends a request for which no reply comes.
func limited(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}
