package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// cell is one measurement. Rep, Op, Connections and System say what was measured.
type cell struct {
	Rep         int
	Op          string
	Connections int
	System      string
	measured
	CPULeader     float64   // CPU seconds of the leader; for the system `bare`, of its only process
	CPUFollowers  []float64 // CPU seconds of each follower
	LeaderChanged bool      // the leader changed during the measurement
}

// comparison is one run of the benchmark.
type comparison struct {
	options
	work     string // directory with all data
	stderr   io.Writer
	systems  []system
	clusters []*cluster
	cells    []cell
	costs    []cost
	lines    *json.Encoder // gets each measurement, for -json
	filled   int           // number of keys that had the correct value when they were read back, before the first measurement
	machine  machine
}

// compare starts all systems, measures them and prints the report. At the end, also after an error, compare kills all processes
// and deletes all data of the run.
func compare(ctx context.Context, o options, stdout, stderr io.Writer) (err error) {
	c := &comparison{options: o, stderr: stderr}
	if inMemory(o.dir) {
		return fmt.Errorf("bench: -dir %s is in memory, where fsync has no effect; use a directory on a disk", o.dir)
	}
	cores := 0
	if o.cores > 0 {
		if cores, err = useCores(o.cores); err != nil {
			return fmt.Errorf("bench: -cores %d: %w", o.cores, err)
		}
	}
	if c.work, err = os.MkdirTemp(o.dir, "raftbench-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(c.work)) }()
	if c.work, err = filepath.Abs(c.work); err != nil {
		return err
	}
	if c.disk == "" {
		c.disk = diskOf(c.work)
	}
	c.machine = describeMachine(o, c.work, c.disk, cores)
	if c.profile != "" {
		err = os.MkdirAll(c.profile, 0o755)
	}
	if err != nil {
		return err
	}

	c.lines = json.NewEncoder(io.Discard)
	if c.json != "" {
		f, err := os.Create(c.json)
		if err != nil {
			return err
		}
		defer f.Close()
		c.lines = json.NewEncoder(f)
	}

	took := c.estimate()
	fmt.Fprintf(stderr, "the run takes about %v\n", took.Round(time.Second))
	ctx, cancel := context.WithTimeoutCause(ctx, 2*took+2*time.Minute, errors.New("bench: the run was stopped, because it took more than twice the expected time"))
	defer cancel()

	if c.measures(opPut, opGet, opExpiry) {
		err = c.measureSideBySide(ctx, stdout)
	}
	if err == nil {
		err = c.measureCosts(ctx)
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if len(c.cells)+len(c.costs) > 0 {
		c.report(stdout)
	}
	return errors.Join(err, c.invalid())
}

// throughputOps returns the chosen operations that have cells.
func (o *options) throughputOps() []string {
	return slices.DeleteFunc(slices.Clone(o.ops), func(op string) bool { return op != opPut && op != opGet })
}

// planned returns the number of cells.
func (o *options) planned() int {
	return len(o.chosenSystems()) * len(o.throughputOps()) * len(o.connections) * o.reps
}

// estimate returns the expected duration of the run, from times that were seen on two cores.
func (o *options) estimate() time.Duration {
	const perCluster, perKey = 2 * time.Second, 40 * time.Microsecond
	load := o.warmup + o.measure + 250*time.Millisecond

	var trials time.Duration // of one system in one repetition; in some rows, etcd has two forms
	if o.measures(opBulk, opList, opRestart) {
		for _, keys := range o.sizes {
			trials += perCluster + time.Duration(keys)*perKey + load
		}
	}
	if o.measures(opWatch) {
		trials += perCluster + 2*load
	}
	if o.measures(opLock) {
		trials += perCluster + load
	}

	systems := time.Duration(len(o.costSystems()))
	took := 5*perCluster + time.Duration(o.planned())*load + systems*time.Duration(o.reps)*trials
	if o.measures(opExpiry) {
		took += systems * (o.lifetime + perCluster)
	}
	return took
}

// measureSideBySide measures throughput and expiry, on clusters that run all the time.
func (c *comparison) measureSideBySide(ctx context.Context, stdout io.Writer) error {
	defer func() {
		for _, k := range c.clusters {
			k.kill()
		}
	}()

	err := c.start(ctx)
	if err == nil {
		err = c.all(ctx)
	}
	if err == nil && c.measures(opExpiry) {
		err = c.expiries(ctx, stdout)
	}
	return err
}

// start starts every cluster and writes every key once, so that every read finds a value.
func (c *comparison) start(ctx context.Context) error {
	started := map[system]*cluster{} // a store's Go client and its plain HTTP use the same cluster
	for _, s := range c.chosenSystems() {
		store := system{name: strings.TrimSuffix(strings.TrimSuffix(s.name, "-http"), "-grpc"), binary: s.binary}
		if started[store] == nil {
			k, err := c.startCluster(ctx, c.work, s)
			c.clusters = append(c.clusters, k) // also after an error, so that its processes are killed
			if err != nil {
				return err
			}
			started[store] = k
		}
		s.cluster = started[store]
		c.systems = append(c.systems, s)
	}

	done := make(map[*cluster]bool)
	for _, s := range c.systems {
		if s.protocol == speakBare || done[s.cluster] {
			continue
		}
		done[s.cluster] = true
		m, _, err := c.load(ctx, s, opFill, 64)
		if err == nil && m.Errors+m.Wrong > 0 {
			err = fmt.Errorf("bench: not every key could be written to %s before the measurements: %s %s", s.name, m.FirstError, m.FirstWrong)
		}
		if err != nil {
			return err
		}
		c.filled += m.Verified
	}
	return nil
}

// all runs the benchmark for every cell of the result tables. The speed of a machine changes with time, so all systems are measured
// directly one after another. Each repetition begins with a different system.
func (c *comparison) all(ctx context.Context) error {
	for rep := range c.reps {
		for _, n := range c.connections {
			for _, op := range c.throughputOps() {
				for i := range c.systems {
					measured, err := c.cell(ctx, rep, op, n, c.systems[(i+rep)%len(c.systems)])
					if err != nil {
						return err
					}
					c.cells = append(c.cells, measured)
					if err := c.lines.Encode(measured); err != nil {
						return err
					}
				}
			}
		}
	}
	return nil
}

func (c *comparison) cell(ctx context.Context, rep int, op string, connections int, s system) (cell, error) {
	profiled := c.startProfile(ctx, s, rep, costRow{Op: op, Size: connections})
	m, leader, err := c.load(ctx, s, op, connections)
	if err := errors.Join(err, <-profiled); err != nil {
		return cell{}, err
	}
	out := cell{Rep: rep, Op: op, Connections: connections, System: s.name, measured: *m, CPUFollowers: []float64{}}
	after, err := s.cluster.leader(ctx)
	out.LeaderChanged = err != nil || after != leader
	for i, p := range s.cluster.members {
		cpu := m.CPUOf[p.cmd.Process.Pid]
		if i == leader {
			out.CPULeader = cpu
		} else {
			out.CPUFollowers = append(out.CPUFollowers, cpu)
		}
	}
	fmt.Fprintf(c.stderr, "%d/%d %s %3d %-10s %7.0f/s  p50 %-9v p99 %-9v other cpu %.2f%s\n", rep+1, c.reps, op, connections, s.name,
		float64(m.Ops)/m.Seconds, m.P50.Round(time.Microsecond), m.P99.Round(time.Microsecond), m.CPUOther/m.Seconds, out.remark())
	return out, nil
}

// remark returns a description of the problems of a cell, or an empty string.
func (c cell) remark() (s string) {
	if c.LeaderChanged {
		s += "  leader changed"
	}
	if c.Errors > 0 {
		s += fmt.Sprintf("  %d errors: %s", c.Errors, c.FirstError)
	}
	if c.Wrong > 0 {
		s += fmt.Sprintf("  %d WRONG: %s", c.Wrong, c.FirstWrong)
	}
	return s
}

// load runs a load process against the system's leader, or with -follower against another node. load also returns the
// leader's position in the cluster.
func (c *comparison) load(ctx context.Context, s system, op string, connections int) (*measured, int, error) {
	var pids []int
	for _, k := range c.clusters {
		for _, p := range k.members {
			if err := p.ended(); err != nil {
				return nil, 0, err
			}
			pids = append(pids, p.cmd.Process.Pid)
		}
	}
	leader, err := s.cluster.leader(ctx)
	if err != nil {
		return nil, 0, err
	}
	target := leader
	if c.follower {
		target = (leader + 1) % len(s.cluster.addresses)
	}
	var profile string
	if c.profile != "" && op != opFill {
		profile = filepath.Join(c.profile, fmt.Sprintf("%s-%s-%d-client.pprof", s.name, op, connections))
	}
	m, err := s.cluster.load(ctx, target, load{
		Protocol: s.protocol, Op: op, Connections: connections, Keys: c.keys, ValueBytes: c.valueBytes,
		Warmup: c.warmup, Measure: c.measure, Verify: c.verify, PIDs: pids, Disk: c.disk, Profile: profile,
	})
	if err != nil {
		return nil, 0, fmt.Errorf("bench: measure %s, %s with %d connections: %w", s.name, op, connections, err)
	}
	return m, leader, nil
}

func (k *cluster) load(ctx context.Context, target int, l load) (*measured, error) {
	l.Target, l.Members, l.FirstNumber = k.addresses[target], k.addresses, k.number
	spec, err := json.Marshal(l)
	if err != nil {
		return nil, err
	}
	var out, errOut bytes.Buffer
	cmd := child(ctx, "", "load")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(spec), &out, &errOut
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("%w\n%s", err, bytes.TrimSpace(errOut.Bytes()))
	}
	m := new(measured)
	if err := json.Unmarshal(out.Bytes(), m); err != nil {
		return nil, fmt.Errorf("cannot read the result: %w", err)
	}
	k.number = m.LastNumber
	return m, nil
}
