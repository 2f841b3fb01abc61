// Command kvd is a small store for tests of the backends. The first node, the primary, stores all data. The other nodes
// forward requests to the primary. Nothing is replicated, so kvd is linearizable, and unavailable while the primary is
// down.
//
// With --async, the other nodes copy the data of the primary after it has answered, and answer reads from their copy.
// Such reads may be stale, and tests check that the lab finds stale reads.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"hash/fnv"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

func main() {
	listen := flag.String("listen", "127.0.0.1:8000", "host:port to listen on")
	data := flag.String("data", ".", "directory of the log")
	primary := flag.String("primary", "", "host:port of the node that stores the data; empty: this node")
	proxy := flag.String("peer-proxy", "", "host:port of a CONNECT proxy for connections to the primary")
	async := flag.Bool("async", false, "answer reads from a copy of the primary's data")
	lazy := flag.Bool("lazy", false, "acknowledge writes without an fsync")
	scans := flag.Bool("scan", false, "the primary reads a huge file, so that it needs ever more page cache")
	flag.Usage = func() {} // tests look for the error at the end of the log
	flag.Parse()
	if *scans && *primary == "" {
		go func() { log.Fatalf("kvd: %v", scan(filepath.Join(*data, "huge"))) }()
	}
	client := dialer(*proxy)
	handler := forward(*primary, client)
	if *primary == "" || *async {
		s, err := open(filepath.Join(*data, "log"))
		if err != nil {
			log.Fatalf("kvd: %v", err)
		}
		s.lazy = *async || *lazy
		if *primary == "" {
			handler = s
		} else {
			handler = s.copy(*primary, client, handler)
		}
	}
	l, err := net.Listen("tcp", *listen)
	if err != nil {
		log.Fatalf("kvd: %v", err)
	}
	// Linux ignores SIGTERM for process 1 of a container if the process has no handler.
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, func() { os.Exit(0) }) // loses nothing, because every acknowledged write is durable
	log.Printf("kvd: listening on %s", l.Addr())
	log.Fatal(http.Serve(l, handler))
}

// scan reads a sparse file at 10 MiB a second. The process then reaches any limit of its memory, but the kernel can free these pages, and
// need not kill it.
func scan(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	err = f.Truncate(16 << 30)
	part, ticks := make([]byte, 512<<10), time.Tick(50*time.Millisecond)
	for err == nil {
		<-ticks
		_, err = f.Read(part)
	}
	return err
}

// record is one line of the log file.
type record struct {
	Key     string `json:"key"`
	Value   string `json:"value"`
	Deleted bool   `json:"deleted,omitempty"`
	Index   uint64 `json:"index"`
}

// store keeps the values in memory, and writes and fsyncs each change before it answers the request.
type store struct {
	mu     sync.Mutex
	file   *os.File
	index  uint64
	values map[string]record
	lazy   bool       // answers without an fsync
	log    []record   // all changes
	more   *sync.Cond // signalled when the log grows
}

func open(path string) (*store, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	if err := syncDirectory(filepath.Dir(path)); err != nil { // otherwise a power cut could remove the name of the file
		return nil, err
	}
	s := &store{file: f, values: map[string]record{}}
	s.more = sync.NewCond(&s.mu)
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<30) // by default, a scanner stops at a line of 64 KiB
	for lines.Scan() {
		var r record
		if json.Unmarshal(lines.Bytes(), &r) == nil {
			s.apply(r)
		}
	}
	return s, lines.Err()
}

func syncDirectory(name string) error {
	dir, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func (s *store) apply(r record) {
	s.index, s.log = r.Index, append(s.log, r)
	s.more.Broadcast()
	if r.Deleted {
		delete(s.values, r.Key)
	} else {
		s.values[r.Key] = r
	}
}

func (s *store) write(r record) error {
	line, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if _, err := s.file.Write(append(line, '\n')); err != nil {
		return err
	}
	if !s.lazy {
		if err := s.file.Sync(); err != nil {
			return err
		}
	}
	s.apply(r)
	return nil
}

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := strings.TrimPrefix(r.URL.Path, "/")
	w.Header().Set("Raft-Index", strconv.FormatUint(s.index, 10))
	switch {
	case key == "readyz":
	case key == "status":
		s.status(w)
	case key == "changes": // returns the changes after an index, and waits until there is one
		from, _ := strconv.ParseUint(r.FormValue("after"), 10, 64)
		for s.index <= from {
			s.more.Wait()
		}
		json.NewEncoder(w).Encode(s.log[from:])
	case r.Method == http.MethodGet:
		v, ok := s.values[key]
		if !ok {
			http.Error(w, "no such key", http.StatusNotFound)
			return
		}
		w.Header().Set("ETag", strconv.Quote(strconv.FormatUint(v.Index, 10)))
		io.WriteString(w, v.Value)
	default:
		s.change(w, r, key)
	}
}

