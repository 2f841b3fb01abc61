package docker

import (
	"context"
	"fmt"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"

	"raftlab/internal/host/ownname"
)

// ClaimNames returns when the engine lists a container for each name, so that none with such a name can appear after a Sweep. A name that
// is free gets a container of the run, which never starts.
//
// The engine may finish a container although its client has ended. It reserves the name first, and lists the container only when its files
// are ready (newContainer and Register in the daemon of Moby). Between the two, only a conflict of names shows the container.
func ClaimNames(ctx context.Context, a Adoption, names []string) error {
	return onEngine(ctx, func(e *engine) error {
		c := e.containersFor(a, defaultAgentPath)

		for _, name := range names {
			if err := c.claimName(ctx, name); err != nil {
				return fmt.Errorf("docker: the daemon may still create the container %s; "+
					"`%s clean --run %s` then removes it: %w", name, ownname.Command(), a.RunID, late(err))
			}
		}
		return nil
	})
}

const claimPause = 100 * time.Millisecond

func (c *Containers) claimName(ctx context.Context, name string) error {
	for {
		_, err := c.engine.inspect(ctx, name)
		if !errdefs.IsNotFound(err) {
			return err
		}

		_, err = c.engine.api.ContainerCreate(ctx, client.ContainerCreateOptions{
			Name:   name,
			Config: c.idleAgent(c.agentImage),
		})
		if !errdefs.IsConflict(err) {
			return err
		}
		time.Sleep(claimPause)
	}
}
