package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"
)

// contenders is the number of clients that queue for the lock, each with its own connections.
const contenders = 8

// measureLock counts each passing of the lock to another client as an operation.
func (t trial) measureLock(ctx context.Context) error {
	leader, err := t.cluster.leader(ctx)
	if err != nil {
		return err
	}

	var clients []library
	for range contenders {
		l, err := openLibrary(ctx, t.protocol, t.cluster.addresses[leader])
		if err != nil {
			return err
		}
		defer l.Close()
		clients = append(clients, l)
	}

	_, err = contend(ctx, clients, t.warmup)
	if err != nil {
		return err
	}
	return t.meter(ctx, costRow{Op: opLock, Size: contenders}, func() (int, error) { return contend(ctx, clients, t.measure) })
}

// guarded is what the lock protects.
type guarded struct {
	inUse atomic.Bool

	holder   library
	token    uint64
	handoffs int
}

// use returns an error if another client has the lock too, or has had it with the same or a higher token.
func (g *guarded) use(holder library, token uint64) error {
	if g.inUse.Swap(true) {
		return errors.New("two clients hold the lock")
	}
	defer g.inUse.Store(false)
	runtime.Gosched() // lets a second holder show itself

	if token <= g.token {
		return fmt.Errorf("the lock has the token %d after %d", token, g.token)
	}
	if holder != g.holder {
		g.handoffs++
	}
	g.holder = holder
	g.token = token
	return nil
}

// contend lets each client take and release the lock until the time is over.
func contend(ctx context.Context, clients []library, d time.Duration) (handoffs int, err error) {
	var resource guarded
	_, err = inParallel(len(clients), func(i int) (int, error) {
		return repeatFor(d, func() (int, error) {
			token, unlock, err := clients[i].lock(ctx)
			if err != nil {
				return 0, err
			}
			return 1, cmp.Or(resource.use(clients[i], token), unlock(ctx))
		})
	})
	return resource.handoffs, err
}
