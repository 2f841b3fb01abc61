package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"raftlab/node"
	"raftlab/node/transport"
)

const (
	noLeader        = "no_leader"
	memberTooOld    = "member_too_old"
	tooManyRequests = "too_many_requests"
)

// A node that was removed from the cluster replies wasRemoved instead of noLeader, because it never finds a leader again and a
// retry cannot succeed.
var wasRemoved = &failure{status: http.StatusServiceUnavailable, code: "removed",
	message: "this node was removed from its cluster and has stopped serving; try another node. To rejoin as a new member, stop it, empty its data directory and start it with --join"}

// A node replies isOutdated if it runs on an older copy of its data directory, or if its cluster was replaced. It then never finds
// a leader. The message explains how the node can join the cluster again.
func isOutdated(reason string) *failure {
	return &failure{status: http.StatusServiceUnavailable, code: noLeader, message: "try another node: " + node.ExclusionAdvice(reason)}
}

// definiteErrors lists the errors that guarantee that the command is never committed.
var definiteErrors = []struct {
	err     error
	status  int
	code    string
	message string
}{
	{node.ErrNoLeader, http.StatusServiceUnavailable, noLeader, "no leader is known: an election is in progress, or this node cannot reach its peers; try again"},
	{node.ErrNotLeader, http.StatusServiceUnavailable, "not_leader", "this node is not the leader anymore; try again"},
	{node.ErrNotReady, http.StatusServiceUnavailable, "not_ready", "the new leader has not committed an entry in its term yet; try again"},
	{node.ErrTransferring, http.StatusServiceUnavailable, "transferring", "leadership is being transferred to another node; try again"},
	{node.ErrStopped, http.StatusServiceUnavailable, "shutting_down", "this node is shutting down; try another node"},
	{node.ErrDiskFull, http.StatusServiceUnavailable, "disk_full", "the disk is full: delete keys or enlarge the disk; if it is out of inodes, remove other files from it; nothing was written"},
	{node.ErrMemoryFull, http.StatusServiceUnavailable, "memory_full", "data has reached its memory limit: delete keys, or give all nodes more memory; nothing was written"},
	{node.ErrAbandoned, http.StatusServiceUnavailable, "abandoned", "nothing was done: the request outlived its timeout while queued, or the client disconnected; try again"},
	{node.ErrOverloaded, http.StatusTooManyRequests, "overloaded", "too many writes are waiting to commit; slow down and try again"},
	{node.ErrChangePending, http.StatusConflict, "change_pending", "another membership change is in progress; try again"},
}

// refusal returns the reply for an error in definiteErrors, or nil for any other error.
func refusal(err error) *failure {
	for _, c := range definiteErrors {
		if errors.Is(err, c.err) {
			return &failure{status: c.status, code: c.code, message: c.message, retry: true}
		}
	}
	return nil
}

const unconfirmed = "outcome unknown: the request may have taken effect, or may still do so; to find out, read the key, or GET /__pyraft/peers for a membership change"

// writeFailed maps an error of Propose or ChangeMembership to a reply. If the error wraps ErrUnknown, the status is 504, because
// the write may still take effect. This also applies if the error wraps one of definiteErrors.
func writeFailed(ctx context.Context, err error) *failure {
	if f := refusal(err); f != nil && !errors.Is(err, node.ErrUnknown) {
		return f
	}
	switch {
	case errors.Is(err, transport.ErrOtherCluster):
		return unavailable("other_cluster", "nothing was done: the node at the leader's address belongs to another cluster: %v", err)
	case errors.Is(err, node.ErrLeaderUnreachable):
		return unavailable("leader_unreachable", "%s", strings.TrimPrefix(err.Error(), "node: "))
	case errors.Is(err, node.ErrMemberTooOld):
		return unavailable(memberTooOld, "%s; nothing was done", strings.TrimPrefix(err.Error(), "node: "))
	case errors.Is(err, context.DeadlineExceeded), errors.Is(ctx.Err(), context.DeadlineExceeded):
		return pending("timeout", unconfirmed)
	case errors.Is(err, node.ErrUnknown):
		return pending("unknown", unconfirmed)
	}
	return pending("unknown", fmt.Sprintf("outcome unknown: the request may have taken effect: %v", err))
}

// readFailed maps an error of ReadIndex or WaitApplied to a reply. A read changes nothing, so the status is never 504 (outcome
// unknown).
func readFailed(err error) *failure {
	if f := refusal(err); f != nil {
		return f
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return &failure{status: http.StatusServiceUnavailable, code: "timeout", retry: true,
			message: "timed out waiting for a majority to confirm the read; try again, or read with ?consistency=stale"}
	}
	return &failure{status: http.StatusServiceUnavailable, code: "read_failed", message: err.Error(), retry: true}
}
