package httpkv

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// Unwrap lets harness.Capability find an Administrator if the store has Tasks, and an Inspector if it has a StatusPath. Otherwise, it
// returns nil.
func (s *System) Unwrap() harness.System {
	if len(s.Tasks) > 0 {
		return administrator{System: s, store: s}
	}
	return s.inspector()
}

func (s *System) inspector() harness.System {
	if s.StatusPath == "" {
		return nil
	}
	return inspector{System: s, store: s}
}

// inspector is a store with a StatusPath. It embeds only the interface, so it has no method Unwrap.
type inspector struct {
	harness.System
	store *System
}

var _ harness.AppliedReporter = inspector{}

func (inspector) ReportsOnlyLeader() {}

func (i inspector) ReportsApplied() bool { return i.store.applied.Load() }

func (i inspector) Inspect(ctx context.Context, endpoint string) (harness.Status, error) {
	s := i.store
	got, err := s.askStatus(ctx, endpoint)
	if err != nil {
		return harness.Status{}, err
	}
	if !got.status.isPositive() {
		return harness.Status{}, s.wrong("status", "%s: %s", s.statusRequest(), got)
	}

	status, err := s.readStatus(*got)
	if err != nil {
		return harness.Status{}, err
	}

	status.Role = strings.ToLower(status.Role)
	if status.Applied > 0 || status.Hash != "" {
		s.applied.Store(true)
	}
	return status, nil
}

func (s *System) askStatus(ctx context.Context, endpoint string) (*reply, error) {
	target, err := s.statusEndpoint(ctx, endpoint)
	if err != nil {
		return nil, err
	}

	r := s.statusRequest()
	got, err := s.ask(ctx, target, r, r, s.header(request{}))
	if err != nil {
		s.statusAt.Delete(endpoint) // a restart can change a published port
	}
	return got, err
}

func (s *System) statusRequest() request {
	if s.GRPC != nil {
		return parseRequest(s.StatusPath)
	}
	return request{method: http.MethodGet, path: s.StatusPath}
}

// portFinder is a cluster whose nodes may have their ports published elsewhere.
type portFinder interface {
	EndpointOf(ctx context.Context, node string, port int) (string, error)
}

// statusEndpoint returns the address of the status of the node at an endpoint. Only the cluster knows it: if the endpoint is a published
// port, the second port of its host belongs to some other program.
func (s *System) statusEndpoint(ctx context.Context, endpoint string) (string, error) {
	if len(s.StatusPorts) == 0 {
		return endpoint, nil
	}
	if known, isKnown := s.statusAt.Load(endpoint); isKnown {
		return known.(string), nil
	}

	c := s.cluster.Load()
	node := s.nodeAt(ctx, "http://"+endpoint+"/")
	if c == nil || node == "" {
		return "", fmt.Errorf("%s: no known node has the address %s", s.Name(), endpoint)
	}
	port := cmp.Or(s.StatusPorts[node], s.StatusPorts[""])
	if port == 0 {
		return "", s.wrong("status-port", "no port is given for %s", node)
	}

	target, err := endpointOfPort(ctx, *c, node, port)
	if errors.Is(err, errOnlyClientPort) {
		return "", s.wrong("status-port", "the %s backend %v", (*c).Backend(), err)
	}
	if err == nil {
		s.statusAt.Store(endpoint, target)
	}
	return target, err
}

var errOnlyClientPort = errors.New("can only reach the client port")

// endpointOfPort is harness.Cluster.Endpoint for any port of a node.
func endpointOfPort(ctx context.Context, c harness.Cluster, node string, port int) (string, error) {
	if finder, finds := c.(portFinder); finds {
		return finder.EndpointOf(ctx, node, port)
	}
	if _, isVirtual := c.(control.Exact); !isVirtual {
		return "", errOnlyClientPort
	}

	endpoint, err := c.Endpoint(ctx, node)
	if err != nil {
		return "", err
	}
	host, _, err := net.SplitHostPort(endpoint)
	return net.JoinHostPort(host, strconv.Itoa(port)), err
}

func (s *System) readStatus(got reply) (harness.Status, error) {
	if s.Paths.hasRole() {
		status, found := s.statusIn(got.body)
		for _, required := range []namedPath{{"role", s.Paths.Role}, {"node-id", s.Paths.NodeID}, {"term", s.Paths.Term}} {
			if required.path != "" && !slices.Contains(found, required.name) {
				return harness.Status{}, s.wrong(required.name, "the status has no valid value at %s: %s", required.path, got)
			}
		}
		return status, nil
	}

	parse := s.ParseStatus
	if parse == nil {
		parse = parseStatus
	}
	status, err := parse(got.body)
	if err != nil {
		return harness.Status{}, fmt.Errorf("%s: cannot read the status %.200q: %w", s.Name(), got.body, err)
	}
	return status, nil
}

// statusIn returns what the paths select in a body, and the names of those that have selected a value of the right type.
func (s *System) statusIn(body []byte) (status harness.Status, found []string) {
	numbers := map[string]*uint64{
		"term": &status.Term, "commit": &status.Commit, "applied": &status.Applied, "snapshot": &status.Snapshot,
		"last-index": &status.LastIndex,
	}

	d := parseDocument(body)
	for _, field := range s.Paths.ofStatus() {
		if field.path == "" {
			continue
		}
		text, fits := d.text(field.path)
		if !fits {
			continue
		}

		switch field.name {
		case "role":
			status.Role = cmp.Or(s.Roles[text], roleOf(text))
			fits = text != ""
		case "node-id":
			status.Role = "follower" // also if the node knows no leader, and leaves that field out
			fits = text != ""
		case "leader-id":
			if own, _ := d.text(s.Paths.NodeID); own == text && text != "" {
				status.Role = "leader"
			}
		case "hash":
			status.Hash = text
		case "vote":
			status.Vote = &text
			if text == "0" || text == "-1" { // stores with numbered nodes write "no vote" so
				status.Vote = new("")
			}
		default:
			var number int64
			number, fits = d.number(field.path)
			*numbers[field.name] = uint64(max(0, number)) // an empty log may have the index -1
		}
		if fits {
			found = append(found, field.name)
		}
	}
	return status, found
}

// rolePrefix matches the beginning of StateLeader, NODE_STATE_LEADER and Role.LEADER.
var rolePrefix = regexp.MustCompile(`^\w*(state|role)_|^state|.*\.`)

func roleOf(text string) string {
	switch text {
	case "true":
		return "leader"
	case "false":
		return "follower"
	}
	return rolePrefix.ReplaceAllString(strings.ToLower(text), "")
}

func isUnknownRole(role string) bool {
	return !slices.Contains([]string{"", "leader", "follower", "learner"}, role) && !strings.Contains(role, "candidate")
}

// parseStatus is the default of System.ParseStatus.
func parseStatus(body []byte) (harness.Status, error) {
	var reply struct {
		Role, Hash                string
		Term                      *uint64
		Commit, Applied, Snapshot uint64
	}
	err := json.Unmarshal(body, &reply)
	if err == nil && (reply.Role == "" || reply.Term == nil) {
		err = errors.New(`it lacks "role" or "term"`)
	}
	if err != nil {
		return harness.Status{}, fmt.Errorf("%w; for another form, set ParseStatus or Paths", err)
	}

	return harness.Status{
		Role: reply.Role, Term: *reply.Term, Commit: reply.Commit, Applied: reply.Applied, Hash: reply.Hash, Snapshot: reply.Snapshot,
	}, nil
}
