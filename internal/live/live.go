// Package live serves the live page: a web page that shows the current state of all nodes of a cluster. An event stream updates
// the page. A node serves the page at GET /. The command "raftlab serve --cluster N" starts a local cluster and serves its live
// page. raftd and raftlab each provide a Source, which connects to the nodes.
//
// While the page is open, a Watcher on the server queries the nodes, because a browser may not reach every node. The page
// therefore shows the cluster as the server sees it. A partitioned node, for example, shows all other nodes as silent.
package live

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"raftlab/internal/sleep"
)

// Source connects to the nodes of a cluster.
type Source interface {
	// Members returns the nodes to query, in the order in which the page shows them.
	Members() []Member
	// View returns the reply of a node to GET /__pyraft/view.
	View(ctx context.Context, address string) (json.RawMessage, error)
	// Follow calls `tell` for each event of a node, until ctx or the stream ends.
	Follow(ctx context.Context, address string, tell func(Event)) error
}

// Member identifies a node on the page.
type Member struct {
	Address string `json:"address"` // address that other nodes use
	Name    string `json:"name"`
	// At is the address that clients use. The page shows it in curl commands.
	At string `json:"at,omitempty"`
}

// Event describes one Raft event on a node, such as an election, in one sentence.
type Event struct {
	Time     time.Time `json:"time"`
	Sentence string    `json:"sentence"`
}

const (
	askEvery   = 250 * time.Millisecond
	askTimeout = 400 * time.Millisecond
	// followAgain is the delay before reconnecting to an event stream that has ended.
	followAgain  = 500 * time.Millisecond
	viewersMax   = 64
	framesKept   = 256 // maximum number of frames that wait for one viewer; further frames for a slow viewer are dropped
	writeTimeout = 10 * time.Second
)

// Watcher sends the state and the events of the nodes to all viewers.
type Watcher struct {
	source Source

	mu      sync.Mutex
	viewers map[chan frame]struct{}
	stop    context.CancelFunc // stops the queries; nil if there are no viewers
	asking  sync.WaitGroup
	seen    map[string]nodeState
	kept    map[string]frame
}

// A frame is a server-sent event.
type frame struct{ name, data string }

// nodeState is the last known state of a node.
type nodeState struct {
	Member
	View  json.RawMessage `json:"view,omitempty"` // the last reply of the node
	Error string          `json:"error,omitempty"`
	// SilentMs is the time since the node's last reply, or -1 before the first reply.
	SilentMs int64 `json:"silent_ms"`
	// Down is true if the connection error shows that the node is not running.
	Down bool `json:"down,omitempty"`

	heard time.Time
}

// Watch returns a Watcher, which queries the nodes only while there are viewers.
func Watch(source Source) *Watcher {
	return &Watcher{source: source, viewers: map[chan frame]struct{}{}, seen: map[string]nodeState{}, kept: map[string]frame{}}
}

// Tell sends an event to all viewers, for example about a fault.
func (w *Watcher) Tell(name string, value any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tell(newFrame(name, value))
}

// Keep sends an event to all present and future viewers. A later call of Keep with the same event name replaces the event.
func (w *Watcher) Keep(name string, value any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.kept[name] = newFrame(name, value)
	w.tell(w.kept[name])
}

func newFrame(name string, value any) frame {
	data, err := json.Marshal(value)
	if err != nil {
		panic(fmt.Sprintf("live: marshal %s: %v", name, err))
	}
	return frame{name, string(data)}
}

func (w *Watcher) tell(f frame) {
	for viewer := range w.viewers {
		select {
		case viewer <- f:
		default:
		}
	}
}

// Serve writes the stream until the client disconnects or ctx ends. The event "view" contains the state of all nodes. The
// event "raft" contains an Event and the address of its node. Tell and Keep add other events.
func (w *Watcher) Serve(ctx context.Context, out http.ResponseWriter) {
	frames, leave := w.join()
	if frames == nil {
		http.Error(out, "too many viewers have this page open", http.StatusTooManyRequests)
		return
	}
	defer leave()
	header := out.Header()
	header.Set("Content-Type", "text/event-stream; charset=utf-8")
	header.Set("Cache-Control", "no-store")
	control := http.NewResponseController(out)
	_ = control.SetReadDeadline(time.Time{}) // no deadline, because the stream has no end
	for {
		select {
		case <-ctx.Done():
			return
		case f := <-frames:
			if control.SetWriteDeadline(time.Now().Add(writeTimeout)) != nil {
				return
			}
			if _, err := fmt.Fprintf(out, "event: %s\ndata: %s\n\n", f.name, f.data); err != nil {
				return
			}
			if len(frames) == 0 && control.Flush() != nil {
				return
			}
		}
	}
}

