package chaos

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// stages has all folders of chaos from the top to the bottom, in the order of the table in README.md. "." is package chaos itself.
var stages = []string{
	"cmd", "composetest", "internal/reference", "internal/e2e", "internal/labtest", "internal/commands", "internal/batch", "internal/launch", "chaostest", "mutants",
	"internal/hunt", "internal/generate", ".", "internal/run", "internal/page", "internal/story", "internal/judge",
	"internal/record", "internal/application", "schedule", "internal/record/liveness", "internal/record/promise", "internal/fault", "internal/wire", "internal/observe",
	"agent", "internal/child", "internal/humanize",
}

// stageOf returns the position of a package in stages, or else that of its closest parent, or -1.
func stageOf(dir string) int {
	position := slices.Index(stages, dir)
	if position < 0 && strings.Contains(dir, "/") {
		return stageOf(path.Dir(dir))
	}
	return position
}

// importsInChaos returns for each package of chaos those that its source imports from there.
func importsInChaos(t *testing.T) map[string][]string {
	t.Helper()
	imports := map[string][]string{}
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, _ fs.DirEntry, err error) error {
		isSource := strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") && !strings.Contains(name, "testdata/")
		if err != nil || !isSource {
			return err
		}

		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}

		imported := imports[path.Dir(name)]
		for _, spec := range file.Imports {
			full, _ := strconv.Unquote(spec.Path.Value)
			_, below, isInChaos := strings.Cut(full+"/", "/chaos/")
			if isInChaos {
				imported = append(imported, path.Clean(below))
			}
		}
		imports[path.Dir(name)] = imported
		return nil
	})
	if err != nil || !slices.Contains(imports["."], "internal/run") {
		t.Fatalf("package chaos imports only %v: %v", imports["."], err)
	}
	return imports
}

func TestEachPackageIsInAStageAndImportsOnlyTheStagesBelowIt(t *testing.T) {
	for importer, all := range importsInChaos(t) {
		if stageOf(importer) < 0 {
			t.Errorf("%s belongs to no stage; move it into one of %v", importer, stages)
		}
		for _, imported := range all {
			if stageOf(imported) < stageOf(importer) {
				t.Errorf("%s imports %s, which is in a higher stage; move what both need down", importer, imported)
			}
		}
	}
}

func TestTheReadmeShowsTheStagesInTheirOrder(t *testing.T) {
	readme, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}

	var shown []int
	for _, row := range regexp.MustCompile(`(?m)^\| \[\w+\]\(([a-z/]+)\) \|`).FindAllSubmatch(readme, -1) {
		shown = append(shown, stageOf(string(row[1])))
	}
	if len(shown) < 10 || shown[0] < 0 || !slices.IsSorted(shown) {
		t.Errorf("the rows of the table have the positions %v in %v", shown, stages)
	}
}
