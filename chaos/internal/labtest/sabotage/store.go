//go:build linux

package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// This file copies the example store, and puts all harms before each of its statements. A variable then chooses one when a node starts, so
// the store is compiled once for all draws.

//go:embed testdata/saboteur.go
var saboteur []byte

// trap has no line break and does its harm in place, so that a stack shows the function and the line of the statement.
const trap = `switch harmAt(%d) { case "loop": for {}; case "deadlock": nodeLock.Lock(); nodeLock.Lock(); case "nil": *nowhere = 1; ` +
	`case "exit": exit(137); case "pause": sleep(holdLock()) }; `

// hooks has the code that follows some statements of the store, on the same line.
var hooks = map[string]string{
	"n.changed = sync.NewCond(&n.mu)":                      `; nodeLock = &n.mu`,
	"n.members, n.membersIndex = e.Members, n.lastIndex()": `; noteMoment("removal", !slices.Contains(n.members, n.id))`,
	"func must(err error) {":                               ` noteMoment("full-disk", isDiskFull(err));`,
	"context.WithTimeout(r.Context(), requestTimeout)": `; handle := handle; if n.breaks(ctx, r) { ` +
		`handle = func(context.Context, *http.Request) (string, error) { return "", refusal(ctx) } }`,
}

type statement struct {
	function string
	at       token.Position
}

func (s statement) String() string {
	if s.function == "" {
		return ""
	}
	return fmt.Sprintf("%s at %s:%d", s.function, s.at.Filename, s.at.Line)
}

// copyStore returns the statements of the copy. Their numbers count from 1.
func copyStore(from, to string) (all []statement, err error) {
	err = os.CopyFS(to, os.DirFS(from))
	if err != nil {
		return nil, err
	}
	files, err := filepath.Glob(filepath.Join(to, "server", "*.go"))
	if err != nil {
		return nil, err
	}

	missing := maps.Clone(hooks)
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		found, err := statementsOf(filepath.Base(file), source)
		if err != nil {
			return nil, err
		}

		for i, s := range slices.Backward(found) {
			source = slices.Insert(source, s.at.Offset, fmt.Appendf(nil, trap, len(all)+i+1)...)
		}
		all = append(all, found...)

		for text, hook := range missing {
			if bytes.Contains(source, []byte(text)) {
				source = bytes.Replace(source, []byte(text), []byte(text+hook), 1)
				delete(missing, text)
			}
		}
		err = os.WriteFile(file, source, 0o644)
		if err != nil {
			return nil, err
		}
	}

	if len(missing) > 0 {
		return nil, fmt.Errorf("%s does not have the statements %q; adapt the hooks", from, slices.Sorted(maps.Keys(missing)))
	}
	return all, os.WriteFile(filepath.Join(to, "server", "saboteur.go"), saboteur, 0o644)
}

// statementsOf returns the statements of a file in their order, without those of the store's own planted bugs.
func statementsOf(name string, source []byte) (all []statement, err error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, source, 0)
	if err != nil {
		return nil, err
	}

	function := ""
	add := func(list []ast.Stmt) {
		for _, s := range list {
			_, isCase := s.(*ast.CaseClause)
			_, isSelectCase := s.(*ast.CommClause)
			if !isCase && !isSelectCase {
				all = append(all, statement{function: function, at: positions.Position(s.Pos())})
			}
		}
	}

	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			function = node.Name.Name
			return !strings.Contains(strings.ToLower(function), "mistake")
		case *ast.IfStmt:
			return !strings.HasPrefix(types.ExprString(node.Cond), "mistake(")
		case *ast.BlockStmt:
			add(node.List)
		case *ast.CaseClause:
			add(node.Body)
		case *ast.CommClause:
			add(node.Body)
		}
		return true
	})

	slices.SortFunc(all, func(a, b statement) int { return a.at.Offset - b.at.Offset })
	return all, nil
}
