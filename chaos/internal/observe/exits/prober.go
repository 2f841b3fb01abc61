package exits

import (
	"context"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// prober finds the exits in a user's own backend, which records none. It misses a node that is restarted between two probes.
type prober struct {
	cluster harness.Cluster
	dead    map[string]bool // the nodes whose exits it has returned
}

func (p *prober) TakeExits(ctx context.Context) (exits []containers.Exit, _ error) {
	for _, node := range control.Names(p.cluster) {
		process, err := p.cluster.Probe(ctx, node)
		if err != nil { // the last look at the nodes reports an error that stays
			continue
		}

		isDead := process.State == harness.Exited
		if isDead && !p.dead[node] {
			var log strings.Builder
			_ = p.cluster.Log(ctx, node, &log) // the check of the logs reports the error
			exits = append(exits, containers.Exit{Node: node, At: time.Now(), Code: process.Exit, Log: log.String()})
		}
		p.dead[node] = isDead
	}
	return exits, nil
}
