package raftkv

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"raftlab/linearizability"
)

// This file records the attempts of a call, with all that the lab has done to them, so that the story of a violation can show them.

// goClient is the name of the library in a trail.
const goClient = "the Go client"

// attemptLog has the attempts of an application that no result has reported yet. A stream reconnects between two operations too.
type attemptLog struct {
	mu  sync.Mutex
	all []*loggedAttempt
}

type loggedAttempt struct {
	linearizability.Attempt
	sent time.Time
}

func (l *attemptLog) add(a linearizability.Attempt) *loggedAttempt {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, &loggedAttempt{a, time.Now()})
	return l.all[len(l.all)-1]
}

// addRequest adds the attempt of an exchange.
func (l *attemptLog) addRequest(x *exchange) {
	a := linearizability.Attempt{Node: x.node, Request: x.request.Method + " " + x.request.URL.Path, Once: x.request.Header.Get("Idempotency-Key")}
	if _, index, resumes := strings.Cut(x.request.URL.Query().Get("cursor"), "-"); resumes {
		a.Request += " with the cursor " + index
	}
	if x.mishap.request != delivered { // what happens to a reply is a fault only once the reply has come
		a.Fault = x.mishap.String()
	}
	x.attempt = l.add(a)
}

// addReply completes the attempt of an exchange with the reply of its node. The body may be incomplete.
func (l *attemptLog) addReply(x *exchange, reply *http.Response, body []byte) {
	a := x.attempt
	if a == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()

	a.Fault = x.mishap.String()
	a.Reply = strconv.Itoa(reply.StatusCode)
	a.Index, _ = strconv.ParseUint(reply.Header.Get("Raft-Index"), 10, 64)
	a.Replayed = reply.Header.Get("Idempotent-Replayed") != ""

	switch reply.StatusCode {
	case http.StatusOK, http.StatusNoContent, http.StatusNotModified:
		a.Outcome = linearizability.OK
	case http.StatusGatewayTimeout, http.StatusInternalServerError, http.StatusMultiStatus: // the status of a batch says nothing about its parts
		a.Outcome = linearizability.Unknown
	default:
		a.Outcome = linearizability.Failed
	}
	if a.Outcome != linearizability.OK {
		a.Reply = strings.TrimSpace(a.Reply + " " + errorOf(body).Code)
	}
}

// addHiddenETag adds the fault that application.hidesETag describes.
func (l *attemptLog) addHiddenETag(x *exchange) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if x.attempt != nil {
		x.attempt.Fault = cmp.Or(x.attempt.Fault, "removes the header ETag from the reply")
	}
}

// take empties the log, and returns the trail of the call that began at a time.
func (l *attemptLog) take(began time.Time) *linearizability.Trail {
	l.mu.Lock()
	defer l.mu.Unlock()

	// Goroutines that send at the same virtual time do so in a random order.
	slices.SortStableFunc(l.all, func(a, b *loggedAttempt) int {
		return cmp.Or(a.sent.Compare(b.sent), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Request, b.Request))
	})

	trail := &linearizability.Trail{Library: goClient}
	for _, a := range l.all {
		a.After = a.sent.Sub(began)
		trail.Add(a.Attempt)
	}
	l.all = nil
	return trail
}

// withTrail adds the attempts and the first violation that no result has reported yet.
func (c *call) withTrail(result linearizability.Result) linearizability.Result {
	v := c.app.takeViolation()
	result.Trail = c.app.attempts.take(c.began)
	result.Trail.IsToBlame = v.isOfClient
	return withViolation(result, v.text)
}

// String says what the lab does to an attempt, such as "drops the reply". It is empty for the zero value.
func (m mishap) String() string {
	var acts []string
	switch m.request {
	case dropped:
		acts = append(acts, "drops the request")
	case delayed:
		acts = append(acts, "delivers the request only after the call")
	case unreachable:
		acts = append(acts, "refuses the connection")
	}

	switch {
	case m.reply == lost && m.request == delayed:
		acts = append(acts, "breaks the connection")
	case m.reply == lost:
		acts = append(acts, "drops the reply")
	case m.reply == truncated:
		acts = append(acts, "breaks the connection inside the reply")
	case m.reply == withheld:
		acts = append(acts, "keeps the connection silent")
	case m.reply == abandoned:
		acts = append(acts, "cancels the call before the reply")
	case m.reply == replaced:
		acts = append(acts, fmt.Sprintf("forges the reply %d %s", m.status, cmp.Or(m.code, "of a proxy")))
	}
	return strings.Join(acts, ", and ")
}
