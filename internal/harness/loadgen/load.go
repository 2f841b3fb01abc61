package loadgen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/sorted"
	"raftlab/linearizability"
)

// Recorder writes the history of a load. *linearizability.Recorder implements this interface. Invoke writes the call to
// the history before the client sends it, and sets the fields ID and Process of the operation. After an operation of
// Unknown outcome, the client gets a new process id.
type Recorder interface {
	Invoke(op linearizability.Operation) (linearizability.Operation, error)
	Return(id int64, result linearizability.Result) (linearizability.Operation, error)
}

// LoadConfig configures the clients of a Load. A field that is zero has its default value.
type LoadConfig struct {
	Seed      uint64
	Clients   int                // default 10
	Rate      float64            // operations per second over all clients, default 100; slow answers and repeated failures lower it
	Timeout   time.Duration      // longest time for one operation, default 1 s
	Generator workload.Generator // required
	Recorder  Recorder           // required

	// Calm, if it is not zero, is a lower rate. Rate then holds only after Load.Hurry and after an outage, and one client probes an outage for
	// all that choose their node in the same way. Each client still tries an operation every 0.8 s, unless Rate is lower.
	Calm float64

	// The first LeaderClients clients send their operations to the node that Leader returns, even if this node does not answer.
	// If this leader is isolated, they can observe stale reads. If Leader returns "", the first LeaderClients clients behave like
	// the other clients.
	Leader        func() string
	LeaderClients int

	// Readers clients only read, or only watch, if the generator is a workload.Reader. No write then delays them at a node that lags.
	// They are the last of the clients that stay with their node, because the check of availability needs the writes of those that fail
	// over. The first client always writes, so there may be fewer readers.
	Readers int
}

func (c *LoadConfig) defaults() error {
	c.Clients, c.Rate, c.Timeout = cmp.Or(c.Clients, 10), cmp.Or(c.Rate, 100), cmp.Or(c.Timeout, time.Second)
	switch {
	case c.Clients < 0 || c.Rate < 0 || c.Timeout < 0:
		return fmt.Errorf("harness: load: clients %d, rate %g and timeout %s must not be negative", c.Clients, c.Rate, c.Timeout)
	case c.Calm < 0:
		return fmt.Errorf("harness: load: the calm rate %g must not be negative", c.Calm)
	case c.Readers < 0:
		return fmt.Errorf("harness: load: the number of readers %d must not be negative", c.Readers)
	case c.LeaderClients > 0 && c.Leader == nil || c.LeaderClients < 0 || c.LeaderClients > c.Clients:
		return fmt.Errorf("harness: load: LeaderClients is %d; it must be from 0 to %d, and LoadConfig.Leader must be set", c.LeaderClients, c.Clients)
	case c.Generator == nil:
		return errors.New("harness: load: LoadConfig has no Generator")
	case c.Recorder == nil:
		return errors.New("harness: load: LoadConfig has no Recorder")
	}
	return nil
}

// interval returns the time between two operations of one client at a rate.
func (c *LoadConfig) interval(rate float64) time.Duration {
	return time.Duration(float64(c.Clients) / rate * float64(time.Second))
}

// Load is a set of clients. Each client executes one operation after the other until Stop. The methods of Load are safe for
// concurrent use.
type Load struct {
	config  LoadConfig
	cluster harness.Cluster
	system  harness.System
	began   time.Time
	workers *errgroup.Group // Wait returns the first error: the recorder failed, or a client could not connect
	tally   *tally
	homes   clientAssignment
	read    atomic.Pointer[readKeys] // nil before the first call of ReadFirst
	idle    idleness
	desk    atomic.Pointer[errandDesk] // nil before the first call of Direct

	attention attention

	stopping context.Context // ends when Stop is called, or when the context of StartLoad ends
	stop     context.CancelFunc
}

