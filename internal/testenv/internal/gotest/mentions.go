package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"strconv"
	"strings"
)

// mentions are the parts of a Go file that may name other files.
type mentions struct {
	words    []string // of its imports and other strings
	embedded []string // the patterns of go:embed
}

func (t *tree) mentionsOf(name string) *mentions {
	f := t.files[name]
	if f.mentions != nil {
		return f.mentions
	}
	f.mentions = &mentions{}

	parsed, _ := parser.ParseFile(token.NewFileSet(), t.path(name), nil, parser.ParseComments|parser.SkipObjectResolution)
	if parsed == nil { // the compiler reports the error
		return f.mentions
	}
	ast.Inspect(parsed, f.mentions.visit)

	for _, group := range parsed.Comments {
		for _, comment := range group.List {
			if patterns, ok := strings.CutPrefix(comment.Text, "//go:embed "); ok {
				f.mentions.embedded = append(f.mentions.embedded, strings.Fields(patterns)...)
			}
		}
	}
	return f.mentions
}

// visit takes a lone ".." for a path only in a call that reads it as one. Elsewhere, it is a favourite among bad keys and names.
func (m *mentions) visit(node ast.Node) bool {
	if call, ok := node.(*ast.CallExpr); ok && takesPath(call) {
		var parts []string
		for _, arg := range call.Args {
			text := stringOf(arg)
			if text != "" {
				parts = append(parts, text)
			} else if len(parts) > 0 {
				break
			}
		}
		m.words = append(m.words, path.Join(parts...))
	}

	text := stringOf(node)
	if text != "" && text != ".." {
		m.words = append(m.words, text)
	}
	for _, word := range strings.FieldsFunc(text, endsWord) { // a command line
		if word != text && strings.Contains(word, "./") {
			m.words = append(m.words, word)
		}
	}
	return true
}

func endsWord(r rune) bool {
	return strings.ContainsRune(" \t\n\"'=,;", r)
}

func takesPath(call *ast.CallExpr) bool {
	function, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}

	switch function.Sel.Name {
	case "Join", "Abs", "Chdir", "DirFS", "OpenRoot", "ReadDir", "Walk", "WalkDir":
		return true
	}
	return false
}

// stringOf returns the value of a string literal, and "" for any other node.
func stringOf(node ast.Node) string {
	literal, ok := node.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return ""
	}
	text, _ := strconv.Unquote(literal.Value) // the compiler reports a broken string
	return text
}
