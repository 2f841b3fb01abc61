package docker

import (
	"context"
	"fmt"
	"strings"

	"github.com/moby/moby/api/types/container"

	"raftlab/internal/text/mask"
)

// Health is the result of the health check that the image or the compose file gives to a container.
type Health struct {
	Ended     bool   // the container does not run
	Unhealthy bool   // the check has failed more often than its settings allow; it may still succeed later
	Why       string // why the container is not healthy; empty if it is healthy, has ended or has no check
}

// Health asks the engine for the health of a node or a service.
func (c *Containers) Health(ctx context.Context, name string) (Health, error) {
	n, err := c.node(name)
	if err != nil {
		return Health{}, err
	}
	inspected, err := c.engine.inspect(ctx, n.id())
	if err != nil {
		return Health{}, fmt.Errorf("docker: read the health of %s: %w", name, late(err))
	}
	state := inspected.State
	switch {
	case !state.Running:
		return Health{Ended: true}, nil
	case state.Health == nil || state.Health.Status != container.Starting && state.Health.Status != container.Unhealthy:
		return Health{}, nil
	}
	h := Health{Unhealthy: state.Health.Status == container.Unhealthy, Why: "its health check has not run yet (see its `interval`)"}
	if log := state.Health.Log; len(log) > 0 && log[len(log)-1].ExitCode != 0 { // the log also has results from before a restart
		last := log[len(log)-1]
		h.Why = strings.TrimSuffix(fmt.Sprintf("its health check exited with code %d: %.200s",
			last.ExitCode, strings.Join(strings.Fields(mask.Plain(last.Output)), " ")), ": ")
	}
	return h, nil
}