// StartLoad starts the clients. If ctx ends, the clients abort their operations in flight.
func StartLoad(ctx context.Context, c harness.Cluster, s harness.System, config LoadConfig) (*Load, error) {
	if err := config.defaults(); err != nil {
		return nil, err
	}
	l := &Load{config: config, cluster: c, system: s, tally: &tally{timeout: config.Timeout}, homes: clientAssignment{of: map[int]string{}}}
	l.began = time.Now()
	l.attention.outages = map[route]*outage{}
	l.workers, ctx = errgroup.WithContext(ctx) // the first error ends all clients, because an incomplete history proves nothing
	l.stopping, l.stop = context.WithCancel(ctx)
	ctx = context.WithValue(ctx, loadKey{}, l)
	for i := range config.Clients {
		w, err := newWorker(l, i)
		if err != nil {
			return nil, errors.Join(err, l.Stop())
		}
		l.workers.Go(func() error { return w.run(ctx) })
	}
	return l, nil
}

// Phase starts a phase of the run, such as "fault 2". The history contains the phase in which each operation was called.
func (l *Load) Phase(name string) { l.tally.enter(name) }

// Counts returns the numbers of operations so far.
func (l *Load) Counts() Counts { return l.tally.counts() }

// LastError returns the error of the last operation that did not succeed, with the name of its node.
func (l *Load) LastError() string {
	l.tally.mu.Lock()
	defer l.tally.mu.Unlock()
	return l.tally.lastError
}

// LastErrors returns for each node the error of its last operation that did not succeed.
func (l *Load) LastErrors() map[string]string {
	l.tally.mu.Lock()
	defer l.tally.mu.Unlock()
	return maps.Clone(l.tally.lastErrors)
}

// Answers counts nodes by their answers to one kind of operation in one phase. `executed` counts nodes that executed an operation.
// `refused` counts nodes that refused several and executed none, such as backups that refuse reads. `both` counts the executing nodes that
// also refused several, such as a backup that became the primary.
func (l *Load) Answers(phase string, kind linearizability.Kind) (executed, refused, both int) {
	return l.tally.answers(phase, kind)
}

// Serving reports for the whole load whether several nodes have executed a kind of operation at the same time, and whether nodes have
// refused it several times while another node executed it.
func (l *Load) Serving(kind linearizability.Kind) (together, refused bool) {
	return l.tally.serving(kind)
}

// Started reports whether every client has completed an operation.
func (l *Load) Started() bool {
	l.tally.mu.Lock()
	defer l.tally.mu.Unlock()
	for client := range l.config.Clients {
		if !l.tally.started[client] && !l.inBackground(client) {
			return false
		}
	}
	return true
}

// Stop waits for the operations in flight, and for those that directly follow, such as a read after a write. Each operation takes
// at most LoadConfig.Timeout. If an error has ended the load early, Stop returns this error.
func (l *Load) Stop() error {
	l.stop()
	return l.workers.Wait()
}

// worker is one client of the load. A client with an even number stays with its node. If this node is an isolated leader, the
// client can observe stale reads. A client with an odd number fails over to the next node when its node does not answer. Clients
// that fail over continue to write to the majority during a partition, so a single client fails over too. clientAssignment chooses
// the node of each client.
type worker struct {
	load    *Load
	id      int
	node    string
	rand    *rand.Rand
	clients map[string]harness.Client // by node
	written linearizability.Operation // the last operation that was no read
	failed  int                       // number of the latest operations that did not succeed
	failing time.Time                 // end of the first of them
	outage  *outage                   // nil unless the load is calm, and the client keeps failing
	desk    *errandDesk               // the last one at which the client has waited
}

// FailsOver reports whether a client fails over to the next node. The parameter `clients` is the number of clients of the load.
func FailsOver(client, clients int) bool { return client%2 == 1 || clients == 1 }

func (w *worker) failsOver() bool { return FailsOver(w.id, w.load.config.Clients) }

// reader returns the generator if the client only reads, and otherwise nil.
func (w *worker) reader() workload.Reader {
	config := &w.load.config
	laterStayers := (config.Clients - 1 - w.id) / 2
	if w.id == 0 || w.failsOver() || laterStayers >= config.Readers {
		return nil
	}
	reader, _ := config.Generator.(workload.Reader)
	return reader
}

func newWorker(l *Load, id int) (*worker, error) {
	members := control.Names(l.cluster)
	w := &worker{
		load: l, id: id, node: l.homes.find(id, members),
		rand:    rand.New(rand.NewPCG(l.config.Seed, uint64(id))),
		clients: map[string]harness.Client{},
	}
	_, err := w.client(w.node)
	return w, err
}

