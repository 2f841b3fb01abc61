package raftkv

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// guardedLevel is the format level from which raftd checks the token of a marked write.
const guardedLevel = 9

// tryToReturn follows a fenced write that was refused. It sends the second PUT of node/API.md, as an expired holder does that changes its
// value, and returns a violation if the node lets it back into the queue.
func (c *client) tryToReturn(ctx context.Context, op linearizability.Operation) (violation string) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	found, ok := c.system.holders.Load(holderID{op.Client, op.Key, op.Value})
	if !ok || c.formatLevel(ctx) < guardedLevel {
		return ""
	}

	h := found.(*holder)
	r := c.newRequest(op, "", calls.TreeRequest{})
	r.header.Set("Raft-Lock", "true")
	r.query.Set("ttl", h.ttl.String())
	a, err := r.fetch(ctx, c.node, http.MethodPut, "/v1/kv/"+h.key(), fmt.Appendf(nil, `{"token":%s,"value":"back"}`, op.Value))
	if err == nil && a.StatusCode == http.StatusOK {
		return fmt.Sprintf("the expired holder of the token %s has written its key again, and is back at the front of the queue", op.Value)
	}
	return r.violation
}

// formatLevel returns the level that the cluster has used, or 0 if the client's node does not tell.
func (c *client) formatLevel(ctx context.Context) int {
	endpoint, err := c.system.endpointOf(ctx, c.node)
	if err != nil {
		return 0
	}

	var status struct {
		Level int `json:"format_level"`
	}
	body, _ := c.system.Call(ctx, http.MethodGet, endpoint, "/v1/status")
	json.Unmarshal(body, &status) // a failure leaves 0
	return status.Level
}
