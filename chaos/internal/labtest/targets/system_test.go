package targets

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/linearizability"
)

// witnesses is the system of testdata/witness. It has each optional interface that a fault at a named target needs.
type witnesses struct {
	harness.Connector
	ownClock bool // otherwise, clock-skew changes the wall clock from outside
	ids      atomic.Int64
}

func (*witnesses) Name() string                                   { return "witness" }
func (*witnesses) Spec(harness.Node, []harness.Node) harness.Spec { return harness.Spec{} }
func (*witnesses) Kinds() []linearizability.Kind                  { return workload.IDs.Functions }
func (*witnesses) Commands() []string                             { return []string{"command"} }
func (*witnesses) Performs(t harness.Task) bool                   { return t != harness.TransferTask }
func (*witnesses) FailpointAddress(endpoint string) string        { return endpoint }
func (s *witnesses) HasClock() bool                               { return s.ownClock }

func (s *witnesses) get(ctx context.Context, endpoint, path string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+endpoint+path, nil)
	if err != nil {
		return "", err
	}
	response, err := (&http.Transport{DialContext: s.DialContext, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", path, response.Status)
	}
	text, err := io.ReadAll(response.Body)
	return string(text), err
}

func (s *witnesses) ask(ctx context.Context, endpoint, path string) error {
	_, err := s.get(ctx, endpoint, path)
	return err
}

func (s *witnesses) Ready(ctx context.Context, endpoint string) error {
	return s.ask(ctx, endpoint, "/")
}

func (s *witnesses) RunCommand(ctx context.Context, c harness.Cluster, node, name string) error {
	endpoint, err := c.Endpoint(ctx, node)
	if err != nil {
		return err
	}
	return s.ask(ctx, endpoint, "/"+name)
}

func (s *witnesses) Perform(ctx context.Context, c harness.Cluster, t harness.Task, _, other string) error {
	return s.RunCommand(ctx, c, other, string(t))
}

func (s *witnesses) ReadClock(ctx context.Context, endpoint string) (harness.ClockReading, error) {
	began := time.Now()
	text, err := s.get(ctx, endpoint, "/clock")
	half := time.Since(began) / 2
	var reads, counted int64
	if err == nil {
		_, err = fmt.Sscan(text, &reads, &counted)
	}
	return harness.ClockReading{Reads: time.Unix(0, reads), At: began.Add(half), Error: half, Ticks: uint64(counted / 1e7), TickEvery: 1e7}, err
}

func (s *witnesses) ChangeClock(ctx context.Context, endpoint string, change harness.ClockChange) error {
	return s.ask(ctx, endpoint, fmt.Sprintf("/clock/change?jump=%v&rate=%v", change.Jump, change.Rate))
}

func (s *witnesses) ResetClock(ctx context.Context, endpoint string) error {
	return s.ask(ctx, endpoint, "/clock/reset")
}

func (s *witnesses) Dial(_ string, endpoint func(context.Context) (string, error)) (harness.Client, error) {
	return client{s, endpoint}, nil
}

type client struct {
	*witnesses
	endpoint func(context.Context) (string, error)
}

func (client) Close() error { return nil }

func (c client) Do(ctx context.Context, _ linearizability.Operation) linearizability.Result {
	endpoint, err := c.endpoint(ctx)
	if err == nil {
		err = c.ask(ctx, endpoint, "/work")
	}
	if err != nil {
		return linearizability.Result{Outcome: linearizability.Unknown, Error: err.Error()}
	}
	id := strconv.FormatInt(c.ids.Add(1), 10)
	return linearizability.Result{Outcome: linearizability.OK, Got: &id}
}
