package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"raftlab/node/internal/authorized"
	"raftlab/node/internal/founding"
	"raftlab/node/internal/server"
	"raftlab/raft"
)

// joiner sends HTTP requests to other nodes, to join a cluster and to find members that have moved.
type joiner struct {
	options
	http   *http.Client
	logger *slog.Logger
}

func newJoiner(o options, dial dialFunc, logger *slog.Logger) *joiner {
	return &joiner{o, &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, CheckRedirect: followToLeader}, logger}
}

// followToLeader follows the redirect of a node with --not-leader redirect. For another host, package net/http removes the token. The scheme
// stays that of the first request: a joiner writes http, because its dial function uses TLS already.
func followToLeader(r *http.Request, via []*http.Request) error {
	if len(via) > 3 {
		return errors.New("a leader change is in progress")
	}
	r.URL.Scheme = via[0].URL.Scheme
	r.Header["Authorization"] = via[0].Header["Authorization"]
	return nil
}

// request sends a request without a body to the node at address. If result is not nil, request decodes the JSON reply into
// result. If the address accepts a connection, but the node does not reply with status 200, request returns a refusedError.
func (j *joiner) request(ctx context.Context, method, address, path string, result any) error {
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{ConnectDone: func(_, _ string, err error) {
		if err == nil {
			connected.Store(true)
		}
	}})
	request, err := http.NewRequestWithContext(ctx, method, "http://"+address+path, http.NoBody)
	if err != nil {
		return err
	}
	reply, err := authorized.Send(j.http.Do, request, j.tokens.Own())
	if err != nil && connected.Load() && !errors.Is(err, syscall.ECONNREFUSED) { // the proxy in --peer-proxy accepts connections even if the node is down
		return &refusedError{reason: err.Error(), cause: err}
	}
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %w", address, refusal(reply, "start this node with --tls-cert, --tls-key and --tls-ca"))
	}
	if result == nil {
		return nil
	}
	if err := json.NewDecoder(io.LimitReader(reply.Body, 1<<20)).Decode(result); err != nil {
		return fmt.Errorf("%s: %w", address, errNotRaftd)
	}
	return nil
}

// refusedError means that a program accepted the connection, but did not reply with status 200. The program might be a node of a
// cluster, for example a node that is reading its log or stopping.
type refusedError struct {
	reason string
	status int  // of the reply to a command
	final  bool // the cluster has refused the request, so every node would send this reply
	cause  error
}

func (e *refusedError) Error() string { return e.reason }
func (e *refusedError) Unwrap() error { return e.cause }

// hadNoEffect reports whether the status proves that the node has not executed the request.
func (e *refusedError) hadNoEffect() bool {
	return e.status/100 == 4 || e.status == http.StatusServiceUnavailable
}

var errNotRaftd = &refusedError{reason: "the server at this address is not raftd"}

// tokenRefusal explains the status 401.
func tokenRefusal(tokenSent bool) string {
	if tokenSent {
		return "the node rejected this token; it requires the cluster token"
	}
	return "the node requires the cluster token; set --token-file"
}

// refusal converts a reply with a status other than 200 to a refusedError. If the node requires TLS, the error ends with the
// advice in `useTLS`.
func refusal(reply *http.Response, useTLS string) *refusedError {
	text, _ := io.ReadAll(io.LimitReader(reply.Body, 1<<12))
	var body struct{ Error, Message string }
	said := json.Unmarshal(text, &body) == nil && body.Message != ""
	decided := []int{http.StatusBadRequest, http.StatusConflict, http.StatusGone} // with any other status, only this node has refused
	final := said && slices.Contains(decided, reply.StatusCode) && reply.Header.Get("Retry-After") == ""
	switch {
	case reply.StatusCode == http.StatusUnauthorized:
		return &refusedError{reason: tokenRefusal(reply.Request != nil && reply.Request.Header.Get("Authorization") != "")}
	case body.Error == "forbidden":
		return &refusedError{reason: "this token lacks permission; use the cluster token"}
	case reply.StatusCode == http.StatusBadRequest && strings.Contains(string(text), "HTTPS"):
		return &refusedError{reason: "the node requires TLS; " + useTLS}
	case said && reply.StatusCode == http.StatusGone:
		return &refusedError{reason: reply.Status + ": " + body.Message, final: final, cause: errRemoved}
	case said && body.Error == "no_leader":
		return &refusedError{reason: reply.Status + ": " + body.Message, cause: raft.ErrNoLeader}
	case said:
		return &refusedError{reason: reply.Status + ": " + body.Message, final: final}
	}

	var failed []string
	for line := range strings.Lines(string(text)) {
		if check, ok := strings.CutPrefix(line, "[-]"); ok { // /readyz marks each failed check with [-]
			failed = append(failed, strings.TrimSpace(check))
		}
	}
	if len(failed) > 0 {
		return &refusedError{reason: "not ready: " + strings.Join(failed, "; ")}
	}
	return &refusedError{reason: "unexpected status " + reply.Status}
}

