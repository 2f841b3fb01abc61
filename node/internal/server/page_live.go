package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"raftlab/internal/live"
	"raftlab/node"
	"raftlab/raft"
)

const (
	viewPath = "/__pyraft/view"
	livePath = "/__pyraft/live"

	tailMax      = 40 // number of entries at the end of the log for which the page shows the term
	viewBytesMax = 1 << 20
)

// viewReply is the reply to GET /__pyraft/view: the state of one node for the live page.
type viewReply struct {
	statusReply
	Tail  tailReply   `json:"tail"`
	Links []linkReply `json:"links"` // streams to the other nodes
	// Served is the number of requests for keys that got a status below 500 since the node started. ServedMs is their total
	// duration.
	Served   int64   `json:"served"`
	ServedMs float64 `json:"served_ms"`
}

// tailReply has the terms of the last log entries.
type tailReply struct {
	First raft.Index  `json:"first"`
	Terms []raft.Term `json:"terms"`
}

type linkReply struct {
	Address   string  `json:"address"`
	Connected bool    `json:"connected"` // this node has a stream to the other node
	Receiving bool    `json:"receiving"` // the other node has a stream to this node
	Dropped   uint64  `json:"dropped"`
	Connects  uint64  `json:"connects"`
	RoundTrip float64 `json:"rtt_ms,omitempty"`
	// SilentMs is the time since this node last received data from the other node, or -1 if it has received none.
	SilentMs int64 `json:"silent_ms"`
}

func (p *pageHandler) describeAll(ctx context.Context) (viewReply, error) {
	reply := viewReply{statusReply: p.describe(), Links: []linkReply{}, Served: p.metrics.served.Load(), ServedMs: float64(p.metrics.servedMicros.Load()) / 1000}
	tail, err := p.node.Tail(ctx, tailMax)
	if err != nil {
		return reply, err
	}
	reply.Tail = tailReply{tail.First, tail.Terms}
	if p.peerStats == nil {
		return reply, nil
	}
	for _, peer := range p.peerStats().Peers {
		silent := int64(-1)
		if !peer.Heard.IsZero() {
			silent = time.Since(peer.Heard).Milliseconds()
		}
		reply.Links = append(reply.Links, linkReply{peer.Address, peer.Connected, peer.Receiving, peer.Dropped, peer.Connects, float64(peer.RoundTrip.Microseconds()) / 1000, silent})
	}
	return reply, nil
}

func (p *pageHandler) view(x *exchange) *failure {
	if _, f := parseParameters(x.r); f != nil {
		return f
	}
	reply, err := p.describeAll(x.r.Context())
	if err != nil {
		return readFailed(err)
	}
	p.json(x, http.StatusOK, reply)
	return nil
}

// serveLive streams the state of all members, as far as this node can reach them.
func (p *pageHandler) serveLive(x *exchange) *failure {
	if _, f := parseParameters(x.r); f != nil {
		return f
	}
	if x.r.Method == http.MethodHead {
		x.Header()["Content-Type"] = []string{typeEvents}
		x.WriteHeader(http.StatusOK)
		return nil
	}
	ctx, cancel := context.WithCancel(x.r.Context())
	defer cancel()
	defer p.tokens.guardStream(x.r, operate, "", cancel)()
	go func() {
		select {
		case <-p.drained:
			cancel()
		case <-ctx.Done():
		}
	}()
	p.watcher.Serve(ctx, x)
	return nil
}

// liveSource gets the state of the members for the live page. It connects with Config.Dial, like the streams between nodes. If a
// fault breaks the connection to a node, the page therefore shows this node as silent.
type liveSource struct{ p *pageHandler }

func (l liveSource) Members() []live.Member {
	status := l.p.node.Status()
	var members []live.Member
	for _, m := range status.Configuration.Members {
		members = append(members, live.Member{Address: m.Address, At: m.Address})
	}
	if !slices.ContainsFunc(members, func(m live.Member) bool { return m.Address == status.Address }) {
		members = append(members, live.Member{Address: status.Address, At: status.Address}) // show this node even if it is not a member
	}
	slices.SortFunc(members, func(a, b live.Member) int { return cmp.Compare(a.Address, b.Address) }) // the same order on every node
	return members
}

func (l liveSource) View(ctx context.Context, address string) (json.RawMessage, error) {
	if address == l.p.servedBy[0] {
		reply, err := l.p.describeAll(ctx)
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	}
	body, err := l.get(ctx, address, viewPath)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	view, err := io.ReadAll(io.LimitReader(body, viewBytesMax))
	if err == nil && !json.Valid(view) {
		err = fmt.Errorf("the response from %s is not JSON: the server is not raftd, or runs another version", address)
	}
	return view, err
}

func (l liveSource) Follow(ctx context.Context, address string, tell func(live.Event)) error {
	if address != l.p.servedBy[0] {
		body, err := l.get(ctx, address, eventsPath)
		if err != nil {
			return err
		}
		defer body.Close()
		return live.ReadEvents(body, tell)
	}
	events, cancel := l.p.node.Subscribe()
	defer cancel()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case e, ok := <-events:
			if !ok {
				return node.ErrStopped
			}
			tell(live.Event{Time: e.Time, Sentence: e.Sentence})
		}
	}
}

func (l liveSource) get(ctx context.Context, address, path string) (io.ReadCloser, error) {
	response, err := l.p.nodes.get(ctx, address, path)
	if err != nil {
		if dial, ok := errors.AsType[*net.OpError](err); ok {
			err = dial.Err // omits the address, which the page already shows
		}
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return nil, fmt.Errorf("the node returned status %s", response.Status)
	}
	return response.Body, nil
}
