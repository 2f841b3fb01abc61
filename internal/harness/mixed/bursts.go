package mixed

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/internal/sorted"
	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

const (
	burstPuts = 80
	// idleMax is the number of connections to each node that a Go client may keep for half a second after a burst. A dial that a fault
	// has delayed can add one later.
	idleMax    = 64
	idleWithin = 5 * time.Second
)

// burst starts a program whose goroutines all write at once, and then counts its connections.
func (p *programs) burst(ctx context.Context, op linearizability.Operation) error {
	var open openConnections
	c, err := p.newClient(op.Key, func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := p.connect(ctx, address)
		if err == nil {
			open.add(conn.(*connection))
		}
		return conn, err
	}, p.allAddresses())
	if err != nil {
		return err
	}
	defer c.Close()

	put := func(i int) error {
		_, err := c.Put(ctx, fmt.Sprint(op.Key, "/", i), raftd.Value{Data: []byte("burst")})
		return err
	}
	// A node serves waiting calls in no order, so a few of very many would starve at a small limit.
	puts := cmp.Or(2*p.deployment.Limits.Requests, burstPuts)
	if err := cmp.Or(put(0), together(puts, put)); err != nil {
		return err
	}

	return eventually(ctx, idleWithin, open.checkFew)
}

// openConnections are those of one Go client.
type openConnections struct {
	mu  sync.Mutex
	all []*connection
}

func (o *openConnections) add(c *connection) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all = append(o.all, c)
}

func (o *openConnections) checkFew() error {
	o.mu.Lock()
	defer o.mu.Unlock()

	idle := map[string]int{}
	for _, c := range o.all {
		if !c.closed.Load() {
			idle[c.address]++
		}
	}
	for address, count := range sorted.All(idle) {
		if count > idleMax {
			return violation(fmt.Sprintf("the Go client still has %d idle connections to %s, %v after a burst", count, address, idleWithin))
		}
	}
	return nil
}

// Together, the batches have more writes than a node with 64 MiB runs at a time.
const (
	batches   = 4
	batchPuts = 96
)

// sendBatches sends batches on several connections at once. The cluster must then have each write that it has acknowledged.
func (p *programs) sendBatches(ctx context.Context, op linearizability.Operation) error {
	prefix := fmt.Sprint(op.Key, "/", op.ID, "/")
	var acknowledged atomic.Int64
	err := together(batches, func(i int) error {
		written, err := p.sendBatch(ctx, op.Node, fmt.Sprint(prefix, i, "/"))
		acknowledged.Add(written)
		return err
	})
	if err != nil {
		return err
	}

	deleted, _, err := p.first.DeletePrefix(ctx, prefix)
	if err == nil && int64(deleted) < acknowledged.Load() {
		return violation(fmt.Sprintf("batches had %d acknowledged writes, but the cluster had only %d of their keys", acknowledged.Load(), deleted))
	}
	return err
}

func (p *programs) sendBatch(ctx context.Context, node, prefix string) (acknowledged int64, err error) {
	var puts []map[string]string
	for i := range batchPuts {
		puts = append(puts, map[string]string{"key": fmt.Sprint(prefix, i), "base64": "MQ=="})
	}
	body, _ := json.Marshal(map[string]any{"puts": puts}) // it has only strings

	c := p.newHTTPCaller(node)
	defer c.close()
	r, err := c.send(ctx, http.MethodPost, "/v1/batch?timeout=15s", body)
	if err != nil {
		return 0, err
	}

	var batch struct{ Results []struct{ Status int } }
	json.Unmarshal(r.body, &batch) // an invalid reply has no results
	for _, result := range batch.Results {
		if result.Status == http.StatusOK {
			acknowledged++
		}
	}
	if len(batch.Results) != batchPuts || (acknowledged == batchPuts) != (r.StatusCode == http.StatusOK) {
		return 0, violation(fmt.Sprintf("the reply to a batch of %d writes doesn't fit its results: %v", batchPuts, r.asError()))
	}
	return acknowledged, nil
}
