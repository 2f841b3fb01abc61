package initcmd

import (
	"fmt"
	"io"
	"path/filepath"

	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/folder"
	"raftlab/internal/host/ownname"
)

// ExampleCluster is a compose file for three equal nodes.
const ExampleCluster = `x-node: &node
  build: .          # directory with your Dockerfile; Go programs don't need one in virtual time
  expose: [8000]    # client port; listen on 0.0.0.0
  volumes: [/data]  # data directory
services:
  n1: {<<: *node, command: [--id, n1, --peers, "n2:8000,n3:8000", --data, /data]}
  n2: {<<: *node, command: [--id, n2, --peers, "n1:8000,n3:8000", --data, /data]}
  n3: {<<: *node, command: [--id, n3, --peers, "n1:8000,n2:8000", --data, /data]}
`

// explainMissingFile says how to go on in a folder without a compose file, and returns the error. It chooses no file of a subfolder,
// because that may start something else, such as a dashboard.
func explainMissingFile(stdout io.Writer, dir string) error {
	root, _ := filepath.Abs(dir) // without a working directory, there is no source
	if mains := mainPackages(root); len(mains) > 0 {
		project := dir
		if module := moduleOf(mains[0]); len(module) > len(root) { // the compose file belongs into the module
			below, _ := filepath.Rel(root, module)
			project = filepath.Join(dir, below)
			root = module
		}
		main, _ := filepath.Rel(root, mains[0]) // all paths are absolute
		example := initCommand(project)
		for id := 1; id <= 3; id++ {
			example += " --command " + humanize.Quoted(fmt.Sprintf("./%s --id %d --listen :800%[2]d", main, id))
		}
		fmt.Fprintf(stdout, "found   Go source; init only needs each node's command line, for example:\n        %s\n", example)
	}
	fmt.Fprintf(stdout, "example a %s for a cluster; replace the arguments with your own:\n\n%s\n",
		folder.ComposeFile, ExampleCluster)

	below := composefile.InSubfolders(dir)
	if len(below) == 0 {
		return exit.Usage("%s has no compose file, such as %s; create one, or run init in your project's directory", dir, folder.ComposeFile)
	}

	for _, file := range below {
		fmt.Fprintf(stdout, "found   %s; if it starts your system: %s init -f %s\n",
			humanize.Printable(file), ownname.Command(), humanize.Quoted(file))
	}
	return exit.Usage("%s has no compose file, but its subdirectories have %d; choose one with -f FILE", dir, len(below))
}
