package mixed

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

// Cluster is what an application knows of the nodes.
type Cluster struct {
	Dial      harness.DialFunc
	Token     string
	Addresses func() map[string]string                                        // by node; the lab may add nodes
	Metrics   func(ctx context.Context, address, name string) ([]byte, error) // returns a page with this metric

	CheckReply    func(reply *http.Response, body []byte) string // returns why node/API.md rules out a reply, or an empty string
	TimersChanged func() bool                                    // reports whether a fault has made keys expire early or late
}

// Run is an application on one cluster. It is safe for concurrent use.
type Run struct {
	application Application
	cluster     Cluster

	mu       sync.Mutex
	clients  int       // that are open
	programs *programs // nil until an operation needs them, and after the last client
}

// On starts nothing before the first operation.
func (a Application) On(c Cluster) *Run { return &Run{application: a, cluster: c} }

// Client returns a client of the lab. `plain` sends an operation on a register to the client's node, once.
func (r *Run) Client(plain harness.Client) harness.Client {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clients++
	return client{r, plain}
}

// current returns the programs. They restart when the cluster gets a new node, as after a change of their configuration.
func (r *Run) current() (_ *programs, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	addresses := r.cluster.Addresses()
	restarts := r.programs != nil && len(r.programs.addresses) != len(addresses)
	if restarts {
		r.programs.end()
		r.programs = nil
	}
	if r.programs == nil {
		r.programs, err = startPrograms(r.application, r.cluster, addresses)
	}
	if restarts && err == nil {
		r.programs.listingBroke = time.Now()
	}
	return r.programs, err
}

// client is a client of the lab.
type client struct {
	*Run
	plain harness.Client
}

func (c client) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clients--
	if c.clients == 0 && c.programs != nil {
		c.programs.end()
		c.programs = nil
	}
	return c.plain.Close()
}

func (c client) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	if op.Phase == harness.FinalReads {
		return c.sendOnce(ctx, op)
	}
	p, err := c.current()
	if err != nil {
		return linearizability.Result{Outcome: linearizability.Failed, Error: err.Error()}
	}

	role := c.application.roleOf(op.Client)
	if role == leaderReaders || strings.HasPrefix(op.Key, errandPrefix) {
		return provoked(c.sendOnce(ctx, op), "it makes only one attempt")
	}

	ctx, cancel := p.contextOf(ctx, op)
	defer cancel()
	var result linearizability.Result
	if role.play == nil {
		result = p.onRegister(ctx, op)
	} else {
		result = role.resultOf(role.play(p, ctx, op))
	}

	if p.life.Err() != nil {
		return provoked(result, "it has restarted with the address of a new node")
	}
	return result
}

// provoked marks a failure that the application has caused itself.
func provoked(result linearizability.Result, why string) linearizability.Result {
	if result.Outcome != linearizability.OK && !result.Bug {
		result.Marks.Provoked = true
		result.Error = "provoked by the client, because " + why + ": " + result.Error
	}
	return result
}

// violation is a result that the documentation of raftd or its Go client rules out.
type violation string

func (v violation) Error() string { return string(v) }

func isViolation(err error) bool {
	_, ok := errors.AsType[violation](err)
	return ok
}

// errTooSlow ends a call that a calm cluster serves promptly. Any fault may delay it, even at a node that the cluster doesn't need.
var errTooSlow = errors.New("the call took longer than the machines explain")

// resultOf returns the result of an operation that ended with this error, which may be nil.
func (r *role) resultOf(err error) linearizability.Result {
	if err == nil {
		return linearizability.Result{Outcome: linearizability.OK}
	}

	result := linearizability.Result{Outcome: linearizability.Unknown, Error: err.Error(), Bug: isViolation(err)}
	result.Marks = linearizability.Marks{AnyNode: !r.isAtNode, NoReply: errors.Is(err, errTooSlow), Provoked: err == errStopping}
	if result.Bug { // its calls were answered, so it is no failure for the check "guarantees"
		result.Outcome = linearizability.OK
	}
	if result.Bug && r.testsClient {
		result.Trail = &linearizability.Trail{Library: "the Go client", IsToBlame: true}
	}
	return result
}

// together runs so many calls at once, and returns a violation if there is one, or else the first error.
func together(count int, call func(i int) error) (first error) {
	errs := make([]error, count)
	var running sync.WaitGroup
	for i := range count {
		running.Go(func() {
			time.Sleep(time.Duration(i) * 37 * time.Nanosecond) // see bubble.Apart
			errs[i] = call(i)
		})
	}
	running.Wait()

	for _, err := range errs {
		if first == nil || isViolation(err) {
			first = err
		}
	}
	return first
}

// errStopping ends an operation between two of its calls, so that it doesn't prolong the run.
var errStopping = errors.New("the run is ending")

// pause waits, unless ctx ends or the load stops. It polls, because the end of the load would wake all clients at the same instant.
func pause(ctx context.Context, length time.Duration) error {
	for end := time.Now().Add(length); ctx.Err() == nil && !loadgen.IsStopping(ctx); {
		if !time.Now().Before(end) {
			return nil
		}
		sleep.For(ctx, min(time.Until(end), Turn-3*time.Millisecond))
	}
	return cmp.Or(ctx.Err(), errStopping)
}

// eventually returns the last error of a check that has failed for so long.
func eventually(ctx context.Context, limit time.Duration, check func() error) error {
	began := time.Now()
	for {
		time.Sleep(Turn + 11*time.Millisecond)
		err := check()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil || time.Since(began) > limit:
			return err
		}
	}
}
