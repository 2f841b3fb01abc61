// Package client is a Go client for raftd. The client finds the leader and tries other nodes when one fails.
//
// Begin with [New], and then call [Client.Put] and [Client.Get].
//
// No single address decides. If another program or a node with another token refuses a call, the client tries the other addresses. Before its
// first request, the client asks all addresses for their cluster. If they disagree, each call fails with the code "clusters_differ".
// Later, the client passes over nodes of other clusters, unless a restore has replaced its own, or most addresses lead to a new one.
// It cannot notice a wrong cluster if only the nodes of that cluster answer at its start.
//
// Each write has an idempotency key, so it takes effect once even if the client sends it several times.
//
// Use one Client for all goroutines. Concurrent calls of Get then share requests, for which a call waits at most 2 ms. A value above 4 KiB
// may cost its own reader a second round trip, and delays no other.
//
// If a write returns an error, OutcomeOf says whether the write certainly failed, or may have taken effect. The client repeats a
// write until it gets an answer or the context ends, so an unknown outcome is rare. If the disk or the memory of the cluster stays full for
// three seconds, the write fails with the code "disk_full" or "memory_full".
//
// The examples show configuration with Watch, service discovery with a TTL, List, Lock, Elect, and a counter.
//
// # Limits
//
// An attempt ends after 2 s of silence. It goes on while a value moves, and for 5 s at a node that is ready, so a proxy should pass
// /readyz. A lock holds while writes need less than a third of its TTL. An upload needs a link of about 16 KiB/s, because a node waits a
// minute at most. A write that gets disk_full or memory_full fails with this reason after 3 s, or before its deadline. Close ends the
// leases of a client; their keys expire. A client renews up to 8,192 leases in each round trip, 128 in a request (fewer with names above 80
// bytes), and connects 128 watches at a time. Half a second after a burst of calls, it has at most 64 idle connections to each node.
package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"raftlab/node/internal/lockqueue"
	"raftlab/node/internal/timeout"
)

// Config describes the cluster.
type Config struct {
	// Nodes has the host:port of some or all nodes. Any of them forwards requests to the leader. If the nodes run with
	// --not-leader=redirect, Nodes must contain all of them.
	Nodes []string
	Token string // token of the cluster, if the cluster needs one
	// Tokens replaces Token if the token can change, for example in a file. The client calls Tokens in New, and whenever a node refuses its
	// token; it then tries each of the results. Tokens must be safe for concurrent use.
	Tokens func() ([]string, error)
	TLS    *tls.Config // if not nil, the client uses HTTPS
	// CurrentTLS replaces TLS if the CA or the certificate can change. The client calls it for each new connection. It must be safe for
	// concurrent use.
	CurrentTLS func() *tls.Config
	// Attempt is the silence of a node that ends an attempt, at most a minute. An attempt goes on while a large value moves.
	// If the deadline of a call is too short for such a silence at each node, the client divides it.
	// Zero means 2 s, and 5 s at a node that reports that it is ready, or once a call has had more attempts without an answer than a
	// minority of the nodes can explain.
	Attempt time.Duration
	// Dial opens the connections to the nodes. If Dial is nil, the client uses DialContext of a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Random is for simulations that must repeat. The client takes its idempotency keys, the keys of its locks and its waits from it, so no
	// two clients may get the same bytes. If Random is nil, the client uses crypto/rand.
	Random io.Reader
}

// Client sends requests to a cluster. Client is safe for concurrent use.
type Client struct {
	config Config
	scheme string
	http   *http.Client
	nodes  []string
	next   atomic.Uint32               // the next attempt goes to nodes[next]: the leader, if known
	silent []atomic.Pointer[time.Time] // for each node: when an attempt got no answer; nil after an answer
	unfit  []atomic.Pointer[time.Time] // for each node: when it last refused the token
	seenAt atomic.Pointer[time.Time]   // when an answer last had a current index; nil before that
	seen   atomic.Uint64               // highest value of the header Raft-Index in all answers; 1 before the first answer
	needed atomic.Int64                // the time.Duration of the last attempt that has ended its call or has run out of time
	token  atomic.Pointer[string]      // the last one that a node has accepted

	slowAttempt      time.Duration // see nextPatience and awaitReady
	timeoutParameter string        // has slowAttempt

	cluster   atomic.Pointer[string] // see clusterName; nil until a node has answered
	doubts    atomic.Bool            // a node of another cluster has answered since the last survey
	surveying chan struct{}          // full during a survey; unlike a mutex, it lets a call give up

	holderWatches chan struct{} // has an element for each holder that watches its key
	connecting    chan struct{} // has an element for each watch that waits for the headers of its reply

	reads *merger

	renewals   renewals
	probes     sharedProbes
	shares     shares
	random     random
	background background // removes keys of locks
}

// attemptMax is the longest timeout that a node accepts for a request.
const attemptMax = time.Minute

