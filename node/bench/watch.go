package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// watchWriters is the number of concurrent writes if each watcher has its own key.
const watchWriters = 16

// watchForm is a system, and how its watchers connect.
type watchForm struct {
	name string
	system
	shared bool // the watchers share few connections, which only etcd can do
}

// fanOut is the result of one measurement of watches.
type fanOut struct {
	perCPUSecond float64 // events per CPU second of all nodes
	p50, p99     float64 // milliseconds from sending a write to the arrival of its event
	others       float64 // cores that other programs have used
}

// watches measures watches and expiry, and prints the results as they come.
func (c *comparison) watches(ctx context.Context, out io.Writer) error {
	var forms []watchForm
	for _, s := range c.systems {
		if forms = append(forms, watchForm{name: s.name, system: s}); s.protocol == speakEtcdGRPC {
			forms = append(forms, watchForm{name: s.name + ", shared connections", system: s, shared: true})
		}
	}
	fmt.Fprintf(out, "%s; etcd %s; %d cores; %d repetitions of %v.\n\n", orNone(c.machine.raftd), c.machine.etcd, c.machine.cores, c.reps, c.measure)
	fmt.Fprintf(out, "| watchers | keys | system | events per CPU second | %s ÷ this | delay p50 ms | p99 ms | CPU others |\n|--:|---|---|--:|--:|--:|--:|--:|\n", forms[0].name)
	for _, n := range c.connections {
		for _, keys := range []int{1, n} {
			var first float64
			for i, form := range forms {
				reps, err := c.fanOuts(ctx, form, n, keys)
				if err != nil {
					return fmt.Errorf("bench: %s with %d watchers of %d keys: %w", form.name, n, keys, err)
				}
				of := func(field func(fanOut) float64) spread {
					values := make([]float64, len(reps))
					for i := range reps {
						values[i] = field(reps[i])
					}
					return spreadOf(values)
				}
				rate := of(func(f fanOut) float64 { return f.perCPUSecond })
				if i == 0 {
					first = rate.median
				}
				fmt.Fprintf(out, "| %d | %d | %s | %.0f [%.0f–%.0f] | %.2f | %.2f | %.2f | %.2f |\n", n, keys, form.name, rate.median, rate.min, rate.max, first/rate.median,
					of(func(f fanOut) float64 { return f.p50 }).median, of(func(f fanOut) float64 { return f.p99 }).median, of(func(f fanOut) float64 { return f.others }).max)
			}
		}
	}
	if err := c.expiries(ctx, out); err != nil {
		return err
	}
	fmt.Fprintf(out, "\nA row with more than %.2f cores of other programs is disturbed. Repeat: `%s`\n", quietMax, c.command)
	return nil
}

// topic is a watched key. It has one write at a time, and the next one follows when all its watchers have the event.
type topic struct {
	key      []byte
	watchers int64
	write    atomic.Pointer[topicWrite]
}

type topicWrite struct {
	number  string // as the value contains it
	sent    time.Time
	missing atomic.Int64
	done    chan struct{}
}

// audience is the watchers of one measurement.
type audience struct {
	topics []*topic
	fail   context.CancelCauseFunc
	mu     sync.Mutex
	delays []time.Duration
}

// arrived counts an event, and checks that it is that of the current write.
func (a *audience) arrived(t *topic, number []byte) {
	w := t.write.Load()
	if w == nil || w.number != string(number) {
		a.fail(fmt.Errorf("a watcher of %s got the write %q, which is not the current one", t.key, number))
		return
	}
	delay := time.Since(w.sent)
	a.mu.Lock()
	a.delays = append(a.delays, delay)
	a.mu.Unlock()
	switch missing := w.missing.Add(-1); {
	case missing == 0:
		close(w.done)
	case missing < 0:
		a.fail(fmt.Errorf("a watcher of %s got the write %s twice", t.key, number))
	}
}

// fanOuts connects the watchers to all nodes, and returns one result for each repetition.
func (c *comparison) fanOuts(ctx context.Context, form watchForm, watchers, keys int) (reps []fanOut, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	a := &audience{fail: fail}
	for i := range keys {
		a.topics = append(a.topics, &topic{key: appendKey(nil, i), watchers: int64(watchers / keys)})
	}
	if err := a.connect(ctx, form, watchers); err != nil {
		return nil, err
	}
	writers, closeAll, err := form.writers(ctx, min(keys, watchWriters))
	if err != nil {
		return nil, err
	}
	defer closeAll()
	var pids []int
	for _, p := range form.cluster.members {
		pids = append(pids, p.cmd.Process.Pid)
	}
	a.publish(ctx, form.cluster, writers, c.valueBytes, c.warmup)
	for range c.reps {
		before, err1 := takeSample(pids, "")
		delays := a.publish(ctx, form.cluster, writers, c.valueBytes, c.measure)
		after, err2 := takeSample(pids, "")
		if err := errors.Join(context.Cause(ctx), err1, err2); err != nil {
			return nil, err
		}
		cpu := 0.0
		for _, pid := range pids {
			cpu += after.of[pid] - before.of[pid]
		}
		others := (after.busy - before.busy - cpu - (after.self - before.self)) / after.at.Sub(before.at).Seconds()
		reps = append(reps, fanOut{float64(len(delays)) / cpu, inMilliseconds(percentile(delays, 50)), inMilliseconds(percentile(delays, 99)), max(0, others)})
	}
	return reps, nil
}

func inMilliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// writers returns n clients of the leader.
func (s system) writers(ctx context.Context, n int) ([]client, func(), error) {
	leader, err := s.cluster.leader(ctx)
	if err != nil {
		return nil, nil, err
	}
	deadline, _ := ctx.Deadline()
	return connect(ctx, s.protocol, s.cluster.addresses[leader], n, deadline)
}

// publish writes for a time, and returns the sorted delays of all events.
func (a *audience) publish(ctx context.Context, k *cluster, writers []client, valueBytes int, d time.Duration) []time.Duration {
	var all sync.WaitGroup
	end, values := time.Now().Add(d), newValues(valueBytes)
	for first, writer := range writers {
		all.Go(func() {
			var value []byte
			for i := first; time.Now().Before(end) && ctx.Err() == nil; {
				t := a.topics[i]
				value = values.fill(value, t.key, atomic.AddUint64(&k.number, 1))
				w := &topicWrite{number: string(value[valueNumberAt:][:valueNumber]), sent: time.Now(), done: make(chan struct{})}
				w.missing.Store(t.watchers)
				t.write.Store(w)
				if err := writer.Put(t.key, value); err != nil {
					a.fail(err)
				}
				select {
				case <-w.done:
				case <-ctx.Done():
				case <-time.After(readyMax):
					a.fail(errors.New("watchers without the event of a write: " + strconv.FormatInt(w.missing.Load(), 10)))
				}
				if i += len(writers); i >= len(a.topics) {
					i = first
				}
			}
		})
	}
	all.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	delays := a.delays
	a.delays = nil
	slices.Sort(delays)
	return delays
}
