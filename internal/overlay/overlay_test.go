package overlay

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func stdSource(t *testing.T) string {
	root, err := output(exec.Command("go", "env", "GOROOT"))
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(root, "src")
}

func TestEachPatchFitsAndKeepsTheLineNumbers(t *testing.T) {
	src := stdSource(t)
	files, err := generate(src, patches)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		if before, err := os.ReadFile(filepath.Join(src, name)); err == nil && bytes.Count(before, []byte("\n")) != bytes.Count(text, []byte("\n")) {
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

func TestOnlyTheNamedReleasesOfGoAreAccepted(t *testing.T) {
	for name, accepted := range map[string]bool{"go1.26.0": true, "go1.26.8 X:nodwarf5": true, "go1.25.3": false, "go1.99.0": false, "devel go1.27-abc": false, "": false} {
		if err := checkRelease(name); (err == nil) != accepted {
			t.Errorf("%q: got %v", name, err)
		}
	}
}
