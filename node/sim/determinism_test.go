package sim

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

// sourcePackage is a package in the output of go list.
type sourcePackage struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

// packagesOfSimulator returns all packages that this package imports, directly or not.
func packagesOfSimulator(t *testing.T) (all []sourcePackage) {
	t.Helper()
	list := exec.CommandContext(t.Context(), "go", "list", "-export", "-deps", "-json=ImportPath,Dir,Export,GoFiles", ".")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var p sourcePackage
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

// notSimulated lists files that use real time, goroutines or the operating system. The simulator must not run code in these
// files. These files must therefore not contain methods of the types in usedBySimulator.
var notSimulated = []string{
	"node/storage/vfs/os.go", "node/storage/vfs/space_linux.go", "node/storage/vfs/shortage.go",
	"internal/text/plaintext/plaintext.go", "linearizability/internal/jepsen/file.go", "linearizability/internal/source/source.go", "internal/history/memory/memory.go",
}

var usedBySimulator = []string{"Mem", "Checker"}

// harmless lists code that may use random numbers or iterate over a map, because it cannot change a run. The values are the
// reasons.
var harmless = map[string]string{
	"node/storage/directory.go: calls math/rand/v2.Uint64":                                    "the call is in Open, which the simulator does not use",
	"node/internal/wal/wal.go: calls crypto/rand.Read":                                        "the log draws a random salt only if it gets none, and the simulator sets a salt",
	"internal/node/faultfs/mem.go: iterates in random order over the map m.dirs":              "the function sorts the names after the loop",
	"internal/node/faultfs/memfile.go: iterates in random order over the map n.dirty":         "the loop copies sectors that do not overlap",
	"internal/node/faultfs/space.go: iterates in random order over the map m.dirs":            "the loop only computes a sum",
	"internal/node/faultfs/space.go: iterates in random order over the map d.names":           "the loop only computes a sum",
	"internal/node/faultfs/powercut.go: iterates in random order over the map m.dirs":         "the loops treat each directory and file independently of the others",
	"internal/node/faultfs/fork.go: iterates in random order over the map c.dirty":            "the loop only copies the map",
	"internal/node/faultfs/fork.go: iterates in random order over the map m.dirs":             "the loop only copies the map",
	"internal/node/faultfs/fork.go: iterates in random order over the map d.names":            "the loop only copies the map",
	"internal/node/faultfs/fork.go: iterates in random order over the map d.synced":           "the loop only copies the map",
	"node/storage/restore.go: calls time.Now":                                                 "the call is for restore and recover, which the simulator does not use",
	"node/internal/lineage/memory.go: iterates in random order over the map s.record.Members": "the loop only copies the map",
	"raft/clone.go: iterates in random order over the map r.lead.progress":                    "the order of the elements does not matter",
	"raft/invariants.go: iterates in random order over the map r.lead.progress":               "the loop only checks each element, and a violation ends the run",
	"raft/replication.go: iterates in random order over the map r.lead.progress":              "the order of the elements does not matter",
	"node/internal/watch/hub.go: iterates in random order over the map h.watchers":            "the loop is in End, which treats each watcher independently of the others",
	"node/internal/watch/hub.go: iterates in random order over the map h.holders":             "the loop treats each watcher independently of the others",
	"node/internal/watch/hub.go: iterates in random order over the map h.groups":              "the loop treats each group independently of the others",
	"node/internal/driver/propose.go: iterates in random order over the map d.proposed":       "the loop only finds out whether the map has an element",

	"linearizability/internal/jepsen/further.go: iterates in random order over the map s.counts":    "the loop only computes sums",
	"linearizability/internal/jepsen/mapping.go: iterates in random order over the map eventFields": "the loop only inverts the map",
}

// TestSimulatedCodeIsDeterministic checks the source of every package that the simulator runs. This code must not use a clock,
// goroutines, channels or its own random numbers, and must not depend on the order of a map.
func TestSimulatedCodeIsDeterministic(t *testing.T) {
	testenv.Long(t)
	all := packagesOfSimulator(t)
	exports := map[string]string{}
	for _, p := range all {
		exports[p.ImportPath] = p.Export
	}
	files := token.NewFileSet()
	imports := importer.ForCompiler(files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	used := map[string]bool{}
	for _, p := range all {
		if !strings.HasPrefix(p.ImportPath, "raftlab/") || p.ImportPath == "raftlab/linearizability" {
			continue
		}
		for _, problem := range problemsIn(t, files, imports, p) {
			if _, ok := harmless[problem]; ok {
				used[problem] = true
				continue
			}
			t.Errorf("the simulator runs code that is not deterministic: %s", problem)
		}
	}
	for exception := range harmless {
		if !used[exception] {
			t.Errorf("remove this entry from the map harmless, because the code no longer has this problem: %s", exception)
		}
	}
}

// problemsIn returns the places in a package that could make two runs with the same seed differ.
func problemsIn(t *testing.T, files *token.FileSet, imports types.Importer, p sourcePackage) (problems []string) {
	t.Helper()
	var parsed []*ast.File
	for _, name := range p.GoFiles {
		f, err := parser.ParseFile(files, filepath.Join(p.Dir, name), nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		parsed = append(parsed, f)
	}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
	if _, err := (&types.Config{Importer: imports}).Check(p.ImportPath, files, parsed, info); err != nil {
		t.Fatal(err)
	}
	for i, f := range parsed {
		name := strings.TrimPrefix(p.ImportPath, "raftlab/") + "/" + p.GoFiles[i]
		if slices.Contains(notSimulated, name) {
			for _, d := range f.Decls {
				if method, ok := d.(*ast.FuncDecl); ok && method.Recv != nil && slices.Contains(usedBySimulator, strings.TrimPrefix(types.ExprString(method.Recv.List[0].Type), "*")) {
					problems = append(problems, name+": the simulator runs the method "+method.Name.Name+", but this file is in the list notSimulated: move the method to another file")
				}
			}
			continue
		}
		ast.Inspect(f, func(n ast.Node) bool {
			if problem := problemOf(info, n); problem != "" {
				problems = append(problems, name+": "+problem)
			}
			return true
		})
	}
	return problems
}

// problemOf returns the reason why a statement or an expression could make two runs with the same seed differ. Without a
// reason, problemOf returns an empty string.
func problemOf(info *types.Info, n ast.Node) string {
	switch n := n.(type) {
	case *ast.GoStmt:
		return "starts a goroutine"
	case *ast.SelectStmt:
		return "uses a select statement"
	case *ast.SendStmt:
		return "sends to a channel"
	case *ast.UnaryExpr:
		if n.Op == token.ARROW {
			return "receives from a channel"
		}
	case *ast.RangeStmt:
		if _, ok := info.Types[n.X].Type.Underlying().(*types.Map); ok {
			return "iterates in random order over the map " + types.ExprString(n.X)
		}
	case *ast.Ident:
		f, ok := info.Uses[n].(*types.Func)
		if !ok || f.Pkg() == nil || f.Signature().Recv() != nil {
			return ""
		}
		switch call := f.Pkg().Path() + "." + f.Name(); {
		case slices.Contains([]string{"time.Now", "time.Since", "time.Until", "time.After", "time.AfterFunc", "time.Sleep", "time.Tick", "time.NewTimer", "time.NewTicker"}, call),
			strings.HasPrefix(call, "math/rand") && !strings.Contains(call, ".New"), strings.HasPrefix(call, "crypto/rand."), strings.HasPrefix(call, "hash/maphash."),
			strings.HasPrefix(call, "os."), strings.HasPrefix(call, "net."), strings.HasPrefix(call, "runtime."):
			return fmt.Sprintf("calls %s", call)
		}
	}
	return ""
}
