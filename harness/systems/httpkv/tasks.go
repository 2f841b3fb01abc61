package httpkv

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"raftlab/harness"
	"raftlab/internal/harness/polling"
	"raftlab/internal/text/mask"
)

// administrator is a store with Tasks.
type administrator struct {
	harness.System
	store *System
}

var _ harness.Administrator = administrator{}

func (a administrator) Unwrap() harness.System { return a.store.inspector() }

func (a administrator) Performs(t harness.Task) bool { return a.store.Tasks[t] != "" }

// stranger is a node that no cluster has.
var stranger = harness.Node{Name: "n9999", Address: "n9999.invalid:1"}

var endingDigits = regexp.MustCompile(`\d*$`)

// valuesOf returns the placeholders of a task, each followed by its value.
func valuesOf(node harness.Node) []string {
	host, port, _ := net.SplitHostPort(node.Address)
	_, port2, _ := net.SplitHostPort(second(node, node.Address))
	return []string{
		"{name}", node.Name, "{number}", endingDigits.FindString(node.Name), "{address}", node.Address, "{host}", host, "{port}", port,
		"{address2}", second(node, node.Address), "{port2}", port2,
	}
}

func nodePlaceholders() (names []string) {
	for pair := range slices.Chunk(valuesOf(stranger), 2) {
		names = append(names, pair[0])
	}
	return names
}

// voterPath needs no escapes, because the name of a host has no quotes.
func (s *System) voterPath(node harness.Node) string {
	return strings.NewReplacer(valuesOf(node)...).Replace(s.Paths.Voter)
}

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
		return fmt.Errorf("%w: %q also succeeds for a node that does not exist; it must answer 404 then, or have the path of a voter",
			harness.ErrUnsupported, mask.Text(s.Tasks[t]))
	}
	s.refusesStrangers.Store(status != 0)
	return nil
}

// perform sends the request of a task to a node, and follows redirects. The status is zero if there was no reply.
func (s *System) perform(ctx context.Context, c harness.Cluster, t harness.Task, node string, other harness.Node) (status int, err error) {
	form := parseRequest(s.Tasks[t])
	if form.method == "" {
		return 0, fmt.Errorf("%w: %s has no task %s", harness.ErrUnsupported, s.Name(), t)
	}
	r := form.fill(valuesOf(other)...)

	header := s.header()
	if form.body != "" {
		header.Set("Content-Type", form.contentType())
	}

	endpoint, err := c.Endpoint(ctx, node)
	if err != nil {
		return 0, err
	}
	target := "http://" + endpoint + r.path
	for redirects := 0; ; redirects++ {
		resp, body, err := s.sender().Fetch(ctx, r.method, target, header.Clone(), []byte(r.body))
		if err != nil {
			return 0, fmt.Errorf("%s: %w", r, err)
		}

		got := reply{resp.StatusCode, body}
		if got.isRedirect() && redirects < redirectsMax {
			target, err = s.follow(ctx, resp, target)
			if err != nil {
				return got.status, fmt.Errorf("%s: %s: %w", r, resp.Status, err)
			}
			continue
		}

		isList := t == harness.MemberTask && s.Paths.Voter != ""
		if isList && got.isSuccess() && len(parseDocument(body).selected(s.voterPath(other))) > 0 {
			return got.status, nil // the list may have an error about another member
		}
		if err := s.taskError(r, got); err != nil {
			return got.status, err
		}
		if isList {
			return http.StatusNotFound, fmt.Errorf("%s: the reply has nothing at %s: %s", r, s.voterPath(other), got)
		}
		return got.status, nil
	}
}

// taskError returns nil if the reply confirms a task.
func (s *System) taskError(r request, got reply) error {
	isConfirmed := got.status < 300
	m := undeclared
	if s.Replies != nil {
		m, _ = s.Replies.match(got, notExecuted)
		isConfirmed = got.isSuccess() && m != notExecuted && !got.reportsError()
	}
	if isConfirmed {
		return nil
	}

	err := fmt.Errorf("%s: %s", r, got)
	switch {
	case got.status == http.StatusMethodNotAllowed || got.status == http.StatusNotImplemented:
		return fmt.Errorf("%w: %w", harness.ErrUnsupported, err)
	case m == notExecuted:
		return refusedTask{err}
	}
	return err
}

// refusedTask tells the judge of commands that the request is no longer on its way.
type refusedTask struct{ error }

func (refusedTask) Refused() {}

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
