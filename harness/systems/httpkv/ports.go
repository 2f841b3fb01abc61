package httpkv

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/grpc"
	"raftlab/internal/harness/grpc/guess"
	"raftlab/linearizability"
)

// This file looks for the port for clients among the ports on which the nodes listen.

// WrongPort is an error of Try: the nodes don't serve the requests on the selected port, but they do on other ports.
type WrongPort struct {
	Ports map[string]int // by the name of the node

	answer string // of the selected port
}

func (e *WrongPort) Error() string { return e.answer }

// atPorts is a cluster whose clients connect to other ports.
type atPorts struct {
	harness.Cluster
	ports map[string]int
}

func (c atPorts) Endpoint(ctx context.Context, node string) (string, error) {
	return endpointOfPort(ctx, c.Cluster, node, c.ports[node])
}

// explainByPort takes the error of a trial in which no put has taken effect, and returns a better one if the port is the cause.
func (t *trial) explainByPort(ctx context.Context, failure error) error {
	var first error
	for _, node := range t.nodes {
		err := tryAt(ctx, t.cluster, node, t.probePort)
		if err == nil || mayServeLater(err) { // the other ports get no request then, because their servers may not expect one
			return failure
		}
		if first == nil {
			first = err
		}
	}

	isOtherProtocol := errors.Is(first, grpc.ErrOtherProtocol)
	if isOtherProtocol {
		first = grpc.ErrOtherProtocol // the request is not the cause
	}
	node := t.cluster.Nodes()[0]
	_, selected, _ := net.SplitHostPort(node.Address)
	answer := fmt.Sprintf("%s doesn't serve the requests on port %s (%v)", node.Name, selected, first)

	if ports := t.findPorts(ctx); ports != nil {
		switch err := t.tryPorts(ctx, ports); {
		case err == nil:
			return &WrongPort{Ports: ports, answer: answer}
		case isOtherProtocol || errors.Is(err, ErrNotServed):
			return fmt.Errorf("%s, and on port %d: %w", answer, ports[node.Name], err)
		}
	}

	if isOtherProtocol {
		return t.store.wrong("grpc", "%s, nor on any other port; select the gRPC port with a line such as port: 9000 in x-raftlab, "+
			"or use a client program for TLS", answer)
	}
	return failure
}

// mayServeLater reports whether a node that is starting, or electing its leader, can explain the lack of a reply.
func mayServeLater(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, syscall.ECONNREFUSED)
}

// findPorts returns nil unless each node answers a put on one of its ports.
func (t *trial) findPorts(ctx context.Context) map[string]int {
	host, hasContainers := t.cluster.(containers.Host)
	if !hasContainers {
		return nil
	}

	ports := map[string]int{}
	for _, node := range t.nodes {
		listening, _ := host.Inside().Listening(ctx, node) // without the list, the error of the selected port stands
		i := slices.IndexFunc(listening, func(port int) bool {
			return tryAt(ctx, atPorts{t.cluster, map[string]int{node: port}}, node, t.probePort) == nil
		})
		if i < 0 {
			return nil
		}
		ports[node] = listening[i]
	}
	return ports
}

// tryPorts returns nil if a get at these ports returns the value of a put.
func (t *trial) tryPorts(ctx context.Context, ports map[string]int) error {
	other := t.store.newTrial(atPorts{t.cluster, ports})
	defer t.store.cluster.Store(&t.cluster)

	var err error
	if t.store.lacksRequests() {
		err = other.discover(ctx)
	} else if err = other.register(ctx); err == nil {
		err = other.findWriter(ctx)
	}

	if other.hasWriter() || errors.As(err, new(*Incomplete)) {
		return nil
	}
	return err
}

// probePort returns nil if the server at an endpoint knows the request for a put, even if it refuses to execute it.
func (t *trial) probePort(ctx context.Context, endpoint string) error {
	s := t.store
	if s.lacksRequests() {
		schema, err := s.schemaAt(ctx, endpoint)
		if err != nil {
			return err
		}
		lines := guess.Requests(schema, linearizability.Put)
		if len(lines) == 0 {
			return s.noGuess(linearizability.Put, schema)
		}
		s = s.with(map[linearizability.Kind]string{linearizability.Put: lines[0]}, schema)
	}

	r, header := s.newClient(nil, nil).requestFor(linearizability.Operation{Kind: linearizability.Put, Key: t.newKey(), Value: "probe"})
	got, err := s.ask(ctx, endpoint, s.formOf(linearizability.Put), r, header)
	if err == nil && (got.status.isUnsupported() || got.status.isNotFound() && !noLeader.Match(got.body)) {
		return errors.New(got.String())
	}
	return err
}
