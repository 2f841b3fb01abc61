package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	opFill = "fill" // write every key once, without measuring
	opPut  = "put"
	opGet  = "get"
)

// load tells the load generator what to measure. The load generator is a separate process, which reads a load as JSON from its
// standard input.
type load struct {
	Protocol    string
	Target      string   // address of the node that gets the requests
	Members     []string // addresses of all nodes; the verification reads from each of them
	Op          string
	Connections int
	Keys        int
	ValueBytes  int
	FirstNumber uint64 // number of the first write; larger than the number of any earlier write
	Warmup      time.Duration
	Measure     time.Duration
	Verify      int   // number of keys to read back
	PIDs        []int // process ids of all servers, to measure their CPU time
	Disk        string
	Profile     string // file for a CPU profile of the load generator; may be empty
}

// measured is the result that the load generator writes to its standard output, as JSON.
type measured struct {
	Ops           int
	Seconds       float64
	P50, P99, Max time.Duration
	Errors        int
	FirstError    string  `json:",omitempty"`
	LastNumber    uint64  // FirstNumber of the next load; larger than the number of any write so far
	CPUSeconds    float64 // CPU seconds of the load generator
	CPUOf         map[int]float64
	CPUOther      float64  // CPU seconds of all programs outside this benchmark
	Flushes       *float64 // flushes of the disk; nil if unknown
	DiskBytes     *float64 // bytes written to the disk; nil if unknown
	Verified      int      // how many of the keys that were read back had the last acknowledged value
	Wrong         int
	FirstWrong    string `json:",omitempty"`
}

// loop sends one request at a time over a connection. No other loop writes the keys of this loop, so the loop knows the
// last acknowledged write of each key.
type loop struct {
	client  client
	spec    *load
	values  values
	random  *rand.Rand
	key     []byte
	value   []byte
	number  uint64         // number of the next write; two loops never use the same number
	last    map[int]uint64 // number of the last write, by key; 0 if this write was not acknowledged
	took    []time.Duration
	errors  int
	failure error // the first error
}

// runLoad is the main function of a load process.
func runLoad(ctx context.Context, in io.Reader, out io.Writer) error {
	var spec load
	if err := json.NewDecoder(in).Decode(&spec); err != nil {
		return fmt.Errorf("bench: cannot read the description of the load: %w", err)
	}
	// The heap of the load process is small, so Go's garbage collector would run often and take CPU time from the servers.
	debug.SetGCPercent(400)
	if spec.Profile != "" {
		file, err := os.Create(spec.Profile)
		if err != nil {
			return err
		}
		defer file.Close()
		pprof.StartCPUProfile(file) // fails only if a profile is running
		defer pprof.StopCPUProfile()
	}

	m, err := spec.run(ctx)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(m)
}

const (
	drainMax = 30 * time.Second // time for the last replies and the verification
	fillMax  = 2 * time.Minute
)

