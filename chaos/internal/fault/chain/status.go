package chain

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
)

// statusMax is the time that the monitor also gives a node for its status.
const statusMax = 500 * time.Millisecond

// statusSpacing gives the requests to several nodes an order, so that a seed repeats the run.
const statusSpacing = 2*time.Microsecond + 11

// statuses has the status of each node that has answered.
type statuses map[string]harness.Status

// statuses asks the nodes at nearly the same time. In virtual time, the client program then sends all requests in one turn.
func (c *Chain) statuses(ctx context.Context, nodes []string) statuses {
	answers := make([]harness.Status, len(nodes))
	errs := make([]error, len(nodes))
	var requests sync.WaitGroup
	for i, node := range nodes {
		requests.Go(func() {
			time.Sleep(time.Duration(i) * statusSpacing)
			answers[i], errs[i] = c.inspect(ctx, node)
		})
	}
	requests.Wait()

	all := statuses{}
	for i, node := range nodes {
		if errs[i] == nil {
			all[node] = answers[i]
			c.noteStatus(node, answers[i])
		}
	}
	return all
}

func (c *Chain) noteStatus(node string, status harness.Status) {
	c.latest[node] = status
	c.Operator.Log.Roster().NoteStatus(node, status, c.now())
	c.noteInstall(node, status)
}

// status is empty if the node does not answer.
func (c *Chain) status(ctx context.Context, node string) harness.Status {
	return c.statuses(ctx, []string{node})[node]
}

func (c *Chain) inspect(ctx context.Context, node string) (harness.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, statusMax)
	defer cancel()

	endpoint, err := c.Cluster.Endpoint(ctx, node)
	if err != nil {
		return harness.Status{}, err
	}
	return c.inspector.Inspect(ctx, endpoint)
}

// term returns the highest term.
func (s statuses) term() (term uint64) {
	for _, status := range s {
		term = max(term, status.Term)
	}
	return term
}

// leader returns the leader of a group, if all its nodes have answered, and none of them knows a later term.
func (s statuses) leader(group []string) string {
	leader := operator.LatestLeader(s)
	if len(s) < len(group) || s[leader].Term < s.term() {
		return ""
	}
	return leader
}

// twoLead reports whether several nodes claim to lead a term.
func (s statuses) twoLead(term uint64) bool {
	leaders := 0
	for _, status := range s {
		if status.Role == "leader" && status.Term == term {
			leaders++
		}
	}
	return leaders > 1
}

// applied is how far the state of a node has got, as far as it tells.
func applied(s harness.Status) uint64 { return cmp.Or(s.Applied, s.Commit) }

// logEnd is the last index that a node is known to have.
func logEnd(s harness.Status) uint64 { return max(progress(s), s.Snapshot, s.LastIndex) }

// progress is zero for a store that reports neither index.
func progress(s harness.Status) uint64 { return max(s.Commit, s.Applied) }

func isCandidate(s harness.Status) bool { return strings.Contains(s.Role, "candidate") }

// lastStatus returns the latest answer of a node, which is from before its fault if the node is killed or paused.
func (c *Chain) lastStatus(ctx context.Context, node string) harness.Status {
	c.statuses(ctx, c.running(ctx, []string{node}))
	return c.latest[node]
}
