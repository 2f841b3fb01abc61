package main

import (
	"io/fs"
	"os"
	"path"
	"testing"
)

func TestTheInstalledManualHasTheClientProtocolAndNoBrokenLink(t *testing.T) {
	to := t.TempDir()
	if err := write("../../../../..", to); err != nil {
		t.Fatal(err)
	}
	copied := os.DirFS(to)
	for _, name := range []string{"harness/docs/reference/client.md", "harness/examples/clients/go/client.go",
		"harness/docs/reference/x-raftlab.schema.json", "harness/docs/reference/failed.png"} {
		if _, err := fs.Stat(copied, name); err != nil {
			t.Error(err)
		}
	}
	err := fs.WalkDir(copied, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".md" {
			return err
		}
		text, err := fs.ReadFile(copied, name)
		for _, l := range link.FindAllStringSubmatch(string(text), -1) {
			if _, err := fs.Stat(copied, path.Join(path.Dir(name), l[2])); err != nil {
				t.Errorf("%s has the broken link %s", name, l[0])
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