func (spec *load) run(ctx context.Context) (*measured, error) {
	limit := spec.Warmup + spec.Measure + drainMax
	if spec.Op == opFill {
		limit = fillMax
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	deadline, _ := ctx.Deadline()
	clients, closeAll, err := connect(ctx, spec.Protocol, spec.Target, spec.Connections, deadline)
	if err != nil {
		return nil, err
	}
	defer closeAll()
	loops := make([]*loop, len(clients))
	for i, c := range clients {
		loops[i] = &loop{
			client: c, spec: spec, values: newValues(spec.ValueBytes), number: spec.FirstNumber + uint64(i),
			random: rand.New(rand.NewPCG(1, spec.FirstNumber<<16|uint64(i))), last: make(map[int]uint64),
			took: make([]time.Duration, 0, 1<<14),
		}
	}
	m := &measured{LastNumber: spec.FirstNumber}
	if spec.Op == opFill {
		each(loops, func(i int, l *loop) { l.fill(i, len(loops)) })
	} else if err := spec.measure(loops, m); err != nil {
		return nil, err
	}
	var took []time.Duration
	for _, l := range loops {
		took = append(took, l.took...)
		m.LastNumber = max(m.LastNumber, l.number)
		if m.Errors += l.errors; m.FirstError == "" && l.failure != nil {
			m.FirstError = l.failure.Error()
		}
	}
	slices.Sort(took)
	m.Ops, m.P50, m.P99 = len(took), percentile(took, 50), percentile(took, 99)
	m.Max = percentile(took, 100)
	if spec.Op != opGet && spec.Protocol != speakBare {
		if err := spec.verify(ctx, loops, m); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func each(loops []*loop, do func(int, *loop)) {
	var wait sync.WaitGroup
	for i, l := range loops {
		wait.Go(func() { do(i, l) })
	}
	wait.Wait()
}

// measure runs the loops, and reads the kernel's counters at the beginning and the end of the measured time.
func (spec *load) measure(loops []*loop, m *measured) error {
	begin := time.Now().Add(spec.Warmup)
	end := begin.Add(spec.Measure)
	done := make(chan struct{})
	go func() {
		defer close(done)
		each(loops, func(i int, l *loop) { l.measure(i, len(loops), begin, end) })
	}()
	time.Sleep(time.Until(begin))
	before, err1 := takeSample(spec.PIDs, spec.Disk)
	time.Sleep(time.Until(end))
	after, err2 := takeSample(spec.PIDs, spec.Disk)
	<-done
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	m.Seconds = spec.Measure.Seconds()
	m.CPUSeconds = after.self - before.self
	m.CPUOf = make(map[int]float64)
	m.CPUOther = after.busy - before.busy - m.CPUSeconds
	for _, pid := range spec.PIDs {
		m.CPUOf[pid] = after.of[pid] - before.of[pid]
		m.CPUOther -= m.CPUOf[pid]
	}
	m.CPUOther = max(0, m.CPUOther) // the difference can be negative, because the counters are not read at the same instant
	if flushes := after.flushes - before.flushes; flushes >= 0 {
		m.Flushes = &flushes
	}
	if written := after.written - before.written; written >= 0 {
		m.DiskBytes = &written
	}
	return nil
}

// fail counts an error and reports whether the connection is still usable.
func (l *loop) fail(err error) bool {
	if l.errors++; l.failure == nil {
		l.failure = err
	}
	var status statusError
	return errors.As(err, &status)
}

func (l *loop) put(key int) error {
	l.key = appendKey(l.key[:0], key)
	number := l.number
	l.number += uint64(l.spec.Connections)
	l.value = l.values.fill(l.value, l.key, number)
	l.last[key] = 0
	if err := l.client.Put(l.key, l.value); err != nil {
		return err
	}
	l.last[key] = number
	return nil
}

func (l *loop) get(key int) error {
	l.key = appendKey(l.key[:0], key)
	value, err := l.client.Get(l.key)
	if err == nil && l.spec.Protocol != speakBare && !l.values.belongs(value, l.key) {
		err = fmt.Errorf("bench: a read of key %[2]s returned %[1]d bytes that were never written to this key", len(value), l.key)
	}
	return err
}

func (l *loop) fill(i, loops int) {
	for key := i; key < l.spec.Keys; key += loops {
		if err := l.put(key); err != nil && !l.fail(err) {
			return
		}
	}
}

// measure sends requests for random keys, and counts the replies that arrive between begin and end. Loop i uses only the keys i,
// i+loops, i+2*loops and so on, so that no two loops write the same key.
func (l *loop) measure(i, loops int, begin, end time.Time) {
	do := map[string]func(int) error{opPut: l.put, opGet: l.get}[l.spec.Op]
	own := (l.spec.Keys - i + loops - 1) / loops
	for start := time.Now(); start.Before(end); {
		err := do(i + loops*l.random.IntN(own))
		now := time.Now()
		switch {
		case err != nil && !l.fail(err):
			return
		case err == nil && !now.Before(begin) && now.Before(end):
			l.took = append(l.took, now.Sub(start))
		}
		start = now
	}
}

// verify reads a sample of the acknowledged writes, from all nodes in turn, and compares every byte. The loops have stopped, so
// each read must return the last acknowledged value of its key. verify skips a key if the outcome of its last write is unknown.
func (spec *load) verify(ctx context.Context, loops []*loop, m *measured) error {
	deadline := time.Now().Add(drainMax)
	var readers []client
	for _, address := range spec.Members {
		clients, closeAll, err := connect(ctx, spec.Protocol, address, 1, deadline)
		if err != nil {
			return fmt.Errorf("bench: cannot connect to %s to verify values: %w", address, err)
		}
		defer closeAll()
		readers = append(readers, clients...)
	}
	acknowledged := make(map[int]uint64)
	var keys []int
	for _, l := range loops {
		for key, number := range l.last {
			if number != 0 {
				acknowledged[key] = number
				keys = append(keys, key)
			}
		}
	}
	slices.Sort(keys)
	rand.New(rand.NewPCG(1, spec.FirstNumber)).Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	expected := newValues(spec.ValueBytes)
	var want []byte
	for n, key := range keys[:min(len(keys), spec.Verify)] {
		name := appendKey(nil, key)
		want = expected.fill(want, name, acknowledged[key])
		member := n % len(readers)
		got, err := readers[member].Get(name)
		if err == nil && bytes.Equal(got, want) {
			m.Verified++
			continue
		}
		if m.Wrong++; m.FirstWrong == "" {
			m.FirstWrong = fmt.Sprintf("the read of key %s at %s returned %s and the error %v; want %s", name, spec.Members[member], begins(got), err, begins(want))
		}
		if err != nil && !errors.As(err, new(statusError)) {
			return nil // the connection is unusable, and m.Wrong already counts this failure
		}
	}
	return nil
}

// begins returns the first bytes of a value, which contain the key and the number of the write.
func begins(value []byte) string {
	if len(value) == 0 {
		return "nothing"
	}
	return strings.ToValidUTF8(string(value[:min(len(value), valuePadAt)]), "?")
}
