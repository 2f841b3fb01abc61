package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	raftd "raftlab/node/client"
)

const (
	opExpiry       = "expiry"
	expiringPrefix = "expiring/"
)

// expirer is a client that can write keys that expire.
type expirer interface {
	// putExpiring writes txnWrites keys in one transaction, from the key with the number `first` on.
	putExpiring(first int, ttl time.Duration) error
	anyExpiring(ctx context.Context) (bool, error)
}

func (l raftdLibrary) putExpiring(first int, ttl time.Duration) error {
	puts := make([]raftd.Op, txnWrites)
	for i := range puts {
		puts[i] = raftd.OpPut(fmt.Sprint(expiringPrefix, first+i), raftd.Value{Data: []byte("v"), TTL: ttl})
	}
	_, err := l.client.Txn(l.ctx, raftd.Txn{Then: puts})
	return err
}

func (l raftdLibrary) anyExpiring(ctx context.Context) (bool, error) {
	for _, err := range l.client.List(ctx, expiringPrefix) {
		return err == nil, err
	}
	return false, nil
}

// putExpiring gives each transaction one lease. etcd counts whole seconds.
func (l *etcdLibrary) putExpiring(first int, ttl time.Duration) error {
	lease, err := l.client.Grant(l.ctx, int64(ttl.Round(time.Second)/time.Second))
	if err != nil {
		return err
	}
	puts := make([]clientv3.Op, txnWrites)
	for i := range puts {
		puts[i] = clientv3.OpPut(fmt.Sprint(expiringPrefix, first+i), "v", clientv3.WithLease(lease.ID))
	}
	_, err = l.client.Txn(l.ctx).Then(puts...).Commit()
	return err
}

// anyExpiring asks for the leases, because a range of keys makes etcd count all of them, which would delay the measured writes.
func (l *etcdLibrary) anyExpiring(ctx context.Context) (bool, error) {
	r, err := l.client.Leases(ctx)
	return err == nil && len(r.Leases) > 0, err
}

// expiries prints how long writes take while many keys expire together.
func (c *comparison) expiries(ctx context.Context, out io.Writer) error {
	fmt.Fprintf(out, "\n| %d keys expire together | slowest write in the second before, ms | slowest write meanwhile, ms | all gone after, ms |\n|---|--:|--:|--:|\n", c.expiring)
	for _, s := range c.systems {
		if !isLibrary(s.protocol) {
			continue
		}
		clients, closeAll, err := s.writers(ctx, bulkWriters)
		if err != nil {
			return err
		}
		row, err := c.expiry(ctx, clients)
		if closeAll(); err != nil {
			return fmt.Errorf("bench: expiry in %s: %w", s.name, err)
		}
		fmt.Fprintf(out, "| %s | %s |\n", s.name, row)
	}
	return nil
}

func (c *comparison) expiry(ctx context.Context, clients []client) (row string, err error) {
	due := time.Now().Add(c.lifetime)
	var all sync.WaitGroup
	errs := make([]error, len(clients))
	for i, writer := range clients {
		all.Go(func() {
			for first := i * txnWrites; first < c.expiring && errs[i] == nil; first += len(clients) * txnWrites {
				if errs[i] = errors.New("the keys were not written 2 s before their end; raise -lifetime"); time.Until(due) > 2*time.Second {
					errs[i] = writer.(expirer).putExpiring(first, time.Until(due))
				}
			}
		})
	}
	all.Wait()
	for _, err := range errs {
		if err != nil {
			return "", err
		}
	}
	begin := due.Add(-time.Second / 2) // etcd's rounding can end a lease this much earlier
	time.Sleep(time.Until(begin) - time.Second)
	var before, meanwhile time.Duration
	key, values := appendKey(nil, 0), newValues(c.valueBytes)
	gone := make(chan error, 1) // another client looks for the end, so that a write is always under way
	go func() {
		left, err := true, error(nil)
		for time.Sleep(time.Until(due)); left && err == nil; {
			time.Sleep(50 * time.Millisecond)
			left, err = clients[1].(expirer).anyExpiring(ctx)
		}
		gone <- err
	}()
	for len(gone) == 0 {
		sent := time.Now()
		if err := clients[0].Put(key, values.fill(nil, key, 1)); err != nil {
			return "", err
		}
		if took := time.Since(sent); time.Now().Before(begin) {
			before = max(before, took)
		} else {
			meanwhile = max(meanwhile, took)
		}
	}
	return fmt.Sprintf("%.1f | %.1f | %d", inMilliseconds(before), inMilliseconds(meanwhile), time.Since(due).Milliseconds()), <-gone
}
