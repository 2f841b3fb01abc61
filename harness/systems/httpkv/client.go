package httpkv

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/linearizability"
)

// Outcome is the default of System.Outcome. The outcome is ok for the status 200, 201 or 204, for 404 after a get or a delete,
// and for 412 after a cas. After a redirect (except 303), a write has failed, because the node did not execute it. With any other
// status, the node may have executed the write, so the outcome is unknown.
func Outcome(op linearizability.Operation, status int, _ []byte) linearizability.Outcome {
	done := status == http.StatusOK || status == http.StatusCreated || status == http.StatusNoContent
	switch op.Kind {
	case linearizability.Get:
		done = done || status == http.StatusNotFound
	case linearizability.Delete:
		done = done || status == http.StatusNotFound // the key did not exist
	case linearizability.CAS:
		done = done || status == http.StatusPreconditionFailed // the key did not have the expected value
	}

	redirected := status >= 300 && status < 400 && status != http.StatusSeeOther
	switch {
	case done:
		return linearizability.OK
	case op.Kind == linearizability.Get, redirected:
		return linearizability.Failed
	}
	return linearizability.Unknown
}

type client struct {
	system   *System
	endpoint func(context.Context) (string, error)
	sender   *attempt.Sender
}

// Dial returns a client for one node. The client connects with its first operation.
func (s *System) Dial(node string, endpoint func(context.Context) (string, error)) (harness.Client, error) {
	s.endpoints.Store(node, endpoint)
	return &client{system: s, endpoint: endpoint, sender: attempt.Through(s.DialContext)}, nil
}

func (c *client) Close() error {
	c.sender.Close()
	return nil
}

// Do sends the operation to the client's node, and follows redirects.
func (c *client) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	endpoint, err := c.endpoint(ctx)
	if err != nil {
		return attempt.Failed("%v", err)
	}

	target := "http://" + endpoint + c.system.keyPath(op.Key)
	if op.Kind == Post {
		target = "http://" + endpoint + op.Key
	} else if c.system.Vary != nil {
		u, err := url.Parse(target)
		if err != nil {
			return attempt.Failed("%v", err)
		}
		c.system.Vary(op, u)
		target = u.String()
	}

	for range redirectsMax {
		resp, result := c.send(ctx, op, target)
		redirected := resp != nil && resp.StatusCode >= 300 && resp.StatusCode < 400 && resp.Header.Get("Location") != ""
		if !redirected || result.Outcome != linearizability.Failed {
			return result
		}
		if target, err = c.system.follow(ctx, resp, target); err != nil {
			return attempt.Failed("%s: %v", resp.Status, err)
		}
	}
	return attempt.Failed("gave up after %d redirects", redirectsMax)
}

// If the node did not answer, send returns a nil response.
func (c *client) send(ctx context.Context, op linearizability.Operation, target string) (*http.Response, linearizability.Result) {
	method := http.MethodGet
	var value []byte
	header := c.system.header()
	header.Set("X-Request-Id", strconv.FormatInt(op.ID, 10))
	switch op.Kind {
	case linearizability.Put, linearizability.CAS:
		method = http.MethodPut
		value = []byte(op.Value)
		header.Set("Content-Type", "text/plain")
		if c.system.JSON {
			value, _ = json.Marshal(op.Value) // cannot fail for a string
			header.Set("Content-Type", "application/json")
		}
	case linearizability.Delete:
		method = http.MethodDelete
	case Post:
		method = http.MethodPost
		value = []byte(op.Value)
		header.Set("Content-Type", "application/json")
	}

	if op.Once != "" {
		header.Set("Idempotency-Key", op.Once)
	}
	if op.Kind == linearizability.CAS {
		etag, ok := c.system.etags.Load(keyValue{op.Key, op.Expect})
		if !ok {
			return nil, attempt.Failed("cannot send If-Match: no reply has contained the ETag of the value %q", op.Expect)
		}
		header.Set("If-Match", etag.(string))
	}
	if method == http.MethodPut { // remove the ETag of an earlier write of the same value, for example by an earlier run
		c.system.etags.Delete(keyValue{op.Key, op.Value})
	}

	refused, _ := c.system.refused.Load(op.Key)
	resp, body, failure := c.sender.Send(ctx, op.Kind, method, target, header, value)
	if resp == nil {
		return nil, failure
	}
	if op.Kind == linearizability.Get && refused == resp.Header.Get("ETag") {
		c.system.weak.Store(true)
	}

	result := c.system.result(op, resp, body)
	if tag := header.Get("If-Match"); strings.HasPrefix(tag, "W/") {
		c.system.compared(op.Key, tag, resp, &result)
	}
	return resp, result
}

func (s *System) result(op linearizability.Operation, resp *http.Response, body []byte) linearizability.Result {
	decide := s.Outcome
	if decide == nil {
		decide = Outcome
	}

	result := linearizability.Result{Outcome: decide(op, resp.StatusCode, body)}
	value := op.Value
	found := resp.StatusCode < 300
	switch {
	case result.Outcome != linearizability.OK:
		result.Error = fmt.Sprintf("%s: %.200s", resp.Status, body)
	case op.Kind == Post:
		result.Got = linearizability.Value(string(body))
	case op.Kind == linearizability.Get && found:
		value = s.text(body)
		result.Got = &value
	case op.Kind == linearizability.CAS:
		result.Swapped = found
	}

	etag := resp.Header.Get("ETag")
	if etag != "" && found && result.Outcome == linearizability.OK {
		s.etags.Store(keyValue{op.Key, value}, etag)
		s.tagged.Store(true)
	} else if etag == "" && result.Got != nil && op.Kind == linearizability.Get {
		s.untagged.Add(1)
	}

	if s.Complete != nil {
		s.Complete(op, resp, &result)
	}
	return result
}

func (s *System) text(body []byte) string {
	var value string
	if s.JSON && json.Unmarshal(body, &value) == nil {
		return value
	}
	return strings.TrimSpace(string(body))
}
