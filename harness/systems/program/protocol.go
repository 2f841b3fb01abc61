package program

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"raftlab/internal/text/mask"
	"raftlab/linearizability"
)

// operation is a line of JSON that the client program reads.
type operation struct {
	ID       int64                `json:"id"`
	Function linearizability.Kind `json:"function"`
	Key      string               `json:"key"`
	Value    any                  `json:"value,omitempty"` // see toJSON
	Expect   any                  `json:"expect,omitempty"`
	Client   int                  `json:"client"`
	Node     string               `json:"node"`
	Other    string               `json:"other,omitempty"` // the node that a command concerns
	Endpoint string               `json:"endpoint"`
	Timeout  float64              `json:"timeout"` // seconds
	// Endpoints has the addresses of all running nodes. If only one node accepts writes, the client needs them to find that node.
	Endpoints map[string]string `json:"endpoints"`
}

// server is the node to which a client sends an operation.
type server struct {
	node, endpoint string
	other          string            // see operation.Other
	endpoints      map[string]string // endpoint of each running node, by name of the node
	timeout        time.Duration     // zero: until the deadline of the operation
}

// answer is a line of JSON that the client program writes.
type answer struct {
	ID      *number
	Outcome string
	Value   json.RawMessage
	Swapped *bool
	Error   string
	// Log is optional. It is an object, so that it takes no name that older programs may use for something else.
	Log struct {
		Index, Version number
		NoEffect       bool `json:"no_effect"`
	} `json:"log_position"`
	// Endpoint is the address of the server that answered, if the program has not used the endpoint of the operation.
	Endpoint string
}

// number is a number in an answer. Some clients write it as a string.
type number int64

func (n *number) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	value, err := strconv.ParseInt(strings.Trim(string(text), `"`), 10, 64)
	*n = number(value)
	return err
}

// timeoutShare is the fraction of an operation's timeout that the client program may use. In the rest of the
// time, the lab receives the answer.
const timeoutShare = 0.8

func request(ctx context.Context, op linearizability.Operation, to server) []byte {
	timeout := 10 * time.Second
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}

	line, err := json.Marshal(operation{
		ID: op.ID, Function: op.Kind, Key: op.Key, Value: toJSON(op.Value), Expect: toJSON(op.Expect),
		Client: op.Client, Node: to.node, Other: to.other, Endpoint: to.endpoint, Endpoints: to.endpoints,
		Timeout: math.Round(cmp.Or(to.timeout, timeout).Seconds()*timeoutShare*1000) / 1000,
	})
	if err != nil {
		panic(err) // impossible, because the fields are strings, numbers and valid JSON
	}
	return append(line, '\n')
}

// toJSON returns a value that encodes an object or a list as it is, and any other text as a JSON string.
func toJSON(text string) any {
	if text == "" {
		return nil
	}
	if (text[0] == '{' || text[0] == '[') && json.Valid([]byte(text)) {
		return json.RawMessage(text)
	}
	return text
}

// fromJSON is the reverse of toJSON. For null and for an empty text, fromJSON returns nil.
func fromJSON(value json.RawMessage) *string {
	var text string
	switch {
	case len(value) == 0 || bytes.Equal(value, []byte("null")):
		return nil
	case value[0] == '"' && bytes.IndexByte(value, '\\') < 0 && utf8.Valid(value): // nothing to decode, and a value may be large
		text = string(value[1 : len(value)-1])
	case value[0] == '"':
		_ = json.Unmarshal(value, &text) // no error, because the whole line is valid JSON
	default:
		var compact bytes.Buffer
		_ = json.Compact(&compact, value)
		text = compact.String()
	}
	return &text
}

// parse converts an answer of the client program to the result of op. If the line is not a valid answer to op, parse returns an
// error.
func parse(line string, op linearizability.Operation, to server) (result linearizability.Result, err error) {
	var a answer
	if err := json.Unmarshal([]byte(line), &a); err != nil {
		return result, fmt.Errorf("the client program wrote %.200q, which is not a JSON object; write log messages to standard error",
			mask.Text(line))
	}
	switch {
	case a.ID == nil:
		return result, fmt.Errorf("the client program wrote %.200q, which has no id", mask.Text(line))
	case int64(*a.ID) != op.ID:
		return result, fmt.Errorf("the client program answered operation %d with id %d", op.ID, *a.ID)
	}

	result.Outcome = linearizability.Outcome(a.Outcome)
	result.Error = mask.Text(a.Error)
	for node, endpoint := range to.endpoints {
		if endpoint == a.Endpoint {
			result.ServedBy = node
		}
	}

	switch result.Outcome {
	case linearizability.OK:
	case linearizability.Failed, linearizability.Unknown:
		if op.Kind == linearizability.Get {
			result.Outcome = linearizability.Failed // even if the program wrote unknown, because a get changes nothing
		}
		return result, nil
	default:
		return result, fmt.Errorf("the client program wrote the outcome %q; use ok, failed or unknown", a.Outcome)
	}

	result.Index = uint64(a.Log.Index)
	result.Version = uint64(a.Log.Version)
	result.NoEffect = a.Log.NoEffect
	switch op.Kind {
	case linearizability.Put, linearizability.Delete:
	case linearizability.CAS:
		if a.Swapped == nil {
			return result, fmt.Errorf(`the client program wrote %.200q; the answer to a cas must say "swapped": true or false`,
				mask.Text(line))
		}
		result.Swapped = *a.Swapped
	case linearizability.Get:
		if a.Value == nil {
			return result, fmt.Errorf(`the client program wrote %.200q; the answer to a get must have a value, which is null if the key does not exist`, mask.Text(line))
		}
		fallthrough
	default:
		result.Got = fromJSON(a.Value)
	}
	return result, nil
}
