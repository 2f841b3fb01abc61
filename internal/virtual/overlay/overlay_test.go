package overlay

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// stdSource returns the source of the standard library, and skips the test unless the patches are made for this release of Go.
func stdSource(t *testing.T) string {
	_, unsupported := Release(t.Context())
	testenv.Require(t, unsupported)
	root, err := output(exec.Command("go", "env", "GOROOT"))
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(root, "src")
}

func TestTheWorkflowsInstallATestedToolchain(t *testing.T) {
	latestPatch := strconv.Quote(strings.TrimPrefix(supported, "go"))
	for _, file := range []string{".github/actions/check/action.yml", ".github/workflows/environments.yml"} {
		text, err := os.ReadFile("../../../" + file)
		want := "go-version: " + latestPatch
		if !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q (error: %v)", file, want, err)
		}
	}
}

func TestGoModNamesTheTestedToolchain(t *testing.T) {
	text, err := os.ReadFile("../../../go.mod")
	want := "\ntoolchain go" + tested + "\n"
	if !strings.Contains(string(text), want) {
		t.Errorf("go.mod lacks %q (error: %v)", want, err)
	}
}

func TestEachPatchFitsAndKeepsTheLineNumbers(t *testing.T) {
	src := stdSource(t)
	files, err := generate(src, patches)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		before, err := os.ReadFile(filepath.Join(src, name))
		if err == nil && bytes.Count(before, []byte("\n")) != bytes.Count(text, []byte("\n")) {
			t.Errorf("%s has another number of lines", name)
		}
	}
}

func TestAPatchWithoutItsPlaceIsNamed(t *testing.T) {
	_, err := generate(stdSource(t), []patch{{"os/signal", "Stop", "no such text", ""}})
	if err == nil || !strings.Contains(err.Error(), `os/signal.Stop "no such text" fits 0 places`) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyTheSupportedReleaseOfGoIsAccepted(t *testing.T) {
	for name, accepted := range map[string]bool{
		"go1.27.0": true, "go1.27.5 X:nodwarf5": true,
		"go1.26.8": false, "go1.99.0": false, "devel go1.27-abc": false, "": false,
	} {
		if err := checkRelease(name); (err == nil) != accepted {
			t.Errorf("%q: got %v", name, err)
		}
	}
}

// futureGo answers the questions of goIn as the toolchain go1.99.0 would.
const futureGo = `#!/bin/sh
case "$*" in
"env GOTOOLCHAIN") echo auto ;;
env*) printf 'go1.99.0\n/root\n/modules\n' ;;
list*) sed -n 's/^go /go/p' go.mod ;;
esac
`

// The go command looks for a toolchain in PATH before it downloads one (https://go.dev/doc/toolchain#select).
func TestOnlyTheLineGoOfAModuleDemandsAnotherRelease(t *testing.T) {
	_, unsupported := Release(t.Context())
	testenv.Require(t, unsupported)

	bin := t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "go1.99.0"), []byte(futureGo), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	t.Setenv("GOTOOLCHAIN", "auto")

	for lines, want := range map[string]string{"go 1.27\ntoolchain go1.99.0": supported, "go 1.99.0": "go.mod requires go1.99; use containers"} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module m\n"+lines+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		values, err := goIn(t.Context(), dir)
		if got := fmt.Sprint(values, err); !strings.Contains(got, want) || (err == nil) != (want == supported) {
			t.Errorf("with %q, want %s, got %s", lines, want, got)
		}
	}
}

func TestAReleaseKeepsItsDefaultsOfGODEBUG(t *testing.T) {
	for goMod, want := range map[string]string{
		`{}`:               "-godebug=default=go1.20",
		`{"Go": "1.22.3"}`: "-godebug=default=go1.22",
		`{"Go": "1.24", "GoDebug": [{"Key": "panicnil", "Value": "1"}]}`: "-godebug=default=go1.24 -godebug=panicnil=1",
	} {
		if flags, err := debugFlags(goMod); err != nil || strings.Join(flags, " ") != want {
			t.Errorf("for %s, want %s, got %q and %v", goMod, want, flags, err)
		}
	}
}
