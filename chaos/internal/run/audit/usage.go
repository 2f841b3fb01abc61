package audit

import (
	"context"
	"time"

	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/run/poll"
	"raftlab/internal/backend/containers"
)

// This file counts the files of each node, before the first fault and at each audit, in Auditor.Usage. The checks warn of a leak.

// purgeWithin is how long a node gets to delete old files. etcd does so every 30 s (purgeFileInterval in server/etcdserver/server.go).
const purgeWithin = 65 * time.Second

// NoteBaseline counts what the nodes hold before the first fault.
func (a *Auditor) NoteBaseline() { a.noteUsage(a.usage()) }

// usage returns what each node holds now, or nil if the backend cannot tell.
func (a *Auditor) usage() map[string]containers.Usage {
	metered, isMetered := a.Observer.Cluster.(containers.Metered)
	if !isMetered {
		return nil
	}

	now := map[string]containers.Usage{}
	for _, node := range a.Observer.Nodes() {
		now[node] = metered.Usage(node)
	}
	return now
}

func (a *Auditor) noteUsage(now map[string]containers.Usage) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now != nil {
		a.Usage = append(a.Usage, now)
	}
}

// afterPurge waits while a node seems to leak files, because a timer may delete them. It returns the fewest that each node has held.
func (a *Auditor) afterPurge(ctx context.Context, held map[string]containers.Usage) map[string]containers.Usage {
	a.mu.Lock()
	earlier := a.Usage
	a.mu.Unlock()
	if len(earlier) == 0 {
		return held
	}

	poll.Sparingly(ctx, purgeWithin, func() bool {
		for node, now := range a.usage() {
			least := held[node]
			least.Files = min(least.Files, now.Files)
			held[node] = least
		}
		_, _, leaks := liveness.FindLeak(earlier[0], held, func(u containers.Usage) int { return u.Files })
		return !leaks
	})
	return held
}
