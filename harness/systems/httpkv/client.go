package httpkv

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/internal/text/mask"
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
	replies  *interpreter

	// The value of {client} is the ID that the store has assigned, or else the number.
	assignedID string
	number     int64

	mayBeForgotten bool // the store has refused the last operation, perhaps because it no longer knows assignedID
}

func (s *System) newClient(sender *attempt.Sender, replies *interpreter) *client {
	return &client{system: s, sender: sender, replies: replies, number: s.nextID()}
}

// Dial returns a client for one node. The client connects with its first operation.
func (s *System) Dial(node string, endpoint func(context.Context) (string, error)) (harness.Client, error) {
	s.endpoints.Store(node, endpoint)
	c := s.newClient(attempt.Through(s.DialContext), s.interpreter())
	c.endpoint = endpoint
	return c, nil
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

	result, got := c.execute(ctx, endpoint, op, redirectsMax)
	c.mayBeForgotten = got != nil && result.Outcome != linearizability.OK && !result.Marks.Follower
	return result
}

// DoAt executes an operation that belongs to no client, and follows no redirect. The lab finds the leader of a store without a status so.
func (s *System) DoAt(ctx context.Context, endpoint string, op linearizability.Operation, timeout time.Duration) linearizability.Result {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	op.ID = time.Now().UnixMicro() // for X-Request-Id
	result, _ := s.newClient(s.sender(), s.interpreter()).execute(ctx, endpoint, op, 1)
	return result
}

// execute sends at most so many requests for an operation. It also returns the last reply, which is nil if the node did not answer.
func (c *client) execute(ctx context.Context, endpoint string, op linearizability.Operation, requestsMax int) (linearizability.Result, *reply) {
	if c.system.lacksRequests() {
		return c.system.guessAt(ctx, endpoint, op), nil
	}
	if refused, err := c.register(ctx, endpoint); err != nil {
		result := attempt.Failed("%v", err)
		result.Marks.Follower = refused != nil && c.replies.isByFollower("put", *refused) // a registration is a write
		return result, nil
	}
	if c.system.GRPC != nil {
		return c.call(ctx, endpoint, op)
	}

	r, header := c.requestFor(op)
	target := "http://" + endpoint + r.path
	if c.system.Vary != nil && op.Kind != Post {
		u, err := url.Parse(target)
		if err != nil {
			return attempt.Failed("%v", err), nil
		}
		c.system.Vary(op, u)
		target = u.String()
	}

	for sent := 1; ; sent++ {
		resp, got, result := c.send(ctx, op, r, target, header.Clone())
		redirected := got != nil && got.status.isRedirect() && resp.Header.Get("Location") != ""
		if !redirected || result.Outcome != linearizability.Failed {
			if sent > 1 && result.ServedBy == "" {
				result.ServedBy = c.system.nodeAt(ctx, target)
			}
			return result, got
		}
		if sent == requestsMax {
			result.Error = fmt.Sprintf("gave up after %d redirects", sent)
			return result, got
		}

		var err error
		if target, err = c.system.follow(ctx, resp, target); err != nil {
			result.Error = fmt.Sprintf("%s: %v", resp.Status, err)
			return result, got
		}
	}
}

// formOf returns the request for a function, with its placeholders.
func (s *System) formOf(kind linearizability.Kind) request {
	if kind == linearizability.CAS && s.usesETags() {
		kind = linearizability.Put
	}
	if line := s.Requests[kind]; line != "" {
		return parseRequest(line)
	}

	path := cmp.Or(s.KeyPath, "/{key}")
	switch {
	case kind == linearizability.Put && s.JSON:
		return request{method: http.MethodPut, path: path, body: `"{value}"`}
	case kind == linearizability.Put:
		return request{method: http.MethodPut, path: path, body: "{value}"}
	case kind == linearizability.Delete:
		return request{method: http.MethodDelete, path: path}
	}
	return request{method: http.MethodGet, path: path}
}

