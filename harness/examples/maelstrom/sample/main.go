// Command sample is a node for Maelstrom's workload lin-kv, with Raft in memory. It knows nothing of the lab or of the bridge.
// With MISTAKE=local-read, its leader answers a read without asking a quorum.
package main

import (
	"encoding/json"
	"log"
	"os"
	"time"
)

type message struct {
	Src  string `json:"src"`
	Dest string `json:"dest"`
	Body body   `json:"body"`
}

type body struct {
	Type      string `json:"type"`
	MsgID     int    `json:"msg_id,omitempty"`
	InReplyTo int    `json:"in_reply_to,omitempty"`

	NodeID  string   `json:"node_id,omitempty"`
	NodeIDs []string `json:"node_ids,omitempty"`

	Key       int    `json:"key,omitempty"`
	Value     *int   `json:"value,omitempty"`
	From      int    `json:"from,omitempty"`
	To        int    `json:"to,omitempty"`
	Forwarded bool   `json:"forwarded,omitempty"`
	Code      int    `json:"code,omitempty"`
	Text      string `json:"text,omitempty"`

	Term      int     `json:"term,omitempty"`
	Index     int     `json:"index,omitempty"` // of the candidate's last entry, the entry before Entries, or the last that matches
	IndexTerm int     `json:"index_term,omitempty"`
	Entries   []entry `json:"entries,omitempty"`
	Commit    int     `json:"commit,omitempty"`
	Accepted  bool    `json:"accepted,omitempty"`
}

// Maelstrom's error codes.
const (
	temporarilyUnavailable = 11
	keyDoesNotExist        = 20
	preconditionFailed     = 22
)

var output = json.NewEncoder(os.Stdout)

func main() {
	messages := make(chan message)
	go read(messages)

	n := newNode(<-messages)
	ticks := time.Tick(heartbeat)
	for {
		select {
		case m := <-messages:
			n.handle(m)
		case <-ticks:
			n.tick()
		}
	}
}

func read(messages chan<- message) {
	for input := json.NewDecoder(os.Stdin); ; {
		var m message
		err := input.Decode(&m)
		if err != nil {
			log.Fatal(err)
		}
		messages <- m
	}
}

func (n *node) send(dest string, b body) {
	output.Encode(message{Src: n.id, Dest: dest, Body: b})
}

func (n *node) reply(request message, b body) {
	b.InReplyTo = request.Body.MsgID
	n.send(request.Src, b)
}

// serve takes the request of a client. A follower passes it on unchanged, so the leader answers the client itself.
func (n *node) serve(request message) {
	readsLocally := request.Body.Type == "read" && os.Getenv("MISTAKE") == "local-read"
	switch {
	case n.leader == n.id && readsLocally:
		n.reply(request, n.execute(request.Body))
	case n.leader == n.id:
		n.log = append(n.log, entry{Term: n.term, Leader: n.id, Request: request})
		n.replicate()
	case n.leader != "" && !request.Body.Forwarded:
		request.Dest = n.leader
		request.Body.Forwarded = true
		output.Encode(request)
	default:
		n.reply(request, body{Type: "error", Code: temporarilyUnavailable, Text: "no leader"})
	}
}

func (n *node) execute(request body) body {
	value, exists := n.data[request.Key]
	switch {
	case request.Type == "write":
		n.data[request.Key] = *request.Value
		return body{Type: "write_ok"}
	case !exists:
		return body{Type: "error", Code: keyDoesNotExist}
	case request.Type == "read":
		return body{Type: "read_ok", Value: &value}
	case value != request.From:
		return body{Type: "error", Code: preconditionFailed}
	}

	n.data[request.Key] = request.To
	return body{Type: "cas_ok"}
}
