package process

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync"

	"raftlab/harness"
	"raftlab/harness/cluster/proxy"
)

// relay connects the nodes with each other. Each node connects to the others through an HTTP CONNECT proxy of its own. The
// proxy tells the relay which node has opened a connection, and the CONNECT request names the other node.
type relay struct {
	*proxy.Network

	mu    sync.Mutex
	nodes map[string]target // by host:port, and by name:port; includes dropped nodes
}

type target struct{ node, address string }

func newRelay() *relay { return &relay{Network: proxy.NewNetwork(), nodes: map[string]target{}} }

func (r *relay) add(node, address string, secondPort int) (string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", fmt.Errorf("process: relay: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, other := range r.nodes {
		r.Add(node, other.node)
	}
	// Go's net/http never uses a proxy for a loopback address. A node that configures its proxy through net/http must
	// therefore connect to name:port.
	for _, port := range []string{port, strconv.Itoa(secondPort)} {
		to := target{node, net.JoinHostPort(host, port)}
		r.nodes[to.address], r.nodes[net.JoinHostPort(node, port)] = to, to
	}
	return r.Listen(func(client *net.TCPConn) { r.serve(node, client) })
}

// serve handles one CONNECT request. A TCP handshake needs both directions of a link, so the request waits while either
// direction is cut.
func (r *relay) serve(from string, client *net.TCPConn) {
	refuse := func(status string) { fmt.Fprintf(client, "HTTP/1.1 %s\r\nContent-Length: 0\r\n\r\n", status) }
	br := bufio.NewReader(client)
	req, err := http.ReadRequest(br)
	if err != nil {
		return
	}

	r.mu.Lock()
	to, known := r.nodes[req.Host]
	r.mu.Unlock()
	switch {
	case req.Method != http.MethodConnect:
		refuse("405 Method Not Allowed")
	case !known:
		refuse("403 Forbidden")
	case r.AwaitOpen(client, from, to.node):
		err := r.Forward(br, client, from, to.node, to.address, func() error {
			_, err := fmt.Fprint(client, "HTTP/1.1 200 Connection established\r\n\r\n")
			return err
		})
		if err != nil {
			refuse("502 Bad Gateway")
		}
	}
}

var errSlowLinks = fmt.Errorf("%w: the lab can only partition processes that have their own network namespaces, "+
	"not slow down their links or break connections (process.Options.Separate)", harness.ErrUnsupported)

func (c *Cluster) Separated() bool { return c.own != nil }
