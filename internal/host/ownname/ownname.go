// Package ownname knows how the user starts raftlab, so that each command that the lab prints can be pasted into the user's shell.
package ownname

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
)

// installed is the name in PATH, which the manual uses.
const installed = "raftlab"

// Command returns what stands before a command such as `replay`, quoted for a shell: raftlab, bin/raftlab, go tool raftlab, or go run with
// the package.
func Command() string { return command() }

var command = sync.OnceValue(func() string {
	s := start{path: os.Args[0], shellDir: os.Getenv("PWD")}
	s.dir, _ = os.Getwd() // without it, no go.mod is found
	s.goMod = goModAround(s.dir)

	info, ok := debug.ReadBuildInfo()
	if ok {
		s.main = info.Path
		s.module = info.Main
	}
	return s.command()
})

// start is what a process knows about how it was started.
type start struct {
	path     string       // of the program, as its parent has named it
	main     string       // its main package
	module   debug.Module // of that package
	dir      string       // the working directory
	shellDir string       // that of the user's shell, which `go -C` leaves
	goMod    string       // the content of go.mod around dir
}

// labPackage is derived, because a release may rename the module.
var labPackage = strings.TrimSuffix(reflect.TypeFor[start]().PkgPath(), "internal/host/ownname") + "chaos/cmd/raftlab"

// builtByGo matches the places from which `go run` and `go tool` start a program: a temporary folder, and an entry of the build cache
// (DiskCache.copyFile in cmd/go/internal/cache). The go command deletes both.
var builtByGo = regexp.MustCompile(`/(go-build\d+/b\d+/exe|[0-9a-f]{64}-d)/[^/]+$`)

func (s start) command() string {
	isLab := s.main == labPackage && !strings.HasSuffix(s.path, ".test") // otherwise the lab is a library of this program
	isTool := slices.Contains(strings.Fields(s.goMod), labPackage)
	isRelease := s.module.Sum != "" && s.module.Replace == nil

	switch {
	case isLab && !builtByGo.MatchString(s.path):
		return quoted(s.path)
	case isTool:
		return s.goCommand() + " tool " + installed
	case !isLab:
		return installed
	case isRelease: // this form needs no module around the working directory
		return s.goCommand() + " run " + labPackage + "@" + s.module.Version
	}
	return s.goCommand() + " run " + labPackage
}

// goCommand returns the go command that works in the folder of this process, to which the paths in printed commands are relative.
func (s start) goCommand() string {
	if s.shellDir == "" || s.shellDir == s.dir {
		return "go"
	}
	return "go -C " + quoted(s.dir)
}

func goModAround(dir string) string {
	for {
		text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err == nil || dir == filepath.Dir(dir) {
			return string(text)
		}
		dir = filepath.Dir(dir)
	}
}

var plainWord = regexp.MustCompile(`^[\w./+@-]+$`)

func quoted(path string) string {
	if plainWord.MatchString(path) {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
