package inferred

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/internal/containers"
)

// logs is the source that follows what the nodes log.
type logs struct {
	containers containers.Containers
	elected    *regexp.Regexp

	mu     sync.Mutex
	nodes  map[string]logged
	latest reign
}

// logged is what the present process of a node has said of itself.
type logged struct {
	started, read time.Time
	role          string
	term          uint64
}

type line struct {
	containers.Line
	node string
}

func (l *logs) String() string { return fmt.Sprintf("log lines that match '%s'", l.elected) }

// findInLogs returns a source with the first pattern by which the logs show one leader. The error is that of the last pattern.
func findInLogs(ctx context.Context, c harness.Cluster, patterns ...*regexp.Regexp) (_ *logs, err error) {
	host, is := c.(containers.Host)
	if !is {
		return nil, errors.New("the lab follows logs only in containers and in virtual time")
	}

	var all []line
	started := map[string]time.Time{}
	for _, node := range harness.Names(c) {
		process, err := c.Probe(ctx, node)
		if err != nil {
			return nil, err
		}
		started[node] = process.Started

		lines, err := read(ctx, host.Inside(), node, time.Time{})
		if err != nil {
			return nil, err
		}
		all = append(all, lines...)
	}
	slices.SortStableFunc(all, func(a, b line) int { return a.At.Compare(b.At) })

	for _, pattern := range patterns {
		l := &logs{containers: host.Inside(), elected: pattern, nodes: map[string]logged{}}
		for node, at := range started {
			l.nodes[node] = logged{started: at}
		}
		err = l.begin(all)
		if err == nil {
			return l, nil
		}
	}
	return nil, err
}

// read leaves out the lines of this very moment. In virtual time, more of them may follow, and a seed would not repeat the run.
func read(ctx context.Context, from containers.Containers, node string, after time.Time) (lines []line, err error) {
	now := time.Now()
	err = from.Lines(ctx, node, after, func(l containers.Line) {
		if l.At.Before(now) {
			lines = append(lines, line{Line: l, node: node})
		}
	})
	return lines, err
}

// begin takes the lines from before the first fault, and returns an error unless they show one leader.
func (l *logs) begin(lines []line) error {
	first := slices.IndexFunc(lines, func(one line) bool { return l.elected.MatchString(one.Text) })
	if first < 0 {
		return errors.New("no node has logged such a line, although the cluster serves clients")
	}
	if group := l.elected.SubexpIndex("term"); group > 0 {
		term := l.elected.FindStringSubmatch(lines[first].Text)[group]
		if strings.Trim(term, "0123456789") != "" {
			return fmt.Errorf("the group term matches %q, which is no number", term)
		}
	}

	for _, one := range lines {
		l.take(one)
	}

	// A leader of the first moments may have stepped down without a word, but hardly most of the nodes.
	var claims []string
	for node, n := range l.nodes {
		if n.role == leader {
			claims = append(claims, node)
		}
	}
	slices.Sort(claims)
	sharesTerm := func(node string) bool { return node != l.latest.node && l.nodes[node].term == l.latest.term }
	allClaim := len(claims) > 1 && len(claims) == len(l.nodes)

	switch {
	case allClaim || slices.ContainsFunc(claims, sharesTerm):
		return fmt.Errorf("%s have logged such a line, but only the leader may", strings.Join(claims, " and "))
	case len(claims) == 0:
		return fmt.Errorf("%s has logged such a line, but has stepped down since", l.latest.node)
	}
	return nil
}

func (l *logs) look(ctx context.Context, node string, process harness.Probe) (harness.Status, error) {
	l.mu.Lock()
	after := l.nodes[node].read
	l.mu.Unlock()

	lines, err := read(ctx, l.containers, node, after)
	if err != nil {
		return harness.Status{}, err
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.nodes[node] // another goroutine may have taken some of the lines
	if process.Started.After(before.started) {
		l.nodes[node] = logged{started: process.Started, read: before.read}
	}
	for _, one := range lines {
		if one.At.After(before.read) {
			l.take(one)
		}
	}

	// Few stores log each new term of a follower, so a node that has said nothing since the latest election follows its winner.
	n := l.nodes[node]
	if n.term < l.latest.term {
		return harness.Status{Role: follower, Term: l.latest.term}, nil
	}
	return harness.Status{Role: cmp.Or(n.role, follower), Term: n.term}, nil
}

func (l *logs) take(one line) {
	n := l.nodes[one.node]
	n.read = one.At
	text := strings.ToLower(one.Text)

	switch {
	case l.elected.MatchString(one.Text):
		n.term = l.termOfLeader(one)
		n.role = leader
		if !l.knowsLaterTerm(one.node, n.term) {
			l.latest = reign{node: one.node, term: n.term}
		}
	case !mayTellRole(text) || changesNothing.MatchString(text):
	case stepsDown.MatchString(text):
		n.role = follower
		n.term = max(n.term, highestTerm(text))
	case campaigns.MatchString(text):
		n.role = candidate
		n.term = max(n.term, highestTerm(text))
	case votes.MatchString(text) && highestTerm(text) > n.term:
		n.role = follower
		n.term = highestTerm(text)
	}
	l.nodes[one.node] = n
}

// mayTellRole spares most lines of a verbose store the regular expressions.
func mayTellRole(text string) bool {
	words := []string{candidate, follower, "election", "down", "vot", "start"}
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(text, word) })
}

// termOfLeader counts the elections if neither the line of the leader nor that of its campaign has a term.
func (l *logs) termOfLeader(one line) uint64 {
	term := highestTerm(strings.ToLower(one.Text))
	if group := l.elected.SubexpIndex("term"); group > 0 {
		term = number(l.elected.FindStringSubmatch(one.Text)[group])
	}

	n := l.nodes[one.node]
	switch {
	case term > 0:
		return term
	case n.role == leader && l.latest.node == one.node:
		return n.term
	}
	return max(n.term, l.latest.term+1)
}

// knowsLaterTerm tells a leader that late votes have elected from one whose cluster has forgotten its terms in a restart.
func (l *logs) knowsLaterTerm(winner string, term uint64) bool {
	for node, n := range l.nodes {
		if node != winner && term < l.latest.term && n.term >= l.latest.term {
			return true
		}
	}
	return false
}