// answer is the reply of one node to a request for server.IdentityPath, or the error of the request.
type answer struct {
	address string // at which the node was asked; the field Address is the one that the node advertises
	founding.Report
	err error
}

// askAll asks all nodes for their identities in parallel. A name that leads to several nodes gets an answer from each of them.
func (j *joiner) askAll(ctx context.Context, addresses []string, timeout time.Duration) []answer {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answers := make([][]answer, len(addresses))
	var asking sync.WaitGroup
	for i, address := range addresses {
		asking.Go(func() { answers[i] = j.askName(ctx, address) })
	}
	asking.Wait()
	return slices.Concat(answers...)
}

// askName asks at each IP address of a host.
func (j *joiner) askName(ctx context.Context, address string) []answer {
	ips := []string{""}
	if host, _, err := net.SplitHostPort(address); err == nil && j.peerProxy == "" && net.ParseIP(host) == nil {
		if found, err := net.DefaultResolver.LookupHost(ctx, host); err == nil && len(found) > 1 {
			ips = found
		}
	}
	answers := make([]answer, len(ips))
	var asking sync.WaitGroup
	for i, ip := range ips {
		asking.Go(func() {
			ctx := ctx
			if ip != "" {
				ctx = context.WithValue(ctx, toIP{}, ip)
			}
			answers[i] = j.askOne(ctx, address)
		})
	}
	asking.Wait()
	return withoutClosed(answers)
}

// withoutClosed leaves out the errors of IP addresses if another address of the same host answers: a host may also have an IPv6 address on
// which its node does not listen. But if an address accepts the connection and gives no answer, its node may have the data of a cluster: it
// hangs, reads its log, or requires another token. This error comes last, because founding.Search keeps the last result of each name.
func withoutClosed(answers []answer) []answer {
	var answered, connected []answer
	for _, a := range answers {
		switch refused := (*refusedError)(nil); {
		case a.err == nil:
			answered = append(answered, a)
		case errors.As(a.err, &refused):
			connected = append(connected, a)
		}
	}
	if all := append(answered, connected...); len(all) > 0 {
		return all
	}
	return answers[:1]
}

func (j *joiner) askOne(ctx context.Context, address string) answer {
	a := answer{address: address}
	a.err = j.request(ctx, http.MethodGet, address, server.IdentityPath, &a)
	if a.err == nil && a.ID == "" && a.Address == "" {
		a.err = fmt.Errorf("%s: %w", address, errNotRaftd)
	}
	if a.Address == "" {
		a.Address = address
	}
	if normal, err := server.Address(a.Address); err == nil {
		a.Address = normal // like the addresses in --join
	}
	return a
}

// peer is a member in the reply to GET /__pyraft/peers. Only the leader reports Active.
type peer struct {
	ID, Address             string
	Leader, Learner, Active bool
}

// askPeers returns the members that the node at an address knows.
func (j *joiner) askPeers(ctx context.Context, address string) ([]peer, error) {
	var reply struct{ Peers []peer }
	if err := j.request(ctx, http.MethodGet, address, "/__pyraft/peers", &reply); err != nil {
		return nil, err
	}
	return reply.Peers, nil
}

// parseID reads the id of a node in a reply.
func parseID(text string) (raft.ID, bool) {
	id, err := strconv.ParseUint(text, 16, 64)
	return raft.ID(id), err == nil
}
