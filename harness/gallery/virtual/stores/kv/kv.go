// Package kv has all of a small key-value store except its replication: the state, the flags, and the HTTP API of ../../../known/hraft.
package kv

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"log"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Command is a request, and an entry of the log.
type Command struct {
	ID, Method, Key, Value string
	Expect                 []string // if not empty, the command applies only if the key has the first value
}

// Result is a status of HTTP, and for a read the value.
type Result struct {
	Status int
	Value  string
}

// Values is the replicated state.
type Values map[string]string

// Apply executes a command. A read changes nothing.
func (v Values) Apply(c Command) Result {
	switch old, exists := v[c.Key]; {
	case c.Method == http.MethodGet && !exists:
		return Result{Status: http.StatusNotFound}
	case c.Method == http.MethodGet:
		return Result{http.StatusOK, old}
	case len(c.Expect) > 0 && (!exists || old != c.Expect[0]):
		return Result{Status: http.StatusPreconditionFailed}
	case c.Method == http.MethodDelete:
		delete(v, c.Key)
	default:
		v[c.Key] = c.Value
	}
	return Result{Status: http.StatusOK}
}

// ErrRefused says that a command has no effect. After another error, it may still take effect.
var ErrRefused = errors.New("the node knows no leader")

// Replica is the replication of one node.
type Replica interface {
	Do(context.Context, Command) (Result, error)
	Status() (leads bool, term uint64)
}

// Administered is a Replica that an administrator can watch and change.
type Administered interface {
	Replica
	// Progress returns further fields of the status.
	Progress() map[string]any
	// Administer executes a command. Other is the id of the node that it concerns, or 0.
	Administer(ctx context.Context, command string, other uint64) error
}

// Node describes a node. Its id is its position in Hosts, from 1.
type Node struct {
	ID     uint64
	Hosts  []string
	Data   string
	Spares int // so many hosts at the end of Hosts wait until they are added
}

// idOf returns 0 for an unknown host.
func (n Node) idOf(host string) uint64 { return uint64(slices.Index(n.Hosts, host) + 1) }

// Main reads the flags, starts the replica, and serves HTTP on port 8000.
func Main(start func(Node) (Replica, error)) {
	self := flag.String("self", "", "host name of this node")
	nodes := flag.String("nodes", "", "host names of the first members, such as n1,n2,n3")
	spares := flag.String("spares", "", "host names of the nodes that can be added")
	data := flag.String("data", "data", "directory of the log")
	flag.Parse()

	others := strings.FieldsFunc(*spares, func(c rune) bool { return c == ',' })
	n := Node{Hosts: append(strings.Split(*nodes, ","), others...), Data: *data, Spares: len(others)}
	if n.ID = n.idOf(*self); n.ID == 0 {
		log.Fatalf("-self %q is neither in -nodes nor in -spares", *self)
	}
	replica, err := start(n)
	if err != nil {
		log.Fatal(err)
	}

	mux := http.NewServeMux()
	for _, method := range []string{http.MethodGet, http.MethodPut, http.MethodDelete} {
		mux.HandleFunc(method+" /kv/{key...}", func(w http.ResponseWriter, r *http.Request) { serve(replica, method, w, r) })
	}
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(status(replica)) })
	if a, ok := replica.(Administered); ok {
		mux.HandleFunc("POST /{command}", func(w http.ResponseWriter, r *http.Request) { n.administer(a, w, r) })
	}
	log.Fatal(http.ListenAndServe(*self+":8000", mux))
}

const (
	timeout  = 5 * time.Second
	valueMax = 1 << 20 // bytes
)

func status(replica Replica) map[string]any {
	leads, term := replica.Status()
	fields := map[string]any{"role": "follower", "term": term}
	if leads {
		fields["role"] = "leader"
	}
	if a, ok := replica.(Administered); ok {
		maps.Copy(fields, a.Progress())
	}
	return fields
}

// administer executes a command, which may concern the node with the HTTP address in ?to=.
func (n Node) administer(replica Administered, w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()

	host, _, _ := strings.Cut(r.URL.Query().Get("to"), ":")
	if err := replica.Administer(ctx, r.PathValue("command"), n.idOf(host)); err != nil {
		http.Error(w, err.Error(), http.StatusGatewayTimeout)
	}
}

func serve(replica Replica, method string, w http.ResponseWriter, r *http.Request) {
	value, err := io.ReadAll(http.MaxBytesReader(w, r.Body, valueMax))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	switch result, err := replica.Do(ctx, Command{rand.Text(), method, r.PathValue("key"), string(value), r.URL.Query()["expect"]}); {
	case errors.Is(err, ErrRefused):
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case err != nil:
		http.Error(w, err.Error(), http.StatusGatewayTimeout)
	default:
		w.WriteHeader(result.Status)
		io.WriteString(w, result.Value)
	}
}
