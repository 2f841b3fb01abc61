// Command client executes the operations of raftlab on the store, and changes its members. One process serves all clients.
// harness/docs/reference/client.md has the protocol.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"
)

type operation struct {
	ID, Session                  int64
	Function, Key, Value, Expect string
	Other                        string // the node that a command is about
	Endpoint                     string
	Endpoints                    map[string]string
	Timeout                      float64 // seconds
}

type answer map[string]any

type request struct {
	method, path, body string
}

type reply struct {
	status       int
	leader, body string
}

var commandMethods = map[string]string{"add": "PUT", "remove": "DELETE", "member": "GET"}

func execute(transport *http.Transport, op operation) answer {
	r := request{path: "/kv/" + url.PathEscape(op.Key), body: op.Value}
	switch op.Function {
	case "get", "put", "delete":
		r.method = strings.ToUpper(op.Function)
	case "cas":
		r.method = "PUT"
		r.path += "?expect=" + url.QueryEscape(op.Expect)
	case "status":
		r = request{method: "GET", path: "/status"}
	case "command":
		r = request{method: commandMethods[op.Value], path: "/members/" + op.Other}
	case "end-session":
		transport.CloseIdleConnections()
		return answer{"outcome": "ok"}
	default:
		return answer{"outcome": "failed", "error": "unknown function"}
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(op.Timeout*float64(time.Second)))
	defer cancel()

	// A follower that names the leader has executed nothing, so the request may be sent again.
	got, err := r.send(ctx, transport, op.Endpoint)
	if err == nil && op.Endpoints[got.leader] != "" {
		got, err = r.send(ctx, transport, op.Endpoints[got.leader])
	}

	var network *net.OpError
	switch {
	case errors.As(err, &network) && network.Op == "dial":
		return answer{"outcome": "failed", "error": err.Error()}
	case err != nil:
		return answer{"outcome": "unknown", "error": err.Error()}
	}
	return got.answerTo(op.Function)
}

func (r request) send(ctx context.Context, transport *http.Transport, endpoint string) (reply, error) {
	message, err := http.NewRequestWithContext(ctx, r.method, "http://"+endpoint+r.path, strings.NewReader(r.body))
	if err != nil {
		return reply{}, err
	}
	response, err := transport.RoundTrip(message)
	if err != nil {
		return reply{}, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	return reply{status: response.StatusCode, leader: response.Header.Get("Leader"), body: string(body)}, err
}

func (r reply) answerTo(function string) answer {
	ok := r.status == http.StatusOK
	missing := r.status == http.StatusNotFound
	switch {
	case function == "cas" && (ok || r.status == http.StatusPreconditionFailed):
		return answer{"outcome": "ok", "swapped": ok}
	case function == "get" && missing:
		return answer{"outcome": "ok", "value": nil}
	case function == "get" && ok:
		return answer{"outcome": "ok", "value": r.body}
	case function == "status" && ok:
		return answer{"outcome": "ok", "value": json.RawMessage(r.body)}
	case ok:
		return answer{"outcome": "ok"}
	case missing || r.status == http.StatusServiceUnavailable:
		return answer{"outcome": "failed", "error": strings.TrimSpace(r.body)}
	}
	return answer{"outcome": "unknown", "error": strings.TrimSpace(r.body)}
}

func main() {
	operations, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var answering sync.Mutex
	var running sync.WaitGroup
	defer running.Wait()

	sessions := map[int64]*http.Transport{} // each client has its own connections
	for {
		var op operation
		if err := operations.Decode(&op); err != nil {
			return
		}
		if sessions[op.Session] == nil {
			sessions[op.Session] = &http.Transport{}
		}

		transport := sessions[op.Session]
		running.Go(func() {
			result := execute(transport, op)
			result["id"] = op.ID
			result["session"] = op.Session
			result["all_clients"] = true

			answering.Lock()
			defer answering.Unlock()
			answers.Encode(result)
		})
	}
}
