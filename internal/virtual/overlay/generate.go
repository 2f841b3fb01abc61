package overlay

import (
	"bytes"
	"cmp"
	"embed"
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/internal/virtual/wire"
)

// added contains the files that the overlay adds to the standard library. The go command ignores the folder _std because of its name.
//
//go:embed _std
var added embed.FS

// generate returns the changed and the new files of the standard library in the directory src, by their paths below it.
func generate(src string, patches []patch) (map[string][]byte, error) {
	packages := map[string][]*source{}
	var misses []error
	for _, p := range patches {
		if packages[p.pkg] == nil {
			var err error
			if packages[p.pkg], err = load(src, p.pkg); err != nil {
				return nil, err
			}
		}
		places := 0
		for _, f := range packages[p.pkg] {
			places += f.apply(p)
		}
		if places == 0 || places > 1 && p.decl != "*" {
			misses = append(misses, fmt.Errorf("the patch of %s.%s %q fits %d places instead of one", p.pkg, p.decl, p.old, places))
		}
	}
	files := map[string][]byte{}
	for _, pkg := range packages {
		for _, f := range pkg {
			if f.edits != nil {
				files[f.name] = f.edited()
			}
		}
	}
	return files, errors.Join(append(misses, eachAdded(func(name string, text []byte) { files[name] = text }))...)
}

// eachAdded visits the new files in a fixed order, with their paths in the standard library.
func eachAdded(visit func(name string, text []byte)) error {
	visit(path.Join(guestPackage, "wire", "wire.go"), wire.Source)

	return fs.WalkDir(added, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := added.ReadFile(name)
		visit(strings.TrimPrefix(name, "_std/"), text)
		return err
	})
}

// source is a file of the standard library with the changes that patches have made so far.
type source struct {
	name  string
	text  []byte
	tree  *ast.File // nil for assembly
	edits []edit
}

type edit struct {
	from, to int
	text     string
}

// load parses the files of a package that are compiled for the platform of virtual time.
func load(src, pkg string) (files []*source, err error) {
	platform := build.Default
	platform.GOOS, platform.GOARCH, platform.CgoEnabled = "linux", "amd64", false
	found, err := platform.ImportDir(filepath.Join(src, pkg), 0)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Concat(found.GoFiles, found.SFiles) {
		f := &source{name: path.Join(pkg, name)}
		if f.text, err = os.ReadFile(filepath.Join(src, f.name)); err != nil {
			return nil, err
		}
		files = append(files, f)
		if path.Ext(name) != ".go" {
			continue
		}
		if f.tree, err = parser.ParseFile(token.NewFileSet(), f.name, f.text, parser.SkipObjectResolution); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// apply returns the number of places that the patch changes in this file.
func (f *source) apply(p patch) int {
	before := len(f.edits)
	if f.tree == nil {
		if path.Base(f.name) == p.decl {
			f.replace(0, len(f.text), p)
		}
		return len(f.edits) - before
	}
	insert := func(at int, text string) { f.edits = append(f.edits, edit{at, at, text}) }
	ast.Inspect(f.tree, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			switch {
			case n.Body == nil || p.decl != nameOf(n) && p.decl != "*":
			case p.old == "":
				insert(f.offset(n.Body.Lbrace)+1, " "+p.new+";")
			default:
				f.replace(f.offset(n.Body.Pos()), f.offset(n.Body.End()), p)
			}
			return false
		case *ast.TypeSpec:
			if s, ok := n.Type.(*ast.StructType); ok && n.Name.Name == p.decl {
				insert(f.offset(s.Fields.Closing), p.new+" ")
			}
		case *ast.ValueSpec:
			if n.Names[0].Name == p.decl && p.old != "" {
				f.replace(f.offset(n.Pos()), f.offset(n.End()), p)
			}
		}
		return true
	})
	return len(f.edits) - before
}

func (f *source) offset(pos token.Pos) int { return int(pos - f.tree.FileStart) }

func (f *source) replace(at, end int, p patch) {
	for ; ; at += len(p.old) {
		i := bytes.Index(f.text[at:end], []byte(p.old))
		if i < 0 {
			return
		}
		at += i
		f.edits = append(f.edits, edit{at, at + len(p.old), p.new})
	}
}

func nameOf(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return f.Name.Name
	}
	receiver := f.Recv.List[0].Type
	if star, ok := receiver.(*ast.StarExpr); ok {
		receiver = star.X
	}
	if generic, ok := receiver.(*ast.IndexExpr); ok {
		receiver = generic.X
	}
	return fmt.Sprint(receiver, ".", f.Name.Name)
}

func (f *source) edited() []byte {
	slices.SortFunc(f.edits, func(a, b edit) int { return cmp.Compare(b.from, a.from) })
	text := slices.Clone(f.text)
	for _, e := range f.edits {
		text = slices.Replace(text, e.from, e.to, []byte(e.text)...)
	}
	return text
}
