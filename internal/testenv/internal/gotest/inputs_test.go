package main

import (
	"slices"
	"testing"
)

func TestInputsFollowImportsAndPaths(t *testing.T) {
	m := newModule(t)
	m.write("p/p_test.go", `package p
		import "example/library"
		var _ = []string{"example/program", "../pages/read.md", "../samples/*.txt", "../forms/%s.yml", "..", "raftlab/node:lab"}
		var _ = filepath.Join(root, "other", "data", name)`)
	m.write("library/library.go", "package library\n//go:embed help.md\nvar help, hint = ``, `pages/mentioned.md`")
	m.write("program/main.go", "//go:build lab\npackage main\nimport `example/deep`")

	isInput := map[string]bool{
		"go.sum":                  true,
		"deep/deep.go":            true,
		"library/help.md":         true,
		"pages/read.md":           true,
		"samples/a.txt":           true,
		"forms/a.yml":             true,
		"other/data/a":            true,
		"chaos/agent/main.go":     true,
		"p/README.md":             false,
		"p/below/below.go":        false,
		"pages/mentioned.md":      false,
		"samples/a.csv":           false,
		"library/library_test.go": false,
	}
	for name := range isInput {
		m.write(name, "package p")
	}

	source, err := readTree(m.root)
	if err != nil {
		t.Fatal(err)
	}

	found := source.inputsOfTests("p")
	for name, want := range isInput {
		if slices.Contains(found, name) != want {
			t.Errorf("%s is an input: %v, want %v", name, !want, want)
		}
	}
}
