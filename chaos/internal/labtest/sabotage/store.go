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
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// This file copies the example store, and puts all harms before each of its statements. A variable then chooses one when a node starts, so
// the store is compiled once for all draws.

//go:embed testdata/saboteur.go
var saboteur []byte

var harms = []string{"loop", "deadlock", "nil", "exit", "pause"}

// trap has no line break and does its harm in place, so that a stack shows the function and the line of the statement.
const trap = `switch harmAt(%d) { case "loop": for {}; case "deadlock": nodeLock.Lock(); nodeLock.Lock(); case "nil": *nowhere = 1; ` +
	`case "exit": exit(137); case "pause": sleep(holdLock()) }; `

// lockMade is the statement of the store after which its lock exists.
const lockMade = "n.changed = sync.NewCond(&n.mu)"

type statement struct {
	function string
	at       token.Position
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

	hasLock := false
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

		hasLock = hasLock || bytes.Contains(source, []byte(lockMade))
		source = bytes.Replace(source, []byte(lockMade), []byte(lockMade+"; nodeLock = &n.mu"), 1)
		err = os.WriteFile(file, source, 0o644)
		if err != nil {
			return nil, err
		}
	}

	if !hasLock {
		return nil, fmt.Errorf("%s has no statement %q any more; adapt lockMade", from, lockMade)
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
