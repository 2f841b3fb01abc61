package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// client sends one request at a time to a store. Its methods return a nil error only if the store confirmed
// success. A value that Get returns is valid until the next call.
type client interface {
	Put(key, value []byte) error
	Get(key []byte) ([]byte, error)
	Close() error
}

// The load generator speaks these protocols.
const (
	speakRaftd     = "raftd"     // raftd's Go client
	speakEtcdGRPC  = "etcd-grpc" // etcd's Go client
	speakRaftdHTTP = "raftd-http"
	speakEtcdHTTP  = "etcd-http"
	speakBare      = "bare" // the same HTTP requests as for raftd; the server stores nothing
)

// isLibrary reports whether a protocol is that of a store's Go client, and not plain HTTP.
func isLibrary(protocol string) bool { return protocol == speakRaftd || protocol == speakEtcdGRPC }

func isRaftd(protocol string) bool { return protocol == speakRaftd || protocol == speakRaftdHTTP }

// statusError reports that the server replied, but did not confirm success. The connection remains usable.
type statusError struct {
	status int
	body   string
}

func (e statusError) Error() string { return fmt.Sprintf("bench: status %d: %s", e.status, e.body) }

func notDone(status int, body []byte) error {
	return statusError{status, string(body[:min(len(body), 200)])}
}

// raftClient uses raftd over plain HTTP.
type raftClient struct {
	http    *http1
	host    string
	request []byte
}

func (c *raftClient) Put(key, value []byte) error {
	r := append(c.request[:0], "PUT /"...)
	r = append(r, key...)
	r = append(r, " HTTP/1.1\r\nHost: "...)
	r = append(r, c.host...)
	r = append(r, "\r\nContent-Type: application/json\r\nContent-Length: "...)
	r = strconv.AppendInt(r, int64(len(value)), 10)
	r = append(r, "\r\n\r\n"...)
	c.request = append(r, value...)
	status, body, err := c.http.Do(c.request)
	if err == nil && (status != 200 || !bytes.Contains(body, []byte(`"status":"ok"`))) {
		err = notDone(status, body)
	}
	return err
}

func (c *raftClient) Get(key []byte) ([]byte, error) {
	r := append(c.request[:0], "GET /"...)
	r = append(r, key...)
	r = append(r, " HTTP/1.1\r\nHost: "...)
	r = append(r, c.host...)
	c.request = append(r, "\r\n\r\n"...)
	status, body, err := c.http.Do(c.request)
	if err == nil && status != 200 {
		err = notDone(status, body)
	}
	return body, err
}

func (c *raftClient) Close() error { return c.http.Close() }

// gatewayClient uses etcd's HTTP/JSON gateway, which encodes keys and values in base64.
type gatewayClient struct {
	http          *http1
	host          string
	request, json []byte
	value         []byte
}

func (c *gatewayClient) post(path string) (int, []byte, error) {
	r := append(c.request[:0], "POST "...)
	r = append(r, path...)
	r = append(r, " HTTP/1.1\r\nHost: "...)
	r = append(r, c.host...)
	r = append(r, "\r\nContent-Type: application/json\r\nContent-Length: "...)
	r = strconv.AppendInt(r, int64(len(c.json)), 10)
	r = append(r, "\r\n\r\n"...)
	c.request = append(r, c.json...)
	return c.http.Do(c.request)
}

func (c *gatewayClient) Put(key, value []byte) error {
	j := append(c.json[:0], `{"key":"`...)
	j = base64.StdEncoding.AppendEncode(j, key)
	j = append(j, `","value":"`...)
	j = base64.StdEncoding.AppendEncode(j, value)
	c.json = append(j, `"}`...)
	status, body, err := c.post("/v3/kv/put")
	if err == nil && (status != 200 || !bytes.Contains(body, []byte(`"revision":"`))) {
		err = notDone(status, body)
	}
	return err
}

// Get sends a linearizable read, which is etcd's default.
func (c *gatewayClient) Get(key []byte) ([]byte, error) {
	j := append(c.json[:0], `{"key":"`...)
	j = base64.StdEncoding.AppendEncode(j, key)
	c.json = append(j, `"}`...)
	status, body, err := c.post("/v3/kv/range")
	if err != nil {
		return nil, err
	}
	// Get searches for the value, because decoding the whole JSON reply would take more CPU time than the request.
	_, rest, found := bytes.Cut(body, []byte(`"value":"`))
	encoded, _, ended := bytes.Cut(rest, []byte(`"`))
	if status != 200 || !found || !ended {
		return nil, notDone(status, body)
	}
	c.value, err = base64.StdEncoding.AppendDecode(c.value[:0], encoded)
	return c.value, err
}

func (c *gatewayClient) Close() error { return c.http.Close() }

// connect returns n clients for the server at an address. With a Go client, all n are the same, as in a program with n goroutines; its calls
// fail when ctx ends. Calls over plain HTTP fail after the deadline.
func connect(ctx context.Context, protocol, address string, n int, deadline time.Time) (clients []client, closeAll func(), err error) {
	if isLibrary(protocol) {
		l, err := openLibrary(ctx, protocol, address)
		return slices.Repeat([]client{l}, n), func() { l.Close() }, err
	}

	closeAll = func() {
		for _, c := range clients {
			c.Close()
		}
	}
	for range n {
		h, err := dialHTTP1(address, deadline)
		if err != nil {
			closeAll()
			return nil, nil, err
		}
		switch protocol {
		case speakRaftdHTTP, speakBare:
			clients = append(clients, &raftClient{http: h, host: address})
		case speakEtcdHTTP:
			clients = append(clients, &gatewayClient{http: h, host: address})
		default:
			h.Close()
			return nil, nil, fmt.Errorf("bench: unknown protocol %q", protocol)
		}
	}
	return clients, closeAll, nil
}

// writers returns n clients of the leader.
func (s system) writers(ctx context.Context, n int) ([]client, func(), error) {
	leader, err := s.cluster.leader(ctx)
	if err != nil {
		return nil, nil, err
	}
	deadline, _ := ctx.Deadline()
	return connect(ctx, s.protocol, s.cluster.addresses[leader], n, deadline)
}
