package transport

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// These are the HTTP headers of a handshake. Each id is written as 16 hex digits.
const (
	headerCluster = "Raftlab-Cluster" // cluster of the node that sends the header
	headerFrom    = "Raftlab-From"
	headerTo      = "Raftlab-To"
	headerAddress = "Raftlab-Address"
)

// HeaderProgram marks the requests of nodes and other programs of this project. Browsers do not let a web page set a header that begins
// with "Sec-", so a request with this header does not come from a web page.
const HeaderProgram = "Sec-Raftlab"

// Authorize adds the headers that a node requires from other nodes and programs of this project. If the cluster has no token, `token`
// is empty.
func Authorize(h http.Header, token string) {
	h.Set(HeaderProgram, "1")
	if token != "" {
		h.Set("Authorization", "Bearer "+token)
	}
}

var errNoCluster = errors.New("transport: this node belongs to no cluster yet")

// refusedError is the answer of a peer that refuses a stream or a snapshot.
type refusedError struct {
	status  int
	reason  string
	cluster raft.ClusterID // of the peer; zero if it belongs to no cluster, or is not raftd

	foundedApart bool // whatever the reason is, one of the two nodes would refuse the other with errFoundedApart
}

// refusal reads the reason from the answer of the peer, which is a JSON error or a line of text.
func refusal(response *http.Response) *refusedError {
	text, _ := io.ReadAll(io.LimitReader(response.Body, 4<<10)) // a longer text is cut off
	var body struct{ Message string }
	if json.Unmarshal(text, &body) == nil && body.Message != "" {
		text = []byte(body.Message)
	}
	if response.StatusCode == http.StatusBadRequest && strings.Contains(string(text), "HTTP request to an HTTPS server") { // from net/http
		text = []byte("the peer requires TLS, but this node does not use it: to enable TLS in a running cluster, start the nodes with --tls-optional first")
	}
	cluster, _ := strconv.ParseUint(response.Header.Get(headerCluster), 16, 64) // zero without the header
	return &refusedError{status: response.StatusCode, reason: strings.TrimSpace(string(text[:min(len(text), 512)])), cluster: raft.ClusterID(cluster)}
}

func (e *refusedError) Error() string { return fmt.Sprintf("transport: %d %s", e.status, e.reason) }

// connect opens a message stream, and records the format level of the peer.
func (s *sender) connect() (*stream, error) {
	opened, err := s.t.open(s.context, s.id, s.address(), Protocol)
	if err != nil {
		return nil, err
	}
	if s.level, err = s.t.notePeerLevel(s.id, opened.header); err != nil {
		_ = opened.conn.Close()
		return nil, err
	}
	s.window.open()
	return opened, nil
}

// stream is a connection on which the peer has accepted the handshake.
type stream struct {
	conn    net.Conn
	replies *bufio.Reader // reads conn
	header  http.Header
}

func (t *Transport) open(ctx context.Context, to raft.ID, address, protocol string) (opened *stream, err error) {
	for _, token := range t.tokensFor(to) {
		opened, err = t.openWith(ctx, to, address, protocol, token)
		if !t.noteToken(to, token, err) {
			break
		}
	}
	return opened, err
}

func (t *Transport) openWith(ctx context.Context, to raft.ID, address, protocol, token string) (*stream, error) {
	cluster := t.cluster()
	if cluster == 0 {
		return nil, errNoCluster
	}
	conn, err := t.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	opened, err := t.handshake(conn, address, t.handshakeHeader(to, cluster, token), protocol)
	if err != nil {
		_ = conn.Close()
	}
	return opened, err
}

func (t *Transport) dial(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, t.cfg.DialTimeout)
	defer cancel()
	conn, err := t.cfg.Dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if err := t.node.Announceable(); err != nil {
		return nil, errors.Join(fmt.Errorf("transport: this node must first save its start ID: %w", err), conn.Close())
	}
	setUserTimeout(conn, userTimeout)
	return conn, nil
}

func (t *Transport) handshakeHeader(to raft.ID, cluster raft.ClusterID, token string) http.Header {
	h := http.Header{headerCluster: {hexID(uint64(cluster))}, headerFrom: {hexID(uint64(t.cfg.Self))}, headerTo: {hexID(uint64(to))},
		format.Header: {strconv.Itoa(int(t.ownLevel()))}, headerUsedLevel: {strconv.Itoa(int(t.RequiredLevel()))},
		headerLast: {strconv.FormatUint(uint64(t.node.Status().Last), 10)}}
	Authorize(h, token)
	h.Set(headerFounders, t.founders())
	if t.cfg.Address != "" {
		h.Set(headerAddress, t.cfg.Address)
	}
	if directory := t.node.AnnounceDirectory(); directory != "" {
		h.Set(headerLineage, directory)
	}
	return h
}

func (t *Transport) handshake(conn net.Conn, address string, header http.Header, protocol string) (*stream, error) {
	request := &http.Request{
		Method: http.MethodGet, URL: &url.URL{Scheme: "http", Host: address, Path: Path}, Host: address,
		Header: header,
	}
	request.Header.Set("Connection", "Upgrade")
	request.Header.Set("Upgrade", protocol)
	if err := conn.SetDeadline(time.Now().Add(t.cfg.DialTimeout)); err != nil {
		return nil, err
	}
	if err := request.Write(conn); err != nil {
		return nil, fmt.Errorf("transport: handshake: %w", err)
	}
	replies := bufio.NewReaderSize(conn, 64<<10)
	response, err := http.ReadResponse(replies, request)
	if err != nil {
		return nil, fmt.Errorf("transport: handshake: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusSwitchingProtocols {
		refused := refusal(response)
		refused.foundedApart = refused.cluster == t.cluster() && (refused.status == statusFoundedApart || t.isFoundedApart(response.Header))
		return nil, refused
	}
	if t.isFoundedApart(response.Header) {
		return nil, errFoundedApart
	}
	if got := response.Header.Get("Upgrade"); got != protocol {
		return nil, &refusedError{status: response.StatusCode, reason: "the peer switched to the protocol " + strconv.Quote(got) + ", want " + strconv.Quote(protocol)}
	}
	return &stream{conn, replies, response.Header}, conn.SetDeadline(time.Time{})
}

func hexID(id uint64) string { return fmt.Sprintf("%016x", id) }
