package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

const (
	enqueueTimeout = time.Second
	valueMax       = 1 << 20     // bytes
	forwarded      = "Forwarded" // a request with this header is not forwarded again
)

// api serves HTTP. The status 503 means that the request had no effect. After another error, a write may still take effect.
type api struct {
	raft    *raft.Raft
	store   *store
	nodes   []raft.Server // all that can be members
	leaders http.RoundTripper
}

func newAPI(r *raft.Raft, s *store, nodes []raft.Server) http.Handler {
	a := api{r, s, nodes, &http.Transport{MaxIdleConnsPerHost: 100}}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /kv/{key...}", a.atLeader(a.read))
	mux.HandleFunc("PUT /kv/{key...}", a.atLeader(a.write)) // with ?expect=VALUE: 412 unless the key has this value
	mux.HandleFunc("DELETE /kv/{key...}", a.atLeader(a.write))
	mux.HandleFunc("GET /status", a.status)
	mux.HandleFunc("POST /transfer", a.transfer)
	mux.HandleFunc("POST /add", a.atLeader(a.withOther(a.add)))
	mux.HandleFunc("POST /learner", a.atLeader(a.withOther(a.demote)))
	mux.HandleFunc("POST /remove", a.atLeader(a.withOther(a.remove)))
	mux.HandleFunc("POST /member", a.withOther(a.checkVoter))
	mux.HandleFunc("POST /snapshot", func(w http.ResponseWriter, _ *http.Request) {
		if err := r.Snapshot().Error(); !errors.Is(err, raft.ErrNothingNewToSnapshot) {
			failed(w, err)
		}
	})
	return mux
}

// atLeader forwards the requests that a follower gets.
func (a api) atLeader(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, leader := a.raft.LeaderWithID()
		if leader == "" || a.raft.State() == raft.Leader || r.Header.Get(forwarded) != "" {
			serve(w, r) // Raft refuses the request unless this node leads
			return
		}
		proxy := httputil.ReverseProxy{
			Transport:    a.leaders,
			ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) { failed(w, err) },
			Rewrite: func(p *httputil.ProxyRequest) {
				p.SetURL(&url.URL{Scheme: "http", Host: string(leader)})
				p.Out.Header.Set(forwarded, "by=follower")
			},
		}
		proxy.ServeHTTP(w, r)
	}
}

// read waits for a barrier. It is an entry of the log, so it proves that this node still leads, and has applied all earlier writes.
func (a api) read(w http.ResponseWriter, r *http.Request) {
	if failed(w, a.raft.Barrier(enqueueTimeout).Error()) {
		return
	}
	value, exists := a.store.get(r.PathValue("key"))
	if !exists {
		w.WriteHeader(http.StatusNotFound)
	}
	io.WriteString(w, value)
}

func (a api) write(w http.ResponseWriter, r *http.Request) {
	value, err := io.ReadAll(http.MaxBytesReader(w, r.Body, valueMax))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	c := command{Delete: r.Method == http.MethodDelete, Key: r.PathValue("key"), Value: string(value)}
	if expected := r.URL.Query()["expect"]; len(expected) > 0 {
		c.Expect = &expected[0]
	}
	entry, _ := json.Marshal(c) // cannot fail for strings
	if applied := a.raft.Apply(entry, enqueueTimeout); !failed(w, applied.Error()) && applied.Response() == false {
		w.WriteHeader(http.StatusPreconditionFailed)
	}
}

func (a api) status(w http.ResponseWriter, _ *http.Request) {
	term, role := a.raft.CurrentTerm(), a.raft.State()
	if a.raft.CurrentTerm() != term {
		http.Error(w, "the term has just changed", http.StatusServiceUnavailable)
		return
	}

	index, hash := a.store.applied()
	json.NewEncoder(w).Encode(map[string]any{
		"role": strings.ToLower(role.String()), "term": term, "applied": index, "hash": fmt.Sprintf("%016x", hash),
		"commit": a.raft.CommitIndex(), "last_index": a.raft.LastIndex(), "snapshot": json.Number(a.raft.Stats()["last_snapshot_index"]),
	})
}

// failed replies with the error, if there is one. Raft returns the three errors below only before it appends an entry.
func failed(w http.ResponseWriter, err error) bool {
	var network *net.OpError
	switch {
	case err == nil:
		return false
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, raft.ErrLeadershipTransferInProgress),
		errors.As(err, &network) && network.Op == "dial":
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		http.Error(w, err.Error(), http.StatusGatewayTimeout)
	}
	return true
}
