package raftkv

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/harness/attempt"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

// change returns the log index of a transaction, unless it has only deleted missing keys.
func (t *transaction) change(ctx context.Context) linearizability.Result {
	changes, err := calls.Parse[calls.Changes](t.op.Value)
	if err != nil {
		return invalid(t.op, err)
	}

	var body txnBody
	for _, name := range changes.Keys() {
		key := t.op.Key + "/" + name
		if changes[name] == nil {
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
	result.Got = nil
	if result.Outcome == linearizability.OK && output != nil {
		result.Got = linearizability.Value(calls.Text(output))
	}
	return result
}

// downMax is the number of failed connections in a row after which a stream ends. Until then, the client resumes by itself.
const downMax = 10

// follow reads the watch of a feed with the Go client. An application would keep its last cursor. The workload also resumes at positions
// that other clients have seen, so follow composes the cursor from the id of the cluster and the index. Until it knows this id, a stream
// begins with the state.
func (a *application) follow(ctx context.Context, feed string, from calls.Watching, deliver func(...calls.Message)) error {
	o := raftd.WatchOptions{Prefix: feed + "/"}
	if cluster := a.system.cluster.Load(); cluster != nil && from.After > 0 {
		o.Cursor = fmt.Sprintf("%s-%d", *cluster, from.After)
	}
	if from.Progress {
		o.Progress = 100 * time.Millisecond
	}

	failuresLeft := 1 // the workload asks another node if this one does not accept the stream
	for event, err := range a.client.WatchWith(ctx, o) {
		switch {
		case err != nil:
			return err
		case event.Down != nil && failuresLeft == 1:
			return event.Down
		case event.Down != nil:
			failuresLeft--
			continue
		}

		failuresLeft = downMax
		cluster, _, _ := strings.Cut(event.Cursor, "-")
		a.system.cluster.Store(&cluster)
		deliver(messageOf(event, o.Prefix))
	}
	return nil
}

func messageOf(event raftd.Event, prefix string) calls.Message {
	m := calls.Message{Position: calls.Number(event.Index), Gap: event.Reset, Changes: calls.Changes{}}
	if event.Reset {
		m.State = map[string]string{}
	}

	for _, change := range event.Changes {
		key := strings.TrimPrefix(change.Key, prefix)
		value := string(change.Value.Data)
		switch {
		case event.Reset:
			m.State[key] = value
		case change.Deleted:
			m.Changes[key] = nil
		default:
			m.Changes[key] = &value
		}
	}
	return m
}
