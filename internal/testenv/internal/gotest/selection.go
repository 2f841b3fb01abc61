package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// A selection has the sorted names of some tests and subtests, by their packages.
type selection map[string][]string

// oddSubtest matches the names of subtests with characters that JSON or a pattern would escape. Their whole test is selected.
var oddSubtest = regexp.MustCompile(`/.*[^A-Za-z0-9_/,-].*`)

func readSelection(path string) (selection, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	selected := selection{}
	for line := range strings.Lines(string(text)) {
		pkg, test, ok := strings.Cut(strings.TrimSpace(line), " ")
		if !ok {
			return nil, fmt.Errorf("%s: the line %q is not a package and a test", path, line)
		}
		selected[pkg] = append(selected[pkg], oddSubtest.ReplaceAllString(test, ""))
	}

	for pkg, tests := range selected {
		slices.Sort(tests)
		selected[pkg] = slices.Compact(tests)
	}
	return selected, nil
}

// pattern returns the value of -run for the tests of these packages.
func (s selection) pattern(packages []string) string {
	var alternatives []string
	for _, pkg := range packages {
		for _, test := range s[pkg] {
			alternatives = append(alternatives, "^"+strings.ReplaceAll(test, "/", "$/^")+"$")
		}
	}
	return strings.Join(alternatives, "|")
}
