package virtual

import (
	"cmp"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// usualFiles are those that a small image has, and that the standard library reads. The files of a Machine replace them.
var usualFiles = map[string][]byte{
	"/etc/passwd":        []byte("root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/nonexistent:/sbin/nologin\n"),
	"/etc/group":         []byte("root:x:0:\nnogroup:x:65534:\n"),
	"/etc/nsswitch.conf": []byte("hosts: files dns\n"),
	"/etc/resolv.conf":   []byte("nameserver " + nameServer.String() + "\noptions ndots:0\n"),
}

// furnish fills the root directory.
func (g *guest) furnish() (err error) {
	if g.beside != nil {
		g.root = g.beside.root
	} else if err = os.Mkdir(g.root, 0o700); err != nil {
		return err
	}
	if g.root, err = filepath.EvalSymlinks(g.root); err != nil { // as the kernel names it to the process
		return err
	}

	m := g.machine
	dirs := append([]string{"/tmp", "/root", filepath.Join("/", m.WorkDir)}, m.Dirs...)
	files := maps.Clone(usualFiles)
	files["/etc/hostname"] = []byte(cmp.Or(m.Hostname, m.Name) + "\n")
	maps.Copy(files, m.Files)
	for name := range files {
		dirs = append(dirs, filepath.Dir(name))
	}
	slices.Sort(dirs)

	if g.disk != nil {
		g.files, err = g.disk.Tree(g.root, dirs, g.fail)
	}

	for _, dir := range dirs {
		err = errors.Join(err, os.MkdirAll(filepath.Join(g.root, dir), 0o755))
	}
	for name, text := range files {
		if _, missing := os.Lstat(filepath.Join(g.root, name)); missing != nil { // otherwise, the program has replaced it
			err = errors.Join(err, os.WriteFile(filepath.Join(g.root, name), text, 0o600))
		}
	}
	return errors.Join(err, g.writeHosts())
}
