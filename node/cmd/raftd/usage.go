package main

import (
	"fmt"
	"io"
	"strings"
)

const usage = `raftd runs one node of a replicated key-value store.

  raftd --host 127.0.0.1 --port 8000                        start a cluster of one node
  raftd --host 127.0.0.1 --port 8001 --join 127.0.0.1:8000  add a node to this cluster
  raftd serve ...                                           the same as raftd ...
  raftd get KEY [--json]                                    print a value
  raftd put KEY VALUE [--ttl 10s]                           write a value; - is the standard input
  raftd delete KEY [--json]                                 delete a key
  raftd delete --prefix PREFIX [--json]                     delete all keys with a prefix, and print their number
  raftd list PREFIX [--json]                                print the keys with a prefix; with --json also their values
  raftd list PREFIX --count | --delimiter /                 print their number, or one level of their tree
  raftd watch PREFIX [--json]                               print the keys with a prefix, and then each change
  raftd lock NAME -- COMMAND ARGS...                        run a command under a lock, with the fencing token in RAFTD_LOCK_TOKEN
  raftd status [--json]                                     print the state of each node
  raftd members [list] [--json]                             print the members
  raftd members add HOST:PORT [--replace]                   add a running node, and wait until it is a voter
  raftd members remove HOST:PORT                            remove a member
  raftd health [--ready]                                    check whether each node is alive, or ready
  raftd backup --nodes HOST:PORT --out FILE                 save all data of a running cluster
  raftd restore --in FILE --data DIR --advertise HOST:PORT  create a cluster of one node from a backup
  raftd restore --in FILE --verify                          check a backup, and write nothing
  raftd recover --data DIR --advertise HOST:PORT            create a cluster of one node after the majority is lost
  raftd wal dump|verify DIR                                 print or check the log in a data directory
  raftd version                                             print the version

--nodes names the running nodes that a command asks. raftd COMMAND --help lists the flags of a command.

`

// printUsage prints the lines of the usage that show a command such as "raftd members add". For "raftd", it prints all.
func printUsage(command string, stdout io.Writer) {
	if command == "raftd" {
		fmt.Fprint(stdout, usage)
		return
	}

	for line := range strings.Lines(usage) {
		if strings.HasPrefix(line, "  "+command+" ") {
			fmt.Fprint(stdout, line)
		}
	}
	fmt.Fprintln(stdout)
}

// isHelp reports whether package flag would take an argument for a request of the usage.
func isHelp(arg string) bool { return arg == "--help" || arg == "-help" || arg == "--h" || arg == "-h" }
