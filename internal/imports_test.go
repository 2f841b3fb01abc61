package internal

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// forbid fails the test if the packages import, directly or not, a package in one of the directories.
func forbid(t *testing.T, packages []string, directories ...string) {
	t.Helper()
	args := []string{"list", "-deps", "-tags", "lab", "-f", "{{with .Module}}{{if .Main}}{{.Path}} {{$.ImportPath}}{{end}}{{end}}"}
	list := exec.CommandContext(t.Context(), "go", append(args, packages...)...)
	out, err := list.Output()
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	if err != nil || len(lines) < 2 {
		t.Fatalf("%v lists %q: %v", list, out, err)
	}
	for _, line := range lines {
		module, path, _ := strings.Cut(line, " ")
		if top, _, _ := strings.Cut(strings.TrimPrefix(path, module+"/"), "/"); slices.Contains(directories, top) {
			t.Errorf("one of %v depends on %s; move what both need to the directory internal", packages, path)
		}
	}
}

func TestTheSharedPackagesImportNothingAboveThem(t *testing.T) {
	var shared []string
	for _, pkg := range goList(t, "./...") {
		// A group with the name of a top folder is the hidden side of this folder, which other top folders need too.
		if !strings.Contains(pkg, "/internal/harness/") && !strings.Contains(pkg, "/internal/node/") {
			shared = append(shared, pkg)
		}
	}
	forbid(t, shared, "harness", "chaos", "node", "raft", "linearizability")
}

func TestTheLabsSideOfTheHarnessImportsNeitherTheFaultsNorRaftd(t *testing.T) {
	// Package mixed is a part of raftd's adapter, and tests the Go client. A test of package harness limits what the adapter imports.
	const mixed = "/internal/harness/mixed"
	packages := slices.DeleteFunc(goList(t, "./harness/..."), func(pkg string) bool { return strings.HasSuffix(pkg, mixed) })
	forbid(t, packages, "chaos", "node", "raft")
}

func TestTheHiddenSideOfTheNodeImportsNothingFromTheLab(t *testing.T) {
	forbid(t, []string{"./node/..."}, "harness", "chaos", "linearizability")
}

func TestTheCheckersImportNothingAboveThem(t *testing.T) {
	forbid(t, []string{"../linearizability/..."}, "harness", "chaos", "node", "raft")
}

func TestRaftdImportsNothingFromTheLab(t *testing.T) {
	forbid(t, []string{"../node/cmd/raftd"}, "harness", "chaos", "linearizability")
}
