// Package dead finds the nodes that have ended before the first fault. They explain any error of a start better than the step that has
// noticed it.
package dead

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/logs"
	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// ErrMajority ends a wait for a cluster that cannot serve.
var ErrMajority = errors.New("gave up waiting: fewer than a majority of the nodes are running")

// exitCodes returns the exit code of each node that has ended. A node that the backend cannot ask does not count.
func exitCodes(ctx context.Context, c harness.Cluster) map[string]int {
	found, _ := fault.Probe(ctx, c, control.Names(c))
	codes := map[string]int{}
	for node, probe := range found {
		if probe.State == harness.Exited {
			codes[node] = probe.Exit
		}
	}
	return codes
}

// CheckMajority returns ErrMajority if more than half of the nodes have ended.
func CheckMajority(ctx context.Context, c harness.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, fault.ProbeTimeout)
	defer cancel()

	if 2*len(exitCodes(ctx, c)) > len(c.Nodes()) {
		return ErrMajority
	}
	return nil
}

// Before puts the nodes that have ended, with their last words, in front of the error of a start.
func Before(ctx context.Context, c harness.Cluster, failed error) error {
	if errors.As(failed, new(cluster.EndedError)) { // it begins with them already
		return failed
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.ProbeTimeout)
	defer cancel()

	var ends []string
	nodesOf := map[string][]string{} // by their end
	codes := exitCodes(ctx, c)
	for _, node := range control.Names(c) {
		if code, hasEnded := codes[node]; hasEnded {
			end := fmt.Sprintf("exited with code %d%s", code, lastWords(ctx, c, node))
			ends = sets.With(ends, end)
			nodesOf[end] = append(nodesOf[end], node)
		}
	}
	if len(ends) == 0 {
		return failed
	}

	for i, end := range ends {
		ends[i] = humanize.List(nodesOf[end]) + " " + end
	}
	if errors.Is(failed, control.ErrOption) { // the option may be right, and the run must keep the logs
		return fmt.Errorf("%s; then: %v", strings.Join(ends, "; "), failed)
	}
	return fmt.Errorf("%s; then: %w", strings.Join(ends, "; "), failed)
}

func lastWords(ctx context.Context, c harness.Cluster, node string) string {
	var log strings.Builder
	_ = c.Log(ctx, node, &log) // the exit code still helps
	line, _ := logs.LastWords(log.String())
	if line == "" {
		return ""
	}
	return ": " + line
}
