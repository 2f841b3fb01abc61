package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	mathrand "math/rand/v2"
	"net/http"
	"net/url"
	"time"
)

// Event is the state of the watched keys, or the changes of one write or transaction.
type Event struct {
	// Reset means that Changes has all watched keys, and that every other key does not exist. The first event is such a state. Another one
	// comes if the cluster no longer has the changes since the last event, or was restored from a backup.
	Reset   bool
	Index   Version // the event describes the keys after this entry of the log
	Changes []Change
}

// Change is a write or a delete.
type Change struct {
	Key     string
	Value   Value // empty for a delete
	Deleted bool
	Expired bool // the key was deleted because its TTL was over
}

// Watch yields the keys that begin with prefix, and then each change of them, in order and once. The first event has every write that was
// acknowledged before the loop began. If a node fails, Watch continues at another one, and waits for as long as the cluster is down. The
// only error comes last: the context has ended, or the cluster has refused the request.
func (c *Client) Watch(ctx context.Context, prefix string) iter.Seq2[Event, error] {
	return c.watch(ctx, "prefix", prefix, nil)
}

// WatchKey is Watch for one key.
func (c *Client) WatchKey(ctx context.Context, key string) iter.Seq2[Event, error] {
	return c.watch(ctx, "key", key, nil)
}

// errLeft means that the caller has left its loop.
var errLeft = errors.New("client: the loop has ended")

// watch calls `enough`, unless it is nil, after each connection that has failed. If the result is true, the loop ends without an error.
func (c *Client) watch(ctx context.Context, parameter, value string, enough func() bool) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		s := &stream{yield: yield, query: url.Values{parameter: {value}}}
		wait := waitMin
		for node := mathrand.N(len(c.nodes)); ; node = (node + 1) % len(c.nodes) { // watchers spread over all nodes
			before := s.query.Get("cursor")
			a, err := c.follow(ctx, c.nodes[node], s)
			switch {
			case err == errLeft:
				return
			case a != nil && a.isFinal(err):
				yield(Event{}, err)
				return
			case enough != nil && enough():
				return
			case s.query.Get("cursor") != before:
				wait = waitMin
			}
			if !pause(ctx, &wait) {
				yield(Event{}, gaveUp(ctx, a, err, false))
				return
			}
		}
	}
}

// stream is a watch, which can need several connections.
type stream struct {
	yield func(Event, error) bool
	query url.Values // has the cursor of the last complete event
}

// follow reads from one node until the connection ends. It returns an answer only if the node has refused the watch.
func (c *Client) follow(ctx context.Context, node string, s *stream) (*answer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	progress := max(c.config.Attempt, 100*time.Millisecond)
	s.query.Set("progress", progress.String())
	silence := time.AfterFunc(c.config.Attempt, cancel)
	defer silence.Stop()
	request, err := c.newRequest(ctx, node, &call{method: http.MethodGet, path: "/v1/watch", query: s.query})
	if err != nil {
		return nil, err
	}
	reply, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = reply.Body.Close() }()
	if a := (&answer{status: reply.StatusCode, header: reply.Header}); a.status != http.StatusOK || !a.fromNode() {
		a.body, _ = io.ReadAll(io.LimitReader(reply.Body, replyBytesMax)) // without the body, the status still tells enough
		return a, a.err()
	}
	silence.Stop()
	return nil, s.read(bufio.NewReader(impatientReader{reply.Body, silence, 2 * progress}))
}

// impatientReader runs a timer while it waits for bytes, and not while the caller handles an event.
type impatientReader struct {
	io.Reader
	timer *time.Timer
	limit time.Duration
}

func (r impatientReader) Read(b []byte) (int, error) {
	r.timer.Reset(r.limit)
	defer r.timer.Stop()
	return r.Reader.Read(b)
}

// read yields the events of one connection. If it breaks during a state, the former cursor stays valid, because the caller has seen nothing
// of this state.
func (s *stream) read(from *bufio.Reader) error {
	var changes []Change
	for {
		text, err := from.ReadBytes('\n')
		if err != nil {
			return err
		}
		var line struct {
			Type, Cursor, Reason string
			Index                Version
			Changes              []struct {
				storedValue
				Deleted, Expired bool
			}
		}
		if err := json.Unmarshal(text, &line); err != nil {
			return fmt.Errorf("a line of the watch is not valid: %w", err)
		}
		for _, c := range line.Changes {
			changes = append(changes, Change{Key: c.Key, Value: c.value(), Deleted: c.Deleted, Expired: c.Expired})
		}
		switch line.Type {
		case "end":
			return fmt.Errorf("the node has ended the watch: %s", line.Reason)
		case "state":
			continue
		case "synced", "change":
			if !s.yield(Event{Reset: line.Type == "synced", Index: line.Index, Changes: changes}, nil) {
				return errLeft
			}
		}
		if changes = nil; line.Cursor != "" {
			s.query.Set("cursor", line.Cursor)
		}
	}
}
