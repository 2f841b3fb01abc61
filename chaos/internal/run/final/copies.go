package final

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
	"raftlab/chaos/internal/run/poll"
	"raftlab/harness"
	"raftlab/internal/history/models"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

// compareCopies reads the keys from each node's local replica, until all replicas are equal or the time limit has passed. A final read
// cannot compare them if the node forwards it to the leader. The result is nil if the clients cannot read replicas.
func (r *Reader) compareCopies(ctx context.Context, keys []string) *record.Copies {
	nodes := r.checkedNodes()
	if len(keys) == 0 || len(nodes) < 2 || !r.canPeek() || models.IsEventual(r.Clients.Workload.Promise) {
		return nil
	}
	if r.Observer.Diverged() { // the verdict is known
		return nil
	}

	c := &record.Copies{Keys: len(keys), Bound: r.Pace.Bounds().Converge, From: r.Observer.Now()}
	defer func() {
		c.To = r.Observer.Now()
		c.Empty = !r.peekedAny
	}()

	clients, err := r.dialAll(nodes)
	defer closeAll(clients)
	if err != nil {
		c.Unread = err.Error()
		return c
	}

	defer r.Console.Waiting(nil, "the replicas to converge, at most %v", c.Bound)()
	for pause := poll.Interval; ctx.Err() == nil; pause = min(2*pause, c.Bound/10) {
		last := r.Observer.Now()-c.From >= c.Bound
		keys, c.Differ, c.Unread = r.unequalCopies(ctx, nodes, clients, keys)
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

// canPeek reports whether the clients can read the own copy of a node.
func (r *Reader) canPeek() bool {
	return slices.Contains(harness.Kinds(r.Observer.System), harness.Peek)
}

// dialAll returns a client for each node. After an error, it returns those that it has made.
func (r *Reader) dialAll(nodes []string) (clients []harness.Client, _ error) {
	for _, node := range nodes {
		client, err := r.Observer.System.Dial(node, func(ctx context.Context) (string, error) { return r.Observer.Cluster.Endpoint(ctx, node) })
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
func (r *Reader) unequalCopies(ctx context.Context, nodes []string, clients []harness.Client,
	keys []string) (left []string, differ, unread string) {
	failed := make([]bool, len(nodes))
	for _, key := range keys {
		var values, shown []string
		for i, node := range nodes {
			if failed[i] {
				continue
			}
			op := linearizability.Operation{Client: r.Clients.Count + i, Node: node, Kind: harness.Peek, Key: key}
			value, err := r.peek(ctx, clients[i], op)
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

// peek returns the value of a key in the copy of a node, as text. The read is not in the history.
func (r *Reader) peek(ctx context.Context, client harness.Client, op linearizability.Operation) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, max(r.Pace.OperationTimeout, time.Second))
	defer cancel()

	r.peeks++
	op.ID = int64(r.Observer.History.Counts().Operations) + r.peeks // a client program must not see an id twice
	switch result := client.Do(ctx, op); {
	case result.Outcome != linearizability.OK:
		return "", fmt.Errorf("cannot read the replica on %s: %s", op.Node, cmp.Or(result.Error, string(result.Outcome)))
	case result.Got == nil:
		return "nothing", nil
	default:
		r.peekedAny = true
		return strconv.Quote(*result.Got), nil
	}
}
