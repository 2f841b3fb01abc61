package folder

import (
	"os"
	"path/filepath"
	"testing"
)

func TestPrepareRunsOnceForEachEnvironment(t *testing.T) {
	dir := t.TempDir()
	for _, release := range []string{"1", "2", "1"} {
		f := Folder{Dir: dir, Description: Description{Prepare: `printf "$RELEASE" >>built`, Environment: map[string]string{"RELEASE": release}}}
		if err := f.Build(); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(filepath.Join(dir, "built")); string(got) != "12" {
		t.Errorf("prepare has built the releases %q (error %v), want 1 and 2", got, err)
	}
}
