package raftkv

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"

	"raftlab/internal/history/calls"
)

const batchPath = "/v1/batch"

// sendInBatch sends a PUT as a batch of one write. A node before 0.4.0 has no such route, so it then gets the PUT itself.
func (r *request) sendInBatch(ctx context.Context, method, route, key string, value []byte) (answer, error) {
	header := r.header.Clone()
	query := maps.Clone(r.query)

	a, err := r.send(ctx, http.MethodPost, batchPath, "", r.asBatch(key, value))
	if a.Response == nil || a.code() != noSuchRoute {
		return a, err
	}

	r.header = header
	r.query = query
	return r.send(ctx, method, route, key, value)
}

// asBatch moves the headers and parameters of a PUT into the body of a batch.
func (r *request) asBatch(key string, value []byte) []byte {
	headers := map[string]string{}
	for _, name := range []string{"Content-Type", "If-Match", "If-None-Match", "Idempotency-Since"} {
		if text := r.header.Get(name); text != "" {
			headers[name] = text
		}
		r.header.Del(name)
	}
	query := url.Values{"ttl": r.query["ttl"], "keep_ttl": r.query["keep_ttl"]}
	r.query.Del("ttl")
	r.query.Del("keep_ttl")

	put := map[string]any{"key": key, "base64": value, "headers": headers, "query": query.Encode()}
	return []byte(calls.Text(map[string]any{"puts": []any{put}}))
}

// unwrapBatch turns the reply to a batch into that to its only PUT. It leaves any other reply alone.
func (a *answer) unwrapBatch() error {
	if a.Request.URL.Path != batchPath || a.StatusCode >= http.StatusMultipleChoices {
		return nil
	}

	var reply struct {
		Results []struct {
			Status  int
			Version calls.Number
			Error   json.RawMessage
		}
	}
	err := a.decode(&reply)
	if err != nil || len(reply.Results) != 1 {
		return cmp.Or(err, malformed("a batch of one write has %d results", len(reply.Results)))
	}

	result := reply.Results[0]
	a.StatusCode = result.Status
	a.Status = fmt.Sprint(result.Status, " ", http.StatusText(result.Status))
	a.Header.Set("ETag", etagOf(result.Version))
	a.body = result.Error
	return nil
}