// New returns a Client. The Client opens no connection before its first request.
func New(config Config) (*Client, error) {
	if len(config.Nodes) == 0 {
		return nil, errors.New("client: no nodes: give at least one host:port")
	}
	for _, m := range config.Nodes {
		_, _, err := net.SplitHostPort(m)
		if err == nil {
			_, err = url.Parse("http://" + m)
		}
		if err != nil {
			return nil, fmt.Errorf("client: node %q: %w; want host:port", m, err)
		}
	}
	token, err := config.firstToken()
	if err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	if config.TLS != nil && config.CurrentTLS != nil {
		return nil, errors.New("client: set either TLS or CurrentTLS")
	}
	slowAttempt := config.Attempt
	if config.Attempt == 0 {
		config.Attempt = 2 * time.Second
		slowAttempt = timeout.Default
	}
	if config.Attempt < 0 || config.Attempt > attemptMax {
		return nil, fmt.Errorf("client: Attempt %v must be positive and at most %v", config.Attempt, attemptMax)
	}
	if config.Dial == nil {
		config.Dial = (&net.Dialer{Timeout: time.Second}).DialContext
	}
	c := &Client{config: config, scheme: "http", nodes: slices.Clone(config.Nodes), silent: make([]atomic.Pointer[time.Time], len(config.Nodes))}
	c.slowAttempt = slowAttempt
	c.timeoutParameter = timeoutParameter(slowAttempt)
	c.unfit = make([]atomic.Pointer[time.Time], len(config.Nodes))
	c.background.ctx, c.background.cancel = context.WithCancel(context.Background())
	c.random.source = config.Random
	c.seen.Store(1)
	c.token.Store(&token)
	c.surveying = make(chan struct{}, 1)
	c.holderWatches = make(chan struct{}, holderWatchesMax)
	c.connecting = make(chan struct{}, connectingMax)
	c.renewals.turns = make(chan struct{}, renewalTurnsMax)
	c.probes.latest = map[probeTarget]*sharedProbe{}
	c.reads = newMerger()
	c.shares.current = map[shareKey]*share{}

	transport := &http.Transport{
		DialContext: config.Dial, TLSClientConfig: config.TLS,
		DisableCompression: true, // see decoded
	}
	if config.CurrentTLS != nil {
		transport.DialTLSContext = c.dialTLS
	}
	if config.TLS != nil || config.CurrentTLS != nil {
		c.scheme = "https"
	}
	c.http = &http.Client{
		Transport:     newConnections(transport),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return c, nil
}

// dialTLS connects with Config.CurrentTLS. It leaves the handshake to net/http, which reports it to package httptrace (Transport.dialConn).
func (c *Client) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	config := c.config.CurrentTLS().Clone()
	if config == nil {
		return nil, errors.New("Config.CurrentTLS returned nil")
	}
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address) // New has checked the address
	}

	conn, err := c.config.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return tls.Client(conn, config), nil
}

// Close ends the client's leases, its waits for locks, its attempts to remove keys of locks, and its idle connections. A holder may still be
// at work, so its lock is free only after its TTL, or after Lease.Release.
func (c *Client) Close() {
	c.background.stop()
	c.http.CloseIdleConnections()
}

// Value is a stored value with its content type and version.
type Value struct {
	Data        []byte
	ContentType string  // application/json, text/plain or application/octet-stream
	Version     Version // set by Get; Put ignores this field
	// TTL, if not zero, makes the key expire this long after the write: never earlier, and at most a second later while the cluster has a
	// leader. Each write replaces the TTL. It is from 100 ms to a year. Every read sets this field, so a Value that is
	// written back keeps its TTL, which begins anew.
	TTL time.Duration
	// KeepTTL lets a write keep the time that the key has left. TTL then applies only if the key is new or permanent.
	KeepTTL bool
	// ExpiresIn is the time that the key has left, or up to half a second more. Get, List and Txn set this field. It is zero if the key
	// does not expire.
	ExpiresIn time.Duration
	// IsLock means that the key is a contender of a lock or an election. Every read sets this field, and writes ignore it. A write to such a
	// key fails with the code "key_is_lock"; to break the lock, delete the key.
	IsLock bool
}

// storedValue is a key with its value in a reply.
type storedValue struct {
	Key         string  `json:"key"`
	Version     Version `json:"version"`
	ContentType string  `json:"content_type"`
	TTL         int64   `json:"ttl_ms"`
	ExpiresIn   int64   `json:"expires_in_ms"`
	Lock        bool    `json:"lock"`
	Value       *string `json:"value"`
	Base64      []byte  `json:"base64"`
}

func (s *storedValue) value() Value {
	v := Value{Data: s.Base64, ContentType: s.ContentType, Version: s.Version, TTL: time.Duration(s.TTL) * time.Millisecond}
	v.ExpiresIn = time.Duration(s.ExpiresIn) * time.Millisecond
	v.IsLock = s.Lock
	if s.Value != nil {
		v.Data = []byte(*s.Value)
	}
	return v
}

// Version is the index of the log entry that last wrote a key. Each write gives a key a higher version. Version zero means
// that no version is known.
type Version uint64

