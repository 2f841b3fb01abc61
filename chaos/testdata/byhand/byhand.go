// Package byhand lets the tests of the backend compose, which cannot import chaos/internal, do what `raftlab fault` does.
package byhand

import (
	"context"
	"io"

	"raftlab/chaos/internal/commands/manual"
)

// Project takes the faults of `raftlab fault`.
type Project = manual.Project

// Open finds the compose project with this name.
func Open(ctx context.Context, stdout io.Writer, name, out, agentImage string) (*Project, error) {
	return manual.Open(ctx, stdout, name, out, agentImage)
}
