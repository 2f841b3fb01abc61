package chaostest_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/chaos/internal/labtest/effects"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/cluster/process"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/bubble"
	"raftlab/linearizability"
)

// The tests in testdata/guide are those of a user: they want PASS from real processes, which a busy machine may deny. They therefore run in
// another process, and must pass exactly if their verdict is PASS.
func TestTheTestsOfTheGuideInjectTheirFaultsIntoRealProcesses(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	tests := filepath.Join(t.TempDir(), "guide.test")
	said, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-o", tests, "./testdata/guide").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, said)
	}

	const withDisks = "TestDiskFaultsWorkWithoutConfiguration"
	for _, name := range []string{"TestMyStore", "TestQueuesInMyStore", withDisks} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if name == withDisks {
				testenv.Require(t, process.CheckDisks(t.Context(), []string{tests}))
			}

			out := t.TempDir()
			test := exec.CommandContext(t.Context(), tests, "-test.v", "-test.run=^"+name+"$")
			test.Env = append(os.Environ(), bubble.OutVariable+"="+out, chaostest.SeedVariable+"=1")
			said, err := test.CombinedOutput()
			t.Logf("%s", said)

			result := effects.Want(t, filepath.Join(out, "latest"))
			if passed := err == nil; passed != (result.Verdict == chaos.Pass) {
				t.Errorf("the verdict is %s, but the test has ended with the error %v", result.Verdict, err)
			}
		})
	}
}

// The example wants PASS too, so it also runs in another process.
func TestTheExampleInjectsItsFaultsIntoContainers(test *testing.T) {
	const insideVariable = "RAFTLAB_TEST_EXAMPLE"
	if os.Getenv(insideVariable) != "" {
		t = test
		Example()
		return
	}

	testenv.Long(test)
	testenv.Require(test, docker.Available(test.Context()))
	buildExampleImage(test)

	out := test.TempDir()
	example := exec.CommandContext(test.Context(), os.Args[0], "-test.v", "-test.run=^"+test.Name()+"$")
	example.Env = append(os.Environ(), insideVariable+"=1", bubble.OutVariable+"="+out, chaostest.SeedVariable+"=1")
	said, _ := example.CombinedOutput()
	test.Logf("%s", said)

	result := effects.Want(test, filepath.Join(out, "latest"))
	if result.Backend != "docker" || result.Linearizable.Verdict != linearizability.Pass {
		test.Errorf("the backend is %s, and the history has the verdict %v", result.Backend, result.Linearizable.Verdict)
	}
}

func buildExampleImage(t *testing.T) {
	server := filepath.Join(t.TempDir(), "server")
	build := testenv.Build(server, "./server")
	build.Dir = "../../harness/examples/raft"
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux")
	said, err := build.CombinedOutput()
	if err == nil {
		err = docker.BuildImage(t.Context(), "raftlab/example-store", "/server", map[string]string{"/server": server})
	}
	if err != nil {
		t.Fatalf("%v: %s", err, said)
	}
}

// `go doc` prints no examples, so the comment of the package has a copy.
func TestTheCommentOfThePackageHasTheExample(t *testing.T) {
	example, err1 := os.ReadFile("example_test.go")
	source, err2 := os.ReadFile("chaostest.go")
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}

	_, body, found := strings.Cut(string(example), "func Example() {")
	if !found || !strings.Contains(strings.ReplaceAll(string(source), "\n//\t", "\n"), body) {
		t.Errorf("the comment in chaostest.go lacks this code:%s", body)
	}
}

func TestTheCodeInTheGuideCompiles(t *testing.T) {
	guide, err := os.ReadFile("../../harness/docs/guides/go-tests.md")
	if err != nil {
		t.Fatal(err)
	}
	var code string
	for _, name := range []string{"testdata/guide/store_test.go", "testdata/guide/queue_test.go", "testdata/guide/compose_test.go", "example_test.go",
		"../../harness/examples/quorum/quorum_test.go", "../../harness/examples/testcontainers/store_test.go"} {
		file, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		code += string(file)
	}
	blocks := strings.Split(string(guide), "```go\n")[1:]
	if len(blocks) == 0 {
		t.Fatal("go-tests.md contains no Go code")
	}
	for _, block := range blocks {
		block, _, _ := strings.Cut(block, "```")
		if !strings.Contains(code, block) {
			t.Errorf("no test file contains this code of the guide:\n%s", block)
		}
	}
}
