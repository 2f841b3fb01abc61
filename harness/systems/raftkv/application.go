package raftkv

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/harness/workload"
	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

// application is a program that uses the Go client of raftd, with its own way to the nodes. The workloads lock and watch run in it, so that
// the lab tests the client too.
type application struct {
	system    *System
	client    *raftd.Client
	nodes     map[string]string // by the address that the client knows
	hidesETag bool              // as a proxy that compresses replies may do
	apart     time.Duration     // delays each dial in virtual time, where a crash makes all clients dial at once; see bubble.Apart

	life    context.Context // ends at close
	end     context.CancelFunc
	running sync.WaitGroup                // calls that may outlast their operations
	delay   atomic.Pointer[delayedCreate] // for the next key that a contender creates
}

// untie keeps the timers of the Go client apart from those of the operations. Go orders two timers of the same virtual time at random.
const untie = 7 * time.Millisecond

// ConnectWith also makes the Go clients repeat their random choices, because only virtual time has a network in memory.
func (s *System) ConnectWith(dial harness.DialFunc) {
	s.simulated.Store(dial != nil)
	s.System.ConnectWith(dial)
}

// asApplication executes an operation with the Go client.
func (c *client) asApplication(ctx context.Context, op linearizability.Operation) linearizability.Result {
	if c.app == nil {
		app, err := c.system.newApplication(ctx, c.node, op)
		if err != nil {
			return attempt.Failed("%v", err)
		}
		c.app = app
	}
	if op.Kind == workload.Watch {
		return c.stream.Watch(ctx, op, c.app.follow)
	}

	var asked atomic.Pointer[string]
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		asked.Store(&got.Conn.(*link).node)
	}})
	result := locking[op.Kind](c.app, ctx, op)
	if node := asked.Load(); node != nil && *node != c.node {
		result.ServedBy = *node
	}
	return result
}

// newApplication gives half of the clients all nodes, as users do. The others know only their node, so that they stay with it in a fault.
// So do the clients of the final operations, which must show that each node works.
func (s *System) newApplication(ctx context.Context, node string, first linearizability.Operation) (*application, error) {
	var others []string
	if first.Client%4 >= 2 && first.Phase != harness.FinalReads {
		others = slices.DeleteFunc(s.nodes(), func(other string) bool { return other == node })
	}

	a := &application{system: s, nodes: map[string]string{}, hidesETag: first.Client%3 == 1}
	config := raftd.Config{Token: s.Token, Dial: a.dial}
	if s.simulated.Load() { // on a real network, the cluster may remember the idempotency keys of an earlier run
		seed := sha256.Sum256(fmt.Append(nil, node, first.Client, first.ID, time.Now().UnixNano()))
		config.Random = rand.NewChaCha8(seed)
		a.apart = 1 + time.Duration(binary.BigEndian.Uint16(seed[:]))
	}
	if deadline, ok := ctx.Deadline(); ok {
		config.Attempt = min(max(time.Until(deadline).Round(time.Second), time.Second), time.Minute) - untie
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
	a.life, a.end = context.WithCancel(context.Background())
	return a, err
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
	conn, err := a.connect(ctx, node)
	if err != nil {
		return nil, err
	}
	return &link{Conn: conn, app: a, node: node, unwatch: context.AfterFunc(a.life, func() { conn.Close() })}, nil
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

// link is a connection of an application.
type link struct {
	net.Conn
	app     *application
	node    string
	unwatch func() bool
}

func (l *link) Close() error {
	l.unwatch()
	return l.Conn.Close()
}

func (l *link) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b)
	if at := bytes.Index(b[:n], []byte("\r\nEtag:")); at >= 0 && l.app.hidesETag {
		copy(b[at:], "\r\nGone:")
	}
	return n, err
}

func (l *link) Write(b []byte) (int, error) {
	if l.app.life.Err() != nil {
		return 0, net.ErrClosed
	}
	if !bytes.Contains(b, []byte("\r\nIf-None-Match: *\r\n")) { // net/http writes a small request at once
		return l.Conn.Write(b)
	}

	d := l.app.delay.Swap(nil)
	if d == nil {
		return l.Conn.Write(b)
	}
	d.held <- heldRequest{l.node, bytes.Clone(b)}
	d.giveUp()
	return len(b), nil
}

// delayedCreate holds back the request with which a contender joins a queue, and makes the contender give up meanwhile.
type delayedCreate struct {
	giveUp context.CancelFunc
	held   chan heldRequest // with room for one
}

type heldRequest struct {
	node  string
	bytes []byte
}

// deliver sends the request, and waits for its reply.
func (a *application) deliver(ctx context.Context, r heldRequest) {
	conn, err := a.connect(ctx, r.node)
	if err != nil {
		return // a network may lose the request too
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	conn.Write(r.bytes)
	http.ReadResponse(bufio.NewReader(conn), nil)
}
