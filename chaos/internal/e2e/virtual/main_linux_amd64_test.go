// Package virtual tests raftlab end to end in virtual time.
package virtual

import (
	"io"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
)

const storeWithClassicBugs = "../../../../harness/examples/raft"

func TestMain(m *testing.M) { e2e.Main(m) }

// run executes raftlab in the clone, and returns its exit code. All runs of the unchanged example store share one build.
func run(t *testing.T, args []string, said io.Writer) int {
	t.Helper()
	command := e2e.Command(t, args...)
	command.Stdout, command.Stderr = said, said
	if args[0] == "run" && slices.Contains(args, storeWithClassicBugs) {
		command.Env = append(command.Environ(), e2e.SharedBuild("example"))
	}
	return e2e.ExitCode(t, command)
}

// typed executes a command line of raftlab in a directory.
func typed(t *testing.T, dir, line string) e2e.Output {
	t.Helper()
	return e2e.InvokeIn(t, dir, nil, strings.Fields(line)...)
}
