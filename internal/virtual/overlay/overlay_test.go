package overlay

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

func stdSource(t *testing.T) string {
	root, err := output(exec.Command("go", "env", "GOROOT"))
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(root, "src")
}

// tested contains a toolchain for each release. The go command downloads it as a module.
var tested = map[string]string{"go1.26": "go1.26.8", "go1.27": "go1.27.3"}

func TestTheWorkflowsInstallATestedToolchain(t *testing.T) {
	for _, file := range []string{".github/actions/check/action.yml", ".github/workflows/full.yml", "harness/examples/ci.yml", "harness/docs/guides/ci.md"} {
		text, err := os.ReadFile("../../../" + file)
		want := "go-version: " + strings.TrimPrefix(tested["go1.26"], "go")
		if !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q (error: %v)", file, want, err)
		}
	}
}

func TestEachPatchFitsAndKeepsTheLineNumbers(t *testing.T) {
	for release := range releases {
		t.Run(release, func(t *testing.T) {
			if language(runtime.Version()) != release {
				testenv.Long(t)
				t.Setenv("GOTOOLCHAIN", tested[release])
			}
			src := stdSource(t)
			files, err := generate(src, patchesFor(release))
			if err != nil {
				t.Fatal(err)
			}
			for name, text := range files {
				before, err := os.ReadFile(filepath.Join(src, name))
				if err == nil && bytes.Count(before, []byte("\n")) != bytes.Count(text, []byte("\n")) {
					t.Errorf("%s has another number of lines", name)
				}
			}
		})
	}
}

func TestAPatchWithoutItsPlaceIsNamed(t *testing.T) {
	_, err := generate(stdSource(t), []patch{{"os/signal", "Stop", "no such text", ""}})
	if err == nil || !strings.Contains(err.Error(), `os/signal.Stop "no such text" fits 0 places`) {
		t.Errorf("got %v", err)
	}
}

func TestOnlyTheNamedReleasesOfGoAreAccepted(t *testing.T) {
	for name, accepted := range map[string]bool{
		"go1.26.0": true, "go1.26.8 X:nodwarf5": true, "go1.27.3": true,
		"go1.25.3": false, "go1.99.0": false, "devel go1.27-abc": false, "": false,
	} {
		if err := checkRelease(name); (err == nil) != accepted {
			t.Errorf("%q: got %v", name, err)
		}
	}
}

// The test pretends that the release after the installed one is not supported.
func TestOnlyTheLineGoOfAModuleDemandsAnotherRelease(t *testing.T) {
	testenv.Long(t)
	testenv.Require(t, Supported())
	t.Setenv("GOTOOLCHAIN", "auto")
	all := releases
	defer func() { releases = all }()
	releases = map[string][]patch{"go1.26": nil}
	for lines, want := range map[string]string{"go 1.26\ntoolchain go1.27.3": "go1.26", "go 1.27.3": "go.mod demands go1.27; use containers"} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module m\n"+lines+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		values, err := goIn(t.Context(), dir)
		if got := fmt.Sprint(values, err); !strings.Contains(got, want) || (err == nil) != (want == "go1.26") {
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
