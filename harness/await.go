package harness

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"raftlab/internal/virtual/bubble"
	"raftlab/linearizability"
)

// ErrNotInTime means that a condition did not become true before the context ended. Errors that wrap ErrNotInTime also wrap
// the error of the context.
var ErrNotInTime = errors.New("the lab was waiting for this condition")

const (
	awaitInterval = 50 * time.Millisecond
	// inspectTimeout limits one request to a node. A paused node accepts the connection and never answers.
	inspectTimeout = 500 * time.Millisecond
)

// missed is the error of a wait that ended before its condition was met. After a deadline, the error text begins with
// the missing condition. After a cancellation, the error text begins with the reason for the cancellation.
type missed struct {
	what, why string // what the caller waited for, and which condition was still missing
	cause     error  // why the context ended
}

func (m missed) Error() string {
	why := m.why
	if !errors.Is(m.cause, context.DeadlineExceeded) {
		why = m.cause.Error()
	}
	return fmt.Sprintf("%s (%v: %s)", why, ErrNotInTime, m.what)
}

func (m missed) Unwrap() []error { return []error{ErrNotInTime, m.cause} }

// await calls `done` repeatedly, until `done` returns true or an error, or until ctx ends. The string that `done` returns
// describes the condition that is still missing.
func await(ctx context.Context, what string, done func(context.Context) (ok bool, why string, err error)) error {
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
			return missed{what: what, why: why, cause: context.Cause(ctx)}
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
	return max(pause, awaitInterval)
}

// AwaitReady returns when System.Ready succeeds for the given nodes. If no node is given, AwaitReady waits for all
// nodes.
func AwaitReady(ctx context.Context, c Cluster, s System, nodes ...string) error {
	if len(nodes) == 0 {
		nodes = Names(c)
	}
	return await(ctx, "all nodes are ready", func(ctx context.Context) (bool, string, error) {
		ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
		defer cancel()
		_, failed := askAll(ctx, c, nodes, func(ctx context.Context, endpoint string) (struct{}, error) {
			return struct{}{}, s.Ready(ctx, endpoint)
		})
		return len(failed) == 0, describe(nil, failed), nil
	})
}

// AwaitLeader returns the leader of the highest term, once a majority of the nodes follows it. If the System does not
// implement Inspector, AwaitLeader returns ErrUnsupported at once.
func AwaitLeader(ctx context.Context, c Cluster, s System) (node string, status Status, err error) {
	_, onlyLeader := Capability[LeaderReporter](s)
	err = await(ctx, "a leader that a majority follows", func(ctx context.Context) (bool, string, error) {
		statuses, failed, err := InspectAll(ctx, c, s)
		node, status = leaderOf(c, statuses, onlyLeader)
		return node != "", describe(statuses, failed), err
	})
	if err != nil {
		return "", Status{}, err
	}
	return node, status, nil
}

// leaderOf returns the leader of the highest term, if a majority follows it. The parameter onlyLeader is true if the
// nodes report their role, but not which leader they follow. leaderOf then assumes that each follower follows the
// leader of its term.
func leaderOf(c Cluster, statuses map[string]Status, onlyLeader bool) (string, Status) {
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
	return "", Status{}
}

// AwaitConverged returns when all nodes report the same applied index and state hash, and no node has a committed entry
// that it has not applied. If the nodes do not report their state, AwaitConverged returns ErrUnsupported at once.
func AwaitConverged(ctx context.Context, c Cluster, s System) (map[string]Status, error) {
	if err := ReportsState(s); err != nil {
		return nil, err
	}
	// The applied index of a client program may count only writes, and so stay below the commit index.
	_, mayTrail := Capability[LeaderReporter](s)

	var statuses map[string]Status
	err := await(ctx, "all nodes have converged", func(ctx context.Context) (bool, string, error) {
		var failed map[string]error
		var err error
		statuses, failed, err = InspectAll(ctx, c, s)
		return err == nil && len(failed) == 0 && converged(statuses, mayTrail), describe(statuses, failed), err
	})
	return statuses, err
}

func converged(statuses map[string]Status, mayTrail bool) bool {
	var first *Status
	for _, st := range statuses {
		if first == nil {
			first = &st
		}
		if st.Applied != first.Applied || st.Hash != first.Hash || st.Commit > st.Applied && !mayTrail {
			return false
		}
	}
	return first != nil
}

// InspectAll returns the status of each node, and the error of each node that did not answer. If the System does not
// implement Inspector, err is ErrUnsupported.
func InspectAll(ctx context.Context, c Cluster, s System) (statuses map[string]Status, failed map[string]error, err error) {
	inspector, err := inspectorOf(s)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	statuses, failed = askAll(ctx, c, Names(c), inspector.Inspect)
	return statuses, failed, nil
}

// askAll sends a request to all nodes at the same time, and waits for all answers.
func askAll[T any](ctx context.Context, c Cluster, nodes []string, ask func(ctx context.Context, endpoint string) (T, error)) (answers map[string]T, failed map[string]error) {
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

func Names(c Cluster) []string {
	var names []string
	for _, node := range c.Nodes() {
		names = append(names, node.Name)
	}
	return names
}

// number returns an empty string for an index that the node did not report.
func number(index uint64) string {
	if index == 0 {
		return ""
	}
	return strconv.FormatUint(index, 10)
}

func describe(statuses map[string]Status, failed map[string]error) string {
	var parts []string
	for node, st := range statuses {
		text := fmt.Sprintf("%s: %s term %d", node, st.Role, st.Term)
		for _, field := range []struct{ name, value string }{
			{"leader", st.Leader}, {"commit", number(st.Commit)}, {"applied", number(st.Applied)}, {"hash", st.Hash},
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

// LogReader is a System whose nodes return the writes in their logs. The log order check compares the logs of all nodes
// with each other and with the answers that clients received. The logs also show which writes of unknown outcome took
// effect.
type LogReader interface {
	// ReadLog returns every write that the node at endpoint still has in its own copy of the log. ReadLog may leave the
	// field Node of the Log empty, because ReadLogs sets it.
	ReadLog(ctx context.Context, endpoint string) (linearizability.Log, error)
}

// ReadLogs returns the log of each node, and the error of each node that did not answer. If the System does not implement
// LogReader, err is ErrUnsupported.
func ReadLogs(ctx context.Context, c Cluster, s System) (logs []linearizability.Log, failed map[string]error, err error) {
	reader, ok := Capability[LogReader](s)
	if !ok {
		return nil, nil, fmt.Errorf("%w: %s has no ReadLog method", ErrUnsupported, s.Name())
	}
	answers, failed := askAll(ctx, c, Names(c), reader.ReadLog)
	for _, node := range slices.Sorted(maps.Keys(answers)) {
		log := answers[node]
		log.Node = node
		logs = append(logs, log)
	}
	return logs, failed, nil
}

// Parallel runs `do` for all nodes concurrently, and joins the errors.
func Parallel(nodes []string, do func(node string) error) error {
	nodes = slices.Sorted(slices.Values(nodes))
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, node := range nodes {
		all.Go(func() { errs[i] = do(node) })
	}
	all.Wait()
	return errors.Join(errs...)
}