func (w *worker) client(node string) (harness.Client, error) {
	if c, dialled := w.clients[node]; dialled {
		return c, nil
	}
	c, err := w.load.system.Dial(node, endpointOf(w.load.cluster, node))
	if err != nil {
		return nil, fmt.Errorf("harness: load: connect a client to %s: %w", node, err)
	}
	w.clients[node] = c
	return c, nil
}

// endpointOf returns the function with which a client looks up the address of a node. A client cannot send anything to a node without
// an address, so the error begins with linearizability.NothingSent.
func endpointOf(c harness.Cluster, node string) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		endpoint, err := c.Endpoint(ctx, node)
		if err != nil {
			err = fmt.Errorf("%s: %w", linearizability.NothingSent, err)
		}
		return endpoint, err
	}
}

// close keeps one order, because Close may take time, and a run in virtual time must repeat.
func (w *worker) close() {
	for _, client := range sorted.Values(w.clients) {
		client.Close()
	}
}

// choose sets the node for the next operation, and closes the connections to dropped nodes.
func (w *worker) choose() {
	members := control.Names(w.load.cluster)
	for node, client := range sorted.All(w.clients) {
		if !slices.Contains(members, node) {
			client.Close()
			delete(w.clients, node)
		}
	}
	asksLeader := w.id < w.load.config.LeaderClients
	if asksLeader {
		if leader := w.load.config.Leader(); slices.Contains(members, leader) {
			w.node = leader
		}
	}
	if !asksLeader && !w.failsOver() || !slices.Contains(members, w.node) {
		w.node = w.load.homes.find(w.id, members)
	}
}

func (w *worker) next() {
	members := control.Names(w.load.cluster)
	w.node = members[(slices.Index(members, w.node)+1)%len(members)]
}

func (w *worker) run(ctx context.Context) error {
	defer w.close()
	// The clients start at random times within one interval, so that their operations are spread out.
	timer := time.NewTimer(w.untilTurn(time.Duration(w.rand.Float64() * float64(w.load.config.interval(w.load.config.Rate)))))
	defer timer.Stop()
	select {
	case <-w.load.stopping.Done():
	case <-timer.C:
	}
	for due := w.load.stopping.Err() == nil; due; {
		if err := w.runErrands(ctx); err != nil {
			return err
		}
		if w.load.stopping.Err() != nil { // Stop wakes the clients at one instant, in an order that no seed decides
			return nil
		}

		began := time.Now()
		if err := w.once(ctx); err != nil {
			return err
		}
		w.noteOutage()
		due = w.awaitTurn(timer, began)
	}
	return nil
}

func (w *worker) once(ctx context.Context) error {
	idle, mayRead := w.load.idle.leaveOut()
	if idle && !mayRead {
		return nil
	}

	next := w.load.config.Generator.Next
	if reader := w.reader(); reader != nil {
		next = reader.NextRead
	} else if idle {
		return w.readWritten(ctx)
	}

	op, ok := next(w.rand, w.id)
	if !ok {
		return nil
	}
	if op.Kind != linearizability.Get && op.Kind != workload.Read {
		w.written = op
	}
	w.choose()
	read, err := w.readFirst(ctx, op)
	if read {
		op, err = w.execute(ctx, op, w.node)
	} else {
		op.Outcome = linearizability.Failed // the client does not send this write
		w.load.config.Generator.Observe(op)
	}
	if err != nil {
		return err
	}
	if w.failed++; w.failed == 1 {
		w.failing = time.Now()
	}
	if op.Outcome == linearizability.OK {
		w.failed = 0
	} else if w.failsOver() {
		w.next()
	}
	return w.reread(ctx, op)
}

func (w *worker) execute(ctx context.Context, op linearizability.Operation, node string) (linearizability.Operation, error) {
	return w.executeWithin(ctx, op, node, w.load.config.Timeout)
}

