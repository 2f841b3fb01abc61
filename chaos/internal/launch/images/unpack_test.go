package images

import (
	"archive/tar"
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func archiveOf(t *testing.T, headers ...tar.Header) *bytes.Buffer {
	var content bytes.Buffer
	w := tar.NewWriter(&content)
	for _, h := range headers {
		if err := w.WriteHeader(&h); err != nil {
			t.Fatal(err)
		}
	}
	return &content
}

func TestAnUnpackedFileHasItsTimeAndItsPermissionsWithoutSetuid(t *testing.T) {
	to, built := t.TempDir(), time.Date(2020, 2, 2, 0, 0, 0, 0, time.UTC)
	err := unpack(archiveOf(t,
		tar.Header{Name: "bin/", Typeflag: tar.TypeDir, Mode: 0o555, ModTime: built},
		tar.Header{Name: "bin/su", Typeflag: tar.TypeReg, Mode: 0o4751, ModTime: built},
		tar.Header{Name: "bin/same", Typeflag: tar.TypeLink, Linkname: "bin/su"},
		tar.Header{Name: "sbin", Typeflag: tar.TypeSymlink, Linkname: "bin", ModTime: built}), to)
	if err != nil {
		t.Fatal(err)
	}
	for name, mode := range map[string]fs.FileMode{"bin": fs.ModeDir | 0o755, "sbin/same": 0o751} {
		info, err := os.Stat(filepath.Join(to, name))
		if err != nil || info.Mode() != mode || !info.ModTime().Equal(built) {
			t.Errorf("%s: got %v, %v", name, info, err)
		}
	}
}

func TestAnArchiveWritesNothingOutsideOfItsDirectory(t *testing.T) {
	outer := t.TempDir()
	for _, name := range []string{"../escaped", "link/escaped"} {
		to, err := os.MkdirTemp(outer, "")
		if err != nil {
			t.Fatal(err)
		}
		err = unpack(archiveOf(t, tar.Header{Name: "link", Typeflag: tar.TypeSymlink, Linkname: outer},
			tar.Header{Name: name, Typeflag: tar.TypeReg}), to)
		if _, missing := os.Stat(filepath.Join(outer, "escaped")); err == nil || missing == nil {
			t.Errorf("%s: the error is %v, and that of the look for the file %v", name, err, missing)
		}
	}
}
