package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"raftlab/node/internal/nodetest"
	"raftlab/raft"
	"raftlab/raft/rafttest"
)

// wires is an in-memory network between nodes.
type wires struct {
	mu     sync.Mutex
	nodes  map[raft.ID]*Node
	broken error // if not nil, each request fails with this error
	lost   bool  // if true, the leader executes each failing request: only the reply is lost
	served int
	delay  func(request) // called before each request arrives; may be nil
}

type wire struct {
	*wires
	self raft.ID
}

func (w wire) SetMembers([]raft.Member) {}

func (w wire) Send(messages []raft.Message) {
	for _, m := range messages {
		w.mu.Lock()
		to := w.nodes[m.To]
		w.mu.Unlock()
		if to != nil {
			to.Step(m)
		}
	}
}

func (wire) Start(*Node) {}

func (w wire) SendSnapshot(ctx context.Context, m raft.Message, _ int64, file io.Reader) error {
	w.mu.Lock()
	to := w.nodes[m.To]
	w.mu.Unlock()
	if to == nil {
		return errors.New("the receiver does not run")
	}
	return to.ReceiveSnapshot(ctx, m, file)
}

func (w *wires) connect(id raft.ID, n *Node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes[id] = n
}

func (w wire) Request(ctx context.Context, to raft.ID, request []byte) ([]byte, bool, error) {
	w.mu.Lock()
	node, broken, lost, delay := w.nodes[to], w.broken, w.lost, w.delay
	w.mu.Unlock()
	if r, err := decodeRequest(request); delay != nil && err == nil {
		delay(r)
	}
	if broken != nil && !lost {
		return nil, false, broken
	}
	replies := make(chan []byte, 1)
	node.Serve(request, func(b []byte) { replies <- b })
	w.mu.Lock()
	w.served++
	w.mu.Unlock()
	select {
	case reply := <-replies:
		if lost {
			return nil, true, broken
		}
		return reply, true, nil
	case <-ctx.Done():
		return nil, true, ctx.Err()
	}
}

func (w *wires) breakRequests(err error, lost bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.broken, w.lost = err, lost
}

// threeNodes starts a cluster and returns its nodes, with the leader first.
func threeNodes(t *testing.T) ([]*Node, *wires) {
	t.Helper()
	w := &wires{nodes: map[raft.ID]*Node{}}
	for id := raft.ID(1); id <= 3; id++ {
		n := start(t, func(c *Config, s *testStorage) {
			s.state = rafttest.InitialState(3)
			c.ID, c.Address, c.Transport = id, fmt.Sprintf("n%d:8000", id), wire{w, id}
			c.TickEvery, c.Raft = 5*time.Millisecond, raft.Config{Seed: uint64(id), ElectionTicks: 20, HeartbeatTicks: 2}
		})
		t.Cleanup(n.Stop)
		w.connect(id, n)
	}
	return w.leaderFirst(t), w
}

func (w *wires) leaderFirst(t *testing.T) []*Node {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); <-time.After(time.Millisecond) {
		leader := w.nodes[1].Status().Leader
		known := leader != 0
		for _, n := range w.nodes {
			known = known && n.Status().Leader == leader
		}
		if !known {
			continue
		}
		if _, err := w.nodes[leader].ReadIndex(t.Context()); err == nil {
			return []*Node{w.nodes[leader], w.nodes[leader%3+1], w.nodes[(leader+1)%3+1]}
		}
	}
	t.Fatal("after 20 s the nodes do not agree on a leader")
	return nil
}

func TestAFollowerForwardsACommandAndReturnsItsResult(t *testing.T) {
	nodes, _ := threeNodes(t)
	here, err := nodes[0].Propose(t.Context(), []byte("one"))
	if err != nil || here.Leader != "" {
		t.Fatalf("Propose at the leader returned %+v and error %v, want no error and an empty Leader", here, err)
	}
	there, err := nodes[1].Propose(t.Context(), []byte("two"))
	if err != nil || there.Index != here.Index+1 || there.Term != here.Term || there.Leader != nodes[0].Status().Address {
		t.Fatalf("Propose at a follower returned %+v and error %v; want the leader's address, and the index that follows the one in %+v", there, err, here)
	}
	if fmt.Sprintf("%T", there.Result) != fmt.Sprintf("%T", here.Result) {
		t.Errorf("the leader returns a result of type %T, a follower returns one of type %T, want the same type", here.Result, there.Result)
	}
}

func TestAFollowerForwardsMembershipChangesAndReturnsTheirErrors(t *testing.T) {
	nodes, _ := threeNodes(t)
	learner := raft.Change{Type: raft.AddLearner, Member: raft.Member{ID: 9, Address: "n9:8000"}}
	if _, err := nodes[1].ChangeMembership(t.Context(), learner); err != nil {
		t.Fatal(err)
	}
	if m, ok := nodes[0].Status().Configuration.Find(9); !ok || m.Address != "n9:8000" {
		t.Errorf("the leader has the member %+v, want address n9:8000", m)
	}
	if _, err := nodes[1].ChangeMembership(t.Context(), learner); !errors.Is(err, raft.ErrMemberExists) || errors.Is(err, ErrUnknown) {
		t.Errorf("adding the learner again returned %v, want ErrMemberExists", err)
	}
}

