package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"time"

	"raftlab/node/internal/lockqueue"
)

// Event is the state of the watched keys, or the changes of one write or transaction.
type Event struct {
	// Reset means that Changes has all watched keys, and that every other key does not exist. The first event is such a state. Another one
	// comes if the cluster no longer has the changes since the last event, was restored from a backup, or has deleted a prefix with
	// more than a thousand keys.
	Reset   bool
	Index   Version // the event describes the keys after this entry of the log
	Changes []Change
	Cursor  string // for WatchOptions.Cursor
	// Down is set only by WatchWith, and is then the only field. It says why an attempt to watch has failed. The caller's keys may be stale
	// until the next event without Down.
	Down error
}

// Change is a write or a delete.
type Change struct {
	Key     string
	Value   Value // empty for a delete
	IsLock  bool  // as in Value
	Deleted bool
	Expired bool // the key was deleted because its TTL was over
	Renewed bool // only the TTL has begun anew; see WatchOptions.Renewals
}

// Watch yields the keys that begin with prefix, and then each change of them, in order and once. The first event has every write that was
// acknowledged before the loop began. If a node fails, Watch continues at another one, and waits for as long as the cluster is down; WatchWith
// tells about this. The only error comes last: the context has ended, the cluster has refused the request, or ten states in a row were
// cut short, because the keys change faster than they arrive. The code of this Error is "too_slow".
//
// The watches of a client share one stream from each node. A slow loop never delays the others: it moves to a connection of its own.
func (c *Client) Watch(ctx context.Context, prefix string) iter.Seq2[Event, error] {
	return onlyChanges(c.WatchWith(ctx, WatchOptions{Prefix: prefix}))
}

// WatchKey is Watch for one key.
func (c *Client) WatchKey(ctx context.Context, key string) iter.Seq2[Event, error] {
	if key == "" { // WatchWith would watch all keys
		return func(yield func(Event, error) bool) { yield(Event{}, &Error{Message: "the watch key is empty"}) }
	}
	return onlyChanges(c.WatchWith(ctx, WatchOptions{Key: key}))
}

func onlyChanges(events iter.Seq2[Event, error]) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		for event, err := range events {
			if (err != nil || event.Reset || len(event.Changes) > 0) && !yield(event, err) {
				return
			}
		}
	}
}

// WatchOptions describe a watch. The zero value watches all keys.
type WatchOptions struct {
	Prefix, Key string // at most one of them
	Cursor      string // continue after the event or the listing with this cursor, instead of beginning with the state
	Renewals    bool   // also yield each Renew, as a change
	// Progress, if not zero, asks for an event without changes after each such time of silence. It is from 100 ms to a minute.
	Progress time.Duration
}

// WatchWith is Watch with options, and with two more kinds of events. An event with Down follows each connection that was refused, has
// broken or has fallen silent; the loop goes on. If the next connection has no change to tell, an event without changes says that the
// watch is up again.
func (c *Client) WatchWith(ctx context.Context, o WatchOptions) iter.Seq2[Event, error] {
	return c.watch(ctx, o, int(c.random.below(int64(len(c.nodes)))), false) // watchers spread over all nodes
}

// errLeft means that the caller has left its loop.
var errLeft = errors.New("client: the loop has ended")

