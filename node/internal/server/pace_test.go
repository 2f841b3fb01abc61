package server

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/node/internal/clock"
	"raftlab/node/internal/kv"
)

// pacedClient sends or reads `rate` bytes per second, and pauses once after `left` bytes. A deadline that has passed cuts it off.
type pacedClient struct {
	*httptest.ResponseRecorder
	rate, left int
	pause      time.Duration
	cut        chan struct{}
	cutOff     func()
}

func newPacedClient(rate, pauseAfter int, pause time.Duration) *pacedClient {
	c := &pacedClient{ResponseRecorder: httptest.NewRecorder(), rate: rate, left: pauseAfter, pause: pause, cut: make(chan struct{})}
	c.cutOff = sync.OnceFunc(func() { close(c.cut) })
	return c
}

func (c *pacedClient) move(n int) (int, error) {
	takes := time.Duration(n) * time.Second / time.Duration(c.rate)
	if c.left -= n; c.left < 0 {
		takes, c.pause = takes+c.pause, 0
	}
	select {
	case <-time.After(takes):
		return n, nil
	case <-c.cut:
		return 0, os.ErrDeadlineExceeded
	}
}

func (c *pacedClient) Read(b []byte) (int, error) { return c.move(min(len(b), 4<<10)) }

func (c *pacedClient) Write(b []byte) (int, error) {
	n, err := c.move(len(b))
	c.Body.Write(b[:n])
	return n, err
}

func (c *pacedClient) SetReadDeadline(at time.Time) error { return c.SetWriteDeadline(at) }

func (c *pacedClient) SetWriteDeadline(at time.Time) error {
	if !at.After(time.Now()) {
		c.cutOff()
	}
	return nil
}

// testPace runs transfers of 1 MiB on a node that has memory for only one. `transfer` reports whether it was completed.
func testPace(t *testing.T, mayPause bool, transfer func(*keyHandler, *exchange, *pacedClient, parameters) bool) {
	const size = kv.ValueBytesMax
	for _, c := range []struct {
		name             string
		rate, pauseAfter int
		pause, wait      time.Duration // wait is the timeout of a second client; 0 if there is none
		finishes         bool
	}{
		{"a steady client finishes while another waits", 400_000, size, 0, 4 * time.Second, true},
		{"a stalled client gives way", 400_000, 2 * largeValue, time.Minute, 5 * time.Second, false},
		{"a client that stalls after a fast start gives way", 100_000_000, size * 7 / 8, time.Minute, 10 * time.Second, false},
		{"a fast start pays for a pause only in a reply", 100_000_000, size * 3 / 4, 3 * time.Second, 5 * time.Second, mayPause},
		{"a trickling client gives way", 40_000, size, 0, 5 * time.Second, false},
		{"a trickling client finishes if none waits", 40_000, size, 0, 0, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := newKeyHandler(&shared{clock: clock.Or(nil)}, Config{LargeValuesMax: size})
				run := func(client *pacedClient, timeout time.Duration) bool {
					x := &exchange{ResponseWriter: client, r: httptest.NewRequest(http.MethodPut, "/k", io.LimitReader(client, size))}
					x.r.ContentLength = size
					defer k.release(x)
					return transfer(&k, x, client, parameters{timeout: timeout})
				}
				first := make(chan bool, 1)
				go func() { first <- run(newPacedClient(c.rate, c.pauseAfter, c.pause), time.Minute) }()
				time.Sleep(time.Second / 2) // on the clock of synctest
				if c.wait > 0 && !run(newPacedClient(400_000, size, 0), c.wait) {
					t.Error("the waiting client did not finish")
				}
				if got := <-first; got != c.finishes {
					t.Errorf("the first client finished: %v, want %v", got, c.finishes)
				}
			})
		})
	}
}

func TestAReaderKeepsItsMemoryWhileItKeepsPace(t *testing.T) {
	testPace(t, true, func(k *keyHandler, x *exchange, c *pacedClient, p parameters) bool {
		if k.reserveReply(x, p, k.results, kv.ValueBytesMax-100) != nil { // as for a transaction, the estimate is a little low
			return false
		}
		time.Sleep(time.Second) // the second client begins to wait
		k.sendBuilt(x, k.results, make([]byte, kv.ValueBytesMax))
		return c.Body.Len() == kv.ValueBytesMax
	})
}

func TestAnUploadKeepsItsMemoryWhileItKeepsPace(t *testing.T) {
	testPace(t, false, func(k *keyHandler, x *exchange, _ *pacedClient, p parameters) bool {
		value, f := k.awaitValue(x, p)
		return f == nil && len(value) == kv.ValueBytesMax
	})
}