func TestAFollowerForwardsATransferOfLeadership(t *testing.T) {
	nodes, _ := threeNodes(t)
	target := nodes[2].Status().ID
	if leader, err := nodes[1].Transfer(t.Context(), target); leader != target || err != nil {
		t.Errorf("Transfer returned the leader %v (want %v) and the error %v (want nil)", leader, target, err)
	}
}

func TestAForwardedCommandIsReportedAsUnknownOnlyIfItWasSent(t *testing.T) {
	nodes, w := threeNodes(t)
	if _, err := nodes[1].Propose(t.Context(), []byte("x")); err != nil { // the follower now knows the leader's timer
		t.Fatal(err)
	}
	cut := errors.New("cut")
	before := nodes[0].Status().Last
	w.breakRequests(cut, false)
	if _, err := nodes[1].Propose(t.Context(), []byte("x")); !errors.Is(err, ErrLeaderUnreachable) || errors.Is(err, ErrUnknown) {
		t.Errorf("the request could not be sent, and Propose returned %v, want ErrLeaderUnreachable", err)
	}
	if now := nodes[0].Status().Last; now != before {
		t.Errorf("the request was not sent, but the log grew from %d to %d", before, now)
	}
	w.breakRequests(cut, true)
	served := w.served
	if _, err := nodes[1].Propose(t.Context(), []byte("x")); !errors.Is(err, ErrUnknown) {
		t.Errorf("after a lost reply, Propose returned %v, want ErrUnknown", err)
	}
	if w.served != served+1 {
		t.Errorf("the leader received the request %d times, want once", w.served-served)
	}
}

// Nodes may disagree about which node leads. A forwarded request must not circulate between such nodes.
func TestAForwardedRequestIsNotForwardedAgain(t *testing.T) {
	nodes, w := threeNodes(t)
	replies := make(chan []byte, 1)
	nodes[1].Serve(request{kind: requestPropose, command: []byte("x")}.encode(), func(b []byte) { replies <- b })
	if _, err := nodes[2].decodeReply(requestPropose, <-replies); !errors.Is(err, ErrNotLeader) || errors.Is(err, ErrUnknown) {
		t.Errorf("a follower replies %v to a forwarded request, want ErrNotLeader", err)
	}
	if w.served != 0 {
		t.Error("the follower forwarded a request that another node had forwarded to it")
	}
}

func TestErrorsOfTheLeaderReachTheFollowerUnchanged(t *testing.T) {
	n := &Node{machine: &nodetest.Machine{}, logger: slog.New(slog.DiscardHandler)}
	for _, want := range replyErrors[1:] {
		_, err := n.decodeReply(requestChange, n.encodeReply(requestChange, Applied{}, fmt.Errorf("wrapped: %w", want)))
		if !errors.Is(err, want) || errors.Is(err, ErrUnknown) != (want == ErrUnknown) {
			t.Errorf("the error %v arrives at the follower as %v, want the same error", want, err)
		}
	}
	for name, reply := range map[string][]byte{
		"an error that wraps ErrNotLeader and ErrUnknown": n.encodeReply(requestPropose, Applied{}, fmt.Errorf("%w: %w", ErrNotLeader, ErrUnknown)),
		"an error without a code":                         n.encodeReply(requestPropose, Applied{}, errors.New("new")),
		"an unknown code from a newer release":            append([]byte{250}, make([]byte, 16)...),
		"a truncated reply":                               {0},
	} {
		if _, err := n.decodeReply(requestPropose, reply); !errors.Is(err, ErrUnknown) {
			t.Errorf("%s: decoding this reply returned %v, want ErrUnknown", name, err)
		}
	}
}

func TestResultsOfBasicTypesNeedNoResultCodec(t *testing.T) {
	n := &Node{machine: &nodetest.Machine{}, logger: slog.New(slog.DiscardHandler)}
	for _, result := range []any{nil, 7, "text", true} {
		applied, err := n.decodeReply(requestPropose, n.encodeReply(requestPropose, Applied{Index: 5, Term: 2, Result: result}, nil))
		if err != nil || applied != (Applied{Index: 5, Term: 2, Result: result}) {
			t.Errorf("the result %v arrives at the follower as %+v with error %v, want the same result", result, applied, err)
		}
	}
}

func TestAResultThatCannotBeEncodedIsAnErrorAtTheFollower(t *testing.T) {
	type unregistered struct{ Why string }
	n := &Node{machine: &nodetest.Machine{}, logger: slog.New(slog.DiscardHandler)}
	for _, result := range []any{unregistered{}, (*unregistered)(nil), func() {}} {
		applied, err := n.decodeReply(requestPropose, n.encodeReply(requestPropose, Applied{Index: 5, Result: result}, nil))
		if !errors.Is(err, ErrUnknown) || !strings.Contains(err.Error(), "gob.Register") || applied.Index != 5 {
			t.Errorf("a %T arrives at the follower as %+v with the error %v", result, applied, err)
		}
	}
}
