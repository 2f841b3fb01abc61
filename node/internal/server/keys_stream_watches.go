package server

import (
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/node/internal/audit"
	"raftlab/node/internal/sharedwatch"
	changes "raftlab/node/internal/watch"
)

// streamedWatch is a watch that a stream carries. Its right, its place in the node's limit and its position in the log are its own, also if the
// stream is shared.
type streamedWatch struct {
	number   uint64 // in a shared stream
	watcher  *changes.Watcher
	progress time.Duration
	quiet    *time.Timer // asks for a line `progress`
	close    func()

	set   atomic.Pointer[watchSet] // nil until a stream has the watch
	isDue bool                     // guarded by watchSet.mu
}

// newWatch opens a watch that beginWaiting has counted. The watch ends with the right of its caller.
func (k *keyHandler) newWatch(r *http.Request, request changes.Request, progress time.Duration) *streamedWatch {
	w := &streamedWatch{progress: progress}
	audit.Want(w, &k.waiting, 1, k.waitingMax) // takes over from the request
	audit.Hold(w, audit.Watches, 1, k.waitingMax)
	request.Cluster = k.node.Status().Cluster
	request.Wake = w.wake
	w.watcher = k.hub.Watch(request)
	w.quiet = time.AfterFunc(progress, w.watcher.Report)

	release := k.tokens.guardStream(r, readKeys, request.Filter.Key, func() { w.watcher.End("unauthorized") })
	w.close = func() {
		release()
		w.quiet.Stop()
		w.watcher.Close()
		audit.Release(w, audit.Watches)
		k.waiting.Add(-1)
		audit.End(w)
	}
	return w
}

// wake puts the watch at the end of its stream's queue, so that a watch with much to send takes turns with the others.
func (w *streamedWatch) wake() {
	s := w.set.Load()
	if s == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if !w.isDue {
		w.isDue = true
		s.due = append(s.due, w)
	}
	select {
	case s.ready <- struct{}{}:
	default:
	}
}

// watchSet has the watches of one stream. The hub wakes them under its own lock, so no Watcher may be called under mu.
type watchSet struct {
	name  streamName    // zero unless the stream is shared
	ready chan struct{} // a watch has become due

	mu      sync.Mutex
	watches map[uint64]*streamedWatch
	due     []*streamedWatch // may have something to send
	sealed  bool             // the stream takes no further watch
}

// streamName identifies a shared stream. It includes the name of the token, so that no application can reach the stream of another one.
type streamName struct{ caller, name string }

func (s *watchSet) isShared() bool { return s.name != streamName{} }

// add takes a watch, unless the stream is sealed. It closes a watch whose number it has, because that comes from a repeated request.
func (s *watchSet) add(w *streamedWatch) bool {
	s.mu.Lock()
	sealed := s.sealed
	isRepeated := s.watches[w.number] != nil
	if !sealed && !isRepeated {
		s.watches[w.number] = w
		w.set.Store(s)
	}
	s.mu.Unlock()

	if !sealed && isRepeated {
		w.close()
	}
	w.wake()
	return !sealed
}

// countDue returns the length of the queue.
func (s *watchSet) countDue() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.due)
}

// nextDue takes the first watch from the queue, or returns nil.
func (s *watchSet) nextDue() *streamedWatch {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.due) > 0 {
		w := s.due[0]
		s.due = s.due[1:]
		if s.watches[w.number] == w {
			w.isDue = false
			return w
		}
	}
	return nil
}

// finish closes a watch that has sent its last bytes. After the last watch, it seals the stream and returns io.EOF.
func (s *watchSet) finish(w *streamedWatch) error {
	w.close()

	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.watches, w.number)
	if len(s.watches) > 0 {
		return nil
	}
	s.sealed = true
	return io.EOF
}

// seal returns the watches, to which no other can be added.
func (s *watchSet) seal() []*streamedWatch {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sealed = true
	return slices.Collect(maps.Values(s.watches))
}

// abandon ends the watches of a client that has gone.
func (s *watchSet) abandon() {
	for _, w := range s.seal() {
		w.watcher.End(clientGone)
	}
}

// sharedStreams has the streams that further watches can join.
type sharedStreams struct {
	mu     sync.Mutex
	byName map[streamName]*watchSet
}

// place adds a watch to the stream with this name, and returns nil. If there is none, it returns the set for a new stream, which the caller
// must serve and close.
func (all *sharedStreams) place(name streamName, w *streamedWatch) *watchSet {
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.byName[name]
	if s != nil && s.add(w) {
		return nil
	}

	s = &watchSet{name: name, ready: make(chan struct{}, 1), watches: map[uint64]*streamedWatch{}}
	s.add(w)
	if s.isShared() {
		all.byName[name] = s
	}
	return s
}

// close frees a stream with all its watches.
func (all *sharedStreams) close(s *watchSet) {
	for _, w := range s.seal() {
		w.close()
	}

	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byName[s.name] == s {
		delete(all.byName, s.name)
	}
}

// find returns a watch of a shared stream, or nil.
func (all *sharedStreams) find(name streamName, number uint64) *streamedWatch {
	all.mu.Lock()
	s := all.byName[name]
	all.mu.Unlock()
	if s == nil {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return s.watches[number]
}

// endWatches serves DELETE /v1/watch. A watch that this node does not have is no error.
func (k *keyHandler) endWatches(x *exchange) *failure {
	_, f := parseParameters(x.r, "timeout")
	if f != nil {
		return f
	}
	name, numbers, err := sharedwatch.ParseHeader(x.r.Header.Get(sharedwatch.Header))
	if err != nil {
		return refuse(http.StatusBadRequest, "bad_parameter", "%v", err)
	}

	for _, number := range numbers {
		w := k.streams.find(streamName{x.rights.name, name}, number)
		if w != nil {
			audit.Follow(w, func() bool { return w.set.Load().isResting() })
			w.watcher.End("deleted")
		}
	}
	x.WriteHeader(http.StatusNoContent)
	return nil
}
