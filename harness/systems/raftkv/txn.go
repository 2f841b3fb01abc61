package raftkv

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"raftlab/harness/attempt"
	"raftlab/harness/systems/httpkv"
	"raftlab/linearizability"
)

// transact executes an operation of the transaction workloads with POST /v1/txn.
func (c *client) transact(ctx context.Context, op linearizability.Operation) linearizability.Result {
	if op.Once != "" {
		return attempt.Failed("the adapter cannot repeat a transaction, because each attempt can write other lists")
	}
	t := transaction{client: c, op: op}
	if err := json.Unmarshal([]byte(op.Value), &t.steps); err != nil {
		return attempt.Failed("the transaction %.200s is not a list of steps: %v", op.Value, err)
	}
	return t.execute(ctx)
}

// transaction is a list of steps such as ["r","a",null], ["w","a",5] or ["append","a",5]. Each key of the transaction is a key of raftd,
// and its value is JSON.
type transaction struct {
	client *client
	op     linearizability.Operation
	steps  [][3]json.RawMessage
	lists  []txnStep // the lists to which the transaction appends, as a client last read them
}

// These are the fields of the body and of the reply that the adapter uses; see node/API.md.
type (
	txnStep struct {
		Get     string  `json:"get,omitempty"`
		Put     string  `json:"put,omitempty"`
		Value   *string `json:"value,omitempty"`
		Key     string  `json:"key,omitempty"`
		Version uint64  `json:"version,omitempty"`
		Absent  *bool   `json:"absent,omitempty"`
	}
	txnBody struct {
		If   []txnStep `json:"if,omitempty"`
		Then []txnStep `json:"then"`
		Else []txnStep `json:"else,omitempty"`
	}
	txnReply struct {
		Succeeded bool      `json:"succeeded"`
		Results   []txnStep `json:"results"`
	}
)

func text(value json.RawMessage) (s string) {
	json.Unmarshal(value, &s) // the workload writes only strings here
	return s
}

func (t *transaction) name(step [3]json.RawMessage) string { return t.op.Key + "/" + text(step[1]) }

// execute sends one transaction, unless the transaction appends to a list. raftd cannot append to a value, so execute then reads the
// lists, and writes the longer lists on the condition that they have not changed. If a list has changed, the branch "else" reads the lists
// again.
func (t *transaction) execute(ctx context.Context) linearizability.Result {
	var reads []txnStep
	for _, s := range t.steps {
		read := txnStep{Get: t.name(s)}
		if text(s[0]) == "append" && !slices.Contains(reads, read) {
			reads = append(reads, read)
		}
	}

	if len(reads) > 0 {
		reply, result := t.send(ctx, txnBody{Then: reads})
		if result.Outcome != linearizability.OK {
			return result
		}
		t.lists = reply.Results
	}

	for {
		reply, result := t.send(ctx, t.body(reads))
		switch {
		case result.Outcome != linearizability.OK:
			return result
		case reply.Succeeded:
			result.Got = t.answer(reply.Results)
			return result
		case ctx.Err() != nil:
			return provoked(attempt.Failed("after each read, another client changed a list, until the timeout"))
		}
		t.lists = reply.Results
	}
}

// body returns the transaction for the current content of the lists.
func (t *transaction) body(reads []txnStep) txnBody {
	b := txnBody{Else: reads}
	lists := map[string][]json.RawMessage{}
	for _, list := range t.lists {
		unchanged := txnStep{Key: list.Key, Version: list.Version}
		if list.Version == 0 {
			unchanged.Absent = new(true)
		}
		b.If = append(b.If, unchanged)
		if list.Value != nil {
			var elements []json.RawMessage
			json.Unmarshal([]byte(*list.Value), &elements) // the value is a list that this adapter has written
			lists[list.Key] = elements
		}
	}

	for _, s := range t.steps {
		name := t.name(s)
		value := string(s[2])
		switch text(s[0]) {
		case "r":
			b.Then = append(b.Then, txnStep{Get: name})
			continue
		case "append":
			lists[name] = append(lists[name], s[2])
			encoded, _ := json.Marshal(lists[name]) // cannot fail for valid JSON
			value = string(encoded)
		}
		b.Then = append(b.Then, txnStep{Put: name, Value: &value})
	}
	return b
}

// answer returns the steps of the transaction with the results of the reads.
func (t *transaction) answer(results []txnStep) *string {
	for i, r := range results {
		if text(t.steps[i][0]) != "r" {
			continue
		}
		t.steps[i][2] = nil
		if r.Value != nil {
			t.steps[i][2] = json.RawMessage(*r.Value)
		}
	}

	encoded, _ := json.Marshal(t.steps)
	return linearizability.Value(string(encoded))
}

// send posts a transaction. A transaction without a complete reply has failed if it only reads.
func (t *transaction) send(ctx context.Context, body txnBody) (reply txnReply, result linearizability.Result) {
	encoded, err := json.Marshal(body)
	if err != nil {
		return reply, attempt.Failed("%v", err)
	}

	post := linearizability.Operation{ID: t.op.ID, Client: t.op.Client, Kind: httpkv.Post, Key: "/v1/txn", Value: string(encoded)}
	result = t.client.Client.Do(ctx, post)

	writes := slices.ContainsFunc(body.Then, func(s txnStep) bool { return s.Get == "" })
	switch {
	case result.Outcome == linearizability.Unknown && !writes:
		result.Outcome = linearizability.Failed
	case result.Outcome == linearizability.OK:
		err := json.Unmarshal([]byte(*result.Got), &reply)
		if err == nil && reply.Succeeded && len(reply.Results) != len(body.Then) {
			err = fmt.Errorf("the reply has %d results for %d steps", len(reply.Results), len(body.Then))
		}
		if err != nil {
			result = attempt.Unknown("%v: %.200s", err, *result.Got)
			result.Bug = true
		}
	}
	return reply, result
}
