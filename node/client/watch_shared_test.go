package client_test

import (
	"context"
	"fmt"
	"io"
	"iter"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/node/client"
	"raftlab/node/internal/sharedwatch"
)

// wires are the connections of a client.
type wires struct {
	mu  sync.Mutex
	all []*wire
}

type wire struct {
	net.Conn
	reads atomic.Int64 // that have returned bytes
}

func (w *wire) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	w.reads.Add(int64(min(n, 1)))
	return n, err
}

func wired(t *testing.T, nodes ...string) (*client.Client, *wires) {
	w := new(wires)
	c, err := client.New(client.Config{Nodes: nodes, Dial: w.dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c, w
}

func (w *wires) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = append(w.all, &wire{Conn: conn})
	return w.all[len(w.all)-1], nil
}

// countActive returns the number of connections that have received something since the last call.
func (w *wires) countActive() (active int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, conn := range w.all {
		active += int(min(conn.reads.Swap(0), 1))
	}
	return active
}

func (w *wires) breakAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, conn := range w.all {
		conn.Close()
	}
}

// tail is a watch of one key whose loop the test advances.
type tail struct {
	t    *testing.T
	next func() (client.Event, error, bool)
	stop func()
}

// follow returns after the state of the key.
func follow(t *testing.T, c *client.Client, key string) tail {
	t.Helper()
	next, stop := iter.Pull2(c.WatchKey(within(t), key))
	t.Cleanup(stop)
	event, err, _ := next()
	if err != nil || !event.Reset {
		t.Fatalf("the watch of %s begins with %+v and the error %v", key, event, err)
	}
	return tail{t, next, stop}
}

func (w tail) want(value string) {
	w.t.Helper()
	event, err, _ := w.next()
	if err != nil || event.Reset || string(event.Changes[0].Value.Data) != value {
		w.t.Fatalf("the watch has yielded %.40v and the error %v, want the change to %.40s", event, err, value)
	}
}

func write(t *testing.T, c *client.Client, key, value string) {
	t.Helper()
	_, err := c.Put(within(t), key, client.Value{Data: []byte(value)})
	if err != nil {
		t.Fatal(err)
	}
}

func TestAThousandWatchesShareOneConnection(t *testing.T) {
	writer := connect(t, sharedNode(t))
	c, connections := wired(t, sharedNode(t))
	var tails []tail
	for i := range 1000 {
		tails = append(tails, follow(t, c, fmt.Sprint("thousand/", i%10)))
	}
	connections.countActive()

	for i := range 10 {
		write(t, writer, fmt.Sprint("thousand/", i), strconv.Itoa(i))
	}
	for i, w := range tails {
		w.want(strconv.Itoa(i % 10))
	}
	if active := connections.countActive(); active != 1 {
		t.Errorf("the events have come over %d connections, want 1", active)
	}
}

func TestAStalledLoopDelaysNoOtherWatchAndMissesNothing(t *testing.T) {
	c := connect(t, sharedNode(t))
	stalled, quick := follow(t, c, "stalled"), follow(t, c, "stalled")
	value := func(i int) string { return strconv.Itoa(i) + strings.Repeat("v", 50_000) }
	const writes = 20 // several times the backlog of a watch

	for i := range writes {
		write(t, c, "stalled", value(i))
		quick.want(value(i))
	}
	for i := range writes {
		stalled.want(value(i))
	}
}

func TestEachWatchOfABrokenStreamResumesAtItsOwnCursor(t *testing.T) {
	writer := connect(t, sharedNode(t))
	c, connections := wired(t, sharedNode(t))
	ahead, behind := follow(t, c, "broken"), follow(t, c, "broken")
	write(t, writer, "broken", "1")
	ahead.want("1")

	connections.breakAll()
	write(t, writer, "broken", "2")
	ahead.want("2")
	behind.want("1")
	behind.want("2")
}

func TestAWatchWaitsForItsTurnUntilTheWholeStreamIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const busyFor = 20 * time.Second // of virtual time; the client allows 4 s of silence
		joined := make(chan struct{}, 1)
		c, _ := listing(t, client.Config{}, onlyCalls(func(w http.ResponseWriter, r *http.Request) {
			answerAs(w, r.Host)
			if r.URL.Query().Get("key") != "busy" {
				w.WriteHeader(http.StatusNoContent)
				joined <- struct{}{}
				return
			}

			send := func(number int) {
				const line = `{"type":"progress"}` + "\n"
				fmt.Fprintf(w, "%d %d\n%s", number, len(line), line)
				w.(http.Flusher).Flush()
			}
			w.Header().Set("Content-Type", sharedwatch.ContentType)
			send(1)
			<-joined
			send(2)
			for range busyFor / time.Second {
				time.Sleep(time.Second)
				send(1)
			}
			<-r.Context().Done()
		}))

		next, stop := iter.Pull2(c.WatchWith(within(t), client.WatchOptions{Key: "busy"}))
		defer stop()
		next()

		began := time.Now()
		for event, err := range c.WatchWith(within(t), client.WatchOptions{Key: "queued"}) {
			if err != nil {
				t.Fatalf("the watch has not noticed the silence: %v", err)
			}
			if event.Down != nil {
				break
			}
		}
		if lasted := time.Since(began); lasted < busyFor {
			t.Errorf("the watch has given up after %v, while its stream moved", lasted)
		}
	})
}

// openWatches returns the sum of the metric raftd_watches.
func (c *cluster) openWatches(t *testing.T) (sum int) {
	for _, address := range c.addresses {
		reply, err := http.Get("http://" + address + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(reply.Body)
		reply.Body.Close()

		var watches int
		_, rest, _ := strings.Cut(string(text), "\nraftd_watches ")
		_, err = fmt.Sscan(rest, &watches)
		if err != nil {
			t.Fatal(err)
		}
		sum += watches
	}
	return sum
}

func TestWatchesWorkAndEndBehindARoundRobinProxy(t *testing.T) {
	nodes := prepare(t)
	for i := range nodes.processes {
		nodes.run(t, i)
	}
	var requests atomic.Int64
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: nodes.addresses[requests.Add(1)%3]})
	}})
	t.Cleanup(proxy.Close)

	c := connect(t, proxy.Listener.Addr().String())
	var tails []tail
	for range 30 {
		tails = append(tails, follow(t, c, "k"))
	}
	for _, w := range tails[5:] {
		w.stop()
	}

	ctx, again := within(t), time.Tick(100*time.Millisecond)
	for round := 0; nodes.openWatches(t) != 5; round++ {
		write(t, connect(t, nodes.addresses[0]), "k", strconv.Itoa(round))
		for _, w := range tails[:5] {
			w.want(strconv.Itoa(round))
		}
		select {
		case <-again:
		case <-ctx.Done():
			t.Fatalf("the nodes have %d watches, want 5", nodes.openWatches(t))
		}
	}
}
