package transport

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
)

// network connects the nodes and proxies of a test.
type network interface {
	listen(*testing.T) net.Listener
	dial(ctx context.Context, network, address string) (net.Conn, error)
}

// virtualNetworks has the network of each *testing.T that runs in virtual time.
var virtualNetworks sync.Map

// inVirtualTime runs a test in which a short timeout must not pass early. Its nodes and proxies are connected in memory.
func inVirtualTime(t *testing.T, test func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		virtualNetworks.Store(t, &memory{links: map[string]*link{}})
		defer virtualNetworks.Delete(t)
		test(t)
	})
}

func networkOf(t *testing.T) network {
	n, virtual := virtualNetworks.Load(t)
	if virtual {
		return n.(network)
	}
	return loopback{}
}

type loopback struct{}

func (loopback) listen(t *testing.T) net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

func (loopback) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}

// memory has a sound link for each address.
type memory struct {
	mu    sync.Mutex
	links map[string]*link
}

func (m *memory) listen(*testing.T) net.Listener {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := newLink(0)
	l.heal()
	l.address = net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1 + len(m.links)}
	m.links[l.address.String()] = l
	return l
}

func (m *memory) dial(ctx context.Context, network, address string) (net.Conn, error) {
	m.mu.Lock()
	l := m.links[address]
	m.mu.Unlock()
	if l == nil {
		return nil, fmt.Errorf("nothing listens on %s", address)
	}
	return l.dial(ctx, network, address)
}
