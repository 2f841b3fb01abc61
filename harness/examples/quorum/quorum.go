// Package quorum is a replicated key-value store without a leader. Each node keeps a copy of every key, with a version. A write asks a
// majority for the newest version, and stores a higher one at a majority. A read also stores what it returns at a majority, so that no later
// read returns an older value (Attiya, Bar-Noy, Dolev: Sharing Memory Robustly in Message-Passing Systems, 1995).
//
//	GET /kv/KEY     returns the value, or 404
//	PUT /kv/KEY     sets the value to the body
//	DELETE /kv/KEY  removes the key
package quorum

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"raftlab/node/storage/vfs"
)

// Config is the place of one node. The command in cmd/quorum sets it with net.Listen, net.Dialer and vfs.OS.
type Config struct {
	Self     string   // address of this node
	Peers    []string // addresses of all nodes
	Listener net.Listener
	Dial     func(ctx context.Context, network, address string) (net.Conn, error)
	Disk     vfs.FS
	NoSync   bool // a planted bug: the node answers before its disk has the data
}

const patience = 500 * time.Millisecond // for the answers of a majority

// Store is one node of the store.
type Store struct {
	Config
	copies *copies
	client http.Client
	writes atomic.Uint64 // makes the versions of two writes by this node different
}

// Run serves clients and other nodes until ctx ends.
func Run(ctx context.Context, c Config) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	store, err := Open(c, end)
	if err != nil {
		return err
	}
	return store.Serve(ctx)
}

// Serve answers HTTP requests until ctx ends.
func (n *Store) Serve(ctx context.Context) error {
	defer n.client.CloseIdleConnections()
	server := &http.Server{Handler: n}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.Serve(n.Listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return context.Cause(ctx)
}

// Open reads the copies of this node. It calls fail if a sync has failed. The process must then end, because the content of the disk is
// unknown.
func Open(c Config, fail func(error)) (*Store, error) {
	stored, err := load(c.Disk, !c.NoSync, fail)
	n := &Store{Config: c, copies: stored, client: http.Client{Transport: &http.Transport{DialContext: c.Dial}}}
	n.writes.Store(uint64(time.Now().UnixNano())) // an earlier process may have left a write with the same Count at a minority
	return n, err
}

func (n *Store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /copy/{key}", n.readCopy)
	mux.HandleFunc("PUT /copy/{key}", n.writeCopy)
	mux.HandleFunc("GET /kv/{key}", n.read)
	mux.HandleFunc("PUT /kv/{key}", n.write)
	mux.HandleFunc("DELETE /kv/{key}", n.write)
	mux.ServeHTTP(w, r)
}

func (n *Store) readCopy(w http.ResponseWriter, r *http.Request) {
	json.NewEncoder(w).Encode(n.copies.get(r.PathValue("key")))
}

func (n *Store) writeCopy(w http.ResponseWriter, r *http.Request) {
	var item item
	err := json.NewDecoder(r.Body).Decode(&item)
	if err == nil {
		err = n.copies.put(r.PathValue("key"), item)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	json.NewEncoder(w).Encode(item)
}

func (n *Store) read(w http.ResponseWriter, r *http.Request) {
	value, err := n.Get(r.Context(), r.PathValue("key"))
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case value == nil:
		http.NotFound(w, r)
	default:
		io.WriteString(w, *value)
	}
}

func (n *Store) write(w http.ResponseWriter, r *http.Request) {
	var value *string
	body, err := io.ReadAll(r.Body)
	if text := string(body); r.Method == http.MethodPut {
		value = &text
	}
	if err == nil {
		err = n.Set(r.Context(), r.PathValue("key"), value)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

// Get returns the value of a key, or nil if the key does not exist.
func (n *Store) Get(ctx context.Context, key string) (*string, error) {
	newest, err := n.ask(ctx, http.MethodGet, key, item{})
	if err == nil {
		_, err = n.ask(ctx, http.MethodPut, key, newest)
	}
	return newest.Value, err
}

// Set changes the value of a key. The value nil removes the key. After an error, the change may take effect later.
func (n *Store) Set(ctx context.Context, key string, value *string) error {
	newest, err := n.ask(ctx, http.MethodGet, key, item{})
	if err == nil {
		_, err = n.ask(ctx, http.MethodPut, key, item{Count: newest.Count + 1, Writer: fmt.Sprintf("%s %d", n.Self, n.writes.Add(1)), Value: value})
	}
	return err
}

// ask sends a request about one key to all nodes, and returns the newest answer of a majority.
func (n *Store) ask(ctx context.Context, method, key string, sent item) (newest item, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	type answer struct {
		item item
		err  error
	}
	answers := make(chan answer, len(n.Peers))
	for _, peer := range n.Peers {
		go func() {
			got, err := n.call(ctx, method, "http://"+peer+"/copy/"+key, sent)
			answers <- answer{got, err}
		}()
	}
	for good, bad := 0, 0; good <= len(n.Peers)/2; {
		a := <-answers
		if a.err != nil {
			if bad++; bad > (len(n.Peers)-1)/2 {
				return newest, a.err
			}
			continue
		}
		good++
		if a.item.compare(newest) > 0 {
			newest = a.item
		}
	}
	return newest, nil
}

func (n *Store) call(ctx context.Context, method, url string, sent item) (got item, err error) {
	body, err := json.Marshal(sent)
	if err != nil {
		return got, err
	}
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return got, err
	}
	resp, err := n.client.Do(req)
	if err != nil {
		return got, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return got, errors.New(resp.Status)
	}
	return got, json.NewDecoder(resp.Body).Decode(&got)
}

// item is one version of a value. Two writers can choose the same number, so the name of the writer also counts.
type item struct {
	Count  uint64
	Writer string
	Value  *string // nil: the key does not exist
}

func (i item) compare(other item) int {
	return cmp.Or(cmp.Compare(i.Count, other.Count), cmp.Compare(i.Writer, other.Writer))
}
