package raftkv

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/harness/workload"
	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

// application is a program that uses the Go client of raftd, with its own connections to the nodes. Locks, watches, and a share of the
// requests on trees and leases run in it, so that the lab tests the client too. It executes one operation at a time.
type application struct {
	system    *System
	client    *raftd.Client
	home      string            // the node of its operations
	nodes     map[string]string // by the address that the client knows
	hidesETag bool              // in the replies to writes, as a proxy that compresses replies may do
	apart     time.Duration     // delays each dial in virtual time, where a crash makes all clients dial at once; see bubble.Apart

	life    context.Context // ends at close
	end     context.CancelFunc
	running sync.WaitGroup // calls that may outlast their operations

	contenders atomic.Int32         // running calls of contend
	current    atomic.Pointer[call] // nil between operations
	leases     leaseLedger
	detours    detours
	attempts   attemptLog
	violation  atomic.Pointer[violation] // the first that no result has reported yet
}

// violation is a breach of the documented rules of a node, or of those of the Go client.
type violation struct {
	text       string
	isOfClient bool
}

// report notes a violation by the Go client for the result of the current or next operation. It ignores an empty text.
func (a *application) report(text string) { a.keep(violation{text: text, isOfClient: true}) }

// reportNode is like report for a violation by a node.
func (a *application) reportNode(text string) { a.keep(violation{text: text}) }

func (a *application) keep(v violation) {
	if v.text != "" {
		a.violation.CompareAndSwap(nil, &v)
	}
}

func (a *application) takeViolation() violation {
	v := a.violation.Swap(nil)
	if v == nil {
		return violation{}
	}
	return *v
}

// untie keeps the timers of the Go client apart from those of the operations. Go orders two timers of the same virtual time at random.
const untie = 7 * time.Millisecond

// defaultsFitFrom is the operation timeout from which the Go client runs with its default patience.
const defaultsFitFrom = 4500 * time.Millisecond

// ConnectWith also makes the Go clients repeat their random choices, because only virtual time has a network in memory.
func (s *System) ConnectWith(dial harness.DialFunc) {
	s.simulated.Store(dial != nil)
	s.clusters.reset()
	s.System.ConnectWith(dial)
}

// application returns the client's application, which the first operation starts.
func (c *client) application(ctx context.Context, op linearizability.Operation) (app *application, err error) {
	if c.app == nil {
		c.app, err = c.system.newApplication(ctx, c.node, op)
	}
	return c.app, err
}

// asApplication executes a watch or an operation on a lock with the Go client.
func (c *client) asApplication(ctx context.Context, op linearizability.Operation) linearizability.Result {
	app, err := c.application(ctx, op)
	if err != nil {
		return attempt.Failed("%v", err)
	}

	if op.Kind == workload.Watch {
		call, _ := app.newCall(ctx, false, streamScript(op))
		defer call.end(ctx)
		return call.withTrail(c.stream.Watch(ctx, op, app.follow))
	}

	call, calling := app.newCall(ctx, false, lockScript(op))
	result := app.withoutLeftovers(ctx, func() linearizability.Result {
		defer call.end(ctx)
		return locking[op.Kind](app, calling, op)
	})

	isFencedOff := op.Kind == workload.FencedWrite && result.Got != nil && *result.Got == "false"
	if isFencedOff {
		app.reportNode(c.tryToReturn(ctx, op))
	}
	return call.complete(result)
}

// newApplication gives half of the clients all nodes, as users do. The others know only their node, so that they stay with it in a fault.
// So do the clients of the final operations, which must show that each node works.
func (s *System) newApplication(ctx context.Context, node string, first linearizability.Operation) (*application, error) {
	var others []string
	if first.Client%4 >= 2 && first.Phase != harness.FinalReads {
		others = slices.DeleteFunc(s.nodes(), func(other string) bool { return other == node })
	}

	a := &application{system: s, home: node, nodes: map[string]string{}, hidesETag: first.Client%3 == 1}
	a.leases = leaseLedger{attempted: map[string]time.Time{}, confirmed: map[string]time.Time{}}
	config := raftd.Config{Token: cmp.Or(s.deployment.ApplicationToken(), s.Token), Dial: a.dial}
	if s.simulated.Load() { // on a real network, the cluster may remember the idempotency keys of an earlier run
		seed := sha256.Sum256(fmt.Append(nil, node, first.Client, first.ID, time.Now().UnixNano()))
		config.Random = rand.NewChaCha8(seed)
		a.apart = 1 + time.Duration(binary.BigEndian.Uint16(seed[:]))
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < defaultsFitFrom {
		config.Attempt = max(time.Until(deadline).Round(time.Second), time.Second) - untie
	}

	for _, name := range append([]string{node}, others...) {
		address := "node-" + name + ":1" // only dial reads it
		if advertised, _ := s.addresses.Load(name); advertised != nil && advertised != "" {
			address = advertised.(string) // the client follows the leader that replies name
		}
		a.nodes[address] = name
		config.Nodes = append(config.Nodes, address)
	}

	var err error
	a.client, err = raftd.New(config)
	if err != nil {
		return nil, err
	}
	a.life, a.end = context.WithCancel(context.Background())
	return a, nil
}

// close ends the application as a crash would. It releases no lock, because the history would not show that.
func (a *application) close() {
	a.end()
	a.client.Close()
	a.running.Wait()

	for id, h := range a.system.holders.Range {
		if h := h.(*holder); h.app == a {
			a.system.holders.Delete(id)
			h.drop()
		}
	}
}

func (a *application) dial(ctx context.Context, _, address string) (net.Conn, error) {
	time.Sleep(a.apart)
	node := a.nodes[address]
	if c := a.current.Load(); c != nil && c.refusesConnection(node) {
		return nil, syscall.ECONNREFUSED
	}

	a.detours.try(node)
	conn, err := a.connect(ctx, node)
	if err != nil {
		return nil, err
	}
	return &link{Conn: conn, app: a, node: node, breakIn: intact, unwatch: context.AfterFunc(a.life, func() { conn.Close() })}, nil
}

func (a *application) connect(ctx context.Context, node string) (net.Conn, error) {
	if a.life.Err() != nil {
		return nil, net.ErrClosed
	}
	endpoint, err := a.system.endpointOf(ctx, node)
	if err != nil {
		return nil, err
	}
	return a.system.DialContext(ctx, "tcp", endpoint)
}
