package mutants

import (
	"errors"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// Every patch must apply to the current source, and the result must compile. The test only checks the types, because this is much
// faster than a build and finds the same errors.
func TestEveryMutantAppliesAndCompiles(t *testing.T) {
	testenv.Long(t)
	root, err := ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	all, err := All()
	if err != nil || len(all) == 0 {
		t.Fatalf("All returned %d mutants and the error %v", len(all), err)
	}
	packages := newTypeChecker(t, root)
	for _, m := range all {
		t.Run(m.ID, func(t *testing.T) {
			changed, err := m.Apply(root)
			if err != nil {
				t.Fatal(err)
			}
			for _, pkg := range m.Packages() {
				if err := packages.check(filepath.Join(root, pkg), changed, root); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

func TestEveryMutantApplies(t *testing.T) {
	root, err := ModuleRoot(".")
	all, unread := All()
	if err = errors.Join(err, unread); err == nil {
		err = (&Suite{Root: root}).Fit(all)
	}
	if err != nil {
		t.Error(err)
	}
}

type typeChecker struct {
	files    *token.FileSet
	importer types.Importer
}

func newTypeChecker(t *testing.T, root string) typeChecker {
	list := exec.CommandContext(t.Context(), "go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}", "./...")
	list.Dir = root
	list.Env = append(os.Environ(), "CGO_ENABLED=0")
	output, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	exports := map[string]string{}
	for line := range strings.Lines(string(output)) {
		name, export, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[name] = export
	}
	files := token.NewFileSet()
	return typeChecker{files, importer.ForCompiler(files, "gc", func(name string) (io.ReadCloser, error) { return os.Open(exports[name]) })}
}

func (c typeChecker) check(dir string, changed map[string]string, root string) error {
	pkg, err := build.ImportDir(dir, 0)
	if err != nil {
		return err
	}
	var parsed []*ast.File
	for _, name := range pkg.GoFiles {
		at := filepath.Join(dir, name)
		below, err := filepath.Rel(root, at)
		if err != nil {
			return err
		}
		var source any
		if text, ok := changed[filepath.ToSlash(below)]; ok {
			source = text
		}
		file, err := parser.ParseFile(c.files, at, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		parsed = append(parsed, file)
	}
	_, err = (&types.Config{Importer: c.importer}).Check(pkg.ImportPath, c.files, parsed, nil)
	return err
}

func TestBuildLeavesTheSourceUnchanged(t *testing.T) {
	testenv.Long(t)
	root, err := ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	m, err := Find("local-read")
	if err != nil {
		t.Fatal(err)
	}
	before := read(t, root, m)
	out := filepath.Join(t.TempDir(), "raftd")
	if err := m.Build(t.Context(), root, out); err != nil {
		t.Fatal(err)
	}
	if output, err := exec.CommandContext(t.Context(), out, "version").CombinedOutput(); err != nil {
		t.Errorf("the program that Build has compiled does not run: %v: %s", err, output)
	}
	if after := read(t, root, m); after != before {
		t.Error("Build changed the source")
	}
}

func read(t *testing.T, root string, m Mutant) string {
	var all strings.Builder
	for _, file := range m.Patch {
		text, err := os.ReadFile(filepath.Join(root, file.Path))
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}

func TestErrorForAnUnknownMutantSuggestsSimilarOnes(t *testing.T) {
	_, err := Find("locl-read")
	if !errors.Is(err, ErrMutant) || !strings.Contains(err.Error(), "local-read") {
		t.Errorf("Find returned the error %v; want an error that suggests local-read", err)
	}
}

func TestIncompleteMutantsAreRefused(t *testing.T) {
	const diff = "\n--- a/x.go\n+++ b/x.go\n@@ -1 +1 @@\n-a\n+b\n"
	for text, want := range map[string]string{
		"kind: disk\nbreaks: everything\nseen: x\n\ndescription\n":                 "contains no diff",
		"kind: disk\nbreaks: everything\n\ndescription\n" + diff:                   `the patch needs the headers "breaks:" and "seen:", and a description`,
		"kind: disk\nbreaks: everything\nseen: x\n" + diff:                         `the patch needs the headers "breaks:" and "seen:", and a description`,
		"kind: X\nbreaks: everything\nseen: x\n\ndescription\n" + diff:             `kind "X"`,
		"kind: disk\nbreaks: everything\nsen: x\n\ndescription\n" + diff:           `header "sen"`,
		"kind: disk\nbreaks: everything\nseen: x\n\ndescription\n" + diff + "rest": "not part of a hunk",
	} {
		if _, err := parse("x", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("for the patch %q, parse returned the error %v; want %q", text, err, want)
		}
	}
	m, err := parse("x", "kind: disk\nbreaks: everything\nseen: y\n\ndescription\n"+diff)
	if err != nil || m.Breaks != "everything" || m.Seen != "y" || m.Description != "description" || len(m.Patch) != 1 {
		t.Errorf("parse returned the mutant %+v and the error %v; want all headers, the description and one changed file", m, err)
	}
}
