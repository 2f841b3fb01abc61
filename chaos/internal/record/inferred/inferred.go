// Package inferred works out the role and term of each node for a store that has no status request. It reads them from the nodes' logs,
// and corrects them when an acknowledged write contradicts the logs. If the logs show no leader, it probes which node accepts writes, and
// counts each change as a new term.
//
//	system, err := inferred.NewFinder(client).FindLeader(ctx, cluster)
//
// An inferred status can be wrong, so its purpose is to aim faults. It is marked with harness.Status.Inferred, and Raft's safety
// properties aren't checked against it.
//
// With such a status, the scenarios about votes need candidates that log their elections. Those about Figure 8 need a leader that logs its
// victory at once, and not later from a timer. If the pattern in leader-log matches no line of the logs, the run ends with an error.
//
// A victory is a log line in which a node announces that it won an election, and a campaign is one in which it starts an election. A
// reign is a leader with its term.
//
// Start with [Finder.FindLeader]. logs.go and writes.go are the two sources of a status, and roles.go has the state that log lines
// update.
package inferred

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

// Caveat follows the PASS of a run or a hunt with such a status.
const Caveat = "the leader was only inferred, so Raft's rules were not checked; add a status request to check them"

// nodesMin is the size of the smallest cluster that can elect another leader.
const nodesMin = 3

// Client is a system whose operations a client program executes, or the adapter for HTTP.
type Client interface {
	harness.System
	harness.Limited
	asker
	Close()
}

// Finder is a Client whose status is inferred if it has none.
type Finder struct {
	Client
	LeaderLog *regexp.Regexp // the user's pattern for the line of a new leader; nil tries the usual phrases
	// Found, if set, learns that the leader of a cluster is inferred, and with which pattern. Without one, the writes show the leader.
	Found func(c harness.Cluster, pattern *regexp.Regexp)

	answers *answers
}

// NewFinder returns a Finder for one run.
func NewFinder(client Client) Finder { return Finder{Client: client, answers: newAnswers()} }

func (f Finder) Unwrap() harness.System { return f.Client }

// Dial returns a client whose acknowledged writes correct the logs.
func (f Finder) Dial(node string, lookup func(context.Context) (string, error)) (harness.Client, error) {
	client, err := f.Client.Dial(node, lookup)
	if err != nil {
		return nil, err
	}
	return notingClient{Client: client, node: node, answers: f.answers}, nil
}

// FindLeader implements harness.LeaderFinder. A LeaderLog without an effect is a control.ErrOption.
func (f Finder) FindLeader(ctx context.Context, c harness.Cluster) (harness.System, error) {
	var reporting harness.System
	noStatus := fmt.Errorf("%w: x-raftlab has no status request", harness.ErrUnsupported)
	if program, mayReport := f.Client.(harness.LeaderFinder); mayReport {
		reporting, noStatus = program.FindLeader(ctx, c)
	}
	if noStatus == nil && f.LeaderLog != nil {
		return nil, fmt.Errorf("%w: leader-log has no effect, because the client reports a status; delete it", control.ErrOption)
	}
	if !errors.Is(noStatus, harness.ErrUnsupported) {
		return reporting, noStatus
	}

	patterns := leaderPhrases
	if f.LeaderLog != nil {
		patterns = []*regexp.Regexp{f.LeaderLog}
	} else if len(c.Nodes()) < nodesMin {
		return nil, noStatus
	}

	var written *writes
	if slices.Contains(f.Kinds(), linearizability.Put) {
		written = findByWrites(ctx, c, f.Client)
	}

	logged, err := findInLogs(ctx, c, f.answers, patterns...)
	switch {
	case err == nil:
		logged.writes = written
		return f.following(c, logged, logged.elected), nil
	case f.LeaderLog != nil:
		return nil, fmt.Errorf("%w: leader-log '%s': %w", control.ErrOption, f.LeaderLog, err)
	case written != nil:
		return f.following(c, written, nil), nil
	case errors.Is(err, errEmptyLogs):
		return nil, fmt.Errorf("%w; %w", noStatus, err)
	}
	return nil, fmt.Errorf("%w; neither the logs nor the writes reveal a single leader, so add status or leader-log", noStatus)
}

func (f Finder) following(c harness.Cluster, from source, pattern *regexp.Regexp) harness.System {
	if f.Found != nil {
		f.Found(c, pattern)
	}
	return &system{Client: f.Client, cluster: c, source: from}
}

// source tells the role and the term of a node that runs. Its String continues "inferred from".
type source interface {
	fmt.Stringer
	look(ctx context.Context, node string, process harness.Probe) (harness.Status, error)
}

// system is a harness.LeaderReporter that asks a source instead of the nodes.
type system struct {
	Client
	cluster harness.Cluster
	source  source
}

// Source returns from what the status of a system is inferred, or an empty string.
func Source(s harness.System) string {
	own, is := harness.Capability[*system](s)
	if !is {
		return ""
	}
	return own.source.String()
}

func (s *system) Unwrap() harness.System { return s.Client }

func (*system) ReportsOnlyLeader() {}

// Inspect fails for a node that is down or paused, as a request would.
func (s *system) Inspect(ctx context.Context, endpoint string) (harness.Status, error) {
	node, err := s.nodeAt(ctx, endpoint)
	if err != nil {
		return harness.Status{}, err
	}
	process, err := s.cluster.Probe(ctx, node)
	if err != nil {
		return harness.Status{}, err
	}
	if process.State != harness.Running {
		return harness.Status{}, fmt.Errorf("the process is %s", process.State)
	}

	status, err := s.source.look(ctx, node, process)
	status.Inferred = true
	return status, err
}

func (s *system) nodeAt(ctx context.Context, endpoint string) (string, error) {
	for _, node := range control.Names(s.cluster) {
		own, err := s.cluster.Endpoint(ctx, node)
		if err == nil && own == endpoint {
			return node, nil
		}
	}
	return "", fmt.Errorf("no node has the endpoint %s", endpoint)
}

const (
	leader    = "leader"
	candidate = "candidate"
	follower  = "follower"
)

// reign is the latest leader that a source has seen.
type reign struct {
	node string
	term uint64
}
