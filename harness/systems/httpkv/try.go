package httpkv

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

// ErrNotServed is an error of Try: a node has refused a request or not answered, but a cluster that still elects its leader may serve later.
var ErrNotServed = errors.New("the request was not served")

// Try sends each request that does not change the members to a cluster without faults. Its error shows the first request that does not
// fit the fields, with the reply. The notes have one line for each thing that a user should know. Try needs Replies, and writes only keys
// that begin with "raftlab-".
func (s *System) Try(ctx context.Context, c harness.Cluster) (notes []string, err error) {
	t := &trial{store: s, cluster: c, key: fmt.Sprintf("raftlab-%d", time.Now().UnixMilli())}
	t.client = &client{system: s, sender: s.sender()}
	for _, node := range control.Names(c) { // a redirect may name any of them
		s.endpoints.Store(node, func(ctx context.Context) (string, error) { return c.Endpoint(ctx, node) })
	}

	steps := []func(context.Context) error{t.findWriter, t.compareReplies, t.tryFunctions, t.tryOtherNodes, t.tryStatus, t.tryMember}
	for _, step := range steps {
		err := step(ctx)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := s.checkWordings(); err != nil {
		return nil, err
	}
	return t.notes, nil
}

type trial struct {
	store   *System
	cluster harness.Cluster
	client  *client
	key     string
	value   string // that the key has
	writer  string // the node that has confirmed a put
	put     exchange
	count   int64
	last    exchange
	notes   []string
}

// exchange is an operation of a trial.
type exchange struct {
	linearizability.Result
	node    string
	request request
	reply   *reply // the last one; nil if there was none
}

func (e exchange) String() string {
	answer := e.Error
	if e.reply != nil {
		answer = e.reply.String()
	}
	return fmt.Sprintf("request to %s: %s · reply: %s", e.node, e.request, answer)
}

func (e exchange) isOK() bool { return e.Outcome == linearizability.OK }

func (e exchange) shows(value string) bool {
	return e.isOK() && (e.Got == nil && value == "" || e.Got != nil && *e.Got == value)
}

const trialTimeout = 3 * time.Second

func (t *trial) do(ctx context.Context, node string, op linearizability.Operation) exchange {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()

	t.count++
	op.ID = time.Now().UnixMicro() + t.count // above the numbers of the run that follows
	e := exchange{node: node}
	e.request, _ = t.store.requestFor(op)

	endpoint, err := t.cluster.Endpoint(ctx, node)
	if err != nil {
		e.Error = err.Error()
	} else {
		e.Result, e.reply = t.client.execute(ctx, endpoint, op, redirectsMax)
	}
	t.last = e
	return e
}

func (t *trial) write(ctx context.Context, node string, kind linearizability.Kind, expect string) (_ exchange, value string) {
	value = fmt.Sprintf("value-%d", t.count)
	return t.do(ctx, node, linearizability.Operation{Kind: kind, Key: t.key, Value: value, Expect: expect}), value
}

func (t *trial) get(ctx context.Context, node, key string) exchange {
	return t.do(ctx, node, linearizability.Operation{Kind: linearizability.Get, Key: key})
}

// eventually repeats a look for some seconds until it succeeds. A store that shows a write late has a bug, which is for a run to find.
func eventually(ctx context.Context, succeeds func() bool) bool {
	for began := time.Now(); !succeeds(); {
		if time.Since(began) > trialTimeout || !sleep.For(ctx, 100*time.Millisecond) {
			return false
		}
	}
	return true
}

// awaitValue reads the key at the writer until it has the value. The empty value stands for a missing key.
func (t *trial) awaitValue(ctx context.Context, value string) (read exchange, shows bool) {
	shows = eventually(ctx, func() bool {
		read = t.get(ctx, t.writer, t.key)
		return read.shows(value)
	})
	return read, shows
}

func (t *trial) findWriter(ctx context.Context) error {
	var refusals []exchange
	for _, node := range control.Names(t.cluster) {
		put, value := t.write(ctx, node, linearizability.Put, "")
		if put.isOK() {
			t.writer = node
			t.put = put
			t.value = value
			return nil
		}
		refusals = append(refusals, put)
	}

	// Only the leader may look at the request, while its followers refuse any.
	if i := slices.IndexFunc(refusals, t.blamesRequest); i >= 0 {
		field := "put"
		if refusals[i].reply.status < 300 {
			field = string(confirmed)
		}
		return t.store.wrong(field, "no node confirms a put · %s", refusals[i])
	}
	return fmt.Errorf("%w · %s", ErrNotServed, refusals[0])
}

// compareReplies sends a put to each node, because the writer may be a follower whose refusal looks like a success.
func (t *trial) compareReplies(ctx context.Context) error {
	for _, node := range control.Names(t.cluster) {
		t.do(ctx, node, linearizability.Operation{Kind: linearizability.Put, Key: t.key + "-other", Value: t.value})
	}
	return t.store.checkWordings()
}

// mayLackLeader reports whether an election can explain why an operation has not succeeded.
func (t *trial) mayLackLeader(e exchange) bool {
	if e.reply == nil {
		return true
	}
	m, _ := t.store.Replies.match(*e.reply, notExecuted)
	speaksOfLeader := e.Outcome == linearizability.Unknown && strings.Contains(strings.ToLower(string(e.reply.body)), "leader")
	return !e.isOK() && (m == notExecuted || speaksOfLeader)
}

// blamesRequest reports whether a wait is unlikely to change the reply to a put.
func (t *trial) blamesRequest(e exchange) bool {
	if t.mayLackLeader(e) {
		return false
	}
	return e.reply.status < 300 || slices.Contains([]int{
		http.StatusBadRequest, http.StatusUnauthorized, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusUnsupportedMediaType,
		http.StatusUnprocessableEntity, http.StatusNotImplemented,
	}, e.reply.status)
}

// tryFunctions sends the requests of clients to the writer.
func (t *trial) tryFunctions(ctx context.Context) error {
	for _, step := range []func(context.Context) error{t.tryGet, t.tryCAS, t.tryDelete} {
		err := step(ctx)
		if err != nil && t.mayLackLeader(t.last) {
			return fmt.Errorf("%w · %s", ErrNotServed, t.last)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *trial) tryGet(ctx context.Context) error {
	read, shows := t.awaitValue(ctx, t.value)
	switch {
	case shows:
	case read.reply != nil && read.reply.isSuccess() && strings.Contains(string(read.reply.body), t.value):
		return t.store.wrong("value", "write the path at which this reply has %s · %s", t.value, read)
	default:
		return t.store.wrong("get", "after a confirmed put of %s, a get does not return it · %s · %s", t.value, t.put, read)
	}

	if read := t.get(ctx, t.writer, t.key+"-absent"); !read.shows("") {
		return t.store.wrong(string(missing), "it does not match the reply for a key that does not exist; "+
			"write its status code, and after 200 a text of its body · %s", read)
	}
	return nil
}

func (t *trial) tryCAS(ctx context.Context) error {
	if !slices.Contains(t.store.Kinds(), linearizability.CAS) {
		return nil
	}

	old := t.value
	swap, value := t.write(ctx, t.writer, linearizability.CAS, old)
	if !swap.Swapped {
		return t.store.wrong("cas", "it does not swap the expected value; correct or delete it · %s", swap)
	}
	if read, shows := t.awaitValue(ctx, value); !shows {
		return t.store.wrong("cas", "it was confirmed, but a get does not return %s · %s · %s", value, swap, read)
	}
	t.value = value

	if refused, _ := t.write(ctx, t.writer, linearizability.CAS, old); !refused.isOK() || refused.Swapped {
		return t.store.wrong(string(mismatch), "it does not match the reply to a cas that expects another value than %s · %s", value, refused)
	}
	return nil
}

func (t *trial) tryDelete(ctx context.Context) error {
	if !slices.Contains(t.store.Kinds(), linearizability.Delete) {
		return nil
	}

	deletion := t.do(ctx, t.writer, linearizability.Operation{Kind: linearizability.Delete, Key: t.key})
	if !deletion.isOK() {
		return t.store.wrong("delete", "it was not confirmed; correct or delete it · %s", deletion)
	}
	if read, shows := t.awaitValue(ctx, ""); !shows {
		return t.store.wrong("delete", "it was confirmed, but a get does not show a missing key · %s · %s", deletion, read)
	}
	return nil
}

// tryOtherNodes looks for refusals that would be taken for a success, or for an answer.
func (t *trial) tryOtherNodes(ctx context.Context) error {
	var unknown *exchange
	for _, node := range control.Names(t.cluster) {
		put, value := t.write(ctx, node, linearizability.Put, "")
		if put.Outcome == linearizability.Unknown && put.reply != nil {
			unknown = new(put)
		}
		if !put.isOK() {
			put, value = t.write(ctx, t.writer, linearizability.Put, "")
		}
		if !put.isOK() { // the leader has changed
			continue
		}

		if read, shows := t.awaitValue(ctx, value); !shows && read.isOK() {
			return t.store.wrong(string(notExecuted), "%s does not show a put that %s has confirmed; if this reply is a refusal, add it; "+
				"otherwise the nodes are no cluster · %s · %s", t.writer, put.node, put, read)
		}
		if read := t.get(ctx, node, t.key); read.Got != nil && !strings.HasPrefix(*read.Got, "value-") {
			return t.store.wrong(string(notExecuted), "this reply would count as a value; if it is a refusal, add it · %s", read)
		}
	}

	if unknown != nil {
		t.notes = append(t.notes, fmt.Sprintf("the outcome of this put counts as unknown; if such a write never takes effect, "+
			"add the reply to %s · %s", notExecuted, unknown))
	}
	return nil
}

func (t *trial) tryStatus(ctx context.Context) error {
	s := t.store
	if s.StatusPath == "" {
		return nil
	}

	var err error
	eventually(ctx, func() bool {
		err = t.askStatuses(ctx)
		return err == nil
	})
	return err
}

// askStatuses returns nil if a node leads, and each path is in the status of some node.
func (t *trial) askStatuses(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()

	s := t.store
	shown := map[string]exchange{}
	found := map[string]bool{}
	var roles []string
	for _, node := range control.Names(t.cluster) {
		e := exchange{node: node, request: request{method: http.MethodGet, path: s.StatusPath}}
		endpoint, err := t.cluster.Endpoint(ctx, node)
		if err == nil {
			e.reply, err = s.askStatus(ctx, endpoint)
		}
		if err != nil {
			e.Error = err.Error()
		}
		if err != nil || !e.reply.isSuccess() {
			return s.wrong("status", "the node does not report it · %s", e)
		}

		status, paths := s.Paths.status(e.reply.body)
		for _, name := range paths {
			found[name] = true
		}
		roles = append(roles, status.Role)
		shown[node] = e
	}

	if lacking := s.lackingPath(found); lacking != nil {
		return s.wrong(lacking.name, "no status has a fitting value at %s · %s", lacking.path, shown[t.writer])
	}
	if s.Paths.Role != "" && !slices.Contains(roles, "leader") {
		return s.wrong("role", "the nodes have the roles %q, and none is the leader · %s", roles, shown[t.writer])
	}
	return nil
}

// tryMember asks about each node. One that still joins gets only a note.
func (t *trial) tryMember(ctx context.Context) error {
	if t.store.Tasks[harness.MemberTask] == "" {
		return nil
	}

	ask := func(node string) error {
		ctx, cancel := context.WithTimeout(ctx, trialTimeout)
		defer cancel()
		return administrator{store: t.store}.Perform(ctx, t.cluster, harness.MemberTask, t.writer, node)
	}
	for _, node := range control.Names(t.cluster) {
		var err error
		isVoter := eventually(ctx, func() bool {
			err = ask(node)
			return err == nil
		})

		switch {
		case isVoter:
		case node == t.writer || errors.Is(err, harness.ErrUnsupported):
			return t.store.wrong("member", "it does not show that %s is a voter · %v", node, err)
		default:
			t.notes = append(t.notes, fmt.Sprintf("the request member does not show that %s is a voter · %v", node, err))
		}
	}
	return nil
}
