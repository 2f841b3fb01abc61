package docker

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"

	"raftlab/harness"
)

var _ harness.Executor = (*Containers)(nil)

// Execute runs a program in the container of a node, as `docker exec` does. The engine has no call that ends such a program, so it may
// outlast ctx.
func (c *Containers) Execute(ctx context.Context, name string, args, env []string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	api := c.engine.api
	created, err := api.ExecCreate(ctx, n.id(), client.ExecCreateOptions{AttachStdout: true, AttachStderr: true, Cmd: args, Env: env})
	if err != nil {
		return fmt.Errorf("docker: %w", err)
	}
	attached, err := api.ExecAttach(ctx, created.ID, client.ExecAttachOptions{})
	if err != nil {
		return fmt.Errorf("docker: %w", err)
	}
	defer attached.Close()
	defer context.AfterFunc(ctx, attached.Close)()
	var said tail
	_, _ = stdcopy.StdCopy(&said, &said, attached.Reader) // the exit code decides
	for {
		found, err := api.ExecInspect(ctx, created.ID, client.ExecInspectOptions{})
		switch {
		case err != nil:
			return fmt.Errorf("docker: wait for %s: %w", args[0], err)
		case found.Running: // the output ends a moment before the engine knows the exit code
			time.Sleep(20 * time.Millisecond)
		case found.ExitCode == 0:
			return nil
		case (found.ExitCode == 126 || found.ExitCode == 127) && said.missing():
			return fmt.Errorf("%w: exit code %d: %s", harness.ErrUnsupported, found.ExitCode, &said)
		default:
			return fmt.Errorf("exit code %d: %s", found.ExitCode, &said)
		}
	}
}

// tail keeps the end of an output.
type tail struct{ text []byte }

func (t *tail) Write(b []byte) (int, error) {
	t.text = append(t.text, b...)
	t.text = t.text[max(0, len(t.text)-300):]
	return len(b), nil
}

func (t *tail) String() string { return strings.Join(strings.Fields(string(t.text)), " ") }

// missing reports whether a shell or the runtime says that a program does not exist. The exit code alone does not show it, because the
// engine also returns 126 if the container ends at the wrong moment.
func (t *tail) missing() bool {
	return strings.Contains(t.String(), "not found") || strings.Contains(t.String(), "exec: ") && strings.Contains(t.String(), "no such file")
}