// join adds a viewer. The returned function leave removes the viewer. frames is nil if there are too many viewers.
func (w *Watcher) join() (frames chan frame, leave func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.viewers) >= viewersMax {
		return nil, nil
	}
	frames = make(chan frame, framesKept)
	w.viewers[frames] = struct{}{}
	for _, f := range w.kept {
		frames <- f // does not block: the buffer of the new channel is empty
	}
	if w.stop == nil {
		clear(w.seen) // these replies are old, because the Watcher sends no queries while there are no viewers
		ctx, stop := context.WithCancel(context.Background())
		w.stop = stop
		w.asking.Go(func() { w.queryLoop(ctx) })
	}
	return frames, func() { w.leave(frames) }
}

func (w *Watcher) leave(frames chan frame) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.viewers, frames)
	if len(w.viewers) == 0 && w.stop != nil {
		w.stop()
		w.stop = nil
	}
}

// Close waits until the last queries have ended. End all streams before calling Close.
func (w *Watcher) Close() { w.asking.Wait() }

// queryLoop queries all nodes every askEvery until ctx ends. For each node, queryLoop starts a goroutine that follows the
// node's events.
func (w *Watcher) queryLoop(ctx context.Context) {
	followed := map[string]context.CancelFunc{}
	var following sync.WaitGroup
	defer following.Wait()
	ticker := time.NewTicker(askEvery)
	defer ticker.Stop()
	for {
		members := w.source.Members()
		for _, m := range members {
			if followed[m.Address] != nil {
				continue
			}
			one, cancel := context.WithCancel(ctx)
			followed[m.Address] = cancel
			following.Go(func() { w.follow(one, m.Address) })
		}
		for address, cancel := range followed {
			if !slices.ContainsFunc(members, func(m Member) bool { return m.Address == address }) {
				cancel()
				delete(followed, address)
			}
		}
		w.Tell("view", w.queryAll(ctx, members))
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

func (w *Watcher) queryAll(ctx context.Context, members []Member) map[string]any {
	answers := make([]nodeState, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() {
			limited, cancel := context.WithTimeout(ctx, askTimeout)
			defer cancel()
			answers[i] = w.queryNode(limited, m)
		})
	}
	asking.Wait()
	return map[string]any{"time": time.Now().UTC(), "members": answers}
}

func (w *Watcher) queryNode(ctx context.Context, m Member) nodeState {
	view, err := w.source.View(ctx, m.Address)
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.seen[m.Address]
	s.Member, s.Error, s.SilentMs, s.Down = m, "", 0, notRunning(err)
	now := time.Now()
	switch {
	case err == nil:
		s.View, s.heard = view, now
	case s.heard.IsZero():
		s.Error, s.SilentMs = err.Error(), -1
	default:
		s.Error, s.SilentMs = err.Error(), now.Sub(s.heard).Milliseconds()
	}
	w.seen[m.Address] = s
	return s
}

// notRunning reports whether an error shows that a node is not running: the connection was refused, or the host name of a
// stopped container does not resolve. A timeout is no proof, because the node may be partitioned or paused.
func notRunning(err error) bool {
	var dns *net.DNSError
	return errors.Is(err, syscall.ECONNREFUSED) || errors.As(err, &dns) && dns.IsNotFound
}

// follow sends the events of a node to the viewers. follow reconnects when the stream ends.
func (w *Watcher) follow(ctx context.Context, address string) {
	for ctx.Err() == nil {
		_ = w.source.Follow(ctx, address, func(e Event) { // the error is ignored, because View reports it too
			w.Tell("raft", struct {
				Address string `json:"address"`
				Event
			}{address, e})
		})
		sleep.For(ctx, followAgain)
	}
}

// ReadEvents reads the event stream of a node (GET /__pyraft/events) until it ends, and calls `tell` for each event.
func ReadEvents(body io.Reader, tell func(Event)) error {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, 1<<20)
	name := ""
	for lines.Scan() {
		line := lines.Text()
		switch {
		case strings.HasPrefix(line, "event: "):
			name = line[len("event: "):]
		case strings.HasPrefix(line, "data: ") && name == "raft":
			var e Event
			if json.Unmarshal([]byte(line[len("data: "):]), &e) == nil {
				tell(e)
			}
		case line == "":
			name = ""
		}
	}
	return lines.Err()
}
