package docker

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"

	"raftlab/internal/harness/control"
)

var _ control.Asserter = (*Containers)(nil)

// assertionsDirectory exists in every container that Cluster creates. The directory is not in the node's volume, because
// some stores refuse to start in a directory that contains unknown files.
const assertionsDirectory = "raftlab-assertions/"

const assertionsPath = "/" + assertionsDirectory + "sdk.jsonl"

// Assertions returns the assertions of all processes that the node has had. In a compose project, the compose file must set the
// environment variable control.AssertionsVariable.
func (c *Containers) Assertions(ctx context.Context, name string) ([]byte, error) {
	n, err := c.node(name)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	lines := slices.Clone(n.asserted)
	for _, id := range append(slices.Clone(n.earlier), n.container) {
		if id == "" { // Start failed before it created the container
			continue
		}
		last, err := c.engine.assertions(ctx, id)
		if err != nil {
			return nil, fmt.Errorf("docker: read the assertions of %s: %w", name, late(err))
		}
		lines = append(lines, bytes.TrimPrefix(last, n.old)...)
	}
	return lines, nil
}

// keepAssertions reads the assertions of the process that has ended, because the next process in the same container may
// empty the file.
func (c *Containers) keepAssertions(ctx context.Context, n *node) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	last, err := c.engine.assertions(ctx, n.container)
	if err != nil {
		return fmt.Errorf("docker: read the assertions of %s: %w", n.name, late(err))
	}
	n.asserted = append(n.asserted, bytes.TrimPrefix(last, n.old)...)
	if len(n.old) == 0 {
		return nil
	}
	// n.old contains assertions from an earlier run, which TrimPrefix removes. The next process may write the same lines again,
	// and TrimPrefix must not remove these. Therefore empty the file and n.old.
	name, err := c.engine.assertionsFile(ctx, n.container)
	if err == nil {
		err = c.engine.give(ctx, n.container, path.Dir(name), file{path.Base(name), 0o666, nil})
	}
	if err != nil {
		return fmt.Errorf("docker: empty the assertions of %s: %w", n.name, late(err))
	}
	n.old = nil
	return nil
}

func (e *engine) assertions(ctx context.Context, id string) ([]byte, error) {
	path, err := e.assertionsFile(ctx, id)
	if err != nil || path == "" {
		return nil, err
	}
	lines, err := e.readFile(ctx, id, path)
	if errdefs.IsNotFound(err) {
		return nil, nil // the node has written no assertion
	}
	return lines, err
}

// assertionsFile returns the file that control.AssertionsVariable names in the environment of a container. It is empty without the
// variable, and before the first start.
func (e *engine) assertionsFile(ctx context.Context, id string) (path string, err error) {
	inspected, err := e.inspect(ctx, id)
	if err != nil {
		return "", err
	}
	if inspected.State.Status == container.StateCreated { // to look for the file, the daemon would have to mount the container
		return "", nil
	}

	for _, variable := range inspected.Config.Env {
		if value, found := strings.CutPrefix(variable, control.AssertionsVariable+"="); found {
			path = value
		}
	}
	return path, nil
}
