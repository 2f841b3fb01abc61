// Command client executes the operations of raftlab as requests of Maelstrom's workload lin-kv, which it sends to the bridge of a node.
// harness/docs/reference/client.md has the protocol of the lab, and Maelstrom's doc/workloads.md has the requests.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"time"
)

type operation struct {
	ID                           int64
	Function, Key, Value, Expect string
	Endpoint                     string
	Timeout                      float64 // seconds
}

type answer map[string]any

type reply struct {
	Type  string
	Value json.RawMessage
	Code  int // of an error; without one, it is Maelstrom's code for a timeout
	Text  string
}

// The error codes that are answers to a read or a cas.
const (
	keyDoesNotExist    = 20
	preconditionFailed = 22
)

// definite has the codes after which an operation has not happened, and never will. All others, such as 0 (timeout), 13 (crash) and
// those that a node invents, leave this open. See "Errors" in Maelstrom's doc/protocol.md.
var definite = []int{1, 10, 11, 12, 14, keyDoesNotExist, 21, preconditionFailed, 30}

var requestTypes = map[string]string{"get": "read", "put": "write", "cas": "cas"}

func main() {
	operations := json.NewDecoder(os.Stdin)
	answers := json.NewEncoder(os.Stdout)
	for {
		var op operation
		if operations.Decode(&op) != nil {
			return
		}

		result := execute(op)
		result["id"] = op.ID
		answers.Encode(result)
	}
}

func execute(op operation) answer {
	body, err := requestFor(op)
	if err != nil {
		return answer{"outcome": "failed", "error": err.Error()}
	}

	got, err := send(op, body)
	var network *net.OpError
	switch {
	case errors.As(err, &network) && network.Op == "dial":
		return answer{"outcome": "failed", "error": err.Error()}
	case err != nil:
		return answer{"outcome": "unknown", "error": err.Error()}
	}
	return got.answerTo(op.Function)
}

func requestFor(op operation) ([]byte, error) {
	kind, isKnown := requestTypes[op.Function]
	if !isKnown {
		return nil, fmt.Errorf("lin-kv has no function %s", op.Function)
	}
	key, err := keyNumber(op.Key)
	if err != nil {
		return nil, err
	}

	body := map[string]any{"type": kind, "key": key}
	values := map[string]map[string]string{"put": {"value": op.Value}, "cas": {"from": op.Expect, "to": op.Value}}
	for field, value := range values[op.Function] {
		body[field], err = valueNumber(value)
		if err != nil {
			return nil, err
		}
	}
	return json.Marshal(body)
}

var transport http.Transport

func send(op operation, body []byte) (reply, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(op.Timeout*float64(time.Second)))
	defer cancel()

	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+op.Endpoint+"/call", bytes.NewReader(body))
	if err != nil {
		return reply{}, err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return reply{}, err
	}
	defer response.Body.Close()

	var got reply
	err = json.NewDecoder(response.Body).Decode(&got)
	return got, err
}

func (r reply) answerTo(function string) answer {
	isOK := r.Type == requestTypes[function]+"_ok"
	isError := r.Type == "error"
	isMissing := isError && r.Code == keyDoesNotExist
	differs := isError && r.Code == preconditionFailed

	switch {
	case function == "get" && isMissing:
		return answer{"outcome": "ok", "value": nil}
	case function == "get" && isOK && r.Value != nil:
		return answer{"outcome": "ok", "value": valueOf(r.Value)}
	case function == "put" && isOK:
		return answer{"outcome": "ok"}
	case function == "cas" && (isOK || isMissing || differs):
		return answer{"outcome": "ok", "swapped": isOK}
	case !isError:
		return answer{"outcome": "unknown", "error": fmt.Sprintf("a reply of the type %q does not fit the request", r.Type)}
	}

	cause := fmt.Sprintf("error %d: %s", r.Code, r.Text)
	if slices.Contains(definite, r.Code) {
		return answer{"outcome": "failed", "error": cause}
	}
	return answer{"outcome": "unknown", "error": cause}
}
