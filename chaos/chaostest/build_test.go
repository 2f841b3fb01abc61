package chaostest_test

import (
	"os"
	"os/exec"
	"testing"
	"testing/fstest"

	"raftlab/chaos/chaostest"
	"raftlab/internal/testenv"
)

func TestBuildCompilesAFolderInItsOwnModule(t *testing.T) {
	testenv.Long(t)
	store := t.TempDir()
	err := os.CopyFS(store, fstest.MapFS{
		"go.mod":            {Data: []byte("module example.com/store\ngo 1.27.0\n")},
		"cmd/store/main.go": {Data: []byte("package main\nfunc main() { print(`the store`) }\n")},
		"chaos/go.mod":      {Data: []byte("module chaos\ngo 1.27.0\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(store + "/chaos")

	binary := chaostest.Build(t, "../cmd/store")

	said, err := exec.CommandContext(t.Context(), binary).CombinedOutput()
	if string(said) != "the store" {
		t.Errorf("the binary says %q: %v", said, err)
	}
}
