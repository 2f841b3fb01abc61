package main

import (
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// These are the ways in which watchers are spread over Go clients.
const (
	sharedClients = "√n clients"
	ownClients    = "a client per watcher"
)

// measureWatch counts each event that reaches a watcher as an operation.
func (t trial) measureWatch(ctx context.Context) error {
	// In the other order, the large heap of many connections would hide the cost of garbage collection.
	err := t.measureFanOut(ctx, sharedClients, int(math.Sqrt(float64(t.watchers))))
	if err != nil {
		return err
	}
	return t.measureFanOut(ctx, ownClients, t.watchers)
}

func (t trial) measureFanOut(ctx context.Context, form string, clients int) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	a := &audience{key: appendKey(nil, 0), watchers: t.watchers, fail: fail}
	err := a.connect(ctx, t.system, clients)
	if err != nil {
		return err
	}
	writers, closeAll, err := t.writers(ctx, 1)
	if err != nil {
		return err
	}
	defer closeAll()

	values := newValues(t.valueBytes)
	publish := func() (int, error) {
		t.cluster.number++
		return t.watchers, a.publish(ctx, writers[0], values.fill(nil, a.key, t.cluster.number))
	}
	_, err = repeatFor(t.warmup, publish)
	if err != nil {
		return err
	}
	return t.meter(ctx, costRow{opWatch, t.watchers, form}, func() (int, error) { return repeatFor(t.measure, publish) })
}

// audience is the watchers of one key. The key has one write at a time, and the next one follows when all watchers have the event.
type audience struct {
	key      []byte
	watchers int
	fail     context.CancelCauseFunc
	write    atomic.Pointer[watchedWrite]
}

type watchedWrite struct {
	number  string // as the value contains it
	missing atomic.Int64
	done    chan struct{}
}

// connect opens the watches with clients of each node in turn, and returns when all are established. They end with the context.
func (a *audience) connect(ctx context.Context, s system, clients int) error {
	libraries := make([]library, clients)
	for i := range libraries {
		l, err := openLibrary(ctx, s.protocol, s.cluster.addresses[i%len(s.cluster.addresses)])
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { l.Close() })
		libraries[i] = l
	}

	changed := func(value []byte) { a.arrived(value[valueNumberAt:][:valueNumber]) }
	var established sync.WaitGroup
	connecting := make(chan struct{}, 64) // more at once would overflow the queues of the listeners
	for i := range a.watchers {
		connecting <- struct{}{}
		established.Add(1)
		ready := sync.OnceFunc(func() { <-connecting; established.Done() })
		go func() {
			defer ready()
			a.fail(libraries[i%clients].watch(ctx, string(a.key), ready, changed))
		}()
	}
	established.Wait()
	return context.Cause(ctx)
}

// arrived counts an event, and checks that it is that of the current write.
func (a *audience) arrived(number []byte) {
	w := a.write.Load()
	if w == nil || w.number != string(number) {
		a.fail(fmt.Errorf("a watcher got the write %q, which is not the current one", number))
		return
	}

	missing := w.missing.Add(-1)
	switch {
	case missing == 0:
		close(w.done)
	case missing < 0:
		a.fail(fmt.Errorf("a watcher got the write %s twice", number))
	}
}

// publish writes the key, and waits until each watcher has the event.
func (a *audience) publish(ctx context.Context, writer client, value []byte) error {
	w := &watchedWrite{number: string(value[valueNumberAt:][:valueNumber]), done: make(chan struct{})}
	w.missing.Store(int64(a.watchers))
	a.write.Store(w)
	err := writer.Put(a.key, value)
	if err != nil {
		return err
	}

	select {
	case <-w.done:
	case <-ctx.Done():
	case <-time.After(readyMax):
		return fmt.Errorf("%d watchers lack the event of a write", w.missing.Load())
	}
	return context.Cause(ctx)
}
