package main

import (
	"fmt"
	"io"
	"strings"
)

const overview = `raftd runs one node of a replicated key-value store, and doubles as its command-line client.

Example:
  $ raftd --port 8000                        # bootstrap a single-node cluster
  $ raftd --port 8001 --join 127.0.0.1:8000  # add a second node
  $ raftd put greeting hello

Usage:
` + usage + `
Client commands connect to --nodes (default 127.0.0.1:8000). Run raftd COMMAND --help for a command's flags.
`

const usage = `  raftd serve [flags]                                       run a node; the word serve is optional
  raftd get KEY [--json]                                    print a key's value
  raftd put KEY VALUE [--ttl 10s]                           write a value; - reads it from stdin
  raftd delete KEY [--json]                                 delete a key
  raftd delete --prefix PREFIX [--json]                     delete all keys with a prefix, and print the count
  raftd list PREFIX [--json]                                list the keys with a prefix; --json includes their values
  raftd list PREFIX --count | --delimiter /                 count them, or list one level of their tree
  raftd import FILE [--json]                                write the keys that raftd list --json printed; - reads them from stdin
  raftd watch PREFIX [--json]                               print the keys with a prefix, then stream changes
  raftd lock NAME -- COMMAND ARGS...                        run a command under a lock, with the fencing token in RAFTD_LOCK_TOKEN
  raftd status [--json]                                     show each node's status
  raftd members [list] [--json]                             list the cluster's members
  raftd members add HOST:PORT [--replace]                   add a running node, and wait until it is a voter
  raftd members remove HOST:PORT                            remove a member
  raftd health [--ready]                                    check each node's liveness or readiness
  raftd backup --nodes HOST:PORT --out FILE                 back up a running cluster
  raftd restore --in FILE --data DIR --advertise HOST:PORT  create a single-node cluster from a backup
  raftd restore --in FILE --verify                          check a backup without restoring it
  raftd recover --data DIR --advertise HOST:PORT            turn a surviving node into a single-node cluster after losing the majority
  raftd wal dump|verify DIR                                 print or check a data directory's write-ahead log
  raftd version                                             print the version
`

// examples maps each command to the arguments of the example that opens its help.
var examples = map[string]string{
	"raftd get":            "config/color --nodes n1:8000,n2:8000,n3:8000",
	"raftd put":            "config/color blue --ttl 1h",
	"raftd delete":         "--prefix config/",
	"raftd list":           "config/ --delimiter /",
	"raftd import":         "config.jsonl --nodes n1:8000",
	"raftd watch":          "config/ --json",
	"raftd lock":           "schema -- ./migrate.sh",
	"raftd status":         "--nodes n1:8000,n2:8000,n3:8000",
	"raftd members":        "--nodes n1:8000",
	"raftd members add":    "n4:8000 --nodes n1:8000",
	"raftd members remove": "n3:8000 --nodes n1:8000",
	"raftd health":         "--ready --nodes n1:8000",
	"raftd backup":         "--nodes n1:8000 --out raftd.backup",
	"raftd restore":        "--in raftd.backup --data /var/lib/raftd --advertise n1:8000",
	"raftd recover":        "--data /var/lib/raftd --advertise n1:8000",
	"raftd wal":            "verify /var/lib/raftd",
}

// printUsage prints an example and the usage lines of a command such as "raftd members add". For "raftd", it prints the overview.
func printUsage(command string, stdout io.Writer) {
	if command == "raftd" {
		fmt.Fprint(stdout, overview)
		return
	}

	example := strings.TrimSpace(command + " " + examples[command])
	fmt.Fprintf(stdout, "Example:\n  $ %s\n\nUsage:\n", example)
	for line := range strings.Lines(usage) {
		if strings.HasPrefix(line, "  "+command+" ") {
			fmt.Fprint(stdout, line)
		}
	}
}

// isHelp reports whether package flag would take an argument for a request of the usage.
func isHelp(arg string) bool { return arg == "--help" || arg == "-help" || arg == "--h" || arg == "-h" }
