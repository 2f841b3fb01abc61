package raftkv

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/harness/attempt"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// request executes a calls.TreeRequest by one of the routes of node/API.md that must give the same result.
type request struct {
	calls.TreeRequest
	client *client
	op     linearizability.Operation
	prefix string // of all keys
	// routes depends only on the idempotency key, if there is one, because a retry must be the same request.
	routes *rand.Rand

	query  url.Values
	header http.Header

	reply  calls.TreeReply
	result linearizability.Result
	heard  bool // a node has begun a reply
	gaveUp bool // see answer.givesUp

	isProvoked bool   // a failure would not be the node's fault
	violation  string // of the first reply that node/API.md rules out
}

func (c *client) newRequest(op linearizability.Operation, prefix string, asked calls.TreeRequest) *request {
	r := &request{TreeRequest: asked, client: c, op: op, prefix: prefix, query: url.Values{}, header: http.Header{}}
	r.routes = rand.New(rand.NewPCG(uint64(op.ID), 2))
	if op.Once != "" {
		r.routes = rand.New(rand.NewChaCha8(sha256.Sum256([]byte(op.Once))))
	}

	r.header.Set("X-Request-Id", strconv.FormatInt(op.ID, 10))
	if c.system.Token != "" {
		r.header.Set("Authorization", "Bearer "+c.system.Token)
	}
	return r
}

// onTree executes the functions of the workload trees.
func (c *client) onTree(ctx context.Context, op linearizability.Operation) linearizability.Result {
	asked, err := calls.ParseTreeRequest(op.Value)
	if err == nil && len(asked.Then)+len(asked.Else) == 0 {
		err = errors.New("it has no step")
	}
	if err != nil {
		return invalid(op, err)
	}

	r := c.newRequest(op, op.Key+"/", asked)
	if r.suitsGoClient() {
		return r.viaGoClient(ctx, true)
	}

	r.chooseTimeout()
	if op.Kind == calls.Update {
		err = r.update(ctx)
	} else {
		err = r.read(ctx)
	}

	result := r.end(err, r.reply)
	r.checkReadiness(ctx, &result)
	return result
}

// chooseTimeout lets the node give up before the client does, so that the history has its statuses 503 and 504. The shortest timeouts end
// a request at any point of its way.
func (r *request) chooseTimeout() {
	random := rand.New(rand.NewPCG(uint64(r.op.ID), 3))
	switch n := random.IntN(32); {
	case n < 3:
		r.isProvoked = true
		r.query.Set("timeout", fmt.Sprintf("%dms", 1+random.IntN(20<<(2*n))))
	case n < 12:
		r.query.Set("timeout", fmt.Sprintf("%dms", 200+random.IntN(700)))
	}
}

// failure is an outcome other than OK.
type failure struct{ linearizability.Result }

func (f failure) Error() string { return f.Result.Error }

// malformed returns the error for a complete reply that contradicts node/API.md.
func malformed(format string, args ...any) error {
	result := attempt.Unknown(format, args...)
	result.Bug = true
	return failure{result}
}

// end returns the result of the operation. The output may be nil.
func (r *request) end(err error, output any) linearizability.Result {
	if err == nil {
		r.result.Outcome = linearizability.OK
		return withViolation(answered(r.result, output), r.violation)
	}

	f, known := errors.AsType[failure](err)
	if !known {
		f.Result = attempt.Unknown("%v", err)
		f.Marks.NoReply = errors.Is(err, attempt.ErrNoReply)
	}
	if !r.Writes() {
		f.Outcome = linearizability.Failed
	}
	if r.isProvoked {
		f.Result = provoked(f.Result)
	}
	return withViolation(f.Result, r.violation)
}

// open sends the request to a node, and follows its redirect. The caller closes the body.
func (r *request) open(ctx context.Context, node, method, path string, body []byte) (*http.Response, error) {
	target := &url.URL{Scheme: "http", Path: path, RawQuery: r.query.Encode()}
	resp, err := r.sendTo(ctx, node, method, target, body)
	if err != nil || resp.StatusCode != http.StatusTemporaryRedirect {
		return resp, err
	}
	resp.Body.Close()
	r.check(resp, nil)

	target, err = resp.Location()
	if err != nil {
		return nil, malformed("%s: %v", resp.Status, err)
	}
	r.result.ServedBy = target.Host
	r.reply.Redirected = true
	for name, address := range r.client.system.addresses.Range {
		if address == target.Host {
			return r.sendTo(ctx, name.(string), method, target, body)
		}
	}
	return nil, failure{attempt.Failed("the lab does not follow the redirect to %s, which is no node of the cluster", target.Host)}
}

