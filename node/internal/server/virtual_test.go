package server

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
)

// virtualNetworks has the memoryNetwork of each *testing.T that runs in virtual time.
var virtualNetworks sync.Map

// inVirtualTime runs a test in which a short timeout must not pass early. Its nodes and clients are connected in memory.
func inVirtualTime(t *testing.T, test func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		virtualNetworks.Store(t, &memoryNetwork{listeners: map[string]*memoryListener{}})
		defer virtualNetworks.Delete(t)
		test(t)
	})
}

// memoryOf returns nil for a test in real time.
func memoryOf(t testing.TB) *memoryNetwork {
	found, _ := virtualNetworks.Load(t)
	n, _ := found.(*memoryNetwork)
	return n
}

func clientOf(t testing.TB) *http.Client {
	n := memoryOf(t)
	if n == nil {
		return client
	}
	return &http.Client{CheckRedirect: client.CheckRedirect, Transport: &http.Transport{DisableKeepAlives: true, DialContext: n.dial}}
}

func listenFor(t testing.TB) (net.Listener, error) {
	n := memoryOf(t)
	if n == nil {
		return net.Listen("tcp", "127.0.0.1:0")
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &memoryListener{address: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1 + len(n.listeners)}, accepted: make(chan net.Conn)}
	l.closed, l.close = context.WithCancel(context.Background())
	n.listeners[l.address.String()] = l
	return l, nil
}

type memoryNetwork struct {
	mu        sync.Mutex
	listeners map[string]*memoryListener
}

func (n *memoryNetwork) dial(_ context.Context, _, address string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[address]
	n.mu.Unlock()
	if l == nil {
		return nil, fmt.Errorf("nothing listens on %s", address)
	}
	here, there := net.Pipe()
	select {
	case l.accepted <- there:
		return here, nil
	case <-l.closed.Done():
		return nil, net.ErrClosed
	}
}

type memoryListener struct {
	address  net.Addr
	accepted chan net.Conn
	closed   context.Context
	close    context.CancelFunc
}

func (l *memoryListener) Addr() net.Addr { return l.address }

func (l *memoryListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.accepted:
		return conn, nil
	case <-l.closed.Done():
		return nil, net.ErrClosed
	}
}

func (l *memoryListener) Close() error {
	l.close()
	return nil
}
