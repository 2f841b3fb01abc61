package client

import (
	"net/http"
	"sync/atomic"
	"time"
)

// Each running request needs a connection. A client with many goroutines must reuse all of them, or it would run out of ports. But a proxy
// serves only so many connections, and idle ones keep other programs out. So a few stay open for long, and the others only while they are
// in demand.

const (
	// lastingMax is the number of connections to each node that stay open for lastingIdleMax.
	lastingMax     = 64
	lastingIdleMax = 30 * time.Second
	// surplusMax is the number of further ones, which stay open for surplusIdleMax: as many as a node serves at a time.
	surplusMax     = 4096
	surplusIdleMax = 500 * time.Millisecond
)

// connections is the http.RoundTripper of a client. It has two pools, because an http.Transport has one time limit for all idle connections.
type connections struct {
	lasting, surplus *http.Transport
	running          atomic.Int32 // requests in the lasting pool
}

// newConnections makes both pools from the settings in `base`.
func newConnections(base *http.Transport) *connections {
	pool := func(idleMax int, timeout time.Duration) *http.Transport {
		t := base.Clone()
		t.MaxIdleConnsPerHost = idleMax
		t.IdleConnTimeout = timeout
		return t
	}
	return &connections{lasting: pool(lastingMax, lastingIdleMax), surplus: pool(surplusMax, surplusIdleMax)}
}

func (c *connections) RoundTrip(request *http.Request) (*http.Response, error) {
	if c.running.Add(1) > lastingMax {
		c.running.Add(-1)
		return c.surplus.RoundTrip(request)
	}
	defer c.running.Add(-1)
	return c.lasting.RoundTrip(request)
}

// CloseIdleConnections is for http.Client.CloseIdleConnections.
func (c *connections) CloseIdleConnections() {
	c.lasting.CloseIdleConnections()
	c.surplus.CloseIdleConnections()
}
