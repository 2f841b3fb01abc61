package main

import (
	"fmt"
	"go/scanner"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// labFolders are the top folders of the lab.
var labFolders = []string{"chaos", "harness"}

var labFolderName = regexp.MustCompile(`\b(` + strings.Join(labFolders, "|") + `)\b`)

// A group has the packages that share a fingerprint.
type group struct {
	usesLab  bool
	packages []string
}

// groupPackages returns the groups that are not empty. In each, the packages keep the order of the patterns.
func groupPackages(root string, patterns []string, stderr io.Writer) ([]group, error) {
	list := exec.Command("go", append([]string{"list", "-f", "{{.ImportPath}} {{.Dir}}"}, patterns...)...)
	list.Dir = root
	list.Stderr = stderr
	listed, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	if len(listed) == 0 {
		return nil, fmt.Errorf("no package matches %s", strings.Join(patterns, " "))
	}

	others, lab := group{}, group{usesLab: true}
	for line := range strings.Lines(string(listed)) {
		pkg, dir, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		if labFolderName.MatchString(pkg) || mayReachLab(dir) {
			lab.packages = append(lab.packages, pkg)
		} else {
			others.packages = append(others.packages, pkg)
		}
	}

	isEmpty := func(g group) bool { return len(g.packages) == 0 }
	return slices.DeleteFunc([]group{others, lab}, isEmpty), nil
}

// mayReachLab reports whether a Go file in the directory names the lab, or cannot be read.
func mayReachLab(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return true
	}

	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != ".go" {
			continue
		}
		source, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil || namesLab(source) {
			return true
		}
	}
	return false
}

// namesLab reports whether a string, such as an import or a path, names a folder of the lab. The import of testenv does not count:
// that package is a part of the test's binary, and reads nothing of the lab.
func namesLab(source []byte) bool {
	var tokens scanner.Scanner
	tokens.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)

	for {
		_, kind, text := tokens.Scan()
		if kind == token.EOF {
			return false
		}

		isTestenv := strings.HasSuffix(text, `/harness/testenv"`)
		if kind == token.STRING && !isTestenv && labFolderName.MatchString(text) {
			return true
		}
	}
}