func (r *request) sendTo(ctx context.Context, node, method string, target *url.URL, body []byte) (*http.Response, error) {
	var err error
	target.Host, err = r.client.system.endpointOf(ctx, node)
	if err != nil {
		return nil, failure{attempt.Failed("%v", err)}
	}
	req, err := http.NewRequestWithContext(ctx, method, target.String(), nil)
	if err != nil {
		return nil, failure{attempt.Failed("%v", err)}
	}
	req.Header = r.header.Clone()
	r.client.system.countRequest(r.header.Get("Idempotency-Key"))

	resp, sent, err := r.client.sender.Do(req, body)
	if err != nil && !sent {
		return nil, failure{attempt.Failed("%s: %v", linearizability.NothingSent, err)}
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", attempt.ErrNoReply, err)
	}
	r.heard = true
	return resp, nil
}

// answer is a whole reply.
type answer struct {
	*http.Response
	body []byte
}

// fetch returns a reply with the status 200, or with one of the errors that answer the request, such as condition_failed.
func (r *request) fetch(ctx context.Context, node, method, path string, body []byte) (answer, error) {
	resp, err := r.open(ctx, node, method, path, body)
	if err != nil {
		return answer{}, err
	}
	return r.finish(resp)
}

func (r *request) finish(resp *http.Response) (a answer, err error) {
	defer resp.Body.Close()
	a.Response = resp
	a.body, err = io.ReadAll(resp.Body)
	if err != nil {
		return a, fmt.Errorf("%w: %w", attempt.ErrNoReply, err)
	}

	r.check(resp, a.body)
	err = a.unwrapBatch()
	if err != nil {
		return a, err
	}

	code := a.code()
	isAnswer := resp.StatusCode == http.StatusOK || resp.StatusCode == http.StatusNotModified || slices.Contains(answeringErrors, code)
	if isAnswer {
		r.result.Index = r.client.system.noteIndex(resp)
		r.result.Term, _ = strconv.ParseUint(resp.Header.Get("Raft-Term"), 10, 64)
		if resp.Header.Get("Raft-Forwarded-By") != "" {
			r.result.ServedBy = resp.Header.Get("Raft-Served-By")
		}
		return a, nil
	}

	r.isProvoked = r.isProvoked || slices.Contains(limitErrors, code)
	r.gaveUp = a.givesUp()
	f := failure{attempt.Unknown("%s: %.200s", resp.Status, a.body)}
	f.Marks.Handover = code == "transferring"
	if outcome(r.op, resp.StatusCode, a.body) == linearizability.Failed {
		f.Outcome = linearizability.Failed
	}
	return a, f
}

const (
	notANumber  = "not_a_number"
	keyIsLock   = "key_is_lock"
	noSuchRoute = "not_found"
)

var (
	// answeringErrors are results of the state machine, with a log index.
	answeringErrors = []string{"key_not_found", "condition_failed", "idempotency_key_reused", notANumber}
	// limitErrors show that the load has reached a documented limit, or the key of a lock.
	limitErrors = []string{"idempotency_key_forgotten", "too_large", keyIsLock}
)

func (r *request) check(reply *http.Response, body []byte) {
	r.violation = cmp.Or(r.violation, r.client.system.checkReply(reply, body))
}

// code returns the error code of a reply, or an empty string.
func (a answer) code() string {
	if a.StatusCode < http.StatusBadRequest {
		return ""
	}
	return errorOf(a.body).Code
}

func (a answer) decode(reply any) error {
	if err := json.Unmarshal(a.body, reply); err != nil {
		return malformed("%v: %.200s", err, a.body)
	}
	return nil
}

func (a answer) version() calls.Number { return versionOf(a.Header.Get("ETag")) }

func versionOf(etag string) calls.Number {
	version, _ := strconv.ParseUint(strings.Trim(etag, `"`), 10, 64)
	return calls.Number(version)
}

func etagOf(version calls.Number) string { return fmt.Sprintf(`"%d"`, version) }

func ttlText(ttl calls.Number) string { return (time.Duration(ttl) * time.Millisecond).String() }

// mayRedirect lets a follower answer some requests with the address of the leader.
func (r *request) mayRedirect() {
	if r.routes.IntN(8) == 0 && r.client.system.located.Load() {
		r.query.Set("redirect", "true")
	}
}