// watch begins at the node with the index `from`. For `optional`, see lockqueue.HeaderOptional.
func (c *Client) watch(ctx context.Context, o WatchOptions, from int, optional bool) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		s := newStream(o, c.config.Attempt, yield)
		if optional {
			s.header.Set(lockqueue.HeaderOptional, "true")
		}

		var order []int // the nodes that have not been tried since the watch last worked
		addresses := round{addresses: len(c.nodes)}
		for wait, from := waitMin, from; ; {
			patience := c.patience(ctx, &s.call)
			err := c.findCluster(ctx, patience)
			if hasCode(err, clustersDiffer) {
				yield(Event{}, err)
				return
			}

			var connected func()
			if err == nil {
				connected, err = c.awaitTurnToConnect(ctx) // first, because the watches before it may find that a node is silent
			}
			if len(order) == 0 {
				order = c.silentLast(from)
			}
			node := order[0]
			var a *answer
			if err == nil {
				order = order[1:]
				a, err = c.follow(ctx, node, s, patience, connected)
			}
			if err == errLeft {
				return
			}
			if errors.Is(err, errBacklog) || errors.Is(err, errMoved) { // nothing is down
				s.moves++
				s.alone = errors.Is(err, errBacklog) || s.moves == movesMax
				order = append([]int{node}, order...)
				continue
			}
			if s.unfinished >= unfinishedMax && ctx.Err() == nil {
				yield(Event{}, &Error{Code: "too_slow", watching: true,
					Message: fmt.Sprintf("the watch restarted its initial state %d times without finishing; watch fewer keys: %v", s.unfinished, err)})
				return
			}

			if s.up {
				wait, order, from, s.down = waitMin, nil, node+1, nil
				s.up = false
				addresses = round{addresses: len(c.nodes)}
			} else if end, over := addresses.judge(uint32(node), a, err); over {
				yield(Event{}, end.err)
				return
			}

			tokenRemoved := a == nil && hasCode(err, "unauthorized") // nothing is down: the next connection tries the other tokens
			if ctx.Err() == nil && !tokenRemoved {
				s.down = downAt(c.nodes[node], err)
				if !yield(Event{Down: s.down}, nil) {
					return
				}
			}
			if !c.pause(ctx, &wait) {
				yield(Event{}, s.ended(ctx.Err()))
				return
			}
		}
	}
}

// connectingMax limits the watches of a client that connect at a time. When a node fails, thousands come back together, and would keep the
// next node from serving any of them in time.
const connectingMax = 128

