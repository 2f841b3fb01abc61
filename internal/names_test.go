package internal

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/internal/sets"
)

const namesFile = "testdata/public-names.txt"

var update = flag.Bool("update", false, "write "+namesFile)

// typeName returns the name of the type in a receiver or an embedded field.
func typeName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.StarExpr:
		return typeName(e.X)
	case *ast.IndexExpr:
		return typeName(e.X)
	case *ast.IndexListExpr:
		return typeName(e.X)
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.Ident:
		return e.Name
	}
	return ""
}

// membersOf returns the fields of a struct, or the methods of an interface.
func membersOf(spec *ast.TypeSpec) (names []string) {
	var members []*ast.Field
	switch t := spec.Type.(type) {
	case *ast.StructType:
		members = t.Fields.List
	case *ast.InterfaceType:
		members = t.Methods.List
	}

	for _, member := range members {
		if len(member.Names) == 0 {
			names = append(names, spec.Name.Name+"."+typeName(member.Type))
		}
		for _, name := range member.Names {
			names = append(names, spec.Name.Name+"."+name.Name)
		}
	}
	return names
}

// declaredIn returns the names that a file declares, with fields and methods as Type.Name.
func declaredIn(file *ast.File) (names []string) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.File, *ast.GenDecl:
			return true
		case *ast.FuncDecl:
			name := n.Name.Name
			if n.Recv != nil {
				name = typeName(n.Recv.List[0].Type) + "." + name
			}
			names = append(names, name)
		case *ast.TypeSpec:
			names = append(append(names, n.Name.Name), membersOf(n)...)
		case *ast.ValueSpec:
			for _, name := range n.Names {
				names = append(names, name.Name)
			}
		}
		return false
	})
	return names
}

// publicNames returns the exported names of a package on all platforms. It does not look behind an alias.
func publicNames(t *testing.T, dir string) (names []string) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join("..", dir, "*.go")) // the pattern is valid
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		for _, name := range declaredIn(file) {
			owner, member, isMember := strings.Cut(name, ".")
			if token.IsExported(owner) && (!isMember || token.IsExported(member)) {
				names = append(names, dir+"."+name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func TestThePublicNamesAreThoseOfTheCommittedList(t *testing.T) {
	var names []string
	for _, dir := range slices.Sorted(maps.Keys(publicPackages(t))) {
		names = append(names, publicNames(t, dir)...)
	}
	if *update {
		err := os.WriteFile(namesFile, []byte(strings.Join(names, "\n")+"\n"), 0o644)
		if err != nil {
			t.Fatal(err)
		}
	}

	text, err := os.ReadFile(namesFile)
	if err != nil {
		t.Fatal(err)
	}
	listed := strings.Fields(string(text))
	added := sets.Filter(names, func(name string) bool { return !slices.Contains(listed, name) })
	removed := sets.Filter(listed, func(name string) bool { return !slices.Contains(names, name) })
	if len(added)+len(removed) > 0 {
		t.Errorf("new public names: %v\nremoved ones: %v\nif users gain by this, run: go test ./internal -run PublicNames -update", added, removed)
	}
}
