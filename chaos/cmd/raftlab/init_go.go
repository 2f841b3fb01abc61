package main

import (
	"fmt"
	gobuild "go/build"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/harness/starter"
)

// proposeGo adds the settings for virtual time to p, if its nodes are built from a Go module, and says what is missing.
func proposeGo(stdout io.Writer, dir string, services []starter.Service, p *starter.Proposal) {
	node := services[slices.IndexFunc(services, func(s starter.Service) bool { return s.Name == p.Nodes[0] })]
	dir, _ = filepath.Abs(dir) // the compose file was read, so the working directory exists
	module := node.Build
	if !filepath.IsAbs(module) {
		module = filepath.Join(dir, module)
	}
	mains := mainPackages(module)
	if len(mains) == 0 {
		return
	}
	if named := slices.DeleteFunc(slices.Clone(mains), func(main string) bool { return !startsProgram(node, filepath.Base(main)) }); len(named) == 1 {
		mains = named
	}
	for i, main := range mains {
		if mains[i], _ = filepath.Rel(dir, main); filepath.IsLocal(mains[i]) && mains[i] != "." { // both paths are absolute
			mains[i] = "./" + mains[i]
		}
	}
	if node.Build != "" && len(mains) == 1 {
		p.Go = mains[0]
		fmt.Fprintf(stdout, "found   the Go package %s: --backend virtual runs it in virtual time, where a seed repeats a run exactly\n", p.Go)
	} else {
		fmt.Fprintf(stdout, "unsure  if the nodes run one of your Go packages, name it in x-raftlab for --backend virtual, such as go: %s\n", mains[0])
	}
	if p.Prepare != "" {
		p.GoClient = "./" + starter.Program + ".go"
	} else {
		fmt.Fprintln(stdout, "        virtual time also needs a client in Go, named in go-client; init --language go writes one if the file has no x-raftlab")
	}
}

func startsProgram(s starter.Service, name string) bool {
	words := strings.Fields(s.Entrypoint + " " + s.Command)
	return len(words) > 0 && path.Base(words[0]) == name
}

// mainPackages returns the directories of the programs of a module, or nil if the directory has no go.mod.
func mainPackages(module string) (dirs []string) {
	_ = filepath.WalkDir(module, func(dir string, entry fs.DirEntry, err error) error { // what cannot be read has no program
		if err != nil || !entry.IsDir() {
			return nil
		}
		_, missing := os.Stat(filepath.Join(dir, "go.mod"))
		name := entry.Name()
		ignored := name == "vendor" || name == "testdata" || name == "node_modules" || name[0] == '.' || name[0] == '_'
		if dir == module && missing != nil || dir != module && (missing == nil || ignored) {
			return fs.SkipDir
		}
		if p, err := gobuild.ImportDir(dir, 0); err == nil && p.IsCommand() {
			dirs = append(dirs, dir)
		}
		return nil
	})
	return dirs
}