func (w *worker) executeWithin(ctx context.Context, op linearizability.Operation, node string,
	timeout time.Duration) (linearizability.Operation, error) {
	client, err := w.client(node)
	if err != nil {
		w.load.config.Generator.Observe(op)
		return op, err
	}
	op.Client, op.Node, op.Phase = w.id, node, w.load.tally.phase()
	send := within(timeout, client)
	if op.Once != "" {
		send = w.repeat
	}
	op, err = record(ctx, w.load.config.Recorder, op, send)
	w.load.config.Generator.Observe(op)
	if err == nil {
		w.load.tally.add(op)
	}
	return op, err
}

// After a write, a client reads the object again with the probability 1/rereadEvery.
const rereadEvery = 4

// reread reads a written object from another node, immediately after the write. A store with asynchronous replication often
// returns the old value at this moment, and the new value a little later.
func (w *worker) reread(ctx context.Context, written linearizability.Operation) error {
	generator, ok := w.load.config.Generator.(workload.Rereader)
	others := slices.DeleteFunc(control.Names(w.load.cluster), func(node string) bool { return node == w.node })
	if !ok || len(others) == 0 || w.rand.IntN(rereadEvery) > 0 {
		return nil
	}
	read, ok := generator.Reread(written)
	if !ok {
		return nil
	}
	_, err := w.execute(ctx, read, others[w.rand.IntN(len(others))])
	return err
}

// record sends an operation, and writes the call and the result to the history. It returns an error only if the recorder fails.
func record(ctx context.Context, rec Recorder, op linearizability.Operation, send sender) (linearizability.Operation, error) {
	op, err := rec.Invoke(op)
	if err != nil {
		return op, fmt.Errorf("harness: record a call: %w", err)
	}
	if op, err = rec.Return(op.ID, send(ctx, op)); err != nil {
		return op, fmt.Errorf("harness: record a return: %w", err)
	}
	return op, nil
}

type sender func(context.Context, linearizability.Operation) linearizability.Result

// within returns a sender that executes an operation once, with a timeout.
func within(timeout time.Duration, c harness.Client) sender {
	return func(ctx context.Context, op linearizability.Operation) linearizability.Result {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return c.Do(ctx, op)
	}
}

const (
	repeatWithin = 5 * time.Second // long enough for several elections
	repeatPause  = 50 * time.Millisecond
)

// repeat sends a write with an idempotency key to one node after the other, until the outcome is known or repeatWithin has
// passed. It ignores repetitions that fail, because an earlier attempt may have taken effect. After a restart of the nodes, repeat
// does not call readFirst, so that the run tests whether the store still recognizes the write.
func (w *worker) repeat(ctx context.Context, op linearizability.Operation) linearizability.Result {
	node, began := w.node, time.Now()
	defer func() {
		if !w.failsOver() {
			w.node = node
		}
	}()
	var last linearizability.Result
	var trail linearizability.Trail
	for n := 1; ; n++ {
		sent := time.Since(began)
		result := w.attempt(ctx, op)
		trail.Add(linearizability.Attempt{After: sent, Node: w.node, Once: op.Once, Outcome: result.Outcome, Index: result.Index,
			Reply: fmt.Sprintf("%.120s", result.Error)})

		bug := result // the first attempt that has shown one
		if last.Bug {
			bug = last
		}
		if n == 1 || result.Outcome != linearizability.Failed {
			last = result
		}
		if bug.Bug {
			last.Bug = true
			last.Error = bug.Error
			last.Marks = bug.Marks
		}

		if n > 1 {
			last.Attempts = n
			last.Trail = &trail
		}
		if last.Outcome != linearizability.Unknown || time.Since(began) > repeatWithin || !w.pause() {
			return last
		}
		w.next()
	}
}

func (w *worker) attempt(ctx context.Context, op linearizability.Operation) linearizability.Result {
	client, err := w.client(w.node)
	if err != nil {
		return linearizability.Result{Outcome: linearizability.Failed, Error: err.Error()}
	}
	return within(w.load.config.Timeout, client)(ctx, op)
}

// pause waits before the next attempt. pause returns false if the load ends.
func (w *worker) pause() bool {
	select {
	case <-w.load.stopping.Done():
		return false
	case <-time.After(repeatPause):
		return true
	}
}
