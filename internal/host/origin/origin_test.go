package origin

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"

	"raftlab/internal/host/carried"
	"raftlab/internal/testenv"
)

// clone writes a module like this one, whose raftd has this body.
func clone(t *testing.T, body string) string {
	t.Helper()
	goMod, err := os.ReadFile("../../../go.mod")
	if err != nil {
		t.Fatal(err)
	}

	module, _, _ := strings.Cut(string(goMod), "\n")
	dir := t.TempDir()
	err = os.CopyFS(dir, fstest.MapFS{
		"go.mod":                 {Data: []byte(module + "\n")},
		"node/cmd/raftd/main.go": {Data: []byte("package main\nfunc main() { " + body + " }\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func raftdOf(t *testing.T, dir string) ([]byte, error) {
	t.Helper()
	from, err := OfRaftd(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	return from.Binary(t.Context(), carried.Node, runtime.GOOS, runtime.GOARCH)
}

func TestInACloneEvenAnInstalledLabCompilesTheWorkingTree(t *testing.T) {
	testenv.Long(t)
	version := carried.Version
	t.Cleanup(func() { carried.Version = version })
	carried.Version = func() string { return "installed" }

	binary, err := raftdOf(t, filepath.Join(clone(t, `println("an edit")`), "node"))
	if err != nil || !bytes.Contains(binary, []byte("an edit")) {
		t.Errorf("the binary lacks the edit (error: %v)", err)
	}

	outside, err := OfRaftd(t.Context(), t.TempDir())
	if err != nil || !outside.Embedded {
		t.Errorf("outside of a clone, raftd comes from %s (error: %v)", outside, err)
	}
}

func TestAnEditThatDoesNotCompileIsAnError(t *testing.T) {
	testenv.Long(t)
	_, err := raftdOf(t, clone(t, "unfinished"))
	if err == nil || !strings.Contains(err.Error(), "undefined: unfinished") {
		t.Errorf("got the error %v, want that of the compiler", err)
	}
}

func TestTheAgentPassesOnTheSettingsOfTheGoRuntimeWithoutObeyingThem(t *testing.T) {
	testenv.Long(t)
	testenv.Linux(t)
	from, err := OfLab(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	binary, err := from.Binary(t.Context(), carried.Agent, runtime.GOOS, runtime.GOARCH)
	if err != nil {
		t.Fatal(err)
	}
	agent := filepath.Join(t.TempDir(), "agent")
	if err := os.WriteFile(agent, binary, 0o755); err != nil {
		t.Fatal(err)
	}

	program := exec.CommandContext(t.Context(), agent, "disk-as", "", "/usr/bin/env")
	program.Env = []string{"GODEBUG=tlsrsakex=1,inittrace=1", "G=1", "GOGC=off", "GOMEMLIMIT=invalid", "GOMAXPROCS=1000", "GOTRACEBACK=crash"}
	said, err := program.CombinedOutput()
	if want := strings.Join(program.Env, "\n") + "\n"; err != nil || string(said) != want {
		t.Errorf("got %q and the error %v, want %q", said, err, want)
	}
}
