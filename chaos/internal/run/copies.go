package run

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/history/models"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

// compareCopies reads the keys from the own copy of each node, until all copies are equal or the nodes have had their time to agree. A
// final read cannot do that if the node asks the leader. It returns nil if the clients cannot read the copies.
func (p *run) compareCopies(ctx context.Context, keys []string) *record.Copies {
	nodes := p.checkedNodes()
	peeks := slices.Contains(harness.Kinds(p.System), harness.Peek)
	if len(keys) == 0 || len(nodes) < 2 || !peeks || models.IsEventual(p.Workload.Promise) {
		return nil
	}
	if p.monitor != nil && p.diverged() { // the verdict is known
		return nil
	}

	c := &record.Copies{Keys: len(keys), Bound: p.bounds().Converge}
	c.From = p.recorder.Now()
	defer func() {
		c.To = p.recorder.Now()
		c.Empty = !p.peekedValue
	}()

	clients, err := p.dialAll(nodes)
	defer closeAll(clients)
	if err != nil {
		c.Unread = err.Error()
		return c
	}

	defer p.waiting(fmt.Sprintf("the replicas to converge, at most %v", c.Bound), nil)()
	keys = slices.Sorted(slices.Values(keys))
	for pause := pollInterval; ctx.Err() == nil; pause = min(2*pause, c.Bound/10) {
		last := p.recorder.Now()-c.From >= c.Bound
		keys, c.Differ, c.Unread = p.unequalCopies(ctx, nodes, clients, keys)
		if len(keys) == 0 || last {
			break
		}
		sleep.For(ctx, pause)
	}

	if ctx.Err() != nil {
		c.Differ = ""
		c.Unread = "interrupted"
	}
	return c
}

// dialAll returns a client for each node. After an error, it returns those that it has made.
func (p *run) dialAll(nodes []string) (clients []harness.Client, _ error) {
	for _, node := range nodes {
		client, err := p.System.Dial(node, func(ctx context.Context) (string, error) { return p.Cluster.Endpoint(ctx, node) })
		if err != nil {
			return clients, fmt.Errorf("no client for %s: %s", node, humanize.Error(err))
		}
		clients = append(clients, client)
	}
	return clients, nil
}

func closeAll(clients []harness.Client) {
	for _, client := range clients {
		client.Close()
	}
}

// unequalCopies reads each key once at each node. It returns the keys that are not known to be equal, and describes the first difference
// and the first error. A node that has failed once is not asked again, because each request could take the whole timeout.
func (p *run) unequalCopies(ctx context.Context, nodes []string, clients []harness.Client,
	keys []string) (left []string, differ, unread string) {
	failed := make([]bool, len(nodes))
	for _, key := range keys {
		var values, shown []string
		for i, node := range nodes {
			if failed[i] {
				continue
			}
			op := linearizability.Operation{Client: p.Clients + i, Node: node, Kind: harness.Peek, Key: key}
			value, err := p.peek(ctx, clients[i], op)
			if err != nil {
				failed[i] = true
				unread = cmp.Or(unread, humanize.Error(err))
				continue
			}
			values = append(values, value)
			shown = append(shown, fmt.Sprintf("%s has %.60s", node, value))
		}

		equal := len(slices.Compact(values)) <= 1
		if !equal && differ == "" {
			differ = fmt.Sprintf("for key %s, %s", key, strings.Join(shown, ", "))
		}
		if !equal || unread != "" {
			left = append(left, key)
		}
	}
	return left, differ, unread
}

// peek returns the value of a key in the copy of a node, as text.
func (p *run) peek(ctx context.Context, client harness.Client, op linearizability.Operation) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, max(p.OperationTimeout, time.Second))
	defer cancel()

	p.peeked++
	op.ID = int64(p.recorder.Counts().Operations) + p.peeked // a client program must not see an id twice
	switch r := client.Do(ctx, op); {
	case r.Outcome != linearizability.OK:
		return "", fmt.Errorf("cannot read the replica on %s: %s", op.Node, cmp.Or(r.Error, string(r.Outcome)))
	case r.Got == nil:
		return "nothing", nil
	default:
		p.peekedValue = true
		return strconv.Quote(*r.Got), nil
	}
}
