package run_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"raftlab/chaos"
	"raftlab/chaos/internal/observe/overload"
	"raftlab/chaos/schedule"
	"raftlab/internal/disk"
	"raftlab/internal/testenv"
)

// programDir contains the programs that the tests have compiled.
var programDir string

func TestMain(m *testing.M) {
	disk.RunCommand()
	os.Setenv(overload.Variable, overload.Ignore) // the load of the machine must not decide a test that wants a FAIL

	var err error
	programDir, err = os.MkdirTemp("", "chaos-test-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}

	code := m.Run()
	os.RemoveAll(programDir)
	if code != 0 {
		os.Exit(code)
	}

	err = goleak.Find()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// builds maps the name of a program to the function that compiles it once.
var builds sync.Map

// built returns the path of a program. Only the first test that asks for this name compiles it.
func built(t *testing.T, name string, build func(path string) error) string {
	t.Helper()
	testenv.Long(t)

	path := filepath.Join(programDir, name)
	once, _ := builds.LoadOrStore(name, sync.OnceValue(func() error { return build(path) }))
	err := once.(func() error)()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// program compiles a main package for real processes and containers. The go command runs in `dir`.
func program(t *testing.T, name, dir, pkg string, flags ...string) string {
	t.Helper()
	return built(t, name, func(path string) error { return compile(testenv.Build(path, pkg, flags...), dir) })
}

func compile(build *exec.Cmd, dir string) error {
	build.Dir = dir
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	output, err := build.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%v: %w: %s", build, err, output)
	}
	return nil
}

func buildKVD(t *testing.T) string {
	t.Helper()
	return program(t, "kvd", ".", "raftlab/harness/testdata/kvd")
}

func parsed(t *testing.T, lines string) schedule.Schedule {
	t.Helper()
	s, err := schedule.ParseSchedule(strings.NewReader(lines))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func logResult(t *testing.T, result chaos.Result) {
	t.Helper()
	for _, line := range result.Lines() {
		t.Log(line)
	}
	t.Log(result.Verdict, result.Reason)
}

func verdictOf(t *testing.T, r chaos.Result, check string) chaos.Check {
	t.Helper()
	for _, c := range r.Checks {
		if c.Name == check {
			return c
		}
	}
	t.Fatalf("no check %q among %v", check, r.Checks)
	return chaos.Check{}
}
