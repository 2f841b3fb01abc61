// Package initcmd is `raftlab init`, which prepares a compose project for testing, and `raftlab client-test`.
//
// Init has two steps, and the user repeats it until both succeed:
//
//  1. prepareFolder (section.go) writes the x-raftlab section and a client. It guesses from the files alone, with package starter.
//  2. tryFolder (try.go) runs the project without faults. Two backends wrap the real one to check the guesses: surveyor asks the
//     containers for their ports and roles, and trial tests the client. If one corrects the section, it ends the start with
//     execute.ErrCorrected, and the run begins again.
//
// The state of init is the user's folder. It adds files and fields, and corrects its own marked guesses. Of what the user may have written,
// it replaces only the lines about replies that it can learn, and only after the store has contradicted them. It injects a fault only into
// a private copy.
package initcmd

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/host/ownname"
)

// options are the flags that decide what init writes.
type options struct {
	nodes, language    string
	hasLanguage        bool // the user has chosen it
	protocol           string
	profiles, commands []string

	project string // the directory, or the compose files with + between them
}

// again returns the command that repeats init for the project.
func (o options) again() string { return initCommand(o.project) }

func initCommand(project string) string {
	return ownname.Command() + " init" + strings.TrimSuffix(" "+humanize.Quoted(project), " .")
}

// Command returns `raftlab init`.
func Command(stdout io.Writer) *cobra.Command {
	var o options
	var writeOnly bool
	var files []string
	c := &cobra.Command{
		Use:   "init [FOLDER]",
		Short: "Set up a compose project for testing, and run it once without faults",
		Long: `Adds an x-raftlab section to the compose file in FOLDER (default: the current directory), then tries it on a private copy of the
project. Your own containers and data are left alone. Rerun init after any edit. If the section exists, init only tests it,
except that --protocol replaces a template that you haven't edited.

A project is tested as a cluster if its configuration indicates replication, if it contains only databases, or if you pass --nodes. Anything else is
tested as an application (see raftlab help applications). A cluster needs a client:

  an HTTP API         no code needed: describe the requests in the http field, and init works out what the responses mean
  a gRPC API          no code needed: init finds the .proto files, tries the methods, and writes the grpc field
  a known database    init writes a complete client for PostgreSQL, MySQL, MariaDB, CockroachDB, Redis, Valkey and etcd
  anything else       init writes a template: pass --protocol, or --language if these fields can't describe your API

init probes the containers for their ports and roles, and corrects its own guesses. It tries every request; if it can't tell what a
response means, it prints the response and the line you need to fill in. If a client program lacks cas or delete, init lists the supported
operations in the functions field. Then it runs the store for 15 seconds without faults. If the store doesn't report its status, init
infers the leader, isolates it once, and sets the leader-log and election fields from the failover.

A Go store needs no compose file: pass --command for each node. If the nodes are built from a Go module, init records their package for
--backend virtual, or tells you what to add. Without Docker, it runs the Go source in virtual time.

Lines that start with "review" point out what init couldn't work out. The last lines say what to run next.`,
		Example: `  raftlab init                      # the compose project in this directory
  raftlab init --nodes db1,db2,db3  # test these services as a cluster
  raftlab init --protocol grpc      # use gRPC, also without .proto files
  raftlab init --command './cmd/kv --id 1' --command './cmd/kv --id 2'`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 1 {
				return exit.Usage("init takes one directory, but got %d", len(args))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			o.hasLanguage = c.Flags().Changed("language")
			if written := writtenFor(o.commands, args, files); o.protocol != "" && written != "" { // the user has added the flag
				args, files, o.commands = []string{written}, nil, nil
			}
			locate := projectOf
			if len(o.commands) > 0 {
				locate = newProjectOf
			}
			dir, err := locate(args, files)
			if err != nil {
				return err
			}

			o.project = dir
			adapt, err := prepareFolder(stdout, dir, o)
			if err != nil {
				return err
			}
			sayObstacles(stdout, dir)
			if writeOnly || adapt {
				fmt.Fprintf(stdout, "next    %s    # runs the project once without faults\n", o.again())
				return nil
			}
			return tryFolder(stdout, dir, o.nodes != "")
		},
	}

	c.Flags().StringSliceVarP(&files, "compose", "f", nil,
		"use this compose `file` instead of a directory; repeatable, and x-raftlab goes into the first file")
	c.Flags().StringVar(&o.nodes, "nodes", "",
		"services that form the cluster, such as db1,db2,db3 or db* (default: detected)")
	c.Flags().StringSliceVar(&o.profiles, "profile", nil, "enable this compose profile; repeatable")
	c.Flags().StringVar(&o.language, "language", "python",
		"generate a client in python or go, even for an HTTP or gRPC API; defaults to go if the store has a Go client library")
	c.Flags().StringVar(&o.protocol, "protocol", "",
		"client protocol: "+strings.Join(protocols, ", ")+" (default: detected from .proto files or the Go source, or http)")
	c.Flags().StringArrayVar(&o.commands, "command", nil,
		"command `line` of one node of a Go store, such as './cmd/kv --id 1'; repeat for each node")
	c.Flags().BoolVar(&writeOnly, "write-only", false, "write the files without starting anything")
	return c
}

// projectOf returns the value of --system for the folder in the arguments, or for the files of -f.
func projectOf(args, files []string) (string, error) {
	if len(args) > 0 && len(files) > 0 {
		return "", exit.Usage("pass either a directory or -f, not both")
	}
	for _, file := range files {
		_, err := os.Stat(file)
		if err != nil {
			return "", exit.Usage("-f: %w", err)
		}
	}

	system := cmp.Or(strings.Join(append(args, files...), "+"), ".")
	return launch.AsPath(system), nil // otherwise --system looks for a system of the gallery
}
