package virtual

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"testing"

	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/harness/systems/raftkv"
	"raftlab/linearizability"
)

// caching is the adapter of raftd with an HTTP cache in each client. The adapter sends no conditional GET, which takes another path through
// the node than a plain one. A cache adds If-None-Match to a GET of a value that it has, and turns the reply 304 into this value. The
// history then shows whether the node was right. A cache uses a value once, so that plain GETs occur too.
type caching struct {
	*raftkv.System
	notModified atomic.Int64 // counts the replies 304
}

func withCaches() *caching { return &caching{System: raftkv.New(raftkv.Options{})} }

func (s *caching) Dial(node string, endpoint func(context.Context) (string, error)) (harness.Client, error) {
	c, err := s.System.Dial(node, endpoint)
	return &cache{Client: c, system: s, endpoint: endpoint, sender: attempt.Through(s.DialContext), reads: map[string]linearizability.Result{}}, err
}

type cache struct {
	harness.Client
	system   *caching
	endpoint func(context.Context) (string, error)
	sender   *attempt.Sender
	reads    map[string]linearizability.Result // by key
}

func (c *cache) Close() error {
	c.sender.Close()
	return c.Client.Close()
}

func (c *cache) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	if op.Kind != linearizability.Get {
		return c.Client.Do(ctx, op)
	}
	if old, cached := c.reads[op.Key]; cached {
		delete(c.reads, op.Key)
		return c.revalidate(ctx, op, old)
	}
	result := c.Client.Do(ctx, op)
	if result.Outcome == linearizability.OK && result.Got != nil {
		c.reads[op.Key] = result
	}
	return result
}

func (c *cache) revalidate(ctx context.Context, op linearizability.Operation, old linearizability.Result) linearizability.Result {
	endpoint, err := c.endpoint(ctx)
	if err != nil {
		return attempt.Failed("%v", err)
	}
	header := http.Header{"If-None-Match": {`"` + strconv.FormatUint(old.Version, 10) + `"`}}
	reply, body, failure := c.sender.Send(ctx, op.Kind, http.MethodGet, "http://"+endpoint+"/"+url.PathEscape(op.Key), header, nil)
	if reply == nil {
		return failure
	}
	result := linearizability.Result{Outcome: linearizability.OK}
	switch reply.StatusCode {
	case http.StatusNotModified:
		c.system.notModified.Add(1)
		reply.Header.Set("ETag", header.Get("If-None-Match"))
		result.Got = old.Got
	case http.StatusOK:
		result.Got = linearizability.Value(string(body))
	case http.StatusNotFound:
	default:
		result = attempt.Failed("%s: %.200s", reply.Status, body)
	}
	c.system.Complete(op, reply, &result)
	return result
}

// Without a reply 304, the caches would test nothing.
func TestTheHistoryContainsConditionalReads(t *testing.T) {
	system := withCaches()
	if passes(t, system, "end 1s"); system.notModified.Load() == 0 {
		t.Error("no node has answered a conditional GET with 304")
	}
}
