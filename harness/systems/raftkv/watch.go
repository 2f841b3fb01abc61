package raftkv

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/harness/attempt"
	"raftlab/internal/history/calls"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

// change returns the log index of an update, unless it has only deleted missing keys.
func (c *client) change(ctx context.Context, op linearizability.Operation) linearizability.Result {
	changes, err := calls.Parse[calls.Changes](op.Value)
	if err != nil {
		return invalid(op, err)
	}

	r := c.newRequest(op, op.Key+"/", calls.TreeRequest{})
	for _, name := range changes.Keys() {
		switch {
		case changes[name] != nil:
			r.Then = append(r.Then, calls.Step{Do: calls.Put, Key: name, Value: *changes[name], Type: "text/plain"})
		case r.routes.IntN(2) == 0: // no other key of a feed begins with this name
			r.Then = append(r.Then, calls.Step{Do: calls.DeletePrefix, Key: name})
		default:
			r.Then = append(r.Then, calls.Step{Do: calls.Delete, Key: name})
		}
	}

	if len(r.Then) == 1 && r.Then[0].Do == calls.Delete { // the reply to a DELETE does not say whether the key existed
		err = r.transact(ctx)
	} else {
		err = r.update(ctx)
	}

	hasChanged := func(s calls.Result) bool { return len(s.Keys) > 0 || s.Count != nil && *s.Count > 0 }
	if !slices.ContainsFunc(r.reply.Results, hasChanged) {
		return r.end(err, nil)
	}
	return r.end(err, r.result.Index)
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
	o := raftd.WatchOptions{Prefix: feed + "/", Progress: 500 * time.Millisecond} // the notices show a stream that should have ended
	if cluster := a.system.cluster.Load(); cluster != nil && from.After > 0 {
		o.Cursor = fmt.Sprintf("%s-%d", *cluster, from.After)
	}
	if from.Progress {
		o.Progress = 100 * time.Millisecond
	}

	if len(a.nodes) == 1 { // so both watches are at one node, and share its stream
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		a.running.Go(func() { a.comeAndGo(ctx, o.Prefix) })
		time.Sleep(time.Duration(from.After%2) * visitPause) // the stream is opened by either of them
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

// A visit is a watch of a few events. visitPause is an odd time, so that it ends with no other timer.
const (
	visitEvents = 4
	visitPause  = 23*time.Millisecond + 211
)

// comeAndGo joins and leaves the stream of a feed with short watches, which the history does not have. It checks their order itself.
func (a *application) comeAndGo(ctx context.Context, prefix string) {
	for pause := visitPause / 3; sleep.For(ctx, pause) && a.life.Err() == nil; pause = 10 * visitPause {
		var events int
		var last raftd.Version
		for event, err := range a.client.WatchWith(ctx, raftd.WatchOptions{Prefix: prefix}) {
			if err != nil || event.Down != nil {
				break
			}
			if !event.Reset && (events == 0 || len(event.Changes) > 0 && event.Index <= last) {
				a.reportNode("a watch on a shared stream has got changes without a state, or out of order")
			}

			last = event.Index
			events++
			if events == visitEvents {
				break
			}
		}
	}
}

// endsWithin is twice the seconds after which a node that is behind ends its watches. Without a leader, it ends them sooner.
const endsWithin = 10

func messageOf(event raftd.Event, prefix string) calls.Message {
	m := calls.Message{Position: calls.Number(event.Index), Gap: event.Reset, Changes: calls.Changes{}}
	if event.Reset {
		m.State = map[string]string{}
	} else if len(event.Changes) == 0 {
		m.EndsWithin = endsWithin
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
