// Package client connects a Go program to raftlab. harness/docs/reference/client.md describes the protocol, and the outcomes that a client
// must report.
package client

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Operation is one call of a client. The client must execute it once, without retries.
type Operation struct {
	ID       int64
	Function string // such as get, put, delete, cas and status
	Key      string
	Value    Text
	Expect   Text // only for cas
	Client   int
	Node     string // such as n1; empty for status
	Other    string // only for a command that concerns another node: its name
	Endpoint string // host:port of the node
	// Endpoints maps the name of each running node to its address.
	Endpoints map[string]string
	Timeout   float64 // in seconds
}

// Hosts returns the addresses of all running nodes, for a client that has to search for the leader. The node of the operation comes first,
// so that not every client finds the same node if two of them lead.
func (op Operation) Hosts() []string {
	hosts := []string{op.Endpoint}
	for _, endpoint := range slices.Sorted(maps.Values(op.Endpoints)) {
		if endpoint != op.Endpoint {
			hosts = append(hosts, endpoint)
		}
	}
	return hosts
}

// Text is a value in an operation: a JSON string without its quotes, or any other JSON value unchanged.
type Text string

func (t *Text) UnmarshalJSON(raw []byte) error {
	var text string
	if json.Unmarshal(raw, &text) != nil {
		text = string(raw)
	}
	*t = Text(text)
	return nil
}

// Answer is the result of an Operation. The functions below create answers.
type Answer map[string]any

// OK is the answer to a confirmed write.
func OK() Answer { return Answer{"outcome": "ok"} }

// Value is the answer to a read. The value nil means that the key does not exist.
func Value(value any) Answer { return Answer{"outcome": "ok", "value": value} }

// Swapped is the answer to a cas. Swapped(false) means that the key did not hold the expected value.
func Swapped(swapped bool) Answer { return Answer{"outcome": "ok", "swapped": swapped} }

// Failed says that the operation had no effect, and will have no effect later.
func Failed(err error) Answer { return Answer{"outcome": "failed", "error": err.Error()} }

// Unknown says that the operation may have taken effect, or may still take effect.
func Unknown(err error) Answer { return Answer{"outcome": "unknown", "error": err.Error()} }

// Role is the answer to the function status, which asks a node for its role. The role is "leader" or "follower". The
// leader and its followers report the same term, and each new leader has a higher term.
func Role(role string, term uint64) Answer {
	return Value(map[string]any{"role": role, "term": term})
}

// Connector opens a connection in the background, because a busy server may accept a connection only after the operation has
// timed out. A later operation then uses this connection.
type Connector[T any] struct {
	Open func() (T, error)
	// Pause is the least time between the starts of two connections; default 1 s. Some servers start a process for each connection, so
	// clients that reconnect after each timeout would overload them.
	Pause time.Duration

	began   time.Time // start of the last connection
	conn    *T
	opening chan opened[T]
}

type opened[T any] struct {
	conn T
	err  error
}

// Get returns the open connection, or waits for one until the context ends.
func (c *Connector[T]) Get(ctx context.Context) (conn T, err error) {
	if c.conn != nil {
		return *c.conn, nil
	}
	if c.opening == nil {
		opening := make(chan opened[T], 1)
		c.opening = opening
		pause := time.Until(c.began.Add(cmp.Or(c.Pause, time.Second)))
		c.began = time.Now().Add(max(pause, 0))
		go func() {
			time.Sleep(pause)
			conn, err := c.Open()
			opening <- opened[T]{conn, err}
		}()
	}
	select {
	case result := <-c.opening:
		c.opening = nil
		if result.err != nil {
			return conn, fmt.Errorf("not connected: %w", result.err)
		}
		c.conn = &result.conn
		return result.conn, nil
	case <-ctx.Done():
		return conn, fmt.Errorf("not connected: %w", ctx.Err())
	}
}

// Drop forgets the connection, so that the next call of Get opens a new one. The caller must close the old connection.
func (c *Connector[T]) Drop() { c.conn = nil }
