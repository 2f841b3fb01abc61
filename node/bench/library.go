package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	raftd "raftlab/node/client"
)

const (
	keyPrefix = "k" // of all keys of appendKey
	lockName  = "lock"
	lockTTL   = time.Minute // the default of etcd's sessions
)

type pair struct{ key, value []byte }

// library is the Go client of a store, with its default settings. It is safe for concurrent use, except for lock.
type library interface {
	client
	// putAll writes the keys in one transaction.
	putAll(pairs []pair) error
	// watch calls ready once the watch is established, and then changed with each new value, until it fails.
	watch(ctx context.Context, key string, ready func(), changed func(value []byte)) error
	listings() []listing
	// lock waits for the lock. The token is higher than that of every earlier holder.
	lock(ctx context.Context) (token uint64, unlock func(context.Context) error, err error)
}

// listing is one way to read all keys with their values, from one state.
type listing struct {
	form string
	list func(ctx context.Context, visit func(key, value []byte)) error
}

func openLibrary(ctx context.Context, protocol, address string) (library, error) {
	if protocol == speakRaftd {
		c, err := raftd.New(raftd.Config{Nodes: []string{address}})
		return raftdLibrary{ctx, c}, err
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{address}, Context: ctx})
	return &etcdLibrary{ctx: ctx, client: c}, err
}

type raftdLibrary struct {
	ctx    context.Context
	client *raftd.Client
}

func (l raftdLibrary) Close() error {
	l.client.Close()
	return nil
}

func (l raftdLibrary) Put(key, value []byte) error {
	_, err := l.client.Put(l.ctx, string(key), raftd.Value{Data: value})
	return err
}

func (l raftdLibrary) Get(key []byte) ([]byte, error) {
	value, err := l.client.Get(l.ctx, string(key))
	return value.Data, err
}

func (l raftdLibrary) putAll(pairs []pair) error {
	puts := make([]raftd.Op, len(pairs))
	for i, p := range pairs {
		puts[i] = raftd.OpPut(string(p.key), raftd.Value{Data: p.value})
	}
	_, err := l.client.Txn(l.ctx, raftd.Txn{Then: puts})
	return err
}

func (l raftdLibrary) watch(ctx context.Context, key string, ready func(), changed func(value []byte)) error {
	for event, err := range l.client.WatchKey(ctx, key) {
		switch {
		case err != nil:
			return err
		case event.Reset:
			ready()
		default:
			changed(event.Changes[0].Value.Data)
		}
	}
	return errWatchEnded
}

var errWatchEnded = errors.New("a watch has ended")

func (l raftdLibrary) listings() []listing { return []listing{{list: l.list}} }

func (l raftdLibrary) list(ctx context.Context, visit func(key, value []byte)) error {
	for entry, err := range l.client.List(ctx, keyPrefix) {
		if err != nil {
			return err
		}
		visit([]byte(entry.Key), entry.Value.Data)
	}
	return nil
}

func (l raftdLibrary) lock(ctx context.Context) (uint64, func(context.Context) error, error) {
	lease, err := l.client.Lock(ctx, lockName, lockTTL)
	if err != nil {
		return 0, nil, err
	}
	return uint64(lease.Token()), lease.Release, nil
}

type etcdLibrary struct {
	ctx     context.Context
	client  *clientv3.Client
	session *concurrency.Session // one lease for all locks; nil before the first
}

func (l *etcdLibrary) Close() error { return l.client.Close() }

func (l *etcdLibrary) Put(key, value []byte) error {
	_, err := l.client.Put(l.ctx, string(key), string(value))
	return err
}

func (l *etcdLibrary) Get(key []byte) ([]byte, error) {
	r, err := l.client.Get(l.ctx, string(key))
	if err != nil {
		return nil, err
	}
	if len(r.Kvs) != 1 {
		return nil, fmt.Errorf("bench: etcd returned %d values for key %s; want one", len(r.Kvs), key)
	}
	return r.Kvs[0].Value, nil
}

func (l *etcdLibrary) putAll(pairs []pair) error {
	puts := make([]clientv3.Op, len(pairs))
	for i, p := range pairs {
		puts[i] = clientv3.OpPut(string(p.key), string(p.value))
	}
	_, err := l.client.Txn(l.ctx).Then(puts...).Commit()
	return err
}

// watch begins with a linearizable read, as a watch of raftd does. Otherwise a follower could still send the write of an earlier measurement.
func (l *etcdLibrary) watch(ctx context.Context, key string, ready func(), changed func(value []byte)) error {
	_, err := l.client.Get(ctx, key)
	if err != nil {
		return err
	}

	for reply := range l.client.Watch(ctx, key, clientv3.WithCreatedNotify()) {
		if reply.Err() != nil {
			return reply.Err()
		}
		if reply.Created {
			ready()
		}
		for _, event := range reply.Events {
			changed(event.Kv.Value)
		}
	}
	return errWatchEnded
}

// listings leaves out pages of Range, for each of which etcd counts all remaining keys.
func (l *etcdLibrary) listings() []listing {
	return []listing{{"one Range", l.listAtOnce}, {"RangeStream", l.listAsStream}}
}

func (l *etcdLibrary) listAtOnce(ctx context.Context, visit func(key, value []byte)) error {
	reply, err := l.client.Get(ctx, keyPrefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	visitAll(reply.Kvs, visit)
	return nil
}

func (l *etcdLibrary) listAsStream(ctx context.Context, visit func(key, value []byte)) error {
	chunks, err := l.client.GetStream(ctx, keyPrefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	for chunk := range chunks {
		if chunk.Err() != nil {
			return chunk.Err()
		}
		visitAll(chunk.Kvs, visit)
	}
	return nil
}

func visitAll(pairs []*mvccpb.KeyValue, visit func(key, value []byte)) {
	for _, pair := range pairs {
		visit(pair.Key, pair.Value)
	}
}

func (l *etcdLibrary) lock(ctx context.Context) (token uint64, unlock func(context.Context) error, err error) {
	if l.session == nil {
		l.session, err = concurrency.NewSession(l.client, concurrency.WithTTL(int(lockTTL.Seconds())))
	}
	if err != nil {
		return 0, nil, err
	}

	mutex := concurrency.NewMutex(l.session, lockName)
	err = mutex.Lock(ctx)
	if err != nil {
		return 0, nil, err
	}
	return uint64(mutex.Header().Revision), mutex.Unlock, nil
}
