package mixed

import (
	"context"
	"fmt"
	"iter"
	"net"
	"sync/atomic"
	"time"

	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

const (
	briefWatches = 16
	// quietFor is the interval of a brief watch's progress events. It gets no data that could remind the client of it.
	quietFor = 30 * time.Second
	// leftWithin is the time for a node to notice an ended watch, even if its connection was cut for a while.
	leftWithin = 20 * time.Second
)

// follow keeps one watch open while brief ones come and go on its stream. It must get each change once, and they must leave the nodes.
func (p *programs) follow(ctx context.Context, op linearizability.Operation) error {
	key := fmt.Sprint(op.Key, "/", op.ID)
	next, stop := iter.Pull2(p.watching.WatchKey(ctx, key))
	defer stop()
	if _, err, _ := next(); err != nil {
		return err
	}

	previous := ""
	for _, value := range []string{"before", "after"} {
		if _, err := p.first.Put(ctx, key, raftd.Value{Data: []byte(value)}); err != nil {
			return err
		}
		if err := expectChange(next, previous, value); err != nil {
			return err
		}
		previous = value

		if err := together(briefWatches/2, func(int) error { return p.watchBriefly(ctx) }); err != nil {
			return err
		}
	}
	return eventually(ctx, leftWithin, func() error { return p.checkWatchesLeft(ctx) })
}

// expectChange checks the next change of a watched key. After a reset, the state may still have the previous value.
func expectChange(next func() (raftd.Event, error, bool), previous, want string) error {
	for {
		event, err, _ := next()
		if err != nil {
			return err
		}

		got := ""
		for _, change := range event.Changes {
			got += string(change.Value.Data)
		}
		switch {
		case got == want:
			return nil
		case got != previous || !event.Reset:
			return violation(fmt.Sprintf("a watch got %q after %q, but the next write was %q", got, previous, want))
		}
	}
}

func (p *programs) watchBriefly(ctx context.Context) error {
	for event, err := range p.watching.WatchWith(ctx, raftd.WatchOptions{Key: "quiet", Progress: quietFor}) {
		if event.Down == nil {
			return err
		}
	}
	return nil
}

// checkWatchesLeft counts the watches at the nodes that answer. Beside the lasting one, each lock holder may have one.
func (p *programs) checkWatchesLeft(ctx context.Context) error {
	found := 0
	for _, address := range p.allAddresses() {
		watches, err := p.metric(ctx, address, "raftd_watches")
		if isViolation(err) {
			return err
		}
		found += watches
	}

	open := 1 + p.count(holders)
	if found > open {
		return violation(fmt.Sprintf("the nodes still have %d watches %v after the Go client has ended all but %d", found, leftWithin, open))
	}
	return nil
}

// reuseMax is how long a connection through the load balancer takes requests. A real one would end those to a node that is unready.
const reuseMax = 5*time.Second + 19*time.Millisecond

// roundRobin connects to one node after the other, as a load balancer does.
func (p *programs) roundRobin() connector {
	addresses := p.allAddresses()
	var dials atomic.Int64
	return func(ctx context.Context, _ string) (net.Conn, error) {
		conn, err := p.connect(ctx, addresses[int(dials.Add(1))%len(addresses)])
		if err != nil {
			return nil, err
		}
		return conn, conn.SetWriteDeadline(time.Now().Add(reuseMax))
	}
}
