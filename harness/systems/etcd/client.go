package etcd

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"

	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/harness/internal/stream"
	"raftlab/harness/workload"
	"raftlab/linearizability"
)

type client struct {
	system   *System
	endpoint func(context.Context) (string, error)
	sender   *attempt.Sender
	stream   stream.Reader
}

// Dial returns a client for one node. The client connects with its first operation.
func (s *System) Dial(_ string, endpoint func(context.Context) (string, error)) (harness.Client, error) {
	return &client{system: s, endpoint: endpoint, sender: attempt.Through(s.DialContext)}, nil
}

func (c *client) Close() error {
	c.stream.Close()
	c.sender.Close()
	return nil
}

// Do sends each request once. The outcome of a write that was sent but not acknowledged is unknown, even if the reply is an error. For
// example, etcd can apply a write and then reply with status 429, because the store has reached its space quota.
func (c *client) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	if op.Kind == workload.Watch {
		return c.stream.Watch(ctx, op, c.follow)
	}

	endpoint, err := c.endpoint(ctx)
	if err != nil {
		return attempt.Failed("%v", err)
	}
	if function := composed[op.Kind]; function != nil {
		url := "http://" + c.system.ClientAddress(endpoint) + "/v3"
		return (&steps{ctx: ctx, sender: c.sender, url: url, op: op}).execute(function)
	}

	path, body, err := c.request(op)
	if err != nil {
		return attempt.Failed("%v", err)
	}

	resp, text, failure := c.sender.Send(ctx, op.Kind, http.MethodPost, "http://"+c.system.ClientAddress(endpoint)+path, nil, body)
	switch {
	case resp == nil:
		return failure
	case resp.StatusCode != http.StatusOK:
		return attempt.Lost(op.Kind)("%s: %.200s", resp.Status, text)
	}

	var reply kvReply
	if err := json.Unmarshal(text, &reply); err != nil {
		return attempt.Lost(op.Kind)("the reply is not JSON: %v", err)
	}
	return reply.result(op)
}

// request returns the path and the body of a request to etcd's JSON gateway, which requires keys and values in base64.
func (c *client) request(op linearizability.Operation) (path string, body []byte, err error) {
	key := base64.StdEncoding.EncodeToString([]byte(op.Key))
	value := base64.StdEncoding.EncodeToString([]byte(op.Value))

	var call object
	switch op.Kind {
	case linearizability.Get:
		path = "/v3/kv/range"
		call = object{"key": key, "serializable": c.system.options.Serializable}
	case linearizability.Put:
		path = "/v3/kv/put"
		call = object{"key": key, "value": value}
	case linearizability.Delete:
		path = "/v3/kv/deleterange"
		call = object{"key": key}
	case linearizability.CAS:
		expect := base64.StdEncoding.EncodeToString([]byte(op.Expect))
		path = "/v3/kv/txn"
		call = object{
			"compare": []object{{"key": key, "target": "VALUE", "result": "EQUAL", "value": expect}},
			"success": []object{{"requestPut": object{"key": key, "value": value}}},
			"failure": []object{{"requestRange": object{"key": key}}},
		}
	default:
		return "", nil, fmt.Errorf("etcd: the adapter does not support the operation %q", op.Kind)
	}

	body, err = json.Marshal(call)
	return path, body, err
}

type pair struct {
	Key     []byte `json:"key"`
	Value   []byte `json:"value"`
	Mod     number `json:"mod_revision"`
	Created number `json:"create_revision"`
	Lease   string `json:"lease"`
}

// kvReply contains the fields of the replies to all key-value requests: range, put, deleterange and txn.
type kvReply struct {
	Header    header `json:"header"`
	Pairs     []pair `json:"kvs"`
	Deleted   number `json:"deleted"`
	Succeeded bool   `json:"succeeded"`
	Responses []struct {
		Range struct {
			Pairs []pair `json:"kvs"`
		} `json:"response_range"`
	} `json:"responses"`
}

