package mutants

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func saved(t *testing.T, findings string) (root string) {
	t.Helper()
	root = t.TempDir()
	if err := errors.Join(os.MkdirAll(filepath.Dir(findingsFile(root)), 0o700), os.WriteFile(findingsFile(root), []byte(findings), 0o600)); err != nil {
		t.Fatal(err)
	}
	return root
}

func TestABugNeedsItsCheapestLayerAndATrapAllItsLayers(t *testing.T) {
	root := saved(t, `{
		"bug": [{"layer": "virtual", "found": true}, {"layer": "scripts"}, {"layer": "tests", "found": true}],
		"trap": [{"layer": "simulator"}, {"layer": "tests"}]}`)
	got, err := Cheapest(root, []Mutant{{ID: "bug", Kind: Core}, {ID: "trap", Kind: Trap}})
	if want := map[string][]string{"bug": {"tests"}, "trap": {"tests", "simulator"}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v and the error %v, want %v", got, err, want)
	}
}

func TestABugThatNoLayerHasFoundIsNotLeftOut(t *testing.T) {
	_, err := Cheapest(saved(t, `{"missed": [{"layer": "tests"}]}`), []Mutant{{ID: "missed", Kind: Core}, {ID: "new", Kind: Core}})
	if err == nil || !strings.HasSuffix(err.Error(), "--write missed new") {
		t.Errorf("got the error %v, want one that names both bugs", err)
	}
}

// Otherwise only .ci/long would notice a new mutant without results.
func TestEveryMutantHasSavedResults(t *testing.T) {
	root, err := ModuleRoot(".")
	all, unread := All()
	if err = errors.Join(err, unread); err == nil {
		_, err = Cheapest(root, all)
	}
	if err != nil {
		t.Error(err)
	}
}

func TestAQuickCheckBeginsWithTheTestThatHasFoundTheBug(t *testing.T) {
	m := &Suite{UntilFound: true, Root: saved(t, `{"bug": [{"layer": "tests", "found": true, "check": "node/internal/kv TestHash/empty: timeout"}]}`)}
	if pkg, test := m.savedTest(Mutant{ID: "bug"}); pkg != "./node/internal/kv" || test != "TestHash" {
		t.Errorf("the first test is %q in %q", test, pkg)
	}
}
