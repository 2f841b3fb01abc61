package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"text/tabwriter"
	"time"
)

// statusTimeout limits the wait for one node's status, which needs no other node and no disk. A node that hangs then leaves time for the
// request that follows.
const statusTimeout = 5 * time.Second

// nodeStatus is what one of the --nodes says about itself.
type nodeStatus struct {
	host  string
	reply json.RawMessage
	err   error

	Cluster, Role, Leader, Version string
	Term, Commit, Applied, Keys    uint64
	Ready, Learner, Removed        bool
	Peers                          []json.RawMessage

	FormatLevel int `json:"format_level"` // 0 at a node of an earlier release
	HeldLevel   int `json:"held_format_level"`
}

// format returns the column FORMAT.
func (n nodeStatus) format() string {
	switch {
	case n.FormatLevel == 0:
		return "unknown"
	case n.HeldLevel != 0:
		return fmt.Sprintf("%d (held at %d)", n.FormatLevel, n.HeldLevel)
	}
	return strconv.Itoa(n.FormatLevel)
}

// askStatuses asks all nodes at once.
func (n *remote) askStatuses(ctx context.Context) []nodeStatus {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()

	statuses := make([]nodeStatus, len(n.hosts))
	var asking sync.WaitGroup
	for i, host := range n.hosts {
		asking.Go(func() {
			s := &statuses[i]
			s.host = host
			s.err = n.askJSON(ctx, http.MethodGet, host, "/__pyraft/status", &s.reply)
			if s.err == nil && (json.Unmarshal(s.reply, s) != nil || s.Role == "") {
				s.err = fmt.Errorf("%s: %w", host, errNotRaftd)
			}
		})
	}
	asking.Wait()
	return statuses
}

// oneCluster returns an error if the nodes belong to different clusters, as after one of them has lost its data directory.
func oneCluster(statuses []nodeStatus) error {
	var clusters, found []string
	for _, s := range statuses {
		if s.Cluster != "" {
			clusters = append(clusters, s.Cluster)
			found = append(found, s.host+" is in "+s.Cluster)
		}
	}

	if len(slices.Compact(clusters)) > 1 {
		return fmt.Errorf("the addresses belong to different clusters: %s; list only one cluster, or replace the node that lost its data", strings.Join(found, ", "))
	}
	return nil
}

// bestStatus returns the status of the node that knows most: a ready leader, else a ready node, else any node that answers.
func (n *remote) bestStatus(ctx context.Context) (nodeStatus, error) {
	statuses := n.askStatuses(ctx)
	err := oneCluster(statuses)
	if err != nil {
		return nodeStatus{}, err
	}

	rank := func(s nodeStatus) int {
		switch {
		case s.err != nil:
			return 0
		case !s.Ready:
			return 1
		case s.Role != "leader":
			return 2
		}
		return 3
	}
	best := slices.MaxFunc(statuses, func(a, b nodeStatus) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Term, b.Term)) })
	if best.err != nil {
		return best, statusErrors(statuses)
	}
	return best, nil
}

// bestNode returns the node to which a command sends its one request.
func (n *remote) bestNode(ctx context.Context) (string, error) {
	if len(n.hosts) == 1 {
		return n.hosts[0], nil
	}
	best, err := n.bestStatus(ctx)
	return best.host, err
}

func statusErrors(statuses []nodeStatus) error {
	var errs []error
	for _, s := range statuses {
		errs = append(errs, s.err)
	}
	return inOneLine(errs...)
}

// inOneLine is errors.Join for the one line that a command prints.
func inOneLine(errs ...error) error {
	joined := errors.Join(errs...)
	if joined == nil {
		return nil
	}
	return errors.New(strings.ReplaceAll(joined.Error(), "\n", "; "))
}

// showStatus executes raftd status. It fails if a node gives no status, but not if a node is unready: raftd health checks that.
func showStatus(s *session) error {
	s.printsJSON()
	return s.request("[--nodes HOST:PORT,...] [--json]", 0, 0, func(ctx context.Context) error {
		statuses := s.askStatuses(ctx)
		answered := slices.DeleteFunc(slices.Clone(statuses), func(n nodeStatus) bool { return n.err != nil })
		printed := s.printStatuses(answered)
		s.warnOfUnready(ctx, answered)
		return inOneLine(printed, statusErrors(statuses), oneCluster(statuses))
	})
}

// warnOfUnready asks each unready node for the checks that it fails.
func (s *session) warnOfUnready(ctx context.Context, statuses []nodeStatus) {
	var unready []string
	for _, n := range statuses {
		if !n.Ready {
			unready = append(unready, n.host)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	for _, err := range s.probe(ctx, unready, "/readyz") {
		if err != nil {
			s.warn(err)
		}
	}
}

// probe asks the nodes at once, and returns an error or nil for each.
func (n *remote) probe(ctx context.Context, hosts []string, path string) []error {
	errs := make([]error, len(hosts))
	var asking sync.WaitGroup
	for i, host := range hosts {
		asking.Go(func() {
			reply, err := n.ask(ctx, http.MethodGet, host, path)
			if err == nil {
				reply.Body.Close()
			}
			errs[i] = err
		})
	}
	asking.Wait()
	return errs
}

func (s *session) printStatuses(statuses []nodeStatus) error {
	if s.json {
		var replies []json.RawMessage
		for _, n := range statuses {
			replies = append(replies, n.reply)
		}
		return s.printLines(replies)
	}
	if len(statuses) == 0 {
		return nil
	}

	table := s.newTable("NODE\tROLE\tREADY\tTERM\tLEADER\tCOMMIT\tAPPLIED\tKEYS\tVERSION\tFORMAT")
	for _, n := range statuses {
		role, ready := n.Role, "no"
		switch {
		case n.Removed:
			role = "removed"
		case n.Learner:
			role = "learner"
		}
		if n.Ready {
			ready = "yes"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%s\t%d\t%d\t%d\t%s\t%s\n", n.host, role, ready, n.Term, cmp.Or(n.Leader, "none"), n.Commit, n.Applied, n.Keys, n.Version, n.format())
	}
	return table.Flush()
}

func (s *session) newTable(head string) *tabwriter.Writer {
	table := tabwriter.NewWriter(s.stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, head)
	return table
}

// printLines prints each object in one line.
func (s *session) printLines(objects []json.RawMessage) error {
	lines := json.NewEncoder(s.stdout)
	for _, object := range objects {
		err := lines.Encode(object)
		if err != nil {
			return err
		}
	}
	return nil
}

// health executes raftd health, which succeeds if each node is alive, or ready. It is the health check of docker-compose.yml.
func health(s *session) error {
	ready := s.flags.Bool("ready", false, "check readiness (the node can serve requests) instead of liveness")
	s.spellsNodes("url")
	s.timeout = 2 * time.Second

	return s.request("[--nodes HOST:PORT,...] [--ready]", 0, 0, func(ctx context.Context) error {
		path := "/livez"
		if *ready {
			path = "/readyz"
		}

		err := inOneLine(s.probe(ctx, s.hosts, path)...)
		if err != nil {
			return fmt.Errorf("health: %w", err)
		}
		fmt.Fprintln(s.stdout, "ok")
		return nil
	})
}
