package launch

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/launch/images"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/testenv"
	"raftlab/internal/virtual/machine"
)

func TestTheEngineCopiesOnlyAMountThatTheUserCannotRead(t *testing.T) {
	testenv.Long(t)
	image, err := docker.FindImage(t.Context(), raftkv.DefaultImage)
	testenv.Require(t, err)
	open, closed := t.TempDir(), filepath.Join(t.TempDir(), "a, b")
	if err := errors.Join(os.Mkdir(closed, 0o700), os.WriteFile(closed+"/VERSION", []byte("16"), 0)); err != nil {
		t.Fatal(err)
	}
	var project userProject
	opened := func(kind machine.MountKind, source string) (string, error) {
		mount := machine.Mount{Kind: kind, Source: source, Name: source}
		err := new(virtualNodes).openMount(t.Context(), project, t.TempDir(), images.Image{ID: image.ID}, &mount)
		return mount.Source, err
	}

	for _, kind := range []machine.MountKind{machine.Volume, machine.Bound} {
		if source, err := opened(kind, open); source != open || err != nil {
			t.Errorf("a readable folder has become %s (error %v)", source, err)
		}
		source, err := opened(kind, closed)
		if text, _ := os.ReadFile(source + "/VERSION"); source == closed || string(text) != "16" {
			t.Errorf("%s has %q (error %v), want a copy of the file", source, text, err)
		}
	}

	project.CopyMax = 600
	if _, err := opened(machine.Volume, closed); err == nil || !strings.Contains(err.Error(), "copy-max") {
		t.Errorf("above the limit, the error is %v, want one that names the setting", err)
	}
}
