package docker

import (
	"context"
	"fmt"
	"time"

	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/tapwire"
)

// StartTap starts `agent tap` beside the guard, and gives the tap to the Listener. It must precede the start of the first container.
func (g *Guard) StartTap(ctx context.Context, l containers.Listener) error {
	_, attached, err := g.engine.openStream(ctx, "0:0", g.container, []string{defaultAgentPath, "tap"})
	if err != nil {
		return fmt.Errorf("failed to start the agent's tap command: %w", late(err))
	}
	g.tap, err = tapwire.Start(ctx, attached, l)
	return late(err)
}

// tapCloseTimeout leaves the caller time to remove the project if the agent hangs.
const tapCloseTimeout = 10 * time.Second

func (g *Guard) closeTap(ctx context.Context) {
	if g.tap == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, tapCloseTimeout)
	defer cancel()
	g.tap.Close(ctx)
}
