package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"raftlab/gallery/client"
)

// change writes one key of a feed. A bucket keeps only the last values of each key, and a watcher may miss older ones, so each change gets
// a key of its own: FEED.KEY.ID. A delete is an empty value, because KeyValue.Delete does not return its revision.
func change(ctx context.Context, kv jetstream.KeyValue, op client.Operation) client.Answer {
	var changes map[string]string
	if err := json.Unmarshal([]byte(op.Value), &changes); err != nil {
		return client.Failed(err)
	}
	for key, value := range changes {
		revision, err := kv.PutString(ctx, fmt.Sprintf("%s.%s.%d", op.Key, key, op.ID), value)
		return written(client.Value(revision), err)
	}
	return client.Failed(errors.New("the change has no key"))
}

// stream is the only watcher of a client.
type stream struct {
	jetstream.KeyWatcher
	bucket jetstream.KeyValue // differs for each connection
	last   int64              // id of the last operation that has read the stream
	cancel func()
}

func (s *session) openStream(ctx context.Context, kv jetstream.KeyValue, feed string, after uint64) error {
	stream := &s.stream
	if old := stream.KeyWatcher; old != nil {
		stream.cancel()
		go func() { // the watcher ends only when its callback has returned
			for range old.Updates() {
			}
		}()
	}
	lasting, cancel := context.WithCancel(s.lasts)
	defer context.AfterFunc(ctx, cancel)() // the stream outlives the operation, unless it opens too late
	watcher, err := kv.Watch(lasting, feed+".>", jetstream.IncludeHistory(), jetstream.ResumeFromRevision(after+1))
	if stream.KeyWatcher, stream.bucket, stream.cancel = watcher, kv, cancel; err != nil {
		stream.KeyWatcher, stream.bucket = nil, nil
		cancel()
	}
	return err
}

func (s *session) watch(ctx context.Context, kv jetstream.KeyValue, op client.Operation) client.Answer {
	stream := &s.stream
	var call struct {
		After           uint64
		Continues, Wait int64
	}
	err := json.Unmarshal([]byte(op.Value), &call)
	if err == nil && (stream.bucket != kv || stream.last != call.Continues) {
		err = s.openStream(ctx, kv, op.Key, call.After)
	}
	if err != nil {
		return client.Failed(err)
	}
	stream.last = op.ID
	ctx, cancel := context.WithTimeout(ctx, time.Duration(call.Wait)*time.Millisecond)
	defer cancel()
	events := []map[string]any{}
	for ctx.Err() == nil && (len(events) == 0 || len(stream.Updates()) > 0) {
		select {
		case <-ctx.Done():
		case entry, open := <-stream.Updates():
			if !open {
				return client.Failed(errors.New("the watcher has ended"))
			} else if entry == nil {
				continue // marks the end of the old values, and has no revision
			}
			changes := map[string]any{}
			key := strings.Split(entry.Key(), ".")[1]
			if changes[key] = nil; len(entry.Value()) > 0 {
				changes[key] = string(entry.Value())
			}
			events = append(events, map[string]any{"position": entry.Revision(), "changes": changes})
		}
	}
	return client.Value(events)
}
