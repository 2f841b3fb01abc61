package raftkv

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// link is a connection of an application to a node. It sees what the Go client sends and receives, and inflicts the mishaps of the current
// call. net/http has one request at a time on a connection, and calls Read and Write from one goroutine each.
type link struct {
	net.Conn
	app     *application
	node    string
	unwatch func() bool

	outgoing []byte                   // the incomplete request
	awaited  atomic.Pointer[exchange] // the request whose reply has not begun

	buffer   [4096]byte
	unread   []byte // received, and not yet passed to the client
	breakIn  int    // the connection breaks after so many further bytes
	isStream bool   // it carries a watch, so it is never idle
}

// exchange is one request on a link.
type exchange struct {
	request *http.Request
	node    string
	call    *call
	mishap  mishap
	sent    time.Time
	attempt *loggedAttempt // nil if no trail has the request

	leased  []string  // see leasedKeys
	earlier time.Time // when the previous attempt to create this key was sent
}

const intact = math.MaxInt // value of link.breakIn

var endOfHead = []byte("\r\n\r\n")

func (l *link) Close() error {
	l.unwatch()
	return l.Conn.Close()
}

// Write collects a whole request, as a proxy does, and then sends it.
func (l *link) Write(b []byte) (int, error) {
	if l.app.life.Err() != nil {
		return 0, net.ErrClosed
	}

	l.outgoing = append(l.outgoing, b...)
	_, body, hasHead := bytes.Cut(l.outgoing, endOfHead)
	if !hasHead {
		return len(b), nil
	}
	request, err := http.ReadRequest(readerOf(l.outgoing))
	if err != nil || int64(len(body)) < request.ContentLength {
		return len(b), err
	}

	whole := l.outgoing
	l.outgoing = nil
	return len(b), l.send(request, whole)
}

func readerOf(message []byte) *bufio.Reader {
	return bufio.NewReaderSize(bytes.NewReader(message), 512)
}

// harmlessRequest replaces a request that must not arrive, so that there is a reply to replace.
const harmlessRequest = "HEAD /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"

func (l *link) send(request *http.Request, whole []byte) error {
	x := l.app.begin(l.node, request)
	l.awaited.Store(x)

	switch x.mishap.request {
	case delayed:
		x.call.holdBack(x, whole)
		fallthrough
	case dropped:
		whole = []byte(harmlessRequest)
	}
	_, err := l.Conn.Write(whole)
	return err
}

func (l *link) Read(b []byte) (n int, err error) {
	for len(l.unread) == 0 && err == nil {
		l.unread, err = l.receive()
	}
	n = copy(b, l.unread)
	l.unread = l.unread[n:]
	return n, err
}

// receive returns the next bytes for the client.
func (l *link) receive() ([]byte, error) {
	if l.breakIn == 0 {
		return nil, io.EOF
	}
	began := time.Now()
	n, err := l.Conn.Read(l.buffer[:])
	l.checkSilence(time.Since(began))
	if n == 0 {
		return nil, err
	}

	received := l.buffer[:n]
	x := l.awaited.Swap(nil)
	if x != nil {
		received, err = l.receiveReply(x, bytes.Clone(received))
	}

	received = received[:min(len(received), l.breakIn)]
	l.breakIn -= len(received)
	return received, err
}

// silenceMax is twice as long as the Go client waits for any node with the lab's settings.
const silenceMax = 10 * time.Second

// checkSilence reports a watch that has stayed with a silent node. In real time, the lab itself may have been suspended.
func (l *link) checkSilence(lasted time.Duration) {
	if l.isStream && lasted > silenceMax && l.app.system.simulated.Load() {
		l.app.report(fmt.Sprintf("a watch of the Go client has waited %v for %s, which was silent", lasted.Round(time.Second), l.node))
	}
}

// receiveReply reads up to the end of a reply's head, and returns what the client gets in its place.
func (l *link) receiveReply(x *exchange, received []byte) ([]byte, error) {
	for !bytes.Contains(received, endOfHead) {
		n, err := l.Conn.Read(l.buffer[:])
		if n == 0 {
			return nil, err
		}
		received = append(received, l.buffer[:n]...)
	}
	reply, err := http.ReadResponse(readerOf(received), x.request)
	if err != nil {
		return nil, err
	}
	head, body, _ := bytes.Cut(received, endOfHead)
	l.app.observe(x, reply, body)

	l.breakIn = intact
	l.isStream = x.request.URL.Path == "/v1/watch" && reply.StatusCode == http.StatusOK && x.mishap.request == delivered
	switch x.mishap.reply {
	case lost:
		return nil, io.EOF
	case abandoned:
		x.call.giveUp()
		fallthrough
	case withheld:
		io.Copy(io.Discard, l.Conn) // until either side closes the connection
		return nil, io.EOF
	case replaced:
		return x.forgedReply(), nil
	case truncated:
		l.breakIn = len(head) + len(endOfHead) + x.mishap.bytesOfBody(reply)
	}

	hidesETag := l.app.hidesETag && x.request.Method != http.MethodGet && reply.Header.Get("ETag") != ""
	if hidesETag {
		l.app.attempts.addHiddenETag(x)
		return bytes.Replace(received, []byte("\r\nEtag:"), []byte("\r\nGone:"), 1), nil
	}
	return received, nil
}
