package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// These rows compare the CPU time that the servers need for the same work. Each repetition has new clusters, so that no row inherits the
// history or the heap of the throughput rows.
const (
	opBulk    = "bulk"
	opList    = "list"
	opRestart = "restart"
	opWatch   = "watch"
	opLock    = "lock"
)

// costRow names a measurement of CPU time.
type costRow struct {
	Op   string
	Size int    // keys, watchers or contenders
	Form string // how the clients use the store, if there are several ways
}

// cost is one measurement of CPU time.
type cost struct {
	costRow
	Rep        int
	System     string
	Ops        int
	Seconds    float64
	CPUServers float64 // CPU seconds of all nodes
	CPUOther   float64 // CPU seconds of all programs outside this benchmark
}

// trial is one repetition of some rows on a new cluster.
type trial struct {
	*comparison
	system
	rep int
}

func (o *options) measures(ops ...string) bool {
	return slices.ContainsFunc(ops, func(op string) bool { return slices.Contains(o.ops, op) })
}

// costSystems returns the systems with Go clients.
func (o *options) costSystems() []system {
	return slices.DeleteFunc(o.chosenSystems(), func(s system) bool { return !isLibrary(s.protocol) })
}

// measureCosts measures the chosen rows. Each repetition begins with a different system.
func (c *comparison) measureCosts(ctx context.Context) error {
	var plans []func(trial) error
	if c.measures(opBulk, opList, opRestart) {
		for _, keys := range c.sizes {
			plans = append(plans, func(t trial) error { return t.measureData(ctx, keys) })
		}
	}
	if c.measures(opWatch) {
		plans = append(plans, func(t trial) error { return t.measureWatch(ctx) })
	}
	if c.measures(opLock) {
		plans = append(plans, func(t trial) error { return t.measureLock(ctx) })
	}

	systems := c.costSystems()
	for rep := range c.reps {
		for _, plan := range plans {
			for i := range systems {
				s := systems[(i+rep)%len(systems)]
				err := c.onNewCluster(ctx, trial{c, s, rep}, plan)
				if err != nil {
					return fmt.Errorf("bench: %s: %w", s.name, err)
				}
			}
		}
	}
	return nil
}

func (c *comparison) onNewCluster(ctx context.Context, t trial, plan func(trial) error) (err error) {
	dir, err := os.MkdirTemp(c.work, "trial-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	t.cluster, err = c.startCluster(ctx, dir, t.system)
	defer t.cluster.kill()
	if err != nil {
		return err
	}
	return plan(t)
}

// meter runs `work`, which returns the number of its operations, and records the CPU time of all nodes meanwhile. A node that `work`
// starts counts from its first instruction.
func (t trial) meter(ctx context.Context, row costRow, work func() (ops int, err error)) error {
	profiled := t.startProfile(ctx, t.system, t.rep, row)
	before, errBefore := takeSample(t.cluster.pids(), "")
	ops, err := work()
	after, errAfter := takeSample(t.cluster.pids(), "")
	err = errors.Join(err, errBefore, errAfter, <-profiled)
	if err == nil && ops == 0 {
		err = errors.New("no operation has finished; raise -time")
	}
	if err != nil {
		return fmt.Errorf("%s at size %d: %w", row.Op, row.Size, err)
	}
	if !t.measures(row.Op) { // it has only prepared another row
		return nil
	}

	m := cost{costRow: row, Rep: t.rep, System: t.name, Ops: ops, Seconds: after.at.Sub(before.at).Seconds()}
	for pid, cpu := range after.of {
		m.CPUServers += cpu - before.of[pid]
	}
	m.CPUOther = max(0, after.busy-before.busy-m.CPUServers-(after.self-before.self))

	fmt.Fprintf(t.stderr, "%d/%d %s %d %s %s: %s per operation, %d operations\n", t.rep+1, t.reps, row.Op, row.Size, t.name, row.Form, cpuTime(m.perOp()), ops)
	t.costs = append(t.costs, m)
	return t.lines.Encode(m)
}

func (m cost) perOp() float64 { return m.CPUServers / float64(m.Ops) }

// repeatFor calls `round` until the time is over, but at least once, and adds up its operations.
func repeatFor(d time.Duration, round func() (ops int, err error)) (ops int, err error) {
	for end := time.Now().Add(d); err == nil && (ops == 0 || time.Now().Before(end)); {
		var more int
		more, err = round()
		ops += more
	}
	return ops, err
}

// inParallel runs `work` n times at once, and adds up its operations.
func inParallel(n int, work func(i int) (ops int, err error)) (sum int, err error) {
	var all sync.WaitGroup
	ops := make([]int, n)
	errs := make([]error, n)
	for i := range n {
		all.Go(func() { ops[i], errs[i] = work(i) })
	}
	all.Wait()

	for _, more := range ops {
		sum += more
	}
	return sum, cmp.Or(errs...)
}

// startProfile records a CPU profile of raftd's leader in the first repetition, if -profile asks for it. The channel gets the result.
func (c *comparison) startProfile(ctx context.Context, s system, rep int, row costRow) <-chan error {
	profiled := make(chan error, 1)
	if c.profile == "" || s.binary == "" || rep > 0 || row.Op == opRestart || row.Form == ownClients {
		profiled <- nil
		return profiled
	}

	leader, err := s.cluster.leader(ctx)
	if err != nil {
		profiled <- err
		return profiled
	}
	file := filepath.Join(c.profile, fmt.Sprintf("%s-%s-%d.pprof", s.name, row.Op, row.Size))
	go func() { profiled <- saveProfile(ctx, s.cluster.debug[leader], file, c.warmup+c.measure) }()
	return profiled
}
