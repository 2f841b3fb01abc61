// Package joining serves the lab. Users begin at package chaos/chaostest.
//
// It starts a cluster that is formed by joining. A node of such a store ends if it asks to join before the first node leads,
// and an operator or a restart policy then starts it again. The lab does the same, but only before the first fault.
package joining

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

const (
	pause    = time.Second      // before each further start
	patience = 20 * time.Second // for the first election
	// A node may open its port before it asks to join, so it must stay for this time.
	stayMin = 3 * time.Second
)

// Witness is a harness.System that learns of each node that is started again, and of its log so far.
type Witness interface {
	StartsAgain(node string, exit int, log string)
}

// AwaitReady is cluster.AwaitReady, but it starts the nodes that fail again, as long as a node runs that they could join.
func AwaitReady(ctx context.Context, c harness.Cluster, system harness.System) error {
	if adopted, is := c.(control.Adopter); is && !adopted.Started() { // the user may have stopped a node
		return cluster.AwaitReady(ctx, c, system)
	}

	var first time.Time
	var last error
	for {
		err := cluster.AwaitReady(ctx, c, system)
		if err == nil && last != nil {
			sleep.For(ctx, stayMin)
		}
		if ctx.Err() != nil {
			return errors.Join(err, last)
		}

		failed := failures(ctx, c)
		if len(failed) == 0 || len(failed) == len(c.Nodes()) {
			return err
		}
		if last == nil {
			first = time.Now()
		}
		last = failed[0].EndedError
		if time.Since(first) > patience {
			return fmt.Errorf("%v; the lab has started it again for %v, in case it was too early to join; "+
				"if it must wait longer, give it depends_on with a health check", last, patience)
		}

		sleep.For(ctx, pause)
		if err := startAgain(ctx, c, system); err != nil {
			return errors.Join(last, err)
		}
	}
}

func startAgain(ctx context.Context, c harness.Cluster, system harness.System) error {
	for _, f := range failures(ctx, c) {
		if witness, is := harness.Capability[Witness](system); is {
			witness.StartsAgain(f.Node, f.Exit, f.wholeLog)
		}
		if err := c.Start(ctx, f.Node); err != nil {
			return err
		}
	}
	return nil
}

// Refused reports whether nodes have ended, and each says that it could not join. Once clients work, any other end may be a bug.
func Refused(ctx context.Context, c harness.Cluster) bool {
	failed := failures(ctx, c)
	return len(failed) > 0 && !slices.ContainsFunc(failed, func(f failure) bool { return !saysRefused(f.wholeLog) })
}

type failure struct {
	cluster.EndedError
	wholeLog string
}

// failures leaves out a job that has done its work, and a node that the backend cannot ask.
func failures(ctx context.Context, c harness.Cluster) (failed []failure) {
	for _, node := range control.Names(c) {
		probe, err := c.Probe(ctx, node)
		if err != nil || probe.State != harness.Exited {
			continue
		}

		var log strings.Builder
		if err := c.Log(ctx, node, &log); err != nil {
			continue
		}
		if probe.Exit != 0 || saysRefused(log.String()) {
			ended := cluster.EndedError{Node: node, Backend: c.Backend(), Exit: probe.Exit, Log: cluster.LastLines(log.String())}
			failed = append(failed, failure{ended, log.String()})
		}
	}
	return failed
}

// LastWords returns the last line of a log, or the one above the stack with which a Go program has ended.
func LastWords(log string) string {
	log = strings.TrimSpace(log)
	last := log[strings.LastIndexByte(log, '\n')+1:]
	stack := strings.LastIndex(log, "\n\ngoroutine ")
	if stack >= 0 && strings.HasPrefix(last, "\t") {
		return LastWords(log[:stack])
	}
	return cluster.LastLines(last)
}

func saysRefused(log string) bool {
	return containers.SaysJoinFailed(LastWords(log))
}