func (s *store) change(w http.ResponseWriter, r *http.Request, key string) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if want := r.Header.Get("If-Match"); want != "" && want != strconv.Quote(strconv.FormatUint(s.values[key].Index, 10)) {
		http.Error(w, "another value is there", http.StatusPreconditionFailed)
		return
	}
	if err := s.write(record{Key: key, Value: string(body), Deleted: r.Method == http.MethodDelete, Index: s.index + 1}); err != nil {
		log.Fatalf("kvd: %v", err) // a write that failed must not be acknowledged
	}
	w.Header().Set("ETag", strconv.Quote(strconv.FormatUint(s.index, 10)))
}

func (s *store) status(w io.Writer) {
	state, _ := json.Marshal(s.values) // maps are marshalled in the order of their keys
	h := fnv.New64a()
	h.Write(state)
	json.NewEncoder(w).Encode(map[string]any{"role": "leader", "term": 1, "commit": s.index, "applied": s.index, "hash": fmt.Sprintf("%016x", h.Sum64())})
}

// copy copies the changes of the primary, and answers reads from the copy.
func (s *store) copy(primary string, client *http.Client, forward http.Handler) http.Handler {
	go func() {
		for {
			s.mu.Lock()
			after := s.index
			s.mu.Unlock()
			var changes []record
			resp, err := client.Get(fmt.Sprintf("http://%s/changes?after=%d", primary, after))
			if err == nil {
				err = json.NewDecoder(resp.Body).Decode(&changes)
				resp.Body.Close()
			}
			if err != nil {
				time.Sleep(100 * time.Millisecond)
			}
			s.mu.Lock()
			for _, r := range changes {
				if err := s.write(r); err != nil {
					log.Fatalf("kvd: %v", err)
				}
			}
			s.mu.Unlock()
		}
	}()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.URL.Path != "/status" {
			s.ServeHTTP(w, r)
		} else {
			forward.ServeHTTP(w, r)
		}
	})
}

// dialer returns a client that connects through the proxy, if there is one.
func dialer(proxy string) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := dial(ctx, addr, proxy)
			if err != nil {
				return nil, dialError{err}
			}
			return conn, nil
		},
	}}
}

// forward forwards every request to the primary. If forward cannot connect to the primary, it answers 503, because the
// primary has certainly done nothing. If the connection breaks later, forward answers 504, because the primary may have
// executed the request.
func forward(primary string, client *http.Client) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" {
			return
		}
		body, _ := io.ReadAll(r.Body)
		req, err := http.NewRequestWithContext(r.Context(), r.Method, "http://"+primary+r.URL.Path, bytes.NewReader(body))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		req.GetBody = nil // prevents net/http from sending the request again
		req.Header.Set("If-Match", r.Header.Get("If-Match"))
		resp, err := client.Do(req)
		if err != nil {
			code := http.StatusGatewayTimeout
			if errors.As(err, &dialError{}) {
				code = http.StatusServiceUnavailable
			}
			http.Error(w, err.Error(), code)
			return
		}
		defer resp.Body.Close()
		answer, _ := io.ReadAll(resp.Body)
		for _, h := range []string{"ETag", "Raft-Index"} {
			w.Header().Set(h, resp.Header.Get(h))
		}
		if r.URL.Path == "/status" {
			follows, _ := json.Marshal(primary)
			answer = bytes.Replace(answer, []byte(`"role":"leader"`), []byte(`"role":"follower","leader":`+string(follows)), 1)
		}
		w.WriteHeader(resp.StatusCode)
		w.Write(answer)
	})
}

// dialError means that the connection failed before any byte was sent.
type dialError struct{ error }

func dial(ctx context.Context, addr, proxy string) (net.Conn, error) {
	var d net.Dialer
	if proxy == "" {
		return d.DialContext(ctx, "tcp", addr)
	}
	conn, err := d.DialContext(ctx, "tcp", proxy)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	fmt.Fprintf(conn, "CONNECT %s HTTP/1.1\r\nHost: %s\r\n\r\n", addr, addr)
	resp, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodConnect})
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("proxy: %s", resp.Status)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}
