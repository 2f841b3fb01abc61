package runbook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file starts nodes for the first time, and interrupts them.

// Starter starts the nodes of a cluster in virtual time. Its system has a Guide.
type Starter struct {
	Cluster harness.Cluster
	System  harness.System
}

// Interruption is what has happened to a start.
type Interruption string

const (
	Uninterrupted Interruption = ""
	Killed        Interruption = "killed"
	PoweredOff    Interruption = "powered off"
	Paused        Interruption = "paused"
	Isolated      Interruption = "isolated"
)

const (
	// absenceMax exceeds the shortest join timeout of a deployment, so that some nodes give up.
	absenceMax = 5 * time.Second
	// restartDelay is that of a service manager.
	restartDelay = time.Second
)

// ErrBootstrap means that the nodes were left alone for the rest of the start's time, and did not all become ready.
var ErrBootstrap = errors.New("the nodes did not form a cluster")

// usageExit is the exit code of a node that refuses its command line, as in sysexits.h.
const usageExit = 64

// Bootstrap starts all nodes, each after a delay, interrupts some, and returns when all are ready. Each node has its own random numbers.
func (s Starter) Bootstrap(ctx context.Context, randomOf func(node string) *rand.Rand) error {
	guide := GuideOf(s.System)
	nodes := control.Names(s.Cluster)

	err := control.Parallel(nodes, func(node string) error {
		random := randomOf(node)
		sleep.For(ctx, upTo(random, pick(random, 20*time.Millisecond, time.Second, absenceMax)))

		interruption, err := s.Start(ctx, node, random)
		if err == nil {
			err = s.AwaitReady(ctx, node)
		}
		if interruption == PoweredOff { // its peers have dead connections, which no later check would expect
			sleep.For(ctx, guide.Pace().Recovery+restartDelay)
		}
		return err
	})
	if err == nil {
		err = s.AwaitReady(ctx, nodes...)
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w", ErrBootstrap, err)
	}
	return err
}

// Start starts a node, and interrupts two of three starts. The interruption is over when Start returns, but the node may be down.
func (s Starter) Start(ctx context.Context, node string, random *rand.Rand) (Interruption, error) {
	if err := s.Cluster.Start(ctx, node); err != nil {
		return Uninterrupted, err
	}

	switch random.IntN(6) {
	case 0, 1:
		stop := DrawStop(random)
		return stop.Interruption(), s.Cluster.(control.CallStopper).StopAtCall(ctx, []string{node}, stop.Call, stop.Cut)
	case 2:
		s.awaitMoment(ctx, node, random)
		return Paused, s.pause(ctx, node, upTo(random, absenceMax))
	case 3:
		s.awaitMoment(ctx, node, random)
		return Isolated, s.isolate(ctx, node, absenceMax-upTo(random, absenceMax/2))
	}
	return Uninterrupted, nil
}

// DrawStop returns a stop at one of the first calls of a process.
func DrawStop(random *rand.Rand) Stop {
	call := diskfault.Call{Name: pick(random, "write", "fsync", "fsync", "rename"), After: random.IntN(2) == 0}
	call.Nth = 1 + random.IntN(pick(random, 3, 10))
	call.Within = time.Second + upTo(random, 2*time.Second)
	return Stop{call, control.PowerCut{Keep: pick(random, "all", "all", "none", "some")}}
}

// Interruption returns Killed or PoweredOff.
func (s Stop) Interruption() Interruption {
	if s.Cut.Keep == "all" {
		return Killed
	}
	return PoweredOff
}

// awaitMoment returns when a node has just heard of a leader, and so is no voter yet, or else after a drawn time.
func (s Starter) awaitMoment(ctx context.Context, node string, random *rand.Rand) {
	ctx, cancel := context.WithTimeout(ctx, upTo(random, 2*time.Second))
	defer cancel()

	guide := GuideOf(s.System)
	endpoint, _ := s.Cluster.Endpoint(ctx, node) // the node has started, so it exists
	for began := time.Now(); sleep.For(ctx, time.Millisecond+time.Since(began)/20); {
		status, err := guide.Inspect(ctx, endpoint)
		if err == nil && status.Leader != "" {
			return
		}
	}
}

func (s Starter) pause(ctx context.Context, node string, length time.Duration) error {
	if s.HasExited(ctx, node) {
		return nil
	}

	pauser := s.Cluster.(control.Pauser)
	err := pauser.Pause(ctx, node)
	sleep.For(ctx, length)
	return errors.Join(err, pauser.Resume(ctx, node))
}

func (s Starter) isolate(ctx context.Context, node string, length time.Duration) error {
	var links []control.Link
	for _, other := range sets.Without(control.Names(s.Cluster), node) {
		links = append(links, control.Link{From: node, To: other}, control.Link{From: other, To: node})
	}

	cut, err := s.Cluster.(control.Networker).Cut(ctx, links)
	if err != nil {
		return err
	}
	sleep.For(ctx, length)
	return cut.Heal(ctx)
}

// HasExited reports whether a node has no process.
func (s Starter) HasExited(ctx context.Context, node string) bool {
	probe, err := s.Cluster.Probe(ctx, node)
	return err == nil && probe.State == harness.Exited
}

// AwaitReady waits until the nodes are ready, and TCP has recovered from all partitions. It restarts each node that exits, as a service
// manager does. The record of exits decides whether the node had a cause.
func (s Starter) AwaitReady(ctx context.Context, nodes ...string) error {
	var earlier error // the last wait may have been too short for an answer
	for {
		waiting, cancel := context.WithTimeout(ctx, restartDelay)
		err := polling.AwaitReady(waiting, s.Cluster, s.System, nodes...)
		cancel()
		if err == nil {
			sleep.For(ctx, time.Until(s.Cluster.(control.Retransmitter).Retransmitted()))
			return nil
		}
		if ctx.Err() != nil {
			return cmp.Or(earlier, err)
		}
		earlier = err

		for _, node := range nodes {
			probe, err := s.Cluster.Probe(ctx, node)
			if err != nil || probe.State != harness.Exited {
				continue
			}
			if probe.Exit == usageExit { // a restart would not help
				return cluster.AwaitReady(ctx, s.Cluster, s.System, node) // its error quotes the log
			}
			if err := s.Cluster.Start(ctx, node); err != nil {
				return fmt.Errorf("restart %s: %w", node, err)
			}
		}
	}
}

// upTo has random nanoseconds, so that no two goroutines wake at the same moment, and a seed repeats its run.
func upTo(random *rand.Rand, longest time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(longest)))
}

func pick[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }
