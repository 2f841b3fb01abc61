package main

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// outputs hold no source, and change while tests run.
var outputs = []string{".git", "bin", "runs", "raftd-data", "internal/host/carried/linux"}

var moduleLine = regexp.MustCompile(`(?m)^module\s+(\S+)`)

// A tree has the files of a clone. All names are relative to its root.
type tree struct {
	root, module string
	outputs      []string
	files        map[string]*file
	below        map[string][]string // the files of each folder and of its subfolders
}

type file struct {
	modified time.Time
	digest   string
	mentions *mentions // of a Go file, once it is parsed
}

func readTree(root string) (*tree, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}

	text, _ := os.ReadFile(filepath.Join(root, "go.mod")) // a missing file names no module
	module := moduleLine.FindSubmatch(text)
	if module == nil {
		return nil, fmt.Errorf("%s is not the root of a module", root)
	}

	t := &tree{root: root, module: string(module[1]), files: map[string]*file{}, below: map[string][]string{}}
	t.outputs = slices.Concat(outputs, ignoredByGit(root))
	return t, fs.WalkDir(os.DirFS(root), ".", t.visit)
}

// ignoredByGit returns the files and folders that another clone would not have, such as the compiled programs of examples.
func ignoredByGit(root string) []string {
	list := exec.Command("git", "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory")
	list.Dir = root
	list.Env = append(list.Environ(), "GIT_DIR=.git") // a repository further up may ignore all of this source
	listed, _ := list.Output()                        // without Git, all files count

	return strings.Split(strings.ReplaceAll(string(listed), "/\x00", "\x00"), "\x00")
}

func (t *tree) visit(name string, entry fs.DirEntry, err error) error {
	isOutput := slices.Contains(t.outputs, name) || path.Base(name) == "__pycache__"
	switch {
	case err != nil: // no test can read this folder either
		return nil
	case isOutput && entry.IsDir():
		return fs.SkipDir
	case isOutput || entry.IsDir():
		return nil
	}

	info, err := os.Stat(t.path(name))
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}

	// Of the mode, Git keeps only one bit. The others depend on the umask.
	text, err := os.ReadFile(t.path(name))
	t.files[name] = &file{modified: info.ModTime(), digest: fmt.Sprintf("%x %v %v", sha256.Sum256(text), info.Mode()&0o100, err)}

	for dir := name; dir != "."; {
		dir = path.Dir(dir)
		t.below[dir] = append(t.below[dir], name)
	}
	return nil
}

func (t *tree) path(name string) string {
	return filepath.Join(t.root, name)
}

// filesIn returns the files of a folder, without those of its subfolders.
func (t *tree) filesIn(dir string) []string {
	return slices.DeleteFunc(slices.Clone(t.below[dir]), func(name string) bool { return path.Dir(name) != dir })
}

// moduleOf returns the nearest folder with a go.mod.
func (t *tree) moduleOf(dir string) string {
	for dir != "." && t.files[path.Join(dir, "go.mod")] == nil {
		dir = path.Dir(dir)
	}
	return dir
}

// wasWritten reports whether a file has changed since the tree was read, even if its old content is back.
func (t *tree) wasWritten(name string) bool {
	info, err := os.Stat(t.path(name))
	return err != nil || !info.ModTime().Equal(t.files[name].modified)
}
