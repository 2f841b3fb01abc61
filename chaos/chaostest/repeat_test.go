package chaostest

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
)

func TestATestThatWasNamedByItsFileIsRepeatedByItsDirectoryOrItsFiles(t *testing.T) {
	root := t.TempDir()
	files := fstest.MapFS{"module/go.mod": {}, "module/node/add_test.go": {}, "loose/a_test.go": {}, "loose/store.go": {}, "loose/notes.txt": {}}
	if err := os.CopyFS(root, files); err != nil {
		t.Fatal(err)
	}

	for dir, want := range map[string][]string{"module/node": {"module/node"}, "loose": {"loose/a_test.go", "loose/store.go"}} {
		for i := range want {
			want[i] = filepath.Join(root, want[i])
		}
		if got := sourcesIn(filepath.Join(root, dir)); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
