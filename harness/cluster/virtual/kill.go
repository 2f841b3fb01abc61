package virtual

import (
	"context"
	"syscall"
	"testing/synctest"
)

// Kill ends the context of the node's function. With SIGKILL, the process ends, and its successor gets the files as they were at this
// moment. If the process writes to Node.FS, the moment is before, in or after one of its next calls.
func (c *Cluster) Kill(ctx context.Context, node string, signal syscall.Signal) error {
	_, p, err := c.running(node)
	if err != nil {
		return err
	}
	if signal != syscall.SIGKILL {
		p.cancel()
		return nil
	}

	// While other goroutines run, the copy of Node.Data could combine files of different moments, which no crash does.
	if !hasFiles(p.data) && p.disk.KillInCall(ctx) {
		return c.Resume(ctx, node)
	}

	select {
	case c.killing <- struct{}{}:
		defer func() { <-c.killing }()
	case <-ctx.Done():
		return ctx.Err()
	}

	synctest.Wait()                              // now all other goroutines wait, so no file changes during the copy
	if _, p, err = c.running(node); err != nil { // another fault may have changed the node meanwhile
		return err
	}

	p.end(killedExit)
	return c.Resume(ctx, node)
}
