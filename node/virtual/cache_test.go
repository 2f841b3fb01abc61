package virtual

import (
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
)

// cache is an HTTP cache in front of a node. The clients of the lab send no conditional GET, which takes another path through the node
// than a plain one. The cache therefore adds If-None-Match to a GET of a value that it has, and turns the reply 304 into
// this value. The history then shows whether the node was right. The cache uses a value once, so that plain GETs occur too.
type cache struct {
	next http.Handler

	mu     sync.Mutex
	values map[string]cached // by path
}

// notModified counts the replies 304 of all nodes.
var notModified atomic.Int64

type cached struct {
	etag, contentType string
	body              []byte
}

func (c *cache) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet || r.Header.Get("Upgrade") != "" {
		c.next.ServeHTTP(w, r)
		return
	}
	c.mu.Lock()
	reply := &cacheReply{ResponseWriter: w, old: c.values[r.URL.Path]}
	delete(c.values, r.URL.Path)
	c.mu.Unlock()
	if reply.old.etag != "" {
		r.Header.Set("If-None-Match", reply.old.etag)
	}
	c.next.ServeHTTP(reply, r)
	if h := w.Header(); reply.status <= http.StatusOK && h.Get("ETag") != "" {
		c.mu.Lock()
		c.values[r.URL.Path] = cached{h.Get("ETag"), h.Get("Content-Type"), reply.body}
		c.mu.Unlock()
	}
}

// cacheReply records a reply, and replaces the reply 304.
type cacheReply struct {
	http.ResponseWriter
	old    cached
	status int // zero if the node has not called WriteHeader
	body   []byte
}

func (r *cacheReply) Unwrap() http.ResponseWriter { return r.ResponseWriter }

func (r *cacheReply) Write(b []byte) (int, error) {
	r.body = append(r.body, b...)
	return r.ResponseWriter.Write(b)
}

func (r *cacheReply) WriteHeader(status int) {
	if r.status = status; status != http.StatusNotModified {
		r.ResponseWriter.WriteHeader(status)
		return
	}
	notModified.Add(1)
	r.Header().Set("ETag", r.old.etag)
	r.Header().Set("Content-Type", r.old.contentType)
	r.Header().Set("Content-Length", strconv.Itoa(len(r.old.body)))
	_, _ = r.ResponseWriter.Write(r.old.body) // the client may have gone
}
