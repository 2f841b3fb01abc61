package machines

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/internal/virtual/machine"
)

// GoPackage returns the one of these directories of main packages that a service runs according to its Dockerfile, or "".
func GoPackage(project *types.Project, service string, mains []string) string {
	r := &reader{project: project, obstacles: map[string][]string{}}
	n := &node{reader: r, ServiceConfig: project.Services[service], Programs: []string{""}}
	if n.build() == nil {
		return ""
	}
	n.readImage()
	n.commandLine(&machine.Machine{})

	var started, named, built []string
	for _, main := range mains {
		if filepath.Base(main) == n.program { // the build may be in a Makefile
			named = append(named, main)
		}
		for _, build := range n.image.GoBuilds {
			if build.Package != main && build.Package != importPath(main) {
				continue
			}
			built = append(built, main)
			if build.Program == n.program {
				started = append(started, main)
			}
		}
	}

	for _, candidates := range [][]string{started, named, built} {
		if len(slices.Compact(candidates)) == 1 {
			return candidates[0]
		}
	}
	return ""
}

var moduleLine = regexp.MustCompile(`(?m)^module\s+"?([^\s"]+)`)

// importPath returns the import path of a directory, or else the directory.
func importPath(dir string) string {
	for root := dir; root != filepath.Dir(root); root = filepath.Dir(root) {
		text, _ := os.ReadFile(filepath.Join(root, "go.mod")) // most directories have none
		module := moduleLine.FindSubmatch(text)
		if module != nil {
			return path.Join(string(module[1]), strings.TrimPrefix(dir, root))
		}
	}
	return dir
}
