package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"raftlab/gallery/client"
)

// stream is a watch of one feed.
type stream struct {
	pb.Watch_WatchClient
	node    *node
	last    int64 // id of the last operation that has read the stream
	created bool  // etcd has confirmed the watch
	// replies has little room, so that etcd notices a client that does not read.
	replies chan *pb.WatchResponse
	err     error // set before replies is closed
	cancel  func()
}

func (s *session) endStream() {
	if s.watching != nil {
		s.watching.cancel()
		s.watching = nil
	}
}

type message struct {
	Position int64              `json:"position"`
	Changes  map[string]*string `json:"changes,omitempty"`
	Gap      bool               `json:"gap,omitempty"`
}

func (n *node) watch(ctx context.Context, op client.Operation) client.Answer {
	var call struct {
		After, Continues, Wait int64
		Progress               bool
	}
	err := json.Unmarshal([]byte(op.Value), &call)
	if err == nil && (n.watching == nil || n.watching.node != n || n.watching.last != call.Continues) {
		n.endStream()
		n.watching, err = n.openStream(ctx, op.Key, call.After)
	}
	if err != nil {
		return client.Failed(err)
	}
	n.watching.last = op.ID
	if call.Progress { // also for a new watch, which still has old events to send
		progress := &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}
		_ = n.watching.Send(&pb.WatchRequest{RequestUnion: progress}) // Recv gets the error
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(call.Wait)*time.Millisecond)
	defer cancel()
	messages, err := n.watching.read(ctx, op.Key+"/")
	if err != nil {
		n.endStream()
	}
	if err != nil && len(messages) == 0 {
		return client.Failed(err)
	}
	return client.Value(messages)
}

func (n *node) openStream(ctx context.Context, feed string, after int64) (*stream, error) {
	lasting, cancel := context.WithCancel(n.lasts)
	defer context.AfterFunc(ctx, cancel)() // the stream outlives the operation, unless it opens too late
	watch, err := pb.NewWatchClient(n.conn).Watch(lasting)
	if err == nil {
		create := &pb.WatchCreateRequest{Key: []byte(feed + "/"), RangeEnd: []byte(feed + "0"), StartRevision: after + 1} // 0 follows /
		err = watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	}
	if err != nil {
		cancel()
		return nil, err
	}
	s := &stream{Watch_WatchClient: watch, node: n, replies: make(chan *pb.WatchResponse, 64), cancel: cancel}
	go func() {
		defer close(s.replies)
		for s.err == nil {
			var reply *pb.WatchResponse
			if reply, s.err = watch.Recv(); s.err == nil {
				select {
				case s.replies <- reply:
				case <-lasting.Done():
				}
			}
		}
	}()
	return s, nil
}

// read waits for a message until the context ends, and adds those that have arrived too. After an error, the stream is over.
func (s *stream) read(ctx context.Context, prefix string) ([]message, error) {
	messages := []message{}
	for len(messages) == 0 || len(s.replies) > 0 && ctx.Err() == nil {
		select {
		case <-ctx.Done():
			return messages, nil
		case reply, open := <-s.replies:
			switch {
			case !open:
				return messages, s.err
			case reply.CompactRevision > 0: // a watch can begin at the compacted revision
				return append(messages, message{Position: reply.CompactRevision - 1, Gap: true}), io.EOF
			case reply.Canceled:
				return messages, fmt.Errorf("etcd has cancelled the watch: %s", reply.CancelReason)
			case reply.Created:
				s.created = true
			case !s.created: // a notice of progress before the confirmation does not refer to this watch
			case len(reply.Events) == 0:
				messages = append(messages, message{Position: reply.Header.Revision})
			default:
				messages = append(messages, byRevision(reply.Events, prefix)...)
			}
		}
	}
	return messages, nil
}

// byRevision joins the events of a transaction. etcd promises to send them in one reply.
func byRevision(events []*mvccpb.Event, prefix string) (messages []message) {
	for _, e := range events {
		if len(messages) == 0 || messages[len(messages)-1].Position != e.Kv.ModRevision {
			messages = append(messages, message{Position: e.Kv.ModRevision, Changes: map[string]*string{}})
		}
		var value *string
		if e.Type == mvccpb.Event_PUT {
			value = new(string(e.Kv.Value))
		}
		messages[len(messages)-1].Changes[strings.TrimPrefix(string(e.Kv.Key), prefix)] = value
	}
	return messages
}
