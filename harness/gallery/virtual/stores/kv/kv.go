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

// Node describes a node. Its id is its position in Hosts, from 1.
type Node struct {
	ID    uint64
	Hosts []string
	Data  string
}

// Main reads the flags, starts the replica, and serves HTTP on port 8000.
func Main(start func(Node) (Replica, error)) {
	self := flag.String("self", "", "host name of this node")
	nodes := flag.String("nodes", "", "host names of all nodes, such as n1,n2,n3")
	data := flag.String("data", "data", "directory of the log")
	flag.Parse()
	n := Node{Hosts: strings.Split(*nodes, ","), Data: *data}
	if n.ID = uint64(slices.Index(n.Hosts, *self) + 1); n.ID == 0 {
		log.Fatalf("-self %q is not in -nodes", *self)
	}
	replica, err := start(n)
	if err != nil {
		log.Fatal(err)
	}
	mux := http.NewServeMux()
	for _, method := range []string{http.MethodGet, http.MethodPut, http.MethodDelete} {
		mux.HandleFunc(method+" /kv/{key...}", func(w http.ResponseWriter, r *http.Request) { serve(replica, method, w, r) })
	}
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) {
		leads, term := replica.Status()
		json.NewEncoder(w).Encode(map[string]any{"role": map[bool]string{true: "leader", false: "follower"}[leads], "term": term})
	})
	log.Fatal(http.ListenAndServe(*self+":8000", mux))
}

const (
	timeout  = 5 * time.Second
	valueMax = 8 << 10 // bytes; a command must fit into a datagram
)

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
