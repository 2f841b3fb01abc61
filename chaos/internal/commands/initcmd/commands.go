package initcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/launch/commandlines"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/folder"
)

// ownComposeFile is the name of the file that init writes if the directory's compose file starts something else, such as a dashboard.
const ownComposeFile = "raftlab.compose.yml"

// newProjectOf is projectOf for --command. It returns a folder without a compose file, or the path of a file that does not exist.
func newProjectOf(args, files []string) (string, error) {
	if len(args)+len(files) > 1 {
		return "", exit.Usage("--command writes one compose file, so pass one directory, or one new file name with -f")
	}
	if len(files) == 1 {
		return newFile(files[0])
	}

	dir := launch.AsPath(cmp.Or(cmp.Or(args...), "."))
	if _, err := os.ReadDir(dir); err != nil {
		return "", exit.Usage("--command needs your source directory: %w", err)
	}
	f, err := launch.OpenFolder(dir)
	switch {
	case errors.As(err, new(composefile.NoFileError)):
		return dir, nil
	case err == nil:
		return "", exit.Usage("--command: %s already has an x-raftlab section; %s", f.File(), keepAdvice)
	}
	return newFile(filepath.Join(dir, ownComposeFile))
}

// writtenFor returns the compose file that an earlier init has written for the same commands, or an empty string.
func writtenFor(commands, args, files []string) string {
	if len(commands) == 0 || len(args)+len(files) > 1 {
		return ""
	}
	paths := files
	if len(files) == 0 {
		dir := cmp.Or(cmp.Or(args...), ".")
		paths = []string{filepath.Join(dir, folder.ComposeFile), filepath.Join(dir, ownComposeFile)}
	}

	for _, path := range paths {
		text, _ := os.ReadFile(path) // a missing file has no commands
		cluster, err := commandlines.Read(filepath.Dir(path), commands)
		if err == nil && strings.HasPrefix(string(text), cluster.ComposeFile()) {
			return path
		}
	}
	return ""
}

const keepAdvice = "edit the commands in that file, delete it if init generated it, or choose a new name with -f"

func newFile(path string) (string, error) {
	if _, err := os.Lstat(path); err == nil {
		return "", exit.Usage("--command would overwrite %s; %s", path, keepAdvice)
	}
	if _, err := os.Stat(filepath.Dir(path)); err != nil {
		return "", exit.Usage("-f: %w", err)
	}
	return launch.AsPath(path), nil
}

// writeComposeFile describes the nodes of --command in a new compose file. Without commands, it returns nil.
func writeComposeFile(stdout io.Writer, project string, o options) (*commandlines.Cluster, error) {
	if len(o.commands) == 0 {
		return nil, nil
	}
	if o.nodes != "" || len(o.profiles) > 0 {
		return nil, exit.Usage("each --command defines one node, so omit --nodes and --profile")
	}

	path := project
	if info, err := os.Stat(project); err == nil && info.IsDir() {
		path = filepath.Join(project, folder.ComposeFile)
	}
	dir := filepath.Dir(path)

	cluster, err := commandlines.Read(dir, o.commands)
	if err != nil {
		return nil, exit.Usage("--command: %w", err)
	}
	main, err := filepath.Abs(filepath.Join(dir, cluster.Package))
	if err != nil {
		return nil, err
	}
	if moduleOf(main) == "" {
		return nil, exit.Usage("--command: %s is not in a Go module; run go mod init first", cluster.Package)
	}

	dockerfile := filepath.Join(dir, commandlines.DockerfileName)
	if old, err := os.ReadFile(dockerfile); err == nil && string(old) != commandlines.Dockerfile {
		return nil, exit.Usage("--command would overwrite your %s; rename or delete it", dockerfile)
	}
	if err := os.WriteFile(dockerfile, []byte(commandlines.Dockerfile), 0o644); err != nil {
		return nil, err
	}
	fmt.Fprintf(stdout, "wrote   %s\n", dockerfile)

	if err := os.WriteFile(path, []byte(cluster.ComposeFile()), 0o644); err != nil {
		return nil, err
	}
	fmt.Fprintf(stdout, "wrote   %s: each node gets its own host, with the volume %s as its working directory\n", path, commandlines.WorkDir)
	for _, doubt := range cluster.Doubts {
		fmt.Fprintf(stdout, "review  %s\n", doubt)
	}
	return cluster, nil
}
