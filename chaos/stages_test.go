package chaos

import (
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// stages has the folders of chaos/internal from the top to the bottom, as README.md describes them.
var stages = []string{"launch", "search", "generate", "explain", "application", "execute", "wire", "observe"}

// besideTheStages has the folders that belong to no stage.
var besideTheStages = []string{"child", "humanize", "labtest", "reference"}

// upwardImport is the one exception: the rule of progress reads the spans in the record of a chain.
var upwardImport = [2]string{"observe/liveness", "execute/chain"}

// internalImports returns each pair of a package below chaos/internal and one that its source imports from there.
func internalImports(t *testing.T) (pairs [][2]string) {
	t.Helper()
	err := filepath.WalkDir("internal", func(name string, _ fs.DirEntry, err error) error {
		isSource := strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go")
		if err != nil || !isSource {
			return err
		}

		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}

		importer := strings.TrimPrefix(path.Dir(filepath.ToSlash(name)), "internal/")
		for _, spec := range file.Imports {
			full, _ := strconv.Unquote(spec.Path.Value)
			_, imported, isInternal := strings.Cut(full, "/chaos/internal/")
			if isInternal {
				pairs = append(pairs, [2]string{importer, imported})
			}
		}
		return nil
	})
	if err != nil || !slices.Contains(pairs, upwardImport) {
		t.Fatalf("the %d imports below internal lack the exception %v: %v", len(pairs), upwardImport, err)
	}
	return pairs
}

func topFolder(pkg string) string {
	folder, _, _ := strings.Cut(pkg, "/")
	return folder
}

func TestAStageImportsOnlyTheStagesBelowIt(t *testing.T) {
	for _, pair := range internalImports(t) {
		importer := slices.Index(stages, topFolder(pair[0]))
		imported := slices.Index(stages, topFolder(pair[1]))
		pointsUp := imported >= 0 && imported < importer
		if pointsUp && pair != upwardImport {
			t.Errorf("%s imports %s, which is in a higher stage; move what both need down", pair[0], pair[1])
		}
	}
}

func TestEachInternalFolderIsAStageOrNamedBesideThem(t *testing.T) {
	folders, err := filepath.Glob("internal/*")
	if err != nil || len(folders) == 0 {
		t.Fatalf("internal has the folders %v: %v", folders, err)
	}

	for _, folder := range folders {
		name := filepath.Base(folder)
		if !slices.Contains(stages, name) && !slices.Contains(besideTheStages, name) {
			t.Errorf("%s belongs to no stage; move it into one of %v", folder, stages)
		}
	}
}
