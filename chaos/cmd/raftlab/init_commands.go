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
func writeComposeFile(stdout io.Writer, dir string, o initOptions) (*commandlines.Cluster, error) {
	if len(o.commands) == 0 {
		return nil, nil
	}
	if o.nodes != "" || len(o.profiles) > 0 {
		return nil, usage("--command makes a node of each line, so leave out --nodes and --profile")
	}
	if _, err := os.Stat(dir); err != nil {
		return nil, usage("--command needs the folder of your source: %w", err)
	}
	_, err := launch.OpenFolder(dir)
	if !errors.As(err, new(composefile.NoFileError)) {
		return nil, usage("--command needs a folder without a compose file, which %s is not; "+
			"change the commands in that file, or delete it if init has written it", dir)
	}

	cluster, err := commandlines.Read(dir, o.commands)
	if err != nil {
		return nil, usage("--command: %w", err)
	}
	main, err := filepath.Abs(filepath.Join(dir, cluster.Package))
	if err != nil {
		return nil, err
	}
	if moduleOf(main) == "" {
		return nil, usage("--command: %s belongs to no Go module; first run go mod init", cluster.Package)
	}

	dockerfile := filepath.Join(dir, commandlines.DockerfileName)
	if old, err := os.ReadFile(dockerfile); err == nil && string(old) != commandlines.Dockerfile {
		return nil, usage("--command would replace your %s; rename or delete it", dockerfile)
	}
	if err := os.WriteFile(dockerfile, []byte(commandlines.Dockerfile), 0o644); err != nil {
		return nil, err
	}
	fmt.Fprintf(stdout, "wrote   %s\n", dockerfile)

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
