package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
)

// After each of these errors, the request has had no effect.
var (
	errNotLeader = errors.New("not the leader")
	errRefused   = errors.New("not executed")
	errNoMatch   = errors.New("the key has another value")
	errNoKey     = errors.New("no such key")
)

func (n *Node) serveClients() {
	n.route("GET /kv/{key}", n.onGet)
	n.route("PUT /kv/{key}", n.onPut) // with ?expect=OLD, a compare-and-swap
	n.route("DELETE /kv/{key}", n.onDelete)
	n.route("GET /members/{id}", n.onGetMember)
	n.route("PUT /members/{id}", n.onChangeMember)
	n.route("DELETE /members/{id}", n.onChangeMember)
	n.route("GET /status", n.onStatus)
}

func (n *Node) route(pattern string, handle func(context.Context, *http.Request) (string, error)) {
	http.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()

		text, err := handle(ctx, r)
		if err == nil {
			io.WriteString(w, text)
			return
		}

		if err == errNotLeader {
			n.mu.Lock()
			w.Header().Set("Leader", n.leaderID)
			n.mu.Unlock()
		}
		http.Error(w, err.Error(), statusCode(err))
	})
}

func statusCode(err error) int {
	switch err {
	case errNotLeader, errRefused:
		return http.StatusServiceUnavailable
	case errNoKey:
		return http.StatusNotFound
	case errNoMatch:
		return http.StatusPreconditionFailed
	}
	return http.StatusGatewayTimeout // a write may still take effect
}

func (n *Node) onGet(ctx context.Context, r *http.Request) (value string, err error) {
	err = n.read(ctx, func() error {
		found, ok := n.data[r.PathValue("key")]
		if !ok {
			return errNoKey
		}
		value = found
		return nil
	})
	return value, err
}

func (n *Node) onPut(ctx context.Context, r *http.Request) (string, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return "", errRefused
	}

	e := Entry{Op: "put", Key: r.PathValue("key"), Value: string(body)}
	query := r.URL.Query()
	if query.Has("expect") {
		e.Op, e.Expect = "cas", query.Get("expect")
	}
	return "", n.write(ctx, e)
}

func (n *Node) onDelete(ctx context.Context, r *http.Request) (string, error) {
	return "", n.write(ctx, Entry{Op: "delete", Key: r.PathValue("key")})
}

func (n *Node) onGetMember(ctx context.Context, r *http.Request) (string, error) {
	return "", n.read(ctx, func() error {
		members, _ := n.membersAt(n.commit)
		if !slices.Contains(members, r.PathValue("id")) {
			return errNoKey
		}
		return nil
	})
}

func (n *Node) onChangeMember(ctx context.Context, r *http.Request) (string, error) {
	return "", n.changeMembers(ctx, r.PathValue("id"), r.Method == http.MethodPut)
}

// onStatus lets a test aim at the leader, and compare the state machines of the nodes.
func (n *Node) onStatus(context.Context, *http.Request) (string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	status := map[string]any{
		"role":     n.role,
		"term":     n.term,
		"applied":  n.applied,
		"hash":     fmt.Sprintf("%x", n.hash),
		"snapshot": n.snapshot.Index,
	}
	return string(encode(status)), nil
}
