package promises

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// exampleClient is the function for which the examples of package client show a call of client.New.
const exampleClient = `package client_test

import (
	"context"
	"time"

	"%s/node/client"
)

func exampleClient() (*client.Client, context.Context, context.CancelFunc) {
	c, err := client.New(client.Config{Nodes: []string{%q}})
	if err != nil {
		panic(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	return c, ctx, func() { cancel(); c.Close() }
}
`

func moduleOf(t *testing.T, source string) string {
	return strings.TrimSpace(output(t, source, "go", "list", "-m"))
}

// newUsersModule returns the directory of an empty module.
func newUsersModule(t *testing.T) string {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module example.com/user\n\ngo 1.27.0\n"), 0o644))
	return dir
}

// goInUsersModule runs the go command in a module that imports today's source, as a user does after an upgrade.
func goInUsersModule(t *testing.T, dir string, args ...string) {
	t.Helper()
	source, err := filepath.EvalSymlinks(path(today, "source"))
	must(t, err)
	module := moduleOf(t, source)
	output(t, dir, "go", "mod", "edit", "-require", module+"@v0.0.0", "-replace", module+"="+source)

	sums, err := os.ReadFile(filepath.Join(source, "go.sum"))
	must(t, err)
	own, _ := os.ReadFile(filepath.Join(dir, "go.sum")) // a new module has none
	must(t, os.WriteFile(filepath.Join(dir, "go.sum"), append(own, sums...), 0o644))

	flags := "GOFLAGS=" + os.Getenv("GOFLAGS") + " -mod=mod"
	const noRyuk = "TESTCONTAINERS_RYUK_DISABLED=true" // the upgrade step of 0.4.0 for a machine without a registry
	output(t, dir, "env", append([]string{flags, noRyuk, "RAFTLAB_SEED=7", "go"}, args...)...)
}

// Tests of each release keep the Go code of its pages equal to these files, and to the modules of the next test.
func TestThePackageExamplesOfThePreviousReleasePassInAnotherModule(t *testing.T) {
	t.Parallel()
	dir, release := newUsersModule(t), path(previous, "source")

	examples := strings.Fields(output(t, release, "find", ".", "-name", "example_test.go"))
	if len(examples) < 5 {
		t.Fatalf("the previous release has only the examples %v", examples)
	}
	guide := "chaos/chaostest/testdata/guide/"
	for _, file := range append(examples, guide+"store_test.go", guide+"queue_test.go") {
		copied := filepath.Join(dir, strings.Replace(file, "testdata/", "", 1))
		must(t, os.MkdirAll(filepath.Dir(copied), 0o755))
		output(t, release, "cp", file, copied)
	}

	output(t, release, "cp", "-R", "linearizability/testdata", filepath.Join(dir, "linearizability"))

	c := newCluster(t, t.TempDir(), randomSubnet(), 1)
	c.start(today)
	connect := fmt.Sprintf(exampleClient, moduleOf(t, release), c.addresses[0])
	must(t, os.WriteFile(filepath.Join(dir, "node", "client", "connect_test.go"), []byte(connect), 0o644))

	// The tests of the guide want a PASS in real time, which a busy machine may deny. They are only compiled.
	goInUsersModule(t, dir, "test", "-vet=off", "-ldflags=-s", "-run", "Example", "./...")
}

func TestTheExampleModulesOfThePreviousReleasePassUnchanged(t *testing.T) {
	t.Parallel()
	for name, inRealTime := range map[string]string{"queue": ".", "quorum": "OnProcesses", "testcontainers": "."} {
		t.Run(name, func(t *testing.T) {
			examples := t.TempDir()
			must(t, os.CopyFS(examples, os.DirFS(path(previous, "source", "harness", "examples"))))

			args := []string{"test", "-vet=off", "-ldflags=-s", "-count=1", "./..."}
			if !writesAnew(previous) { // .ci/compatible --all has the time for real processes and containers
				args = append(args, "-skip", inRealTime)
			}
			goInUsersModule(t, filepath.Join(examples, name), args...)
		})
	}
}

func TestACopyOfTodaysOnePageExampleCompilesInAnotherModule(t *testing.T) {
	t.Parallel()
	dir := newUsersModule(t)
	must(t, os.CopyFS(dir, os.DirFS(path(today, "source", "harness", "examples", "raftd"))))

	goInUsersModule(t, dir, "test", "-vet=off", "-ldflags=-s", "-short", ".")
}
