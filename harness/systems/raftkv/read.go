package raftkv

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/internal/history/calls"
)

// read executes a request that changes nothing.
func (r *request) read(ctx context.Context) error {
	steps := slices.Concat(r.Then, r.Else)
	first := steps[0]
	isStale := r.op.Kind == calls.QueryStale
	isPlain := len(steps) == 1 && len(r.If) == 0
	mayWatch := isPlain && !isStale && (first.Do == calls.Get || first.Do == calls.List)

	switch {
	case first.Do == calls.Backup:
		_, err := r.send(ctx, http.MethodGet, "/__pyraft/snapshot/data", "", nil)
		return err
	case mayWatch && r.routes.IntN(3) == 0:
		return r.catchUp(ctx, first)
	case isStale:
		r.query.Set("consistency", "stale")
	default:
		r.mayRedirect()
	}
	if len(steps) > 1 {
		return r.transact(ctx) // a transaction has no min_index
	}
	if r.After > 0 {
		r.query.Set("min_index", fmt.Sprint(r.After))
	}

	switch {
	case first.Do == calls.Get:
		return r.get(ctx, first.Key)
	case first.Do == calls.Count:
		return r.count(ctx, first.Key)
	}
	return r.list(ctx, first, r.routes.IntN(2) == 0)
}

// get sends the condition of a get in "then" as If-Match, and that of a get in "else" as If-None-Match.
func (r *request) get(ctx context.Context, key string) error {
	isElse := len(r.Else) > 0
	for _, c := range r.If {
		if isElse {
			r.header.Set("If-None-Match", etagOf(c.Version))
		} else {
			r.header.Set("If-Match", etagOf(c.Version))
		}
	}

	a, err := r.send(ctx, http.MethodGet, "/v1/kv/", r.prefix+key, nil)
	if err != nil || r.reply.Refused || a.StatusCode == http.StatusNotModified {
		return err
	}

	keys := map[string]calls.Item{}
	exists := a.StatusCode == http.StatusOK
	if exists {
		expires := a.Header.Get("Raft-Expires-In-Ms") != ""
		keys[key] = calls.Item{Value: string(a.body), Version: a.version(), Type: a.Header.Get("Content-Type"), Expires: &expires}
	}
	r.reply.Refused = isElse || len(r.If) > 0 && !exists // a missing key gets 404 with any condition
	if isElse || !r.reply.Refused {
		r.reply.Results = []calls.Result{{Keys: keys}}
	}
	return nil
}

func (r *request) count(ctx context.Context, prefix string) error {
	r.query.Set("prefix", r.prefix+prefix)
	r.query.Set("count", "true")
	a, err := r.send(ctx, http.MethodGet, "/v1/kv", "", nil)
	if err != nil {
		return err
	}

	var reply struct{ Count int }
	err = a.decode(&reply)
	r.reply.Results = []calls.Result{{Count: &reply.Count}}
	return err
}

// page is the reply to a list.
type page struct {
	Keys []struct {
		Key, ETag, Value string
		Type             string `json:"content_type"`
		TTL              int64  `json:"ttl_ms"`
	}
	Prefixes []string
	Next     string
	Index    uint64
}

// pagePause gives other clients the time to change a tree between two pages.
const pagePause = 3*time.Millisecond + 17

// list reads a tree or a level. If a later page fails, as at a node that has just restarted, list begins again with a single page.
func (r *request) list(ctx context.Context, step calls.Step, inPages bool) error {
	r.query.Set("prefix", r.prefix+step.Key)
	r.query.Set("values", "true")
	if step.Do == calls.Level {
		r.query.Set("delimiter", "/")
	}
	if inPages {
		r.query.Set("limit", strconv.Itoa(1+r.routes.IntN(2)))
	}
	if inPages && r.routes.IntN(2) == 0 {
		r.header.Set("Raft-Listing", "new")
	}

	a, err := r.send(ctx, http.MethodGet, "/v1/kv", "", nil)
	if err != nil {
		return err
	}
	first := r.result // all pages show the state of the first one
	if size := a.Header.Get("Raft-Tree-Size"); size != "" && r.routes.IntN(2) == 0 {
		r.header.Set("Raft-Tree-Size", size)
	}

	keys := map[string]calls.Item{}
	for {
		var p page
		if err := a.decode(&p); err != nil {
			return err
		}
		if err := r.addPage(keys, p); err != nil {
			return err
		}
		if p.Next == "" {
			break
		}

		if cursor := a.Header.Get("Raft-Listing"); cursor != "" {
			r.header.Set("Raft-Listing", cursor)
		}
		a, err = r.nextPage(ctx, p)
		r.result = first
		if err != nil {
			r.query.Del("after")
			r.query.Del("at")
			r.query.Del("limit")
			r.header.Del("Raft-Tree-Size")
			r.header.Del("Raft-Listing")
			r.result.ServedBy = ""
			return r.list(ctx, step, false)
		}
		r.reply.Route = "GET /v1/kv in pages"
	}

	r.reply.Results = []calls.Result{{Keys: keys}}
	return nil
}

func (r *request) addPage(keys map[string]calls.Item, p page) error {
	want := len(keys) + len(p.Keys) + len(p.Prefixes)
	for _, k := range p.Keys {
		keys[strings.TrimPrefix(k.Key, r.prefix)] = calls.Item{Value: k.Value, Version: versionOf(k.ETag), Type: k.Type, Expires: new(k.TTL > 0)}
	}
	for _, prefix := range p.Prefixes {
		keys[strings.TrimPrefix(prefix, r.prefix)] = calls.Item{}
	}

	if len(keys) != want {
		return malformed("the page of %s after %q repeats a name", r.query.Get("prefix"), r.query.Get("after"))
	}
	return nil
}

// pageTimeout leaves the time for a second list if the node of a page has a fault.
const pageTimeout = 150*time.Millisecond + 29

// nextPage often asks another node, as a client behind a load balancer does.
func (r *request) nextPage(ctx context.Context, last page) (answer, error) {
	time.Sleep(pagePause)
	node := r.client.node
	if r.routes.IntN(3) > 0 {
		nodes := r.client.system.nodes()
		node = nodes[r.routes.IntN(len(nodes))]
	}

	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	r.query.Set("after", last.Next)
	r.query.Set("at", strconv.FormatUint(last.Index, 10))
	return r.fetch(ctx, node, http.MethodGet, "/v1/kv", nil)
}
