package watch

import (
	"context"
	"fmt"

	"raftlab/chaos/internal/application"
)

// setUp executes each command of the field `setup` once, in the first container of its service.
func (w *Watch) setUp(ctx context.Context) error {
	w.mu.Lock()
	patience := w.patience()
	w.mu.Unlock()
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("timed out after %v; raise --start-within", patience))
	defer cancel()

	for _, command := range w.system.Setup {
		placed, err := w.place(ctx, application.Rule{Command: command})
		if err != nil {
			return err
		}

		out, err := w.execute(ctx, placed, placed.hosts[0])
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			return fmt.Errorf("the setup in %s did not finish: %w", command.Service, err)
		}
		if out.Exit != 0 {
			return fmt.Errorf("the setup in %s failed with %s", command.Service, exitText(out))
		}
	}
	return nil
}
