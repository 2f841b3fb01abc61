package pending

import (
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// UnseenMax is the longest time for which a status stands for a node that gives no other.
const UnseenMax = 3 * time.Second

// Tracker follows tries and samples, each in the order of their times. The zero value is ready, and safe for concurrent use.
type Tracker struct {
	// Goal is what the nodes must reach. If it is nil, they must keep up with the leader. No other node sets the goal then: without a
	// no-op, a new leader does not know what is committed, so a follower may be ahead of all others.
	Goal *harness.Status

	mu              sync.Mutex
	services        map[Lack]service
	nodes           map[string]node
	leader          monitoring.Sample
	followersAnswer bool
}

type service struct {
	works     bool // the latest try has succeeded
	succeeded time.Duration
	failing   control.Interval // begins at zero if no try has succeeded
}

type node struct {
	// The last request.
	asked      time.Duration
	answers    bool
	err        string
	silentFrom time.Duration

	// The last answer.
	hasAnswered bool
	answered    time.Duration
	status      harness.Status
	isBehind    bool
	behindFrom  time.Duration // it has applied nothing since
}

func (n node) isKnownAt(at time.Duration) bool { return n.hasAnswered && at-n.answered <= UnseenMax }

// Try is an attempt of clients to be served.
type Try struct {
	Call, Return time.Duration
	OK           bool
}

// Try returns the wait for the service up to the return. A success ends this wait.
func (t *Tracker) Try(lack Lack, try Try) Wait {
	t.mu.Lock()
	defer t.mu.Unlock()

	s := t.services[lack]
	if s.works {
		s.failing.From = max(s.succeeded, try.Call)
	}
	s.failing.To = try.Return
	wait := Wait{Interval: s.failing, Lack: lack, Previous: s.succeeded}

	s.works = try.OK
	if try.OK {
		s.succeeded = try.Return
	}

	if t.services == nil {
		t.services = map[Lack]service{}
	}
	t.services[lack] = s
	return wait
}

// Sample takes the status of a node, or the error of the request.
func (t *Tracker) Sample(s monitoring.Sample) {
	t.mu.Lock()
	defer t.mu.Unlock()

	n, wasAsked := t.nodes[s.Node]
	if n.answers || !wasAsked {
		n.silentFrom = s.At
	}
	n.asked = s.At
	n.answers = s.Status != nil
	n.err = s.Error

	if n.answers {
		t.noteRole(s)
		_, goal := t.goalOf(s.Node, s.At)
		standsStill := n.isBehind && n.isKnownAt(s.At) && Index(*s.Status, goal) <= Index(n.status, goal)
		if !standsStill {
			n.behindFrom = s.At
		}

		n.hasAnswered = true
		n.answered = s.At
		n.status = *s.Status
		n.isBehind = IsBehind(n.status, goal)
	}

	if t.nodes == nil {
		t.nodes = map[string]node{}
	}
	t.nodes[s.Node] = n
}

// SampleAll takes the results of polling.InspectAll. It needs a Goal, because they have no order.
func (t *Tracker) SampleAll(at time.Duration, statuses map[string]harness.Status, failed map[string]error) {
	for name, status := range statuses {
		t.Sample(monitoring.Sample{At: at, Node: name, Status: &status})
	}
	for name, err := range failed {
		t.Sample(monitoring.Sample{At: at, Node: name, Error: err.Error()})
	}
}

func (t *Tracker) noteRole(s monitoring.Sample) {
	switch {
	case s.Status.Role != "leader":
		t.followersAnswer = true
	case !t.isLed(s.At) || s.Status.Term >= t.leader.Status.Term:
		t.leader = s
	}
}

func (t *Tracker) isLed(at time.Duration) bool {
	return t.leader.Status != nil && at-t.leader.At <= UnseenMax
}

func (t *Tracker) goalOf(name string, at time.Duration) (leader string, goal harness.Status) {
	switch {
	case t.Goal != nil:
		return "", *t.Goal
	case t.isLed(at) && t.leader.Node != name:
		return t.leader.Node, *t.leader.Status
	}
	return "", goal
}

// Last returns the last status of a node, and whether its silence would mean something. Some adapters get a status only from some nodes,
// or only from the leader.
func (t *Tracker) Last(name string) (status harness.Status, reports bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	n := t.nodes[name]
	return n.status, n.hasAnswered && t.followersAnswer
}
