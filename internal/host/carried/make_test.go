package carried

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftlab/internal/host/ownsource"
	"raftlab/internal/testenv"
)

const clone = "../../.."

// isOutput reports whether a folder at the top of the clone holds what commands have written there.
func isOutput(name string) bool { return name == "bin" || name == "runs" || name == ".git" }

// makeInCopy returns a make command whose bin and runs are not the user's. Its source consists of links to the clone. The programs in the
// folder `first` hide those of PATH.
func makeInCopy(t *testing.T, first string, args ...string) *exec.Cmd {
	t.Helper()
	_, err := exec.LookPath("make")
	testenv.Require(t, err)
	root, err := filepath.Abs(clone)
	if err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(root)
	if err != nil {
		t.Fatal(err)
	}

	command := exec.CommandContext(t.Context(), "make", args...)
	command.Dir = t.TempDir()
	command.Env = append(command.Environ(), "PATH="+first+":"+os.Getenv("PATH"), "MAKEFLAGS=") // the variables of `make test` do not count
	for _, entry := range entries {
		if isOutput(entry.Name()) {
			continue
		}
		err := os.Symlink(filepath.Join(root, entry.Name()), filepath.Join(command.Dir, entry.Name()))
		if err != nil {
			t.Fatal(err)
		}
	}
	return command
}

// script writes a shell script, and returns its folder.
func script(t *testing.T, dir, name, text string) string {
	t.Helper()
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+text+"\n"), 0o700)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestMakeListsTheMainTargetsFirstAndEachTargetOnce(t *testing.T) {
	said, err := makeInCopy(t, t.TempDir(), "--no-print-directory").Output()
	if !regexp.MustCompile(`\Amake up +\w.*\nmake down +\w.*\nmake chaos +\w.*\nmake test +\w`).Match(said) {
		t.Errorf("make ends with the error %v, and says:\n%s", err, said)
	}

	makefile, err := os.ReadFile(filepath.Join(clone, "Makefile"))
	if err != nil {
		t.Fatal(err)
	}
	for _, target := range regexp.MustCompile(`(?m)^([a-z-]+):.*## `).FindAllStringSubmatch(string(makefile), -1) {
		if n := strings.Count("\n"+string(said), "\nmake "+target[1]+" "); n != 1 {
			t.Errorf("make lists %s %d times", target[1], n)
		}
	}
}

func TestMakeSaysThatGoIsTooOld(t *testing.T) {
	oldGo := script(t, t.TempDir(), "go", "[ $1 = version ] && echo go version go1.19.8 linux/amd64")
	for _, target := range []string{"chaos", "test"} {
		said, err := makeInCopy(t, oldGo, target).CombinedOutput()
		if err == nil || !strings.Contains(string(said), "or later, but PATH has Go 1.19") {
			t.Errorf("make %s ends with the error %v, and says:\n%s", target, err, said)
		}
	}
}

// The lab builds the raftd that it tests, so anything else would be compiled in vain.
func TestMakeChaosBuildsOnlyTheLab(t *testing.T) {
	said, err := makeInCopy(t, t.TempDir(), "--dry-run", "chaos").CombinedOutput()
	builds := regexp.MustCompile(`go (build|run) .*`).FindAllString(string(said), -1)
	if err != nil || len(builds) != 1 || !strings.HasSuffix(builds[0], "./chaos/cmd/raftlab") {
		t.Errorf("make chaos ends with the error %v, and plans:\n%s", err, said)
	}
}

func TestTheLabCompilesWithTheFlagsOfTheMakefile(t *testing.T) {
	makefile, err := os.ReadFile(filepath.Join(clone, "Makefile"))
	flags := regexp.MustCompile(`(?m)^export GOFLAGS := \$\(.*\) (.*)`).FindSubmatch(makefile)
	if flags == nil {
		t.Fatalf("the Makefile sets no GOFLAGS (error: %v)", err)
	}

	got := strings.ReplaceAll(string(flags[1]), "'", "")
	want := strings.Join(ownsource.CompilerFlags, " ")
	if got != want {
		t.Errorf("make compiles with %s, but the lab with %s", got, want)
	}
}

func TestMakeChaosGivesTheLabAMutantAndASeedOnlyIfTheUserDoes(t *testing.T) {
	for variable, want := range map[string]string{"S=default": "", "MUTANT=no-log-check": "--mutant no-log-check", "SEED=1": "--seed 1"} {
		said, err := makeInCopy(t, t.TempDir(), "--dry-run", "chaos", "BACKEND=process", variable).CombinedOutput()
		got := regexp.MustCompile(`--(mutant|seed) \S+`).FindAllString(string(said), -1)
		if err != nil || strings.Join(got, " ") != want || !regexp.MustCompile("--sim-seeds|--suite all").Match(said) {
			t.Errorf("with %s, want the simulator and %q: %v\n%s", variable, want, err, said)
		}
	}
}

// An older Go fetches the toolchain that the line `go` names. 1.27 is a version of the language, and only 1.27.0 is a release:
// https://go.dev/doc/toolchain#version.
func TestEachGoModNamesARelease(t *testing.T) {
	release := regexp.MustCompile(`(?m)^go 1\.\d+\.\d+$`)
	source := os.DirFS(clone)
	modules := 0
	err := fs.WalkDir(source, ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && isOutput(entry.Name()):
			return fs.SkipDir
		case entry.Name() != "go.mod":
			return nil
		}

		modules++
		text, err := fs.ReadFile(source, path)
		if !release.Match(text) {
			t.Errorf("%s needs a line such as `go 1.27.0`, with three numbers", path)
		}
		return err
	})
	if err != nil || modules == 0 {
		t.Errorf("found %d modules: %v", modules, err)
	}
}
