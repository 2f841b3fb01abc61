package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net"
	"time"
)

const (
	// txnWrites is the number of writes of a transaction. etcd allows 128 by default (--max-txn-ops), and raftd also 128.
	txnWrites = 100
	// bulkWriters is the number of concurrent transactions while data is loaded.
	bulkWriters = 16
	// listers is the number of concurrent listings. A single client would leave the nodes idle while it decodes a reply.
	listers = 4
	// settling is how long the CPU time after the last write counts too. etcd commits its backend every 100 ms (--backend-batch-interval).
	settling = 200 * time.Millisecond
)

// measureData loads a new cluster, lists its keys, and restarts a follower.
func (t trial) measureData(ctx context.Context, keys int) error {
	err := t.measureBulk(ctx, keys)
	if err == nil && t.measures(opList) {
		err = t.measureList(ctx, keys)
	}
	if err == nil && t.measures(opRestart) {
		err = t.measureRestart(ctx, keys)
	}
	return err
}

// measureBulk counts each key as an operation. Afterwards, each node must list all keys with their values.
func (t trial) measureBulk(ctx context.Context, keys int) error {
	writers, closeAll, err := t.writers(ctx, bulkWriters)
	if err != nil {
		return err
	}
	defer closeAll()

	err = t.meter(ctx, costRow{Op: opBulk, Size: keys}, func() (int, error) {
		err := writeAll(writers, keys, newValues(t.valueBytes))
		for node := range t.cluster.addresses {
			err = cmp.Or(err, t.readLastKey(ctx, node, keys))
		}
		time.Sleep(settling)
		return keys, err
	})
	for node := range t.cluster.addresses {
		err = cmp.Or(err, t.checkNode(ctx, node, keys))
	}
	return err
}

// writeAll writes each key once, with the number 1 in its value.
func writeAll(writers []client, keys int, values values) error {
	_, err := inParallel(len(writers), func(w int) (_ int, err error) {
		pairs := make([]pair, txnWrites)
		for first := w * txnWrites; first < keys && err == nil; first += len(writers) * txnWrites {
			for i := range pairs {
				pairs[i].key = appendKey(pairs[i].key[:0], first+i)
				pairs[i].value = values.fill(pairs[i].value, pairs[i].key, 1)
			}
			err = writers[w].(library).putAll(pairs)
		}
		return 0, err
	})
	return err
}

// readLastKey sends a linearizable read, which a node answers only when it has applied every acknowledged write.
func (t trial) readLastKey(ctx context.Context, node, keys int) error {
	deadline, _ := ctx.Deadline()
	clients, closeAll, err := connect(ctx, t.protocol, t.cluster.addresses[node], 1, deadline)
	if err != nil {
		return err
	}
	defer closeAll()

	_, err = clients[0].Get(appendKey(nil, keys-1))
	return err
}

func (t trial) checkNode(ctx context.Context, node, keys int) error {
	l, err := openLibrary(ctx, t.protocol, t.cluster.addresses[node])
	if err != nil {
		return err
	}
	defer l.Close()
	return checkListing(ctx, l.listings()[0], keys, newValues(t.valueBytes))
}

// checkListing returns an error unless a listing has exactly the keys and values of writeAll, in their order.
func checkListing(ctx context.Context, l listing, keys int, values values) error {
	var wantKey, wantValue []byte
	var wrong error
	listed := 0
	err := l.list(ctx, func(key, value []byte) {
		wantKey = appendKey(wantKey[:0], listed)
		wantValue = values.fill(wantValue, wantKey, 1)
		if wrong == nil && (!bytes.Equal(key, wantKey) || !bytes.Equal(value, wantValue)) {
			wrong = fmt.Errorf("the listing has the key %s with the value %s; want %s with %s", key, begins(value), wantKey, begins(wantValue))
		}
		listed++
	})

	if listed != keys {
		wrong = fmt.Errorf("the listing has %d keys; want %d", listed, keys)
	}
	return cmp.Or(err, wrong)
}

// measureList counts each listed key as an operation.
func (t trial) measureList(ctx context.Context, keys int) error {
	leader, err := t.cluster.leader(ctx)
	if err != nil {
		return err
	}
	library, err := openLibrary(ctx, t.protocol, t.cluster.addresses[leader])
	if err != nil {
		return err
	}
	defer library.Close()

	values := newValues(t.valueBytes)
	for _, l := range library.listings() {
		listOnce := func() (int, error) { return keys, checkListing(ctx, l, keys, values) }
		err := t.meter(ctx, costRow{opList, keys, l.form}, func() (int, error) {
			return inParallel(listers, func(int) (int, error) { return repeatFor(t.measure, listOnce) })
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// measureRestart stops a follower with SIGTERM, and measures from its next start until it answers a linearizable read. Afterwards, it must
// list all keys with their values.
func (t trial) measureRestart(ctx context.Context, keys int) error {
	leader, err := t.cluster.leader(ctx)
	if err != nil {
		return err
	}
	node := (leader + 1) % len(t.cluster.members)
	stopped := t.cluster.members[node]
	stopped.stop()

	err = t.meter(ctx, costRow{Op: opRestart, Size: keys}, func() (int, error) {
		p, err := stopped.startAgain(ctx)
		if err != nil {
			return 0, err
		}
		t.cluster.members[node] = p

		return 1, until(ctx, readyMax, p, func(ctx context.Context) error {
			// After a refused connection, gRPC would wait for a second, in which the other nodes use CPU time.
			conn, err := net.Dial("tcp", t.cluster.addresses[node])
			if err != nil {
				return err
			}
			conn.Close()
			return t.readLastKey(ctx, node, keys)
		})
	})
	return cmp.Or(err, t.checkNode(ctx, node, keys))
}
