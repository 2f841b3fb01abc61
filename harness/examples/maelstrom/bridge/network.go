package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// queueMax is the number of messages that may wait for one node. Further ones are lost, as in a partition.
const queueMax = 1 << 14

// sendTimeout ends a request to a peer that is cut off. Otherwise the backoff of TCP would prolong a partition beyond its heal.
const sendTimeout = time.Second

// message is a line of Maelstrom's protocol. The bridge passes on the line itself, so that no number or field of a node changes.
type message struct {
	Src  string          `json:"src"`
	Dest string          `json:"dest"`
	Body json.RawMessage `json:"body"`
}

// network connects one node with the bridges of the others, and with clients. Like Maelstrom's, it may lose a message, but never repeats one.
type network struct {
	self    string
	nodes   []string
	queues  map[string]chan []byte // of lines, by the node whose bridge gets them
	calls   atomic.Int64
	waiting sync.Map // has a chan json.RawMessage for the number of each client that awaits its reply
}

func newNetwork(self string, nodes []string) *network {
	n := &network{self: self, nodes: nodes, queues: map[string]chan []byte{}}
	for _, node := range nodes {
		n.queues[node] = make(chan []byte, queueMax)
	}
	return n
}

// handler serves the other bridges, and the lab's clients, which exchange the body of a request for that of its reply.
func (n *network) handler() http.Handler {
	routes := http.NewServeMux()
	routes.HandleFunc("POST /messages", func(w http.ResponseWriter, r *http.Request) {
		err := n.readFrom(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
	})
	routes.HandleFunc("POST /call", n.serveCall)
	return routes
}

func (n *network) serveCall(w http.ResponseWriter, r *http.Request) {
	var body map[string]any
	text, _ := io.ReadAll(r.Body) // a part of an object is no JSON
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if decoder.Decode(&body) != nil || body == nil {
		http.Error(w, "the request must be a JSON object", http.StatusBadRequest)
		return
	}

	reply, err := n.call(r.Context(), body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusGatewayTimeout)
		return
	}
	w.Write(reply)
}

func (n *network) initialize(ctx context.Context) error {
	reply, err := n.call(ctx, map[string]any{"type": "init", "node_id": n.self, "node_ids": n.nodes})
	if err != nil {
		return fmt.Errorf("the node has not answered init; it must flush its standard output after each message: %w", err)
	}

	var body struct{ Type string }
	if json.Unmarshal(reply, &body) != nil || body.Type != "init_ok" {
		return fmt.Errorf("the node has answered init with %s, and not with init_ok", reply)
	}
	return nil
}

// call sends a request to the node, and returns the body of the reply.
//
// A follower may pass the request on, and the leader then answers the client directly. So each call is a new client, whose number tells
// each bridge where it waits: it is the position of its node, modulo the number of nodes.
func (n *network) call(ctx context.Context, body map[string]any) (json.RawMessage, error) {
	client := int(n.calls.Add(1))*len(n.nodes) + slices.Index(n.nodes, n.self)
	replies := make(chan json.RawMessage, 1)
	n.waiting.Store(client, replies)
	defer n.waiting.Delete(client)

	body["msg_id"] = client
	line, err := json.Marshal(map[string]any{"src": "c" + strconv.Itoa(client), "dest": n.self, "body": body})
	if err != nil {
		return nil, err
	}
	n.enqueue(n.self, append(line, '\n'))

	select {
	case reply := <-replies:
		return reply, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// readFrom routes the messages of the node, or of another bridge.
func (n *network) readFrom(source io.Reader) error {
	lines := bufio.NewReader(source)
	for {
		line, err := lines.ReadBytes('\n')
		if err == io.EOF { // a node that dies may leave a part of a line
			return nil
		}
		if err == nil {
			err = n.route(line)
		}
		if err != nil {
			return err
		}
	}
}

func (n *network) route(line []byte) error {
	var m message
	if json.Unmarshal(line, &m) != nil || m.Src == "" || m.Dest == "" {
		return fmt.Errorf("the node has printed %.200q, which is no message with src and dest; its log belongs on standard error", line)
	}
	if n.queues[m.Dest] != nil {
		n.enqueue(m.Dest, line)
		return nil
	}

	digits, isClient := strings.CutPrefix(m.Dest, "c")
	client, err := strconv.ParseUint(digits, 10, 31)
	if !isClient || err != nil {
		return fmt.Errorf("the node has sent a message to %q, which is no node and no client; the bridge has none of Maelstrom's services", m.Dest)
	}

	home := n.nodes[int(client)%len(n.nodes)]
	if home == n.self {
		n.answer(int(client), m.Body)
	} else {
		n.enqueue(home, line)
	}
	return nil
}

// answer gives a client the first reply to its request. Maelstrom's clients ignore all other messages too.
func (n *network) answer(client int, body json.RawMessage) {
	var reply struct {
		InReplyTo int `json:"in_reply_to"`
	}
	if json.Unmarshal(body, &reply) != nil || reply.InReplyTo != client {
		return
	}

	replies, isWaiting := n.waiting.LoadAndDelete(client)
	if isWaiting {
		replies.(chan json.RawMessage) <- body
	}
}

// enqueue never waits, because a node that cannot print would stop reading too.
func (n *network) enqueue(node string, line []byte) {
	select {
	case n.queues[node] <- line:
	default:
	}
}

// feed writes the messages for the node to its standard input.
func (n *network) feed(stdin io.Writer) {
	for line := range n.queues[n.self] {
		stdin.Write(line) // it fails only if the node has ended, and then the bridge ends
	}
}

// forward sends the messages for a peer to its bridge, in their order. Those of a request that fails are lost.
func (n *network) forward(peer, url string) {
	client := &http.Client{Timeout: sendTimeout, Transport: &http.Transport{}} // without the proxy of the environment
	queue := n.queues[peer]
	for lines := range queue {
		for range len(queue) {
			lines = append(lines, <-queue...)
		}

		response, err := client.Post(url+"/messages", "application/jsonl", bytes.NewReader(lines))
		if err == nil {
			response.Body.Close()
		}
	}
}
