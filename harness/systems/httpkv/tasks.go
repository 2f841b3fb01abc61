package httpkv

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"raftlab/harness"
	"raftlab/internal/harness/control"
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

// voterPath escapes nothing in a JSONPath, because the name of a host has no quotes.
func (s *System) voterPath(node harness.Node) string {
	pairs := valuesOf(node)
	for i := 1; i < len(pairs) && isExpression(s.Paths.Voter); i += 2 {
		pairs[i] = regexp.QuoteMeta(pairs[i])
	}
	return strings.NewReplacer(pairs...).Replace(s.Paths.Voter)
}

func (a administrator) Perform(ctx context.Context, c harness.Cluster, t harness.Task, node, other string) error {
	s := a.store
	nodes := c.Nodes()
	i := slices.IndexFunc(nodes, func(n harness.Node) bool { return n.Name == other })
	if i < 0 {
		return fmt.Errorf("%s: there is no node %s", s.Name(), other)
	}

	if !a.Performs(t) {
		return fmt.Errorf("%w: %s has no task %s", harness.ErrUnsupported, s.Name(), t)
	}
	if t != harness.MemberTask {
		return s.change(ctx, c, t, node, nodes[i])
	}

	status, err := s.askMember(ctx, c, node, nodes[i])
	// In some stores only the leader knows the members, but a leader cannot witness its own removal.
	if err != nil && status != 0 && !status.isNotFound() {
		if leader := s.leader(ctx, c); leader != "" && leader != node {
			node = leader
			_, err = s.askMember(ctx, c, node, nodes[i])
		}
	}
	if err != nil || s.refusesStrangers.Load() {
		return err
	}

	status, err = s.askMember(ctx, c, node, stranger)
	if err == nil {
		return fmt.Errorf("%w: %q also succeeds for a node that does not exist; it must return %s in that case, or you must set a voter path",
			harness.ErrUnsupported, mask.Text(s.Tasks[t]), s.example("404", "NOT_FOUND"))
	}
	s.refusesStrangers.Store(status != 0)
	return nil
}

// send sends one request of a task to a node, and follows redirects. The reply is nil if there was none.
func (s *System) send(ctx context.Context, c harness.Cluster, line, node string, other harness.Node) (request, *reply, error) {
	form := parseRequest(line)
	r := form.fill(valuesOf(other)...)
	endpoint, err := c.Endpoint(ctx, node)
	if err != nil {
		return r, nil, err
	}

	if s.GRPC != nil {
		got, err := s.ask(ctx, endpoint, form, r, s.header(form))
		return r, got, err
	}

	target := "http://" + endpoint + r.path
	for redirects := 0; ; redirects++ {
		resp, body, err := s.sender().Fetch(ctx, r.method, target, s.header(form), []byte(r.body))
		if err != nil {
			return r, nil, fmt.Errorf("%s: %w", r, err)
		}

		got := &reply{code(resp.StatusCode), body}
		if !got.status.isRedirect() || redirects == redirectsMax {
			return r, got, nil
		}
		target, err = s.follow(ctx, resp, target)
		if err != nil {
			return r, got, fmt.Errorf("%s: %s: %w", r, resp.Status, err)
		}
	}
}

// meaningOfTask returns the item that matches the reply to a task.
func (s *System) meaningOfTask(t harness.Task, got reply) item {
	if s.Replies == nil && got.status.isPositive() {
		return item{meaning: confirmed}
	}

	it, err := s.interpreter().match(string(t), got)
	if err != nil {
		s.interpreter().doubts.raise(err)
	}
	return it
}

// askMember returns nil if `other` is a voter. The status is zero if there was no reply, and 404 if a list lacks the node.
func (s *System) askMember(ctx context.Context, c harness.Cluster, node string, other harness.Node) (status code, err error) {
	r, got, err := s.send(ctx, c, s.Tasks[harness.MemberTask], node, other)
	if got == nil {
		return 0, err
	}
	if err != nil {
		return got.status, err
	}

	isList := s.Paths.Voter != ""
	if isList && got.isSuccess() && len(parseDocument(got.body).selected(s.voterPath(other))) > 0 {
		return got.status, nil // the list may have an error about another member
	}
	m := s.meaningOfTask(harness.MemberTask, *got).meaning
	if !got.isSuccess() || m.isRefusal() {
		return got.status, taskError(r, *got, m)
	}
	if isList {
		return http.StatusNotFound, fmt.Errorf("%s: the reply has nothing at %s: %s", r, s.voterPath(other), got)
	}
	return got.status, nil
}

// change sends the requests of a task, and returns nil if each was confirmed. It goes on after a refusal, because the lab repeats a task
// until it shows, and a store may refuse a step that it has already taken.
func (s *System) change(ctx context.Context, c harness.Cluster, t harness.Task, node string, other harness.Node) error {
	var failures []string
	var last error
	isRefused := true
	for _, line := range requestsOf(s.Tasks[t]) {
		r, got, err := s.send(ctx, c, line, node, other)
		if err != nil {
			return err
		}

		it := s.meaningOfTask(t, *got)
		s.interpreter().noteTask(t, line, it, *got, control.Names(c))
		isRefused = isRefused && it.meaning == notExecuted
		if it.meaning != confirmed {
			last = taskError(r, *got, it.meaning)
			failures = append(failures, last.Error())
		}
	}

	if last == nil || isRefused || errors.Is(last, harness.ErrUnsupported) {
		return last
	}
	return errors.New(strings.Join(failures, " · "))
}

// taskError returns the error for a reply that does not confirm a task.
func taskError(r request, got reply, m meaning) error {
	err := fmt.Errorf("%s: %s", r, got)
	switch {
	case got.status.isUnsupported():
		return fmt.Errorf("%w: %w", harness.ErrUnsupported, err)
	case m == notExecuted:
		return refusedTask{err}
	case m == undeclared && got.status.isPositive():
		return fmt.Errorf("%w (this reply is not listed in confirmed)", err)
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