func (c *client) requestFor(op linearizability.Operation) (request, http.Header) {
	s := c.system
	id := s.formatID(s.nextID()) // the steps of one enqueue share their op.ID
	sender := cmp.Or(c.assignedID, s.formatID(c.number))
	form := s.formOf(op.Kind)
	header := s.headerFor(form, id, sender)
	if header.Get("X-Request-Id") == "" {
		header.Set("X-Request-Id", strconv.FormatInt(op.ID, 10))
	}
	if op.Once != "" {
		header.Set("Idempotency-Key", op.Once)
	}
	if op.Kind == Post {
		header.Set("Content-Type", jsonType)
		return request{method: http.MethodPost, path: op.Key, body: op.Value}, header
	}

	if s.Replies != nil && op.Value != "" {
		s.written.Store(hashOf(op.Value), true)
	}
	return form.fill("{key}", op.Key, "{value}", op.Value, "{expect}", op.Expect, "{id}", id, "{client}", sender), header
}

// If the node did not answer, send returns a nil response and a nil reply.
func (c *client) send(ctx context.Context, op linearizability.Operation, r request, target string,
	header http.Header) (*http.Response, *reply, linearizability.Result) {
	if op.Kind == linearizability.CAS && c.system.usesETags() {
		etag, ok := c.system.etags.Load(keyValue{op.Key, op.Expect})
		if !ok {
			return nil, nil, attempt.Failed("cannot send If-Match: no reply has contained the ETag of the value %q", op.Expect)
		}
		header.Set("If-Match", etag.(string))
	}
	if op.Kind == linearizability.Put || op.Kind == linearizability.CAS { // remove the ETag of an earlier write of the same value, for example by an earlier run
		c.system.etags.Delete(keyValue{op.Key, op.Value})
	}

	refused, _ := c.system.refused.Load(op.Key)
	resp, body, failure := c.sender.Send(ctx, op.Kind, r.method, target, header, []byte(r.body))
	if resp == nil {
		return nil, nil, failure
	}
	if op.Kind == linearizability.Get && refused == resp.Header.Get("ETag") {
		c.system.weak.Store(true)
	}

	result := c.result(op, r, resp, body)
	if tag := header.Get("If-Match"); strings.HasPrefix(tag, "W/") {
		c.system.compared(op.Key, tag, resp, &result)
	}
	return resp, &reply{code(resp.StatusCode), body}, result
}

// decide returns the result that the function Outcome gives to a reply.
func (s *System) decide(op linearizability.Operation, resp *http.Response, body []byte) linearizability.Result {
	outcome := s.Outcome
	if outcome == nil {
		outcome = Outcome
	}

	result := linearizability.Result{Outcome: outcome(op, resp.StatusCode, body)}
	found := resp.StatusCode < 300
	switch {
	case result.Outcome != linearizability.OK:
		result.Error = fmt.Sprintf("%s: %.200s", resp.Status, mask.Text(string(body)))
	case op.Kind == Post:
		result.Got = linearizability.Value(string(body))
	case op.Kind == linearizability.Get && found:
		result.Got = linearizability.Value(s.text(body))
	case op.Kind == linearizability.CAS:
		result.Swapped = found
	}
	return result
}

func (c *client) result(op linearizability.Operation, r request, resp *http.Response, body []byte) (result linearizability.Result) {
	s := c.system
	if s.Replies == nil || op.Kind == Post {
		result = s.decide(op, resp, body)
	} else {
		result = c.interpret(op, r, reply{code(resp.StatusCode), body})
	}

	value := op.Value
	found := resp.StatusCode < 300 && (op.Kind != linearizability.CAS || result.Swapped)
	if op.Kind == linearizability.Get && result.Got != nil {
		value = *result.Got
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

// interpret returns the result that Replies gives to a reply.
func (c *client) interpret(op linearizability.Operation, r request, got reply) linearizability.Result {
	result, line := c.replies.result(op, got)
	result.Exchange = &linearizability.Exchange{Request: r.String(), Reply: got.String(), Line: shown(line)}
	result.Marks.Follower = result.Outcome != linearizability.OK && c.replies.isByFollower(string(op.Kind), got)
	return result
}

// text returns the value in the reply to a get, for a store without Replies.
func (s *System) text(body []byte) string {
	var value string
	if s.JSON && json.Unmarshal(body, &value) == nil {
		return value
	}
	return strings.TrimSpace(string(body))
}
