// Package virtual tests raftlab end to end in virtual time.
package virtual

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
)

const storeWithClassicBugs = "../../../../harness/examples/raft"

func TestMain(m *testing.M) { e2e.Main(m) }

// run executes raftlab in the clone, and returns its exit code. All runs of one copy of the example store share a build, until it changes.
func run(t *testing.T, args []string, said io.Writer) int {
	t.Helper()
	command := e2e.Command(t, args...)
	command.Stdout, command.Stderr = said, said
	if store := storeIn(args); args[0] == "run" && store != "" {
		sources := store + filesOf(t, store+"/*.yml") + filesOf(t, store+"/*/*.go")
		command.Env = append(command.Environ(), e2e.SharedBuild(fmt.Sprintf("%x", sha256.Sum256([]byte(sources)))))
	}
	return e2e.ExitCode(t, command)
}

// storeIn returns the argument that is the example store or a copy of it, if there is one.
func storeIn(args []string) string {
	for _, arg := range args {
		if _, err := os.Stat(filepath.Join(arg, "server", "election.go")); err == nil {
			return arg
		}
	}
	return ""
}

// typed executes a command line of raftlab in a directory.
func typed(t *testing.T, dir, line string) e2e.Output {
	t.Helper()
	return e2e.InvokeIn(t, dir, nil, strings.Fields(line)...)
}
