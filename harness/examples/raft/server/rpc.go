package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
)

// VoteRequest is RequestVote of Figure 2.
type VoteRequest struct {
	Term, LastIndex, LastTerm int
	Candidate                 string
}

// AppendRequest is AppendEntries of Figure 2.
type AppendRequest struct {
	Term, PrevIndex, PrevTerm, Commit int
	Leader                            string
	Entries                           []Entry
}

// SnapshotRequest is InstallSnapshot of Figure 13, in one piece.
type SnapshotRequest struct {
	Term     int
	Leader   string
	Snapshot Snapshot
}

// Reply answers all three requests.
type Reply struct {
	Term int
	OK   bool
	Next int `json:",omitempty"` // the index at which the leader should try again
}

var peerClient = &http.Client{Timeout: requestTimeout, Transport: &http.Transport{}}

// call sends a request to another node. Concurrent calls use different connections, so they can overtake each other.
func call(id, rpc string, request any) (Reply, error) {
	response, err := peerClient.Post("http://"+id+":"+port+"/raft/"+rpc, "application/json", bytes.NewReader(encode(request)))
	if err != nil {
		return Reply{}, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if err != nil {
		return Reply{}, err
	}
	var reply Reply
	err = json.Unmarshal(body, &reply)
	return reply, err
}

func (n *Node) servePeers() {
	serveRPC(n, "vote", n.onVote)
	serveRPC(n, "append", n.onAppend)
	serveRPC(n, "snapshot", n.onSnapshot)
}

func serveRPC[Request any](n *Node, rpc string, handle func(Request) Reply) {
	http.HandleFunc("POST /raft/"+rpc, func(w http.ResponseWriter, r *http.Request) {
		var request Request
		if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}

		n.mu.Lock()
		defer n.mu.Unlock()
		w.Write(encode(handle(request)))
	})
}
