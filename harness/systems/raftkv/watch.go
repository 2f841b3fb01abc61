package raftkv

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"raftlab/harness/attempt"
	"raftlab/internal/calls"
	"raftlab/linearizability"
)

// change returns the log index of a transaction, unless it has only deleted missing keys.
func (t *transaction) change(ctx context.Context) linearizability.Result {
	changes, err := calls.Parse[calls.Changes](t.op.Value)
	if err != nil {
		return invalid(t.op, err)
	}
	var body txnBody
	for _, name := range changes.Keys() {
		if key := t.op.Key + "/" + name; changes[name] == nil {
			body.Then = append(body.Then, txnStep{Delete: key})
		} else {
			body.Then = append(body.Then, txnStep{Put: key, Value: changes[name]})
		}
	}
	reply, result := t.send(ctx, body)
	if !slices.ContainsFunc(reply.Results, func(s txnStep) bool { return s.Existed || s.Version > 0 }) {
		return answered(result, nil)
	}
	return answered(result, result.Index)
}

func invalid(op linearizability.Operation, err error) linearizability.Result {
	return attempt.Failed("the input %.200s of %s is not valid: %v", op.Value, op.Kind, err)
}

// answered replaces the reply of raftd in a result by the output of the operation. The output may be nil.
func answered(result linearizability.Result, output any) linearizability.Result {
	if result.Got = nil; result.Outcome == linearizability.OK && output != nil {
		result.Got = linearizability.Value(calls.Text(output))
	}
	return result
}

// watchLine is a line of GET /v1/watch; see node/API.md.
type watchLine struct {
	Type, Reason, Cursor string
	Index                calls.Number
	Changes              []struct {
		Key   string
		Value *string // nil for a delete
	}
}

// lines reads a watch until `each` returns false. It calls `opened` when the node has accepted the watch.
func (c *client) lines(ctx context.Context, query url.Values, opened func(), each func(watchLine) bool) error {
	endpoint, err := c.endpoint(ctx)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+endpoint+"/v1/watch?"+query.Encode(), nil)
	if err != nil {
		return err
	}
	if c.system.Token != "" {
		req.Header.Set("Authorization", "Bearer "+c.system.Token)
	}
	resp, _, err := c.streams.Do(req, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 200)) // the status suffices
		return fmt.Errorf("%s: %s", resp.Status, text)
	}
	opened()
	for decoder := json.NewDecoder(resp.Body); ; {
		var line watchLine
		if err := decoder.Decode(&line); err != nil {
			return err
		} else if line.Type == "end" {
			return fmt.Errorf("the node ended the watch: %s", line.Reason)
		} else if !each(line) {
			return nil
		}
	}
}

// follow reads the watch of a feed. An application would keep its last cursor. The workload also resumes at positions that other clients
// have seen, so follow composes the cursor from the id of the cluster and the index. Until it knows this id, a stream begins with the state.
func (c *client) follow(ctx context.Context, feed string, from calls.Watching, deliver func(...calls.Message)) error {
	prefix := feed + "/"
	query := url.Values{"prefix": {prefix}}
	if cluster := c.system.cluster.Load(); cluster != nil && from.After > 0 {
		query.Set("cursor", fmt.Sprintf("%s-%d", *cluster, from.After))
	}
	if from.Progress {
		query.Set("progress", "100ms")
	}
	var state map[string]string
	return c.lines(ctx, query, func() { deliver() }, func(line watchLine) bool {
		changes := calls.Changes{}
		for _, change := range line.Changes {
			key := strings.TrimPrefix(change.Key, prefix)
			if changes[key] = change.Value; line.Type == "state" && state != nil && change.Value != nil {
				state[key] = *change.Value
			}
		}
		switch line.Type {
		case "reset":
			state = map[string]string{}
		case "synced":
			cluster, _, _ := strings.Cut(line.Cursor, "-")
			c.system.cluster.Store(&cluster)
			deliver(calls.Message{Position: line.Index, Gap: true, State: state})
			state = nil
		case "change", "progress":
			deliver(calls.Message{Position: line.Index, Changes: changes})
		}
		return true
	})
}
