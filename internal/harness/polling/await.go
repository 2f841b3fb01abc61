package polling

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sorted"
	"raftlab/internal/virtual/bubble"
	"raftlab/linearizability"
)

// ErrNotInTime means that a condition did not become true before the context ended. Errors that wrap ErrNotInTime also wrap
// the error of the context.
var ErrNotInTime = errors.New("the lab was waiting for this condition")

const (
	AwaitInterval = 50 * time.Millisecond
	// InspectTimeout limits one request to a node. A paused node accepts the connection and never answers.
	InspectTimeout = 500 * time.Millisecond
)

// Missed is the error of a wait that ended before its condition was met. After a deadline, the error text begins with
// the missing condition. After a cancellation, the error text begins with the reason for the cancellation.
type Missed struct {
	What, Why string // what the caller waited for, and which condition was still missing
	Cause     error  // why the context ended
}

func (m Missed) Error() string {
	why := m.Why
	if !errors.Is(m.Cause, context.DeadlineExceeded) {
		why = m.Cause.Error()
	}
	return fmt.Sprintf("%s (%v: %s)", why, ErrNotInTime, m.What)
}

func (m Missed) Unwrap() []error { return []error{ErrNotInTime, m.Cause} }

// Await calls `done` repeatedly, until `done` returns true or an error, or until ctx ends. The string that `done` returns
// describes the condition that is still missing.
func Await(ctx context.Context, what string, done func(context.Context) (ok bool, why string, err error)) error {
	var why string
	for began := time.Now(); ; {
		ok, reason, err := done(ctx)
		if ok || err != nil {
			return err
		}
		if ctx.Err() == nil || why == "" { // requests fail after the end of ctx, so `why` keeps the reason from before
			why = reason
		}
		select {
		case <-ctx.Done():
			return Missed{What: what, Why: why, Cause: context.Cause(ctx)}
		case <-time.After(pauseAfter(ctx, time.Since(began))):
		}
	}
}

// pauseAfter returns the time until the next question. In virtual time, the questions are most of the cost of a long wait, so they become
// rarer. Near the deadline they are frequent again, so that a system gets all its time.
func pauseAfter(ctx context.Context, waited time.Duration) time.Duration {
	pause := min(waited/10, time.Second)
	if deadline, has := ctx.Deadline(); has {
		pause = min(pause, time.Until(deadline)/2)
	}
	return max(pause, AwaitInterval)
}

// AwaitReady returns when System.Ready succeeds for the given nodes. If no node is given, AwaitReady waits for all
// nodes.
func AwaitReady(ctx context.Context, c harness.Cluster, s harness.System, nodes ...string) error {
	if len(nodes) == 0 {
		nodes = control.Names(c)
	}
	return Await(ctx, "all nodes are ready", func(ctx context.Context) (bool, string, error) {
		ctx, cancel := context.WithTimeout(ctx, InspectTimeout)
		defer cancel()
		_, failed := AskAll(ctx, c, nodes, func(ctx context.Context, endpoint string) (struct{}, error) {
			return struct{}{}, s.Ready(ctx, endpoint)
		})
		return len(failed) == 0, Describe(nil, failed), nil
	})
}

// AwaitLeader returns the leader of the highest term, once a majority of the nodes follows it. If the System does not
// implement Inspector, AwaitLeader returns ErrUnsupported at once.
func AwaitLeader(ctx context.Context, c harness.Cluster, s harness.System) (node string, status harness.Status, err error) {
	_, onlyLeader := harness.Capability[harness.LeaderReporter](s)
	err = Await(ctx, "a leader that a majority follows", func(ctx context.Context) (bool, string, error) {
		statuses, failed, err := InspectAll(ctx, c, s)
		node, status = leaderOf(c, statuses, onlyLeader)
		return node != "", Describe(statuses, failed), err
	})
	if err != nil {
		return "", harness.Status{}, err
	}
	return node, status, nil
}

