package server

import (
	"net/http"
	"time"

	"raftlab/node"
	"raftlab/node/internal/audit"
	"raftlab/node/internal/lockqueue"
	"raftlab/node/internal/sharedwatch"
	changes "raftlab/node/internal/watch"
)

const (
	watchPath = "/v1/watch"
	// typeEvents names the charset, although the HTML standard allows no other, because some clients would read Latin-1.
	typeEvents = "text/event-stream; charset=utf-8"

	progressDefault = 5 * time.Second
	progressMin     = 100 * time.Millisecond
)

// watchKeys serves GET /v1/watch.
func (k *keyHandler) watchKeys(x *exchange) *failure {
	if !k.admit(x) {
		return nil
	}
	defer k.release(x)
	p, request, f := parseWatch(x.r)
	var name streamName
	var number uint64
	if f == nil {
		name, number, f = parseSharing(x)
	}
	if f == nil {
		f = x.rights.permit(readKeys, request.Filter.Key)
	}
	if f != nil {
		return f
	}
	optional := x.r.Header.Get(lockqueue.HeaderOptional) == "true"
	if optional {
		audit.Want(x, &k.waiting, 1, k.waitingMax/4)
	}
	if optional && k.waiting.Load() > k.waitingMax/4 {
		return turnAway(x, "this node is reserving its remaining watches for clients that need them")
	}
	audit.Want(x, &k.waiting, 1, k.waitingMax)
	if !k.beginWaiting(1) {
		k.metrics.watchesRefused.Inc()
		k.log.Warn("refused a watch: too many are open; raise the open file limit (ulimit -n) or the memory limit", "limit", k.waitingMax)
		return turnAway(x, "this node has too many watches; try another node, or raise its open file limit (ulimit -n) or memory limit")
	}
	ctx, cancel := k.deadline(x, p)
	_, err := k.node.ReadIndex(ctx)
	cancel()
	if err != nil {
		k.waiting.Add(-1)
		return readFailed(err)
	}
	k.inFlight.Add(-1)
	defer k.inFlight.Add(1)
	w := k.newWatch(x.r, request, p.progress)
	w.number = number
	if k.draining.Load() { // Drain may have ended the other watchers before this one was open
		w.close()
		return refusal(node.ErrStopped)
	}
	s := &stream{k: k, watchSet: k.streams.place(name, w)}
	if s.watchSet == nil {
		x.WriteHeader(http.StatusNoContent)
		return nil
	}

	h := x.Header()
	h.Set("Content-Type", "application/x-ndjson")
	if request.Events {
		h.Set("Content-Type", typeEvents)
	}
	if s.isShared() {
		h.Set("Content-Type", sharedwatch.ContentType)
	}
	h.Set("X-Accel-Buffering", "no") // nginx would collect the lines (proxy_buffering)
	h.Set("Connection", "close")
	if x.r.Method == http.MethodHead {
		s.close()
		x.WriteHeader(http.StatusOK)
		return nil
	}
	s.serve(x)
	return nil
}

// parseSharing returns the stream that a watch asks to share, and its number there. Without such a stream, the name is zero.
func parseSharing(x *exchange) (streamName, uint64, *failure) {
	value := x.r.Header.Get(sharedwatch.Header)
	if value == "" || x.r.Method == http.MethodHead {
		return streamName{}, 0, nil
	}

	name, numbers, err := sharedwatch.ParseHeader(value)
	switch {
	case err != nil:
		return streamName{}, 0, refuse(http.StatusBadRequest, "bad_parameter", "%v", err)
	case len(numbers) > 1:
		return streamName{}, 0, refuse(http.StatusBadRequest, "bad_parameter", "%s: a request opens one watch, so it takes one number", sharedwatch.Header)
	}
	return streamName{x.rights.name, name}, numbers[0], nil
}

func wantsEvents(r *http.Request) bool {
	return quality(r, "text/event-stream") > 0
}

// RefuseEvents answers a request for server-sent events that has met a passing failure, and returns false for any other request. The reply
// is a stream that ends at once, because an EventSource never tries again after another status than 200 (HTML standard, §9.2.3).
func RefuseEvents(w http.ResponseWriter, r *http.Request, reason string) bool {
	var body []byte
	switch path := r.URL.Path; {
	case r.Method != http.MethodGet || !wantsEvents(r):
		return false
	case path == watchPath:
		_, request, _ := parseWatch(r) // after an error, the next attempt gets it
		body = changes.AppendRefusal(nil, reason, request.Cursor)
	case path == eventsPath, path == livePath:
		body = []byte("retry: 1000\nevent: end\ndata: {}\n\n")
	default:
		return false
	}
	w.Header().Set("Content-Type", typeEvents)
	w.Header()["Cache-Control"] = noStore
	w.Write(body) // an error means that the client has disconnected
	return true
}

func parseWatch(r *http.Request) (parameters, changes.Request, *failure) {
	p, f := parseParameters(r, watchParameters...)
	request := changes.Request{Filter: changes.Filter{Key: p.prefix, Prefix: true, Renewals: p.renewals}, Events: wantsEvents(r)}
	switch {
	case f != nil:
		return p, request, f
	case p.key != "" && p.prefix != "":
		return p, request, refuse(http.StatusBadRequest, "bad_parameter", "a watch takes either a key or a prefix, not both")
	case p.key != "":
		request.Filter = changes.Filter{Key: p.key, Renewals: p.renewals}
	}
	if id := r.Header.Get("Last-Event-Id"); id != "" {
		p.cursor = id
	}
	var ok bool
	if request.Cursor, ok = changes.ParseCursor(p.cursor); !ok {
		return p, request, refuse(http.StatusBadRequest, "bad_parameter", "cursor %.64q: must be a cursor from a watch stream, such as 9f2c41d07be3a655-7", p.cursor)
	}
	if r.ContentLength != 0 { // net/http would not notice that the client has gone, and would wait for the body after the stream
		return p, request, refuse(http.StatusBadRequest, "bad_parameter", "a watch takes no body; pass its parameters in the query string")
	}
	return p, request, nil
}
