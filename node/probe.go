package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"raftlab/node/internal/timeout"
)

const probePollEvery = 10 * time.Millisecond

// Probe returns nil if this node can serve reads and writes now. It takes each step of these requests, but adds nothing to the log.
// Like ReadIndex, it can wait for as long as the leader stays the same.
func (n *Node) Probe(ctx context.Context) error {
	// The steps run side by side, because their sum would take longer than any request.
	steps, ctx := errgroup.WithContext(ctx)
	steps.Go(func() error {
		_, err := n.ReadIndex(ctx)
		return err
	})

	// A change of the leader would not end the steps of a write.
	limited, cancel := context.WithTimeout(ctx, timeout.Default)
	defer cancel()
	steps.Go(func() error { return n.probeForwarding(limited) })
	steps.Go(func() error { return n.probeLog(limited) })

	return steps.Wait()
}

// probeForwarding tries the connection for forwarded writes, which reads do not use. Any reply will do.
func (n *Node) probeForwarding(ctx context.Context) error {
	status := n.Status()
	if n.requester == nil || status.Leader == status.ID {
		return nil
	}
	if status.Leader == 0 {
		return ErrNoLeader
	}

	_, _, err := n.requester.Request(ctx, status.Leader, []byte{byte(requestClock)})
	if err != nil {
		return fmt.Errorf("node: cannot forward writes to the leader %s: %w", status.LeaderAddress, err)
	}
	return nil
}

// probeLog waits until the present entries are durable and committed. A read does not show this, because a member with a hung disk
// still answers heartbeats.
func (n *Node) probeLog(ctx context.Context) error {
	poll := time.NewTicker(probePollEvery)
	defer poll.Stop()

	last := n.Status().Last
	for {
		status := n.Status()
		last = min(last, status.Last) // a new leader may have removed entries

		var problem error
		switch {
		case status.Durable < last:
			problem = errors.New("node: disk writes on this node are stalled")
		case status.Commit < last:
			problem = errors.New("node: new entries are not reaching a majority")
		default:
			return nil
		}

		select {
		case <-poll.C:
		case <-ctx.Done():
			return problem
		}
	}
}
