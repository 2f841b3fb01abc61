package raftkv

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/harness/internal/stream"
	"raftlab/harness/workload"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// operations maps the operations of a workload to the methods that send them to raftd.
type operations map[linearizability.Kind]func(*client, context.Context, linearizability.Operation) linearizability.Result

// byWorkload has the operations whose meaning depends on the workload: add increments a number in counter, and inserts an element in sets.
// The lab emulates a workload on get and cas if the adapter has none of its operations.
var byWorkload = map[string]operations{
	"counter": {workload.Add: (*client).addToCounter, workload.Read: (*client).readCounter},
	"ids":     {workload.Generate: (*client).generateID},
	"sets":    {workload.Add: (*client).addToSet, workload.Read: (*client).readSet},
	"bank":    {workload.Transfer: (*client).transfer, workload.Read: (*client).readAccounts},
}

// common has the operations that mean the same in every workload. Those of registers are in package httpkv.
var common = operations{
	workload.Txn: (*client).transact,

	calls.Update:     (*client).onTree,
	calls.Query:      (*client).onTree,
	calls.QueryStale: (*client).onTree,

	workload.Change:     (*client).change,
	workload.ChangeMany: (*client).change,
	workload.Watch:      (*client).asApplication,

	workload.Grant:   (*client).grant,
	workload.Refresh: (*client).refresh,
	workload.Exists:  (*client).exists,

	workload.Acquire:     (*client).asApplication,
	workload.Await:       (*client).asApplication,
	workload.Release:     (*client).asApplication,
	workload.Renew:       (*client).asApplication,
	workload.FencedWrite: (*client).asApplication,
}

func (o operations) kinds() []linearizability.Kind { return slices.Sorted(maps.Keys(o)) }

// KindsOf returns raftd's native operations for a workload.
func (s *System) KindsOf(workload string) []linearizability.Kind { return byWorkload[workload].kinds() }

// Dial returns a client for one node.
func (s *System) Dial(node string, endpoint func(context.Context) (string, error)) (harness.Client, error) {
	registers, err := s.System.Dial(node, endpoint)
	s.endpoints.Store(node, endpoint)
	if s.mixed != nil {
		return s.mixed.Client(registers), err
	}
	return &client{Client: registers, system: s, node: node, sender: attempt.Through(s.DialContext)}, err
}

func (c *client) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	own := byWorkload[harness.WorkloadOf(ctx)]
	switch {
	case own[op.Kind] != nil:
		return own[op.Kind](c, ctx, op)
	case common[op.Kind] != nil:
		return common[op.Kind](c, ctx, op)
	}
	return c.Client.Do(ctx, op)
}

// nodes returns those for which Dial was called, in order.
func (s *System) nodes() (names []string) {
	for name := range s.endpoints.Range {
		names = append(names, name.(string))
	}
	slices.Sort(names)
	return names
}

// endpointOf returns the address at which clients reach a node.
func (s *System) endpointOf(ctx context.Context, node string) (string, error) {
	find, known := s.endpoints.Load(node)
	if !known {
		return "", fmt.Errorf("%s: no client has used %s yet", linearizability.NothingSent, node)
	}
	return find.(func(context.Context) (string, error))(ctx)
}

// client executes the operations of one lab client at one node.
type client struct {
	harness.Client
	system *System
	node   string
	sender *attempt.Sender // for each `request`
	app    *application    // nil before the first watch or lock
	stream stream.Reader
}

func (c *client) Close() error {
	c.stream.Close()
	c.sender.Close()
	if c.app != nil {
		c.app.close()
	}
	return c.Client.Close()
}
