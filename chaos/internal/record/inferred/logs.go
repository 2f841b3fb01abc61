package inferred

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

// errEmptyLogs names the usual cause: the C library and Python buffer their output unless it goes to a terminal (setbuf(3)).
var errEmptyLogs = errors.New("the logs of all nodes are empty; if the program buffers its output, " +
	"start it with stdbuf -oL, or with PYTHONUNBUFFERED=1")

// logs is the source that follows what the nodes log.
type logs struct {
	cluster    harness.Cluster
	containers containers.Containers
	answers    *answers
	writes     *writes // nil unless followers refuse writes

	mu sync.Mutex
	roles
	read map[string]time.Time // by node, the time of the last line that was taken
}

type line struct {
	containers.Line
	node string
}

func (l *logs) String() string { return fmt.Sprintf("log lines that match '%s'", l.elected) }

// findInLogs returns a source with the first pattern by which the logs show one leader. The error is that of the last pattern.
func findInLogs(ctx context.Context, c harness.Cluster, answered *answers, patterns ...*regexp.Regexp) (_ *logs, err error) {
	host, is := c.(containers.Host)
	if !is {
		return nil, errors.New("the lab follows logs only in containers and in virtual time")
	}

	var all []line
	for _, node := range control.Names(c) {
		lines, err := read(ctx, host.Inside(), node, time.Time{})
		if err != nil {
			return nil, err
		}
		all = append(all, lines...)
	}
	if len(all) == 0 {
		return nil, errEmptyLogs
	}
	slices.SortStableFunc(all, func(a, b line) int { return a.At.Compare(b.At) })

	for _, pattern := range patterns {
		l := &logs{cluster: c, containers: host.Inside(), answers: answered, read: map[string]time.Time{}}
		l.roles = roles{elected: pattern, nodes: map[string]logged{}}
		err = l.begin(all)
		if err == nil {
			return l, nil
		}
	}
	return nil, err
}

// read returns a node's log lines after a time. It omits those of the current instant: in virtual time, more of them may follow, and the
// run would no longer be deterministic.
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
		return errors.New("no node logged a matching line, although the cluster serves clients")
	}
	if group := l.elected.SubexpIndex("term"); group > 0 {
		term := l.elected.FindStringSubmatch(lines[first].Text)[group]
		if strings.Trim(term, "0123456789") != "" {
			return fmt.Errorf("the term group matches %q, which is not a number", term)
		}
	}

	l.learnStartupLines(lines, len(l.cluster.Nodes()))
	for _, one := range lines {
		l.take(one)
		l.read[one.node] = one.At
	}

	won := slices.IndexFunc(lines, func(one line) bool { return one.node == l.latest.node && l.isVictory(one) })
	if won < 0 {
		return errors.New("all nodes logged a matching line, but only the leader should")
	}
	l.genuine = wordingOf(lines[won])

	// A leader of the first moments may have stepped down without a word, but hardly most of the nodes.
	var claims []string
	for node, n := range l.nodes {
		if n.role == leader {
			claims = append(claims, node)
		}
	}
	slices.Sort(claims)
	sharesTerm := func(node string) bool { return node != l.latest.node && l.nodes[node].term == l.latest.term }
	allClaim := len(claims) > 1 && len(claims) == len(l.cluster.Nodes())
	if allClaim || slices.ContainsFunc(claims, sharesTerm) {
		return fmt.Errorf("%s logged a matching line, but only the leader should", strings.Join(claims, " and "))
	}

	winner := l.latest.node
	written := l.answers.lastWrite(winner)
	if l.contradictsLogs(winner, written) && l.isLatestWinner(winner) {
		l.yield(winner, written)
	}
	if len(claims) == 0 && l.status(winner).Role != leader {
		return fmt.Errorf("%s logged a matching line, but has since stepped down", winner)
	}
	return nil
}

func (l *logs) look(ctx context.Context, node string, process harness.Probe) (harness.Status, error) {
	l.mu.Lock()
	winsSilently := l.winsSilently
	l.mu.Unlock()
	if winsSilently { // the logs would miss further elections too
		return l.writes.look(ctx, node, process)
	}

	written := l.answers.lastWrite(node) // first, so that the logs have all that came before
	if written.Before(process.Started) {
		written = time.Time{}
	}
	if err := l.follow(ctx, node, process.Started); err != nil {
		return harness.Status{}, err
	}
	leads, err := l.isRefuted(ctx, node, written)
	if err != nil {
		return harness.Status{}, err
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	isCertain := leads && (l.writes != nil || l.isLatestWinner(node))
	if isCertain && l.contradictsLogs(node, written) { // further lines may have explained the write by now
		l.yield(node, written)
		if l.winsSilently {
			l.writes.resume(l.latest.reign)
		}
	}
	status := l.status(node)
	if status.Role == leader {
		l.endCampaigns(written)
	}
	return status, nil
}

// isRefuted reports whether a write shows that a node leads, although the logs say otherwise. The write alone does not: the node or the
// client may have forwarded it.
func (l *logs) isRefuted(ctx context.Context, node string, written time.Time) (bool, error) {
	l.mu.Lock()
	contradictsLogs := l.contradictsLogs(node, written)
	isLatestWinner := l.isLatestWinner(node)
	l.mu.Unlock()

	switch {
	case contradictsLogs && l.writes != nil:
		result, _ := l.writes.write(ctx, node, refusalMax)
		if result.Outcome == linearizability.OK {
			return true, l.followAll(ctx)
		}
	case contradictsLogs && isLatestWinner: // no other node can have led, unless its line is still unread
		return true, l.followAll(ctx)
	}
	return false, nil
}

func (l *logs) followAll(ctx context.Context) error {
	for _, node := range control.Names(l.cluster) {
		process, err := l.cluster.Probe(ctx, node)
		if err != nil {
			return err
		}
		if err := l.follow(ctx, node, process.Started); err != nil {
			return err
		}
	}
	return nil
}

// follow takes the new lines of a node. What it has said before its present process started no longer holds.
func (l *logs) follow(ctx context.Context, node string, started time.Time) error {
	l.mu.Lock()
	after := l.read[node]
	l.mu.Unlock()

	lines, err := read(ctx, l.containers, node, after)
	if err != nil {
		return err
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.nodes[node].since.Before(started) {
		delete(l.nodes, node)
	}

	after = l.read[node] // another goroutine may have taken some of the lines
	for _, one := range lines {
		if one.At.After(after) && !one.At.Before(started) {
			l.take(one)
			l.read[node] = one.At
		}
	}
	return nil
}
