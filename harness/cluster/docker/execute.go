package docker

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/client"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/text/mask"
)

var _ control.Executor = (*Containers)(nil)

// Execute runs a program in the container of a node, as `docker exec` does. The engine has no call that ends such a program, so it may
// outlast ctx.
func (c *Containers) Execute(ctx context.Context, name string, args, env []string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	var said tail
	exit, err := c.engine.execute(ctx, n.id(), args, env, &said, &said)
	switch {
	case err != nil || exit == 0:
		return err
	case (exit == 126 || exit == 127) && said.missing():
		return fmt.Errorf("%w: exit code %d: %s", harness.ErrUnsupported, exit, &said)
	}
	return fmt.Errorf("exit code %d: %s", exit, &said)
}

// gate keeps the pause of a container apart from the start of a program in it. If the pause freezes `runc init`, Docker 20.10 can neither
// resume, inspect nor remove the container any more.
func (e *engine) gate(id string) *sync.RWMutex {
	gate, _ := e.gates.LoadOrStore(id, new(sync.RWMutex))
	return gate.(*sync.RWMutex)
}

// awaitStart returns when the engine knows the process of an execution, or when ctx ends.
func (e *engine) awaitStart(ctx context.Context, execution string) {
	for {
		found, err := e.api.ExecInspect(ctx, execution, client.ExecInspectOptions{})
		if err != nil || found.PID != 0 {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (e *engine) execute(ctx context.Context, id string, args, env []string, stdout, stderr io.Writer) (exit int, err error) {
	api := e.api
	gate := e.gate(id)
	gate.RLock()
	started := sync.OnceFunc(gate.RUnlock)
	defer started()

	created, err := api.ExecCreate(ctx, id, client.ExecCreateOptions{AttachStdout: true, AttachStderr: true, Cmd: args, Env: env})
	if err != nil {
		return 0, fmt.Errorf("docker: %w", err)
	}
	attached, err := api.ExecAttach(ctx, created.ID, client.ExecAttachOptions{})
	if err != nil {
		return 0, fmt.Errorf("docker: %w", err)
	}
	defer attached.Close()
	defer context.AfterFunc(ctx, attached.Close)()

	running, ended := context.WithCancel(ctx)
	defer ended()
	go func() {
		defer started()
		e.awaitStart(running, created.ID)
	}()
	_, _ = stdcopy.StdCopy(stdout, stderr, attached.Reader) // the exit code decides

	for {
		found, err := api.ExecInspect(ctx, created.ID, client.ExecInspectOptions{})
		switch {
		case err != nil:
			return 0, fmt.Errorf("docker: wait for %s: %w", args[0], err)
		case found.Running: // the output ends a moment before the engine knows the exit code
			time.Sleep(20 * time.Millisecond)
		default:
			return found.ExitCode, nil
		}
	}
}

// tail keeps the end of an output.
type tail struct{ text []byte }

func (t *tail) Write(b []byte) (int, error) {
	t.text = []byte(mask.Plain(string(t.text) + string(b)))
	t.text = t.text[max(0, len(t.text)-300):]
	return len(b), nil
}

func (t *tail) String() string { return strings.Join(strings.Fields(string(t.text)), " ") }

// missing reports whether a shell or the runtime says that a program does not exist. The exit code alone does not show it, because the
// engine also returns 126 if the container ends at the wrong moment.
func (t *tail) missing() bool {
	return strings.Contains(t.String(), "not found") ||
		strings.Contains(t.String(), "exec: ") && strings.Contains(t.String(), "no such file")
}
