package projectcopy

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestTheNearestMountSaysWhereTheEngineFindsAPath(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	err = errors.Join(err, os.MkdirAll(dir+"/shop/cache/a", 0o700), os.Mkdir(dir+"/shop2", 0o700), os.Symlink("cache", dir+"/shop/link"))
	if err != nil {
		t.Fatal(err)
	}
	paths := Paths{dir + "/shop": "/engine/shop", dir + "/shop/cache": "/engine/volume"}

	for name, want := range map[string]string{
		dir + "/shop":         "/engine/shop",
		dir + "/shop/cache/a": "/engine/volume/a",
		dir + "/shop/link":    "/engine/volume",
		dir + "/shop2":        "",
		"/engine/other":       "/engine/other",
	} {
		if got, err := paths.OnEngine(name); got != want || (err != nil) != (want == "") {
			t.Errorf("the engine finds %s at %q (error %v), want %q", name, got, err, want)
		}
	}
	if got := paths.InLab("/engine/volume/a"); got != dir+"/shop/cache/a" {
		t.Errorf("the lab finds /engine/volume/a at %s", got)
	}
}
