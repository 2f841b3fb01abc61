package httpkv

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"raftlab/harness"
	"raftlab/internal/harness/polling"
)

// administrator is a store with Tasks.
type administrator struct {
	harness.System
	store *System
}

var _ harness.Administrator = administrator{}

func (a administrator) Unwrap() harness.System { return a.store.inspector() }

func (a administrator) Performs(t harness.Task) bool { return a.store.Tasks[t] != "" }

var (
	knownTasks  = []harness.Task{harness.AddTask, harness.RemoveTask, harness.MemberTask, harness.LearnerTask, harness.TransferTask}
	taskRequest = regexp.MustCompile(`(?s)^([A-Z]+) +(/\S*)\s*(.*)$`) // method, path, body
)

func (s *System) checkTasks() error {
	for _, t := range slices.Sorted(maps.Keys(s.Tasks)) {
		if !slices.Contains(knownTasks, t) {
			return fmt.Errorf("%s: Tasks has the key %q, which is none of %q", s.Name(), t, knownTasks)
		}
		if !taskRequest.MatchString(s.Tasks[t]) {
			return fmt.Errorf(`%s: the task %s is %q; it must be a request such as "PUT /members/{name}"`, s.Name(), t, s.Tasks[t])
		}
	}
	return nil
}

// stranger is a node that no cluster has.
var stranger = harness.Node{Name: "n0", Address: "n0.invalid:1"}

func (a administrator) Perform(ctx context.Context, c harness.Cluster, t harness.Task, node, other string) error {
	s := a.store
	nodes := c.Nodes()
	i := slices.IndexFunc(nodes, func(n harness.Node) bool { return n.Name == other })
	if i < 0 {
		return fmt.Errorf("%s: there is no node %s", s.Name(), other)
	}

	status, err := s.perform(ctx, c, t, node, nodes[i])
	if t != harness.MemberTask {
		return err
	}

	// In some stores only the leader knows the members, but a leader cannot witness its own removal.
	if err != nil && status != 0 && status != http.StatusNotFound {
		if leader := s.leader(ctx, c); leader != "" && leader != node {
			node = leader
			_, err = s.perform(ctx, c, t, node, nodes[i])
		}
	}
	if err != nil || s.refusesStrangers.Load() {
		return err
	}

	status, err = s.perform(ctx, c, t, node, stranger)
	if err == nil {
		return fmt.Errorf("%w: %q also succeeds for a node that does not exist; it must answer 404 then", harness.ErrUnsupported, s.Tasks[t])
	}
	s.refusesStrangers.Store(status != 0)
	return nil
}

// perform sends the request of a task to a node, and follows redirects. The status is zero if there was no reply.
func (s *System) perform(ctx context.Context, c harness.Cluster, t harness.Task, node string, other harness.Node) (status int, err error) {
	host, port, _ := net.SplitHostPort(other.Address)
	_, port2, _ := net.SplitHostPort(second(other, other.Address))
	placeholders := strings.NewReplacer("{name}", other.Name, "{address}", other.Address, "{host}", host, "{port}", port,
		"{address2}", second(other, other.Address), "{port2}", port2)

	request := taskRequest.FindStringSubmatch(placeholders.Replace(s.Tasks[t]))
	if request == nil {
		return 0, fmt.Errorf("%w: %s has no task %s", harness.ErrUnsupported, s.Name(), t)
	}
	method := request[1]
	path := request[2]
	body := []byte(request[3])

	header := s.header()
	if json.Valid(body) {
		header.Set("Content-Type", "application/json")
	} else if len(body) > 0 {
		header.Set("Content-Type", "application/x-www-form-urlencoded")
	}

	endpoint, err := c.Endpoint(ctx, node)
	if err != nil {
		return 0, err
	}
	target := "http://" + endpoint + path
	for redirects := 0; ; redirects++ {
		resp, reply, err := s.sender().Fetch(ctx, method, target, header.Clone(), body)
		if err != nil {
			return 0, fmt.Errorf("%s: %s %s: %w", s.Name(), method, path, err)
		}

		status = resp.StatusCode
		if status < 300 {
			return status, nil
		}
		if status < 400 && redirects < redirectsMax {
			target, err = s.follow(ctx, resp, target)
			if err == nil {
				continue
			}
			return status, fmt.Errorf("%s: %s %s: %s: %w", s.Name(), method, path, resp.Status, err)
		}

		err = fmt.Errorf("%s: %s %s: %s: %.200s", s.Name(), method, path, resp.Status, bytes.TrimSpace(reply))
		if status == http.StatusMethodNotAllowed || status == http.StatusNotImplemented {
			err = fmt.Errorf("%w: %w", harness.ErrUnsupported, err)
		}
		return status, err
	}
}

// leader returns the node with the highest term among those that claim to lead, or an empty string.
func (s *System) leader(ctx context.Context, c harness.Cluster) (leader string) {
	statuses, _, _ := polling.InspectAll(ctx, c, s) // empty without a StatusPath
	for _, node := range slices.Sorted(maps.Keys(statuses)) {
		if statuses[node].Role == "leader" && statuses[node].Term >= statuses[leader].Term {
			leader = node
		}
	}
	return leader
}
