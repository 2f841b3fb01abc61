// Package e2e runs the built raftlab for the end-to-end tests in the directories below it. Each test has its own processes and
// directories, so all can run in parallel.
//
// The directory decides when a test runs: `make test-all` never runs virtual beside containers, because Linux gives each process of
// virtual time as much CPU as the whole Docker daemon (see autogroup in sched(7)).
package e2e

import (
	"cmp"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/observe/overload"
	"raftlab/internal/testenv"
)

// binaries is the directory that holds raftlab and raftd-lab.
var binaries string

// Main builds raftlab and raftd-lab, puts them first in PATH, and runs the tests. All tests are long, so -short builds nothing.
func Main(m *testing.M) {
	flag.BoolVar(&update, "update", false, "write the output of the commands into the tutorials")
	flag.Parse()
	if testing.Short() {
		m.Run()
		return
	}

	var err error
	binaries, err = os.MkdirTemp("", "raftlab-test-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(binaries)

	err = cmp.Or(build("raftlab", "raftlab/chaos/cmd/raftlab"), build("raftd-lab", "raftlab/node/cmd/raftd", "-tags", "lab"))
	if err != nil {
		log.Panic(err)
	}

	os.Setenv("PATH", binaries+string(os.PathListSeparator)+os.Getenv("PATH"))
	os.Setenv(overload.Variable, overload.Ignore) // the machine's load must not decide a test that expects a FAIL
	m.Run()
}

func build(name, pkg string, flags ...string) error {
	said, err := testenv.Build(filepath.Join(binaries, name), pkg, flags...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("go build %s: %w: %s", pkg, err, said)
	}
	return nil
}

// SharedBuild returns an environment variable with which all runs that use the same name compile their store only once.
func SharedBuild(name string) string {
	return launch.BuiltVariable + "=" + filepath.Join(binaries, "built", name)
}

// Command returns the command raftlab, as a shell starts it from PATH.
func Command(t *testing.T, args ...string) *exec.Cmd {
	return exec.CommandContext(t.Context(), "raftlab", args...)
}

// ExitCode runs a command to its end. It fails the test only if the command cannot start.
func ExitCode(t *testing.T, command *exec.Cmd) int {
	t.Helper()
	err := command.Run()
	if command.ProcessState == nil {
		t.Fatal(err)
	}
	return command.ProcessState.ExitCode()
}

// Output is the result of one raftlab command.
type Output struct {
	Code           int
	Stdout, Stderr string
}

// Invoke runs raftlab in an empty directory.
func Invoke(t *testing.T, args ...string) Output {
	t.Helper()
	return InvokeIn(t, t.TempDir(), nil, args...)
}

// InvokeIn runs raftlab in a directory, with additional environment variables.
func InvokeIn(t *testing.T, dir string, env []string, args ...string) Output {
	t.Helper()
	var stdout, stderr strings.Builder
	command := Command(t, args...)
	command.Dir = dir
	command.Env = append(command.Environ(), env...)
	command.Stdout, command.Stderr = &stdout, &stderr

	code := ExitCode(t, command)
	return Output{code, stdout.String(), stderr.String()}
}

// Shell runs a command line in a directory, and returns both of its output streams as one.
func Shell(t *testing.T, dir, line string) (output string, code int) {
	t.Helper()
	var said strings.Builder
	shell := exec.CommandContext(t.Context(), "sh", "-c", "exec "+line)
	shell.Dir = dir
	shell.Stdout, shell.Stderr = &said, &said

	code = ExitCode(t, shell)
	return said.String(), code
}

// WriteFiles writes files below a directory, and creates their parents.
func WriteFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
}
