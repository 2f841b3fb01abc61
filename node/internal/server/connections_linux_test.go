package server

import (
	"net"
	"sync"
	"testing"
	"time"
)

// The clients send a header byte by byte. After headerTimeout, the node would close their connections anyway.
func TestClientsThatSendHeadersSlowlyKeepOthersOutForASecondOnly(t *testing.T) {
	m := startOne(t, func(c *Config) { c.ConnectionsMax = 1 })
	stop := make(chan struct{})
	var sending sync.WaitGroup
	defer sending.Wait()
	defer close(stop)
	for range 1 + crowdMax {
		conn, err := net.Dial("tcp", m.address)
		if err != nil {
			t.Fatal(err)
		}
		sending.Go(func() {
			defer conn.Close()
			every := time.NewTicker(20 * time.Millisecond)
			defer every.Stop()
			_, err := conn.Write([]byte("GET / HTTP/1.1\r\nX: "))
			for err == nil {
				select {
				case <-every.C:
					_, err = conn.Write([]byte("a"))
				case <-stop:
					return
				}
			}
		})
	}
	eventually(t, "the slow clients use all connections", func() bool {
		all := m.server.connections
		all.mu.Lock()
		defer all.mu.Unlock()
		return len(all.open) == 1+crowdMax
	})
	began := time.Now()
	do(t, m, "GET", "/livez", "").want(t, 200)
	if took := time.Since(began); took > headerTimeout/2 {
		t.Errorf("slow clients kept another one out for %v, want about %v", took, slowMax)
	}
}
