package run

import (
	"context"
	"time"

	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// This file counts the files of each node, before the first fault and at an audit. Package verdict warns of a leak.

// purgeWithin is how long a node gets to delete old files. etcd does so every 30 s (purgeFileInterval in server/etcdserver/server.go).
const purgeWithin = 65 * time.Second

// usage returns what each node holds now, or nil if the backend cannot tell.
func (p *run) usage() map[string]containers.Usage {
	cluster, isMetered := p.Cluster.(containers.Metered)
	if !isMetered {
		return nil
	}

	now := map[string]containers.Usage{}
	for _, node := range control.Names(p.Cluster) {
		now[node] = cluster.Usage(node)
	}
	return now
}

func (p *run) noteUsage(now map[string]containers.Usage) {
	p.active.mu.Lock()
	defer p.active.mu.Unlock()
	if now != nil {
		p.record.Usage = append(p.record.Usage, now)
	}
}

// afterPurge waits while a node seems to leak files, because a timer may delete them. It returns the fewest that each node has held.
func (p *run) afterPurge(ctx context.Context, held map[string]containers.Usage) map[string]containers.Usage {
	p.active.mu.Lock()
	earlier := p.record.Usage
	p.active.mu.Unlock()
	if len(earlier) == 0 {
		return held
	}

	askUntil(ctx, purgeWithin, func() bool {
		for node, now := range p.usage() {
			least := held[node]
			least.Files = min(least.Files, now.Files)
			held[node] = least
		}
		_, _, leaks := liveness.FindLeak(earlier[0], held, func(u containers.Usage) int { return u.Files })
		return !leaks
	})
	return held
}
