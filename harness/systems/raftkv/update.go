package raftkv

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"raftlab/internal/history/calls"
)

// update mostly sends a single step by its own route, and all else as a transaction.
func (r *request) update(ctx context.Context) error {
	r.mayRedirect()
	if r.op.Once != "" {
		r.header.Set("Idempotency-Key", r.op.Once)
	}
	if r.After > 0 {
		r.header.Set("Idempotency-Since", fmt.Sprint(r.After))
	}

	if !r.hasOwnRoute() || r.routes.IntN(5) == 0 {
		return r.transact(ctx)
	}
	if r.Then[0].Do == calls.DeletePrefix {
		return r.deletePrefix(ctx)
	}
	return r.writeKey(ctx)
}

// hasOwnRoute reports whether an update has one step, and at most a condition that a header can express.
func (r *request) hasOwnRoute() bool {
	if len(r.Then) != 1 || len(r.Else) > 0 || len(r.If) > 1 {
		return false
	}
	step := r.Then[0]
	if len(r.If) == 0 {
		return step.Do == calls.Put || step.Do == calls.Delete || step.Do == calls.DeletePrefix
	}

	c := r.If[0]
	if c.Key != step.Key || c.Value != "" {
		return false
	}
	mustExist := c.Absent == nil || !*c.Absent
	return step.Do == calls.Put || mustExist && (step.Do == calls.Delete || step.Do == calls.RenewKey)
}

func (r *request) writeKey(ctx context.Context) error {
	step := r.Then[0]
	for _, c := range r.If {
		switch {
		case c.Absent == nil:
			r.header.Set("If-Match", etagOf(c.Version))
		case *c.Absent:
			r.header.Set("If-None-Match", "*")
		case step.Do != calls.RenewKey: // a renewal has this condition by itself
			r.header.Set("If-Match", "*")
		}
	}
	if step.Type != "" {
		r.header.Set("Content-Type", step.Type)
	}
	if step.TTL > 0 {
		r.query.Set("ttl", ttlText(step.TTL))
	}
	if step.KeepTTL {
		r.query.Set("keep_ttl", "true")
	}

	method, route := http.MethodPut, "/v1/kv/"
	switch step.Do {
	case calls.Delete:
		method = http.MethodDelete
	case calls.RenewKey:
		method, route = http.MethodPost, "/v1/renew/"
	}

	send := r.send
	mayBeBatched := method == http.MethodPut && r.op.Once == "" && !writesLock(step) && len(step.Value) < 4<<10 // a batch does not tell a replay
	if mayBeBatched && r.routes.IntN(4) == 0 {
		send = r.sendInBatch
	}

	a, err := send(ctx, method, route, r.prefix+step.Key, []byte(step.Value))
	if err == nil && a.StatusCode == http.StatusOK && step.Do != calls.Delete {
		r.reply.Results = []calls.Result{{Keys: map[string]calls.Item{step.Key: {Version: a.version()}}}}
	}
	return err
}

func (r *request) deletePrefix(ctx context.Context) error {
	r.query.Set("prefix", r.prefix+r.Then[0].Key)
	a, err := r.send(ctx, http.MethodDelete, "/v1/kv", "", nil)
	if err != nil || a.StatusCode != http.StatusOK {
		return err
	}

	var reply stepReply
	err = a.decode(&reply)
	if reply.Deleted != nil {
		r.reply.Results = []calls.Result{{Count: reply.Deleted, Kept: reply.Kept}}
	}
	return err
}

// send notes what the replies of all routes have in common.
func (r *request) send(ctx context.Context, method, route, key string, body []byte) (answer, error) {
	r.reply.Route = method + " " + strings.TrimSuffix(route, "/")
	if slices.ContainsFunc(slices.Concat(r.Then, r.Else), writesLock) {
		r.header.Set("Raft-Lock", "true")
	} else if r.Writes() && r.op.ID%2 == 0 { // the others are refused if they meet a lock
		r.header.Set("Raft-Lock", "false")
	}
	a, err := r.fetch(ctx, r.client.node, method, route+key, body)
	if err != nil {
		return a, err
	}

	r.reply.Refused = a.StatusCode == http.StatusPreconditionFailed
	r.reply.Reused = a.StatusCode == http.StatusUnprocessableEntity
	r.reply.NotANumber = a.code() == notANumber
	r.reply.Replayed = a.Header.Get("Idempotent-Replayed") == "true"
	return a, nil
}

func writesLock(s calls.Step) bool { return s.TTL > 0 && strings.HasPrefix(s.Value, calls.LockValue) }

// stepReply is an element of the results of a transaction, of the keys of a list, or of the changes of a watch.
type stepReply struct {
	Key     string       `json:"key"`
	Existed bool         `json:"existed"`
	Version calls.Number `json:"version"`
	Type    string       `json:"content_type"`
	Value   string       `json:"value"`
	Deleted *int         `json:"deleted"`
	Kept    int          `json:"kept"`
}

func (r *request) transact(ctx context.Context) error {
	body := map[string]any{"then": r.encodeSteps(r.Then)}
	if len(r.Else) > 0 {
		body["else"] = r.encodeSteps(r.Else)
	}
	var conditions []calls.Condition
	for _, c := range r.If {
		c.Key = r.prefix + c.Key
		conditions = append(conditions, c)
	}
	body["if"] = conditions

	a, err := r.send(ctx, http.MethodPost, "/v1/txn", "", []byte(calls.Text(body)))
	if err != nil || a.StatusCode != http.StatusOK {
		return err
	}
	var reply struct {
		Succeeded bool
		Results   []stepReply
	}
	if err := a.decode(&reply); err != nil {
		return err
	}

	steps := r.Then
	r.reply.Refused = !reply.Succeeded
	if r.reply.Refused {
		steps = r.Else
	}
	if reply.Results != nil && len(reply.Results) != len(steps) {
		return malformed("the reply has %d results for %d steps: %.200s", len(reply.Results), len(steps), a.body)
	}
	for i, result := range reply.Results {
		r.reply.Results = append(r.reply.Results, result.of(steps[i]))
	}
	return nil
}

func (r *request) encodeSteps(steps []calls.Step) []map[string]any {
	encoded := []map[string]any{}
	for _, s := range steps {
		fields := map[string]any{string(s.Do): r.prefix + s.Key}
		switch s.Do {
		case calls.Put:
			fields["value"] = s.Value
			fields["content_type"] = s.Type
		case calls.Add:
			fields["by"] = s.By
		}
		if s.TTL > 0 {
			fields["ttl"] = ttlText(s.TTL)
		}
		if s.KeepTTL {
			fields["keep_ttl"] = true
		}
		encoded = append(encoded, fields)
	}
	return encoded
}

func (s stepReply) of(step calls.Step) calls.Result {
	if step.Do == calls.DeletePrefix {
		return calls.Result{Count: s.Deleted, Kept: s.Kept}
	}

	result := calls.Result{Keys: map[string]calls.Item{}, Count: new(0)}
	if s.Existed {
		*result.Count = 1
	}
	if s.Version > 0 {
		result.Keys[step.Key] = calls.Item{Value: s.Value, Version: s.Version, Type: s.Type}
	}
	return result
}
