package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/launch/commandlines"
	"raftlab/harness/systems/folder"
	"raftlab/internal/composefile"
)

// writeComposeFile describes the nodes of --command in a new compose file. Without commands, it returns nil.
func writeComposeFile(stdout io.Writer, dir string, commands []string) (*commandlines.Cluster, error) {
	if len(commands) == 0 {
		return nil, nil
	}
	_, err := launch.OpenFolder(dir)
	if !errors.As(err, new(composefile.NoFileError)) {
		return nil, usage("--command needs a folder without a compose file, which %s is not; change the commands in that file", dir)
	}

	cluster, err := commandlines.Read(dir, commands)
	if err != nil {
		return nil, usage("--command: %w", err)
	}

	path := filepath.Join(dir, folder.ComposeFile)
	if err := os.WriteFile(path, []byte(cluster.ComposeFile()), 0o644); err != nil {
		return nil, err
	}
	fmt.Fprintf(stdout, "wrote   %s: each node has a host of its own, and works in the volume %s\n", path, commandlines.WorkDir)
	for _, doubt := range cluster.Doubts {
		fmt.Fprintf(stdout, "unsure  %s\n", doubt)
	}
	return cluster, nil
}
