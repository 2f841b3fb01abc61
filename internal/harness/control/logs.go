package control

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"raftlab/harness"
)

// AssertionsVariable is an environment variable of the nodes. Its value is the path of the file to which the Antithesis
// SDK writes assertions. The SDKs for some languages empty this file when a process starts, so a Cluster must save the content
// before a restart, or set another path.
const AssertionsVariable = "ANTITHESIS_SDK_LOCAL_OUTPUT"

// Asserter is a Cluster that sets AssertionsVariable for its nodes.
type Asserter interface {
	// Assertions returns the assertions that all processes of the node have written, including processes that have ended.
	Assertions(ctx context.Context, node string) ([]byte, error)
}

// CollectLogs copies the log of each node and service (see Logged) to nodes/<name>/log. CollectLogs takes at most 30 s, and does
// not stop when ctx is cancelled. If the log of one node cannot be copied, CollectLogs still copies the others.
func CollectLogs(ctx context.Context, r *harness.RunDir, c harness.Cluster) error {
	if r == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	var errs []error
	for _, node := range Logged(c) {
		if err := collectLog(ctx, r, c, node); err != nil {
			errs = append(errs, fmt.Errorf("harness: copy the log of %s: %w", node, err))
		}
	}
	return errors.Join(errs...)
}

// AssertionsFile is the name of the file with the assertions that the Antithesis SDK of a node has recorded.
const AssertionsFile = "assertions.jsonl"

func collectLog(ctx context.Context, r *harness.RunDir, c harness.Cluster, node string) error {
	dir, err := r.Node(node)
	if err != nil {
		return err
	}
	if a, ok := c.(Asserter); ok {
		lines, err := a.Assertions(ctx, node)
		if err == nil && len(lines) > 0 {
			err = os.WriteFile(filepath.Join(dir, AssertionsFile), lines, 0o644)
		}
		if err != nil {
			return err
		}
	}
	f, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return err
	}
	return errors.Join(c.Log(ctx, node, f), f.Close())
}
