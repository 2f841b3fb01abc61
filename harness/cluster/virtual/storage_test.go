package virtual

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"raftlab/internal/virtual/machine"
)

func TestAVolumeBeginsWithoutTheContentOfHiddenDirectories(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	err := errors.Join(os.MkdirAll(filepath.Join(dir, "modules", "a"), 0o755), os.WriteFile(filepath.Join(dir, "main.js"), nil, 0o644))
	if err != nil {
		t.Fatal(err)
	}
	mount := machine.Mount{Kind: machine.Volume, Name: dir, Source: dir, Without: []string{"modules"}}

	volume, err := storage(t.TempDir()).volume(dir, []machine.Machine{{Container: &machine.Container{Mounts: []machine.Mount{mount}}}})
	top, _ := os.ReadDir(volume)
	if err != nil || len(top) != 2 || !isEmpty(filepath.Join(volume, "modules")) {
		t.Errorf("the volume has %v (error %v), want main.js and an empty directory modules", top, err)
	}
}