// Get reads a key. Get is linearizable: it sees every write that was acknowledged before the call.
func (c *Client) Get(ctx context.Context, key string) (Value, error) {
	a, err := c.retry(ctx, &call{method: http.MethodGet, path: keyPath(key), storeKey: key, mayMerge: true})
	if err != nil {
		return Value{}, err
	}
	v := a.value()
	if v.Version == 0 {
		return Value{}, noVersion(key)
	}
	c.reads.noteValue(v.Data)
	return v, nil
}

// Condition is a requirement for a write. The cluster checks the condition when it applies the write. If the condition does
// not hold, the write changes nothing and returns ErrCondition.
type Condition struct {
	header, value string
	version       Version // of IfVersion
}

// IfVersion requires that the key exists and has this version.
func IfVersion(v Version) Condition {
	return Condition{header: "If-Match", value: strconv.Quote(strconv.FormatUint(uint64(v), 10)), version: v}
}

// IfAbsent requires that the key does not exist.
func IfAbsent() Condition { return Condition{header: "If-None-Match", value: "*"} }

// minimalReply says that the reply to a write need not repeat the value (RFC 7240 §4.2). It must not be modified.
var minimalReply = http.Header{"Prefer": {"return=minimal"}}

// Put writes a key, with at most one condition, and returns the new version. The cluster stores exactly the bytes of v.Data.
// The default content type is application/octet-stream; with application/json the data must be valid JSON, and loses a byte order
// mark. After an error, OutcomeOf tells whether the write took effect.
//
// An expiring {"token":N} or {"token":N,"value":…} directly under the name of a lock counts as a write of its holder, and fails with
// ErrCondition unless the key holds this token. After 65,536 lock names, this applies under every name. To store such a value as plain data,
// create its key with IfAbsent, or add another field.
func (c *Client) Put(ctx context.Context, key string, v Value, conditions ...Condition) (Version, error) {
	w := &call{method: http.MethodPut, path: keyPath(key), storeKey: key, body: v.Data, contentType: v.ContentType, conditions: conditions}
	if w.contentType == "" {
		w.contentType = "application/octet-stream"
	}
	w.header = minimalReply
	if slices.Contains(conditions, IfAbsent()) { // such a write could be taken for a contender, and cannot break a lock
		w.header = w.header.Clone()
		w.header.Set(lockqueue.HeaderLock, "false")
	}
	w.query = url.Values{}
	if v.TTL != 0 {
		w.query.Set("ttl", v.TTL.String())
	}
	if v.KeepTTL {
		w.query.Set("keep_ttl", "true")
	}
	if !fitsHeader(w.contentType) {
		return 0, &Error{Message: fmt.Sprintf("content type %q contains a control character", w.contentType)}
	}
	a, err := c.sendWrite(ctx, w)
	if err != nil {
		return 0, err
	}
	return a.writtenVersion()
}

// Renew starts the TTL of the key's last write anew. The value and the version stay, and only watches that ask for renewals get an event.
// If the key is gone, or does not have the version of IfVersion, the error is ErrCondition.
func (c *Client) Renew(ctx context.Context, key string, conditions ...Condition) error {
	w := renewCall(key)
	w.conditions = conditions
	err := w.checkConditions()
	if err != nil {
		return err
	}
	// With an idempotency key, the answer to a retry could be that of an attempt that is older than the TTL.
	_, err = c.retry(ctx, w)
	var e *Error
	return outcomeIs(err, errors.As(err, &e) && ctx.Err() != nil && e.cause == ctx.Err())
}

func renewCall(key string) *call {
	return &call{method: http.MethodPost, path: "/v1/renew/" + url.PathEscape(key)}
}

// Delete removes a key, and reports whether it existed. A missing key is no error, except with IfVersion, the only condition that Delete
// accepts. After an error, OutcomeOf tells whether the call took effect; with the outcome OK, only the report is lost, as in Txn.
func (c *Client) Delete(ctx context.Context, key string, conditions ...Condition) (deleted bool, err error) {
	t := Txn{Then: []Op{OpDelete(key)}}
	for _, condition := range conditions {
		if len(conditions) > 1 || condition.version == 0 {
			return false, &Error{Message: "Delete takes only one condition, IfVersion with a positive version; use Txn for others"}
		}
		t.If = []Check{KeyHasVersion(key, condition.version)}
	}

	result, err := c.Txn(ctx, t)
	if err != nil {
		return false, err
	}
	return result.Results[0].Existed, nil
}

// keyPath returns a path that works for every key, also for a key with a slash or with the name of a route, such as metrics.
func keyPath(key string) string { return "/v1/kv/" + url.PathEscape(key) }

// versionOf also reads the ETag of a reply that a proxy has compressed. nginx makes it weak, W/"17" (ngx_http_weak_etag), and Apache appends
// the coding, "17-gzip" (DeflateAlterETag).
func versionOf(etag string) Version {
	number, coding, _ := strings.Cut(strings.Trim(strings.TrimPrefix(etag, "W/"), `"`), "-")
	n, err := strconv.ParseUint(number, 10, 64)
	if err != nil || !slices.Contains([]string{"", "gzip", "deflate", "br", "zstd"}, coding) {
		return 0 // the ETag is missing, or not from raftd
	}
	return Version(n)
}

// fitsHeader reports whether net/http can send the text in a header.
func fitsHeader(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f })
}