func (c *Client) awaitTurnToConnect(ctx context.Context) (connected func(), err error) {
	select {
	case c.connecting <- struct{}{}:
		return func() { <-c.connecting }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// downAt returns the value of Event.Down.
func downAt(node string, err error) *Error {
	down := &Error{cause: err, Message: err.Error(), watching: true}
	if refusal, ok := errors.AsType[*Error](err); ok {
		down.Status, down.Code, down.Message = refusal.Status, refusal.Code, refusal.Message
	}
	down.Message = fmt.Sprintf("watch interrupted at %s: %s", node, down.Message)
	return down
}

// stream is a watch, which can need several connections.
type stream struct {
	call     // its query has the cursor of the last complete event
	yield    func(Event, error) bool
	progress time.Duration // the longest silence of a node that works
	reports  bool          // the caller wants each line "progress"
	up       bool          // it has yielded an event since its last failure
	alone    bool          // it shares no stream; see backlogMax and movesMax
	moves    int           // how often it has left a shared stream that worked
	down     *Error        // why the last connection has failed

	unfinished int // states that have begun since the last complete one
}

// unfinishedMax is the number of unfinished states that ends a watch. Failures of nodes cut far fewer in a row.
const unfinishedMax = 10

func newStream(o WatchOptions, attempt time.Duration, yield func(Event, error) bool) *stream {
	s := &stream{yield: yield, progress: o.Progress, reports: o.Progress != 0}
	if !s.reports {
		s.progress = max(attempt, 100*time.Millisecond)
	}
	s.call = call{method: http.MethodGet, path: "/v1/watch", header: http.Header{}, query: url.Values{"progress": {s.progress.String()}}}
	for name, value := range map[string]string{"prefix": o.Prefix, "key": o.Key, "cursor": o.Cursor} {
		if value != "" {
			s.query.Set(name, value)
		}
	}
	if o.Renewals {
		s.query.Set("renewals", "true")
	}
	return s
}

// ended returns the last error of a watch whose context has ended.
func (s *stream) ended(cause error) error {
	e := &Error{cause: cause, Message: fmt.Sprintf("%v: the watch ended", cause), watching: true}
	if s.down != nil {
		e.Status, e.Code, e.Message = s.down.Status, s.down.Code, fmt.Sprintf("%v: %s", cause, s.down.Message)
	}
	return e
}

// follow reads from one node until the connection ends. It returns an answer only if the node has refused the watch. It calls
// `connected` as soon as it no longer waits for the reply to begin.
func (c *Client) follow(caller context.Context, node int, s *stream, patience time.Duration, connected func()) (a *answer, err error) {
	ctx, cancel := context.WithCancelCause(caller)
	defer cancel(nil)

	silence := time.AfterFunc(patience, func() { cancel(errSilent) })
	defer silence.Stop()
	defer func() {
		if err != errLeft && context.Cause(ctx) == errSilent {
			c.chooseNode(caller, uint32(node), nil)
			c.needed.Store(int64(patience))
			err = errSilent
		}
	}()

	answered := c.awaitReady(node, patience, silence)
	var reply *http.Response
	if s.alone {
		reply, _, err = c.send(ctx, c.nodes[node], &s.call)
	} else {
		reply, err = c.sendShared(ctx, shareKey{node, s.moves}, s.call)
	}
	answered()
	connected()
	if err != nil {
		if ctx.Err() == nil && err != errMoved {
			c.chooseNode(caller, uint32(node), nil)
		}
		return nil, err
	}
	defer func() { _ = reply.Body.Close() }()

	body, err := decoded(reply)
	if err != nil {
		return nil, err
	}
	a = &answer{status: reply.StatusCode, header: reply.Header}
	c.noteCluster(a)
	if a.status != http.StatusOK || !a.fromNode() || a.fromOtherCluster {
		a.body, _ = io.ReadAll(io.LimitReader(body, replyBytesMax)) // without the body, the status still tells enough
		return a, a.err()
	}

	c.silent[node].Store(nil)
	silence.Stop()
	limit := s.progress + max(s.progress, c.config.Attempt)
	m, isShared := reply.Body.(*member)
	if isShared {
		defer m.afterSilence(limit, func() { cancel(errSilent) }).Stop()
	} else {
		body = impatientReader{body, silence, limit}
	}
	return nil, s.read(bufio.NewReader(body))
}

// watchLine is a line of GET /v1/watch.
type watchLine struct {
	Type, Cursor, Reason string
	Index                Version
	Changes              []struct {
		storedValue
		Deleted, Expired, Renewed bool
	}
}

// read yields the events of one connection. If it breaks during a state, the former cursor stays valid, because the caller has seen nothing
// of this state.
func (s *stream) read(from *bufio.Reader) error {
	var changes []Change
	for {
		text, err := from.ReadBytes('\n')
		if err != nil && changes != nil {
			return fmt.Errorf("connection lost after %d keys of the initial state; nodes disconnect slow readers: %w", len(changes), err)
		} else if err != nil {
			return fmt.Errorf("connection lost: %w", err)
		}
		var line watchLine
		err = json.Unmarshal(text, &line)
		if err != nil {
			return fmt.Errorf("invalid line in the watch stream: %w", err)
		}
		for _, c := range line.Changes {
			if c.Version == 0 && !c.Deleted {
				return noVersion(c.Key)
			}
			changes = append(changes, Change{Key: c.Key, Value: c.value(), IsLock: c.Lock, Deleted: c.Deleted, Expired: c.Expired, Renewed: c.Renewed})
		}
		switch {
		case line.Type == "end":
			return &Error{Code: line.Reason, Message: "the node closed the watch: " + line.Reason}
		case line.Type == "state":
			continue
		case line.Type == "reset" && s.unfinished >= unfinishedMax:
			return errors.New("the node restarted the initial state")
		case line.Type == "reset":
			s.unfinished++
		case line.Type == "synced", line.Type == "change", line.Type == "progress" && (s.reports || !s.up):
			s.up, s.unfinished = true, 0
			if !s.yield(Event{Reset: line.Type == "synced", Index: line.Index, Changes: changes, Cursor: line.Cursor}, nil) {
				return errLeft
			}
		}
		changes = nil
		if line.Cursor != "" {
			s.query.Set("cursor", line.Cursor)
		}
	}
}
