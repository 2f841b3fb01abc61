package server

import (
	"bytes"
	"cmp"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"raftlab/node/internal/audit"
	"raftlab/node/internal/putbatch"
)

const (
	batchPath = "/v1/batch"
	// A batch is for small values, so its body needs no reservation of memory.
	batchBytesMax = largeValue - 1
	batchPutsMax  = 128
)

// serveBatch serves POST /v1/batch. Each PUT passes the router like a request of its own, and so has its own rights, limits, idempotency key
// and log entry.
func (s *Server) serveBatch(x *exchange) *failure {
	k := &s.keys
	p, f := parseParameters(x.r, "timeout", "redirect")
	switch {
	case f != nil:
		return f
	case k.redirects(x, p):
		return k.sendToLeader(x, p)
	case x.r.Header.Get("Idempotency-Key")+x.r.Header.Get("If-Match")+x.r.Header.Get("If-None-Match") != "":
		return refuse(http.StatusBadRequest, "bad_parameter", `a batch takes no Idempotency-Key or condition; put them in each write's "headers"`)
	case !k.admit(x):
		return nil
	}
	defer k.release(x)

	body, f := k.readBatch(x, p)
	if f != nil {
		return f
	}
	status, reply, f := s.runBatch(x, p, body)
	if f != nil {
		return f
	}
	k.sendBuiltWithStatus(x, k.results, status, reply)
	return nil
}

// runBatch executes the PUTs of a batch as soon as the node has room for all of them. Only then does it parse the body, which multiplies its size.
func (s *Server) runBatch(x *exchange, p parameters, body []byte) (status int, encoded []byte, f *failure) {
	k := &s.keys
	k.inFlight.Add(-1) // each PUT counts by itself
	defer k.inFlight.Add(1)

	putsMax := int64(min(bytes.Count(body, []byte("{")), batchPutsMax))
	audit.Want(x, k.batchedPuts, putsMax, k.batchedPutsMax)
	if !k.batchedPuts.TryAcquire(putsMax) {
		ctx, cancel := k.deadline(x, p)
		err := k.batchedPuts.Acquire(ctx, putsMax)
		cancel()
		if err != nil {
			return 0, nil, tooMany("nothing was done: this node is running too many batches; slow down and try again")
		}
	}
	defer k.batchedPuts.Release(putsMax)

	puts, f := parseBatch(body)
	if f != nil {
		return 0, nil, f
	}
	replies := make([]batchedReply, len(puts))
	var running sync.WaitGroup
	for i := range puts {
		running.Go(func() { s.servePut(x, p, &puts[i], &replies[i]) })
	}
	running.Wait()
	x.writes = x.conn != nil

	reply := putbatch.Reply{Results: make([]putbatch.Result, len(puts))}
	status = http.StatusOK
	var latest int // the write with the highest index, whose position the reply tells
	for i, r := range replies {
		reply.Results[i] = putbatch.Result{Status: r.status, Error: r.failure}
		if r.status == http.StatusOK {
			reply.Results[i].Version = r.index
		} else {
			status = http.StatusMultiStatus
		}
		if r.index > replies[latest].index {
			latest = i
		}
	}

	for _, name := range []string{"Raft-Index", "Raft-Term", "Raft-Leader", "Raft-Served-By", "Raft-Forwarded-By"} {
		if values := replies[latest].header[name]; values != nil {
			x.Header()[name] = values
		}
	}
	return status, jsonLine(reply), nil
}

// readBatch returns the body of a batch.
func (k *keyHandler) readBatch(x *exchange, p parameters) (body []byte, f *failure) {
	if x.r.ContentLength <= batchBytesMax {
		body, f = k.awaitValue(x, p)
	}
	if f == nil && max(x.r.ContentLength, int64(len(body))) > batchBytesMax {
		f = refuse(http.StatusRequestEntityTooLarge, "too_large", "a batch has at most %d bytes; split it, or write large values with PUT", batchBytesMax)
	}
	return body, f
}

func parseBatch(body []byte) ([]putbatch.Put, *failure) {
	var request putbatch.Request
	err := json.Unmarshal(withoutMark(body), &request, json.RejectUnknownMembers(true))
	switch {
	case err != nil:
		return nil, refuse(http.StatusBadRequest, "bad_json", "the body is not a valid batch: %s", explainBatch(err))
	case len(request.Puts) == 0 || len(request.Puts) > batchPutsMax:
		return nil, refuse(http.StatusBadRequest, "bad_json", `"puts" has %d writes; it must have 1 to %d`, len(request.Puts), batchPutsMax)
	case slices.ContainsFunc(request.Puts, func(put putbatch.Put) bool { return put.Value == nil }):
		return nil, refuse(http.StatusBadRequest, "bad_json", `each write needs its value in "base64"`)
	}
	return request.Puts, nil
}

// explainBatch describes an error of json.Unmarshal without the names of Go types.
func explainBatch(err error) string {
	wrong, isSemantic := errors.AsType[*json.SemanticError](err)
	if !isSemantic {
		return strings.TrimPrefix(err.Error(), "jsontext: ")
	}

	what := "wrong type or encoding"
	if errors.Is(err, json.ErrUnknownName) {
		what = "unknown field"
	}
	return fmt.Sprintf(`%s at %.64q; a batch looks like {"puts":[{"key":"k","base64":"dg=="}]}`, what, cmp.Or(wrong.JSONPointer, "/"))
}

func (s *Server) servePut(whole *exchange, p parameters, put *putbatch.Put, reply *batchedReply) {
	r := whole.r.WithContext(whole.r.Context())
	r.Method = http.MethodPut
	r.URL = &url.URL{Path: keysPrefix + put.Key, RawQuery: put.Query}
	r.Body = io.NopCloser(bytes.NewReader(put.Value))
	r.ContentLength = int64(len(put.Value))
	r.Header = make(http.Header, len(put.Headers))
	for name, value := range put.Headers {
		r.Header.Add(name, value)
	}
	if p.timeout != requestTimeout {
		r.URL.RawQuery = strings.TrimPrefix(put.Query+"&timeout="+p.timeout.String(), "&")
	}

	reply.header = http.Header{}
	x := &exchange{ResponseWriter: reply, r: r, id: whole.id, route: "none", rights: whole.rights, conn: whole.conn}
	defer s.finish(x, time.Now())
	audit.Hold(x, audit.BatchedPuts, 1, s.keys.batchedPutsMax)
	s.system.ServeHTTP(x, r)
	reply.index, _ = strconv.ParseUint(reply.header.Get("Raft-Index"), 10, 64)
	x.writes = false // the client has no reply yet; see writeDeadline
}

// batchedReply takes the reply to one PUT of a batch.
type batchedReply struct {
	header  http.Header
	status  int
	index   uint64 // zero if the write has not reached the log
	failure []byte // the body of an error
}

func (r *batchedReply) Header() http.Header    { return r.header }
func (r *batchedReply) WriteHeader(status int) { r.status = status }

func (r *batchedReply) Write(b []byte) (int, error) {
	if r.status >= http.StatusBadRequest {
		r.failure = append(r.failure, b...)
	}
	return len(b), nil
}
