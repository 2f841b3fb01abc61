package server

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"
)

// AllowPlain lets the node work together with nodes that do not use TLS yet, so that an operator can switch on TLS node by node. The node
// then accepts connections with and without TLS at the same port. It connects to other nodes with TLS, or without TLS if they do not
// understand it. Streams between nodes need no certificate. Call AllowPlain before Listener and Dial.
func (t *TLS) AllowPlain() { t.plain = true }

// understandsNoTLS reports whether the other side answered the TLS handshake with something else, such as an HTTP error.
func understandsNoTLS(err error) bool { return errors.As(err, new(tls.RecordHeaderError)) }

// schemeOf returns the scheme of the URL with which a client has reached this node.
func schemeOf(r *http.Request) string {
	if r.TLS != nil {
		return "https"
	}
	return "http"
}

// firstByteTimeout is how long a new connection may send nothing.
const firstByteTimeout = 10 * time.Second

// mixedListener accepts connections with and without TLS. It reads the first byte of each connection to tell them apart.
type mixedListener struct {
	net.Listener
	secure   func(net.Conn) net.Conn // adds TLS to a connection
	begin    sync.Once
	end      sync.Once
	accepted chan acceptResult
	closed   chan struct{}
}

type acceptResult struct {
	conn net.Conn
	err  error
}

func newMixedListener(l net.Listener, secure func(net.Conn) net.Conn) *mixedListener {
	return &mixedListener{Listener: l, secure: secure, accepted: make(chan acceptResult), closed: make(chan struct{})}
}

func (l *mixedListener) Accept() (net.Conn, error) {
	l.begin.Do(func() { go l.run() })
	select {
	case a := <-l.accepted:
		return a.conn, a.err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// run accepts connections until the listener is closed. Each connection has a goroutine that waits for its first byte, so a silent
// client delays no other client.
func (l *mixedListener) run() {
	for {
		conn, err := l.Listener.Accept()
		if err == nil {
			go l.classify(conn)
			continue
		}
		if !l.hand(acceptResult{err: err}) || errors.Is(err, net.ErrClosed) {
			return
		}
	}
}

// hand passes a result to Accept, or returns false if the listener is closed.
func (l *mixedListener) hand(a acceptResult) bool {
	select {
	case l.accepted <- a:
		return true
	case <-l.closed:
		return false
	}
}

func (l *mixedListener) classify(conn net.Conn) {
	const handshake = 0x16 // the type of the first TLS record (RFC 8446 §5.1); no HTTP request begins with this byte
	var first [1]byte
	_ = conn.SetReadDeadline(time.Now().Add(firstByteTimeout)) // fails only if the connection is closed
	if _, err := conn.Read(first[:]); err != nil {
		_ = conn.Close()
		return
	}
	_ = conn.SetReadDeadline(time.Time{})
	var wrapped net.Conn = &peekedConn{Conn: conn, first: first[:]}
	if first[0] == handshake {
		wrapped = l.secure(wrapped)
	}
	if !l.hand(acceptResult{conn: wrapped}) {
		_ = wrapped.Close()
	}
}

func (l *mixedListener) Close() error {
	l.end.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// peekedConn is a connection whose first byte was already read.
type peekedConn struct {
	net.Conn
	first []byte
}

func (c *peekedConn) Read(b []byte) (int, error) {
	if len(c.first) > 0 && len(b) > 0 {
		n := copy(b, c.first)
		c.first = c.first[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}

// NetConn returns the connection below.
func (c *peekedConn) NetConn() net.Conn { return c.Conn }
