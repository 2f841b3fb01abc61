package main

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
)

// products has the sources of what the Makefile builds before the tests, by the beginning of the string with which code asks for it.
var products = map[string][]string{
	"raftlab/node:": {"Dockerfile", "node/cmd/raftd", "chaos/agent"}, // the image
	"RAFTLAB_ETCD":  {"harness/systems/etcd/server"},
}

// inputs collects the files on which a check depends. Each Go file among them adds, whatever its build tags:
//
//   - the files that it embeds;
//   - each package whose import path is among its strings, so both its imports and the programs that it compiles;
//   - each file or folder whose path from the root is among its strings;
//   - if it is a test, each file, folder or pattern whose path from the test's folder is among its strings.
//
// Pages count only if they are embedded, or named by a test. A path of which no string names a folder is not seen.
type inputs struct {
	*tree
	found    map[string]bool
	followed map[string]bool // Go files and packages
}

func (t *tree) newInputs() inputs {
	return inputs{t, map[string]bool{}, map[string]bool{}}
}

// inputsOfTests returns the inputs of the tests of one package.
func (t *tree) inputsOfTests(dir string) []string {
	in := t.newInputs()
	in.addPackage(dir)
	in.addPath(path.Join(dir, "testdata"), true)

	for _, name := range t.filesIn(dir) {
		if !isPage(name) {
			in.addFile(name)
		}
	}
	return slices.Sorted(maps.Keys(in.found))
}

// inputsOfNames returns the inputs of files, import paths, and folders with their tests.
func (t *tree) inputsOfNames(names []string) ([]string, error) {
	in := t.newInputs()
	for _, name := range names {
		name = path.Clean(name)
		pkg, isImport := strings.CutPrefix(name, t.module+"/")

		switch {
		case t.files[name] != nil:
			in.found[name] = true
		case isImport && t.below[path.Clean(strings.TrimSuffix(pkg, "..."))] != nil:
			in.addPackage(pkg)
		case t.below[name] != nil:
			for _, inside := range t.below[name] {
				if !isPage(inside) {
					in.addFile(inside)
				}
			}
		default:
			return nil, fmt.Errorf("the input %s is no file, folder or package of this module", name)
		}
	}
	return slices.Sorted(maps.Keys(in.found)), nil
}

// addPackage adds what the compiler reads. As for the go command, dir/... includes the packages of the same module below dir.
func (in inputs) addPackage(dir string) {
	if in.followed[dir+"/"] {
		return
	}
	in.followed[dir+"/"] = true

	names := in.filesIn(dir)
	if path.Base(dir) == "..." {
		names = in.below[path.Dir(dir)]
	}

	module := in.moduleOf(dir)
	in.addFile(path.Join(module, "go.mod"))
	in.addFile(path.Join(module, "go.sum"))

	for _, name := range names {
		isSource := slices.Contains([]string{".go", ".s", ".c", ".h"}, path.Ext(name)) && !isTest(name)
		if isSource && in.moduleOf(path.Dir(name)) == module {
			in.addFile(name)
		}
	}
}

func (in inputs) addFile(name string) {
	if in.files[name] == nil {
		return
	}
	in.found[name] = true

	if path.Ext(name) != ".go" || in.followed[name] {
		return
	}
	in.followed[name] = true

	mentioned := in.mentionsOf(name)
	for _, pattern := range mentioned.embedded {
		pattern = strings.TrimPrefix(strings.Trim(pattern, "\"`"), "all:")
		in.addMatches(path.Join(path.Dir(name), pattern))
	}
	for _, word := range mentioned.words {
		in.addWord(word, name)
	}
}

// addWord adds what a word in the Go file `from` may name.
func (in inputs) addWord(word, from string) {
	for prefix, sources := range products {
		if strings.HasPrefix(word, prefix) {
			for _, source := range sources {
				in.addPath(source, false)
			}
		}
	}

	clean := path.Clean(word)
	if clean == "." || path.IsAbs(clean) || word == "..." {
		return
	}
	if pkg, ok := strings.CutPrefix(clean, in.module+"/"); ok {
		in.addPackage(pkg)
	}

	isLocal := strings.HasPrefix(word, "./")
	switch {
	case isLocal && !isTest(from): // as in go build ./cmd
		in.addPackage(clean)
		in.addFile(clean)
	case isLocal || strings.Contains(clean, "/"):
		in.addPath(clean, isTest(from))
	}

	if isTest(from) {
		in.addRelative(path.Dir(from), clean)
	}
}

func (in inputs) addRelative(dir, relative string) {
	name := path.Join(dir, relative)
	folder := path.Dir(relative)
	namesFolder := strings.Trim(folder, "./") != ""

	switch {
	case in.files[name] != nil || in.below[name] != nil || path.Base(name) == "...":
		in.addPath(name, true)
	case strings.Contains(relative, "*") && (folder != "." || path.Ext(relative) != ""):
		in.addMatches(name)
	case namesFolder && strings.HasPrefix(relative, "../"): // the test completes the path, as in "../pages/%s.md"
		in.addRelative(dir, folder)
	}
}

// addPath adds a file or a folder. A test may read all of it. Other code compiles or copies it, and needs neither pages nor tests.
func (in inputs) addPath(name string, byTest bool) {
	withPages := byTest
	if path.Base(name) == "..." {
		name = path.Dir(name)
		withPages = false
	}

	for _, inside := range append([]string{name}, in.below[name]...) {
		switch {
		case in.files[inside] == nil:
		case isPage(inside) && !withPages:
		case isTest(inside) && !byTest:
		case isTest(inside) && !strings.Contains(inside, "/testdata/"): // is read, but not run
			in.found[inside] = true
		default:
			in.addFile(inside)
		}
	}
}

func (in inputs) addMatches(pattern string) {
	matches, _ := fs.Glob(os.DirFS(in.root), pattern) // a string that is no pattern matches nothing
	for _, name := range matches {
		in.addPath(name, true)
	}
}

func isPage(name string) bool {
	return path.Ext(name) == ".md" && !strings.Contains(name, "/testdata/")
}

func isTest(name string) bool {
	return strings.HasSuffix(name, "_test.go")
}
