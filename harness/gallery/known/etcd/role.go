package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
)

// roleAndTerm reads the state of the Raft node, which etcdserver/raft.go publishes with expvar. The status of the API does not do for a
// short-lived leader: its RaftTerm is that of the last applied entry (setTerm in etcdserver/server.go).
func (n *node) roleAndTerm(ctx context.Context) (role string, term uint64, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.endpoint+"/debug/vars", nil)
	if err != nil {
		return "", 0, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", 0, err
	}
	defer response.Body.Close()

	var variables struct {
		Status *struct {
			RaftState string // such as StatePreCandidate
			Term      uint64
		} `json:"raft.status"`
	}
	err = json.NewDecoder(response.Body).Decode(&variables)
	switch {
	case err != nil:
		return "", 0, err
	case variables.Status == nil:
		return "", 0, errors.New("the Raft node has not started")
	}
	return strings.ToLower(strings.TrimPrefix(variables.Status.RaftState, "State")), variables.Status.Term, nil
}
