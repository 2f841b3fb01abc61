package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"raftlab/harness/attempt"
	"raftlab/harness/workload"
	"raftlab/linearizability"
)

// Kinds returns the functions of the workloads registers, watch, lease and lock.
func (s *System) Kinds() (kinds []linearizability.Kind) {
	for _, w := range []workload.Workload{workload.Registers, workload.Watches, workload.Leases, workload.Locks} {
		kinds = append(append(kinds, w.Functions...), w.Optional...)
	}
	return kinds
}

// object is a JSON object of a request. The gateway requires keys and values in base64, which is how Go encodes bytes.
type object = map[string]any

// composed are the functions that may need several requests. Each returns its output, or nil.
var composed = map[linearizability.Kind]func(*steps) (any, error){
	workload.Change: (*steps).change, workload.ChangeMany: (*steps).change,
	workload.Grant: (*steps).grant, workload.Refresh: (*steps).refresh, workload.Exists: (*steps).exists,
	workload.Acquire: (*steps).acquire, workload.Await: (*steps).await, workload.Release: (*steps).release,
	workload.Renew: (*steps).renew, workload.FencedWrite: (*steps).fencedWrite,
}

// steps sends the requests of one operation.
type steps struct {
	ctx    context.Context
	sender *attempt.Sender
	url    string
	op     linearizability.Operation
	wrote  bool // the node may have received a request whose effect a client can see
}

func (s *steps) execute(function func(*steps) (any, error)) linearizability.Result {
	output, err := function(s)
	switch {
	case err != nil && s.wrote:
		return attempt.Unknown("%v", err)
	case err != nil:
		return attempt.Failed("%v", err)
	case output == nil:
		return linearizability.Result{Outcome: linearizability.OK}
	}

	text, _ := json.Marshal(output) // cannot fail for numbers and strings
	return linearizability.Result{Outcome: linearizability.OK, Got: linearizability.Value(string(text))}
}

// read sends a request that changes no key.
func (s *steps) read(path string, request object, reply any) error {
	body, _ := json.Marshal(request) // cannot fail for simple values
	resp, text, err := s.sender.Fetch(s.ctx, http.MethodPost, s.url+path, nil, body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode != http.StatusOK:
		err = fmt.Errorf("%s: %.200s", resp.Status, text)
	default:
		err = json.Unmarshal(text, reply)
	}
	if err != nil {
		return fmt.Errorf("%w: %s: %w", errRefused, path, err)
	}
	return nil
}

var errRefused = errors.New("no valid reply")

func (s *steps) write(path string, request object, reply any) error {
	err := s.read(path, request, reply)
	s.wrote = s.wrote || err == nil || errors.Is(err, errRefused) || errors.Is(err, attempt.ErrNoReply)
	return err
}

// keysOf returns the start and the end of the range of keys that begin with name and a slash.
func keysOf(name string) (key, end []byte) { return []byte(name + "/"), []byte(name + "0") }
