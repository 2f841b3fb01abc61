package raftkv

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// This file holds each reply against node/API.md and raftd's OpenAPI description. The lab sends only valid requests, so most 4xx errors are violations.

// situation is what decides whether an error is allowed for a request.
type situation struct {
	*http.Request
	ownCluster   bool // the lab has started the nodes, with its own token, and no proxy is in between
	redirects    bool // the nodes have --not-leader redirect
	mayForgetKey bool // the cluster may have seen more idempotency keys than it remembers
}

func (s situation) always() bool     { return true }
func (s situation) isForeign() bool  { return !s.ownCluster }
func (s situation) isTxn() bool      { return s.URL.Path == "/v1/txn" }
func (s situation) isBatch() bool    { return s.URL.Path == batchPath }
func (s situation) mayRead() bool    { return s.Method == http.MethodGet || s.isTxn() }
func (s situation) mayWrite() bool   { return s.Method != http.MethodGet }
func (s situation) isNextPage() bool { return s.URL.Query().Has("at") }
func (s situation) isKeyed() bool    { return s.Header.Get("Idempotency-Key") != "" }

func (s situation) mayMeetLock() bool { return s.mayWrite() && s.Header.Get("Raft-Lock") != "false" }

func (s situation) isForgettable() bool { return s.isKeyed() && s.mayForgetKey }

// mayBeTooLarge includes every transaction, because the values that it reads have a limit too.
func (s situation) mayBeTooLarge() bool { return s.ContentLength > 1<<20 || s.isTxn() }

func (s situation) getsKey() bool {
	return s.Method == http.MethodGet && s.URL.Path != "/v1/kv" && s.URL.Path != "/v1/watch"
}

func (s situation) isConditional() bool {
	hasHeader := s.Header.Get("If-Match") != "" || s.Header.Get("If-None-Match") != ""
	return hasHeader || s.Header.Get("Raft-Lock") == "true" || s.isTxn() || strings.HasPrefix(s.URL.Path, "/v1/renew/")
}

// allowedErrors has the errors that a valid request can get. Whether a node may be unavailable at all depends on the faults in force, which
// the check "guarantees" knows.
var allowedErrors = []struct {
	status int
	codes  []string
	when   func(situation) bool
}{
	{401, []string{"unauthorized"}, situation.isForeign},
	{403, []string{"forbidden", "unknown_host"}, situation.isForeign},
	{404, []string{"key_not_found"}, situation.getsKey},
	{404, []string{noSuchRoute}, situation.isBatch}, // see sendInBatch
	{408, []string{"slow_body"}, situation.mayWrite},
	{409, []string{"not_a_number"}, situation.isTxn},
	{409, []string{keyIsLock}, situation.mayMeetLock},
	{409, []string{"list_changed"}, situation.isNextPage},
	{409, []string{"idempotency_key_forgotten"}, situation.isForgettable},
	{412, []string{"condition_failed"}, situation.isConditional},
	{413, []string{"too_large"}, situation.mayBeTooLarge},
	{422, []string{"idempotency_key_reused"}, situation.isKeyed},
	{429, []string{"too_many_requests", "overloaded"}, situation.always},
	{429, []string{"too_many_idempotency_keys"}, situation.isForgettable},
	{503, []string{"no_leader", "not_leader", "transferring", "leader_unreachable", "peer_unreachable", "other_cluster", "member_too_old",
		"starting", "not_ready", "shutting_down", "removed", "too_many_connections", "disk_full", "abandoned"}, situation.always},
	{503, []string{"memory_full"}, situation.mayWrite},
	{503, []string{"timeout", "behind", "rights_changed", "read_failed", "snapshot_failed", "backup_failed"}, situation.mayRead},
	{504, []string{"timeout", "unknown"}, situation.mayWrite},
}

// errorReply is the body of an error.
type errorReply struct {
	Code     string `json:"error"`
	Definite *bool  `json:"definite"`
}

// errorOf returns the zero value if the body is not an error of raftd.
func errorOf(body []byte) (reply errorReply) {
	json.Unmarshal(body, &reply)
	return reply
}

// rememberedKeys is the number of idempotency keys whose replies a cluster keeps.
const rememberedKeys = 10_000

// isOwnCluster reports whether the lab has started the nodes, and so knows their flags.
func (s *System) isOwnCluster() bool { return s.located.Load() }

// countRequest notes a request, whose idempotency key may be empty.
func (s *System) countRequest(idempotencyKey string) {
	if idempotencyKey != "" {
		s.keyedRequests.Add(1)
	}
}

func (s *System) mayForgetKeys() bool {
	remembersFew := strings.Contains(s.flags.value("lab-limits"), "sessions=")
	return !s.isOwnCluster() || remembersFew || s.keyedRequests.Load() >= rememberedKeys/2 // a request may be counted only at its reply
}

// checkReply returns why node/API.md rules out a reply to a request for keys, or an empty string. It needs only the body of an error.
func (s *System) checkReply(reply *http.Response, body []byte) string {
	if s.inspect != nil {
		s.inspect(reply, body)
	}

	if reply.StatusCode == http.StatusOK {
		s.noteServing(reply.Header.Get("Raft-Cluster"), reply.Header.Get("Raft-Served-By"))
	}
	if violation := s.clusters.takeViolation(); violation != "" { // also that of a status, which has no result of its own
		return violation
	}

	in := situation{Request: reply.Request, ownCluster: s.isOwnCluster(), mayForgetKey: s.mayForgetKeys()}
	in.redirects = s.flags.value("not-leader") == "redirect"
	problem := in.problemOf(reply, body)
	if problem == "" {
		return ""
	}
	return fmt.Sprintf("%s %s, in reply to %s %s: %.200s", reply.Status, problem, in.Method, in.URL.RequestURI(), strings.TrimSpace(string(body)))
}

const notAllowed = "is not allowed by API.md"

func (s situation) problemOf(reply *http.Response, body []byte) string {
	fromNode := reply.Header.Get("Raft-Served-By") != ""
	isStream := s.URL.Path == "/v1/watch"

	switch status := reply.StatusCode; {
	case status == http.StatusInternalServerError:
		return "reports a bug"
	case !fromNode && s.ownCluster:
		return "lacks the header Raft-Served-By, so clients take it for the reply of a proxy"
	case !fromNode:
		return ""
	case status == http.StatusOK:
		return unless(isStream || reply.Header.Get("Raft-Index") != "", "lacks the header Raft-Index")
	case status == http.StatusMultiStatus:
		return unless(s.isBatch(), notAllowed)
	case status == http.StatusNoContent:
		return unless(isStream && s.Header.Get("Raft-Watch") != "", notAllowed)
	case status == http.StatusNotModified:
		return unless(s.getsKey() && s.Header.Get("If-None-Match") != "", notAllowed)
	case status == http.StatusTemporaryRedirect:
		return unless(s.URL.Query().Has("redirect") || s.redirects || s.isForeign(), notAllowed)
	}
	return s.problemOfError(reply.StatusCode, errorOf(body))
}

func (s situation) problemOfError(status int, e errorReply) string {
	for _, allowed := range allowedErrors {
		if allowed.status == status && slices.Contains(allowed.codes, e.Code) && allowed.when(s) {
			isDefinite := status != http.StatusGatewayTimeout
			return unless(e.Definite != nil && *e.Definite == isDefinite, `has the wrong value in "definite"`)
		}
	}
	return notAllowed
}

func unless(holds bool, problem string) string {
	if holds {
		return ""
	}
	return problem
}