// result converts the reply to a result for the history. The log position is etcd's revision. Every write that changes a
// key increases the revision of the whole store, and a read returns the revision that it saw. The result has no term,
// because a reply contains the current term of the node, and not the term of the log entry.
func (r kvReply) result(op linearizability.Operation) linearizability.Result {
	member := fmt.Sprintf("%x", uint64(r.Header.Member))
	result := linearizability.Result{Outcome: linearizability.OK, Index: uint64(r.Header.Revision), ServedBy: member}

	switch op.Kind {
	case linearizability.Get:
		if len(r.Pairs) > 0 {
			result.Got = linearizability.Value(string(r.Pairs[0].Value))
			result.Version = uint64(r.Pairs[0].Mod)
		}
	case linearizability.Delete:
		result.NoEffect = r.Deleted == 0
	case linearizability.CAS:
		result.Swapped = r.Succeeded
		if !r.Succeeded && len(r.Responses) > 0 && len(r.Responses[0].Range.Pairs) > 0 {
			result.Version = uint64(r.Responses[0].Range.Pairs[0].Mod)
		}
	}
	return result
}

// ReadLog watches all keys up to the current revision. A node answers a watch from its own history of changes. After the command
// compact, this history begins after the compacted revision.
func (s *System) ReadLog(ctx context.Context, endpoint string) (linearizability.Log, error) {
	now, err := s.status(ctx, endpoint)
	if err != nil {
		return linearizability.Log{}, err
	}
	return s.readLog(ctx, endpoint, linearizability.Log{From: 1, To: uint64(now.Header.Revision)})
}

func (s *System) readLog(ctx context.Context, endpoint string, log linearizability.Log) (linearizability.Log, error) {
	if log.To <= 1 || log.To < log.From { // an empty store is at revision 1
		return log, nil
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// AA== is "\x00" in base64. In etcd, the range from "\x00" to "\x00" contains all keys.
	resp, err := s.send(ctx, endpoint, "/v3/watch", map[string]any{"create_request": map[string]any{
		"key": "AA==", "range_end": "AA==", "start_revision": log.From}})
	if err != nil {
		return linearizability.Log{}, err
	}
	defer resp.Body.Close()

	decoder := json.NewDecoder(resp.Body)
	for last := uint64(0); last < log.To; {
		var message watchMessage
		if err := decoder.Decode(&message); err != nil {
			return linearizability.Log{}, fmt.Errorf("etcd: read the watch after revision %d of %d: %w", last, log.To, err)
		}
		if message.Error != nil {
			return linearizability.Log{}, fmt.Errorf("etcd: watch: %s", message.Error)
		}
		if compacted := uint64(message.Result.Compacted); compacted >= log.From {
			return s.readLog(ctx, endpoint, linearizability.Log{From: compacted + 1, To: log.To})
		}
		if message.Result.Compacted != 0 { // etcd gives no reason in this case
			return linearizability.Log{}, fmt.Errorf("etcd: the server cancelled the watch: its history was compacted at revision %d",
				message.Result.Compacted)
		}
		if message.Result.Canceled {
			return linearizability.Log{}, fmt.Errorf("etcd: the server cancelled the watch: %s", message.Result.Reason)
		}

		for _, e := range message.Result.Events {
			entry := linearizability.LogEntry{
				Index: uint64(e.Pair.Mod),
				Kind:  linearizability.Put,
				Key:   string(e.Pair.Key),
				Value: string(e.Pair.Value),
			}
			if e.Type == "DELETE" {
				entry.Kind = linearizability.Delete
				entry.Value = ""
			}
			last = max(last, entry.Index)
			if entry.Index <= log.To {
				log.Entries = append(log.Entries, entry)
			}
		}
	}
	return log, nil
}

type watchMessage struct {
	Error  json.RawMessage `json:"error"`
	Result struct {
		Header    header `json:"header"`
		Created   bool   `json:"created"`
		Canceled  bool   `json:"canceled"`
		Reason    string `json:"cancel_reason"`
		Compacted number `json:"compact_revision"`
		Events    []struct {
			Type string `json:"type"` // empty for a put
			Pair pair   `json:"kv"`
		} `json:"events"`
	} `json:"result"`
}