// leaderOf returns the leader of the highest term, if a majority follows it. The parameter onlyLeader is true if the
// nodes report their role, but not which leader they follow. leaderOf then assumes that each follower follows the
// leader of its term.
func leaderOf(c harness.Cluster, statuses map[string]harness.Status, onlyLeader bool) (string, harness.Status) {
	for _, node := range c.Nodes() {
		leader, ok := statuses[node.Name]
		if !ok || leader.Role != "leader" {
			continue
		}
		following := 1
		newest := true
		for name, st := range statuses {
			newest = newest && st.Term <= leader.Term
			if name != node.Name && st.Term == leader.Term && (st.Leader == node.Address || onlyLeader && st.Role == "follower") {
				following++
			}
		}
		if newest && following > len(c.Nodes())/2 {
			return node.Name, leader
		}
	}
	return "", harness.Status{}
}

// InspectAll returns the status of each node, and the error of each node that did not answer. If the System does not
// implement Inspector, err is ErrUnsupported.
func InspectAll(ctx context.Context, c harness.Cluster, s harness.System) (statuses map[string]harness.Status, failed map[string]error, err error) {
	inspector, err := InspectorOf(s)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, InspectTimeout)
	defer cancel()
	statuses, failed = AskAll(ctx, c, control.Names(c), inspector.Inspect)
	return statuses, failed, nil
}

// AskAll sends a request to all nodes at the same time, and waits for all answers.
func AskAll[T any](ctx context.Context, c harness.Cluster, nodes []string, ask func(ctx context.Context, endpoint string) (T, error)) (answers map[string]T, failed map[string]error) {
	var (
		wg sync.WaitGroup
		mu sync.Mutex
	)
	answers, failed = map[string]T{}, map[string]error{}
	for _, node := range nodes {
		wg.Go(func() {
			bubble.Apart(c, "question", node)
			var answer T
			endpoint, err := c.Endpoint(ctx, node)
			if err == nil {
				answer, err = ask(ctx, endpoint)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed[node] = err
			} else {
				answers[node] = answer
			}
		})
	}
	wg.Wait()
	return answers, failed
}

// Describe says what each node has answered, for the error of a wait.
func Describe(statuses map[string]harness.Status, failed map[string]error) string {
	var parts []string
	for node, st := range statuses {
		text := fmt.Sprintf("%s: %s term %d", node, st.Role, st.Term)
		for _, field := range []struct{ name, value string }{
			{"leader", st.Leader}, {"commit", control.NodeNumber(st.Commit)}, {"applied", control.NodeNumber(st.Applied)}, {"hash", st.Hash},
		} {
			if field.value != "" { // many systems report only the role and the term
				text += " " + field.name + " " + field.value
			}
		}
		parts = append(parts, text)
	}
	for node, err := range failed {
		parts = append(parts, fmt.Sprintf("%s: %v", node, err))
	}
	slices.Sort(parts)
	return strings.Join(parts, "; ")
}

// ReadLogs returns the log of each node, and the error of each node that did not answer. If the System does not implement
// LogReader, err is ErrUnsupported.
func ReadLogs(ctx context.Context, c harness.Cluster, s harness.System) (logs []linearizability.Log, failed map[string]error, err error) {
	reader, ok := harness.Capability[harness.LogReader](s)
	if !ok {
		return nil, nil, fmt.Errorf("%w: %s has no ReadLog method", harness.ErrUnsupported, s.Name())
	}
	answers, failed := AskAll(ctx, c, control.Names(c), reader.ReadLog)
	for node, log := range sorted.All(answers) {
		log.Node = node
		logs = append(logs, log)
	}
	return logs, failed, nil
}

// ReportsState returns nil if the nodes report their state, and otherwise an error that wraps ErrUnsupported.
func ReportsState(s harness.System) error {
	_, err := InspectorOf(s)
	if r, ok := harness.Capability[harness.AppliedReporter](s); ok && r.ReportsApplied() {
		return err
	}
	if _, ok := harness.Capability[harness.LeaderReporter](s); ok {
		err = fmt.Errorf("%w: the nodes report only which of them is the leader", harness.ErrUnsupported)
	}
	return err
}

func InspectorOf(s harness.System) (harness.Inspector, error) {
	inspector, ok := harness.Capability[harness.Inspector](s)
	if !ok {
		return nil, fmt.Errorf("%w: the nodes do not report their state (%s has no Inspect method)", harness.ErrUnsupported, s.Name())
	}
	return inspector, nil
}
