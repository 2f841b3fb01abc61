package raft_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var quoted = regexp.MustCompile("`([a-z_0-9/]+ )?((?:Test|Fuzz)[A-Za-z0-9]+|[a-z]+/[a-z_0-9]+)`")

// TestDivergenceTableListsATestForEveryRule checks the tables of divergence.md: each row names existing scripts or tests, and each
// script is in a row.
func TestDivergenceTableListsATestForEveryRule(t *testing.T) {
	page, err := os.ReadFile("divergence.md")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(page)) {
		names := quoted.FindAllStringSubmatch(line, -1)
		if strings.HasPrefix(line, "| ") && !strings.HasSuffix(line, " shown by |\n") && len(names) == 0 {
			t.Errorf("this row of divergence.md names no script and no test: %s", line)
		}
		for _, name := range names {
			if problem := missing(strings.TrimSpace(name[1]), name[2]); problem != "" {
				t.Errorf("%s\n%s", problem, line)
			}
		}
	}
	scripts, err := filepath.Glob("testdata/*/*.txt")
	if err != nil || len(scripts) < 60 {
		t.Fatalf("found %d scripts in testdata, want at least 60 (error %v)", len(scripts), err)
	}
	for _, script := range scripts {
		name := strings.TrimSuffix(strings.TrimPrefix(filepath.ToSlash(script), "testdata/"), ".txt")
		if !strings.Contains(string(page), "`"+name+"`") {
			t.Errorf("divergence.md does not name the script %s", name)
		}
	}
}

// missing returns an error text if no test or script has this name.
func missing(dir, name string) string {
	if strings.Contains(name, "/") {
		if _, err := os.Stat(filepath.Join("testdata", name+".txt")); err != nil {
			return "no script " + name
		}
		return ""
	}
	if dir == "node" || strings.HasPrefix(dir, "node/") {
		dir = "../node" + strings.TrimPrefix(dir, "node")
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*_test.go"))
	for _, file := range files {
		if text, err := os.ReadFile(file); err == nil && strings.Contains(string(text), "\nfunc "+name+"(") {
			return ""
		}
	}
	return "no test " + name + " in " + dir
}
