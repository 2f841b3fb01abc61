package hunt

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/internal/hunt/summary"
)

// rankedMiss has the size zero if the runs have missed nothing.
type rankedMiss struct {
	summary.Missed
	rank, size int
}

const missedMax = 25

// The ranks of Missed. A handler that only returns its error has little room for a bug.
const (
	unusedRecovery = iota
	workingHandler
	returningHandler
	unusedFunction
)

// CoverageFile is in the directory of a run with --cover.
const CoverageFile = "coverage.txt"

// function is a function of the program, with the literals in it. Each block is the signal that a run has if it executes the block.
type function struct {
	place, name string
	recovers    bool // according to its name
	blocks      []signal
	handlers    []handler
}

type handler struct {
	line    int
	returns bool // and does nothing else
	blocks  []signal
}

type block struct {
	line, column int
	signal       signal
}

// readFunctions returns the functions in the coverage of a run. `dirs` contains the directory of each package.
func readFunctions(run string, dirs map[string]string) (all []function, err error) {
	files := readBlocks(run)
	if len(files) == 0 {
		return nil, fmt.Errorf("the first run did not write %s", CoverageFile)
	}

	for _, name := range slices.Sorted(maps.Keys(files)) {
		if path.Ext(name) != ".go" { // a //line directive of a generator
			continue
		}

		set := token.NewFileSet()
		source := filepath.Join(dirs[path.Dir(name)], path.Base(name))
		tree, err := parser.ParseFile(set, source, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		if ast.IsGenerated(tree) {
			continue
		}

		for _, decl := range tree.Decls {
			if decl, ok := decl.(*ast.FuncDecl); ok && decl.Body != nil {
				all = append(all, functionOf(name, set, decl, files[name]))
			}
		}
	}
	return all, nil
}

// readBlocks returns the blocks in the coverage of a run, by their file.
func readBlocks(run string) map[string][]block {
	files := map[string][]block{}
	eachLine(filepath.Join(run, CoverageFile), func(line []byte) {
		name, place, _ := strings.Cut(string(line), ":")
		var b block
		if _, err := fmt.Sscanf(place, "%d.%d,", &b.line, &b.column); err == nil {
			b.signal = signal{executedBlock, string(line[:len(line)-len(" 0")])}
			files[name] = append(files[name], b)
		}
	})
	return files
}

func functionOf(file string, set *token.FileSet, decl *ast.FuncDecl, blocks []block) function {
	within := func(body *ast.BlockStmt) (inside []signal) {
		from := set.Position(body.Lbrace)
		to := set.Position(body.Rbrace)
		for _, b := range blocks {
			if b.compare(from) >= 0 && b.compare(to) <= 0 {
				inside = append(inside, b.signal)
			}
		}
		return inside
	}

	f := function{place: fmt.Sprintf("%s:%d", file, set.Position(decl.Pos()).Line), name: decl.Name.Name, blocks: within(decl.Body)}
	f.recovers = recovery.MatchString(f.name)
	if decl.Recv != nil && len(decl.Recv.List) > 0 {
		f.name = strings.TrimPrefix(sourceOf(decl.Recv.List[0].Type), "*") + "." + f.name
	}

	ast.Inspect(decl.Body, func(n ast.Node) bool {
		s, isIf := n.(*ast.IfStmt)
		if isIf && len(s.Body.List) > 0 && handles(s) && !slices.ContainsFunc(s.Body.List, exits) {
			_, returns := s.Body.List[0].(*ast.ReturnStmt)
			f.handlers = append(f.handlers, handler{set.Position(s.Pos()).Line, returns, within(s.Body)})
		}
		return true
	})
	return f
}

// compare is negative if the block begins before the position.
func (b block) compare(p token.Position) int { return cmp.Or(b.line-p.Line, b.column-p.Column) }

// Without types, only names show what code is for.
var (
	testsError = regexp.MustCompile(`([eE]rr(or)?\d?|recover\(\)|Err\(\)) != nil|(^|[ (])errors\.(Is|As)`)
	ending     = regexp.MustCompile(`^panic$|(^|\.)(Fatal|Panic|fatal)\w*(\(\)\..*)?$|^os\.Exit$`)
	recovery   = regexp.MustCompile(`(?i)recover|repair|restore|replay|retry|reconnect|rollback|resync|rebuild|` +
		`truncat|corrupt|snapshot|catchup|stepdown|failover|abort`)
)

// sourceOf returns an expression as text. ExprString of go/types would add a megabyte to the program.
func sourceOf(e ast.Expr) string {
	var text strings.Builder
	_ = printer.Fprint(&text, token.NewFileSet(), e) // it knows each expression, and a Builder does not fail
	return text.String()
}

// handles reports whether the body of the statement handles an error or a panic.
func handles(s *ast.IfStmt) bool {
	condition := sourceOf(s.Cond)
	if first, ok := s.Init.(*ast.AssignStmt); ok && sourceOf(first.Rhs[0]) == "recover()" {
		return strings.Contains(condition, "!= nil")
	}
	return testsError.MatchString(condition)
}

func exits(s ast.Stmt) bool {
	if s, ok := s.(*ast.ExprStmt); ok {
		call, ok := s.X.(*ast.CallExpr)
		return ok && ending.MatchString(sourceOf(call.Fun))
	}
	return false
}

// codeOf returns what the runs with these signals have left out, or nil if there are no functions.
func codeOf(functions []function, seen signals) *summary.Code {
	if len(functions) == 0 {
		return nil
	}

	c := &summary.Code{}
	var missed []rankedMiss
	for _, f := range functions {
		if len(f.blocks) > 0 { // otherwise it has no counters, as a function with the name _
			missed = append(missed, f.countIn(c, seen))
		}
	}

	missed = slices.DeleteFunc(missed, func(m rankedMiss) bool { return m.size == 0 })
	slices.SortStableFunc(missed, func(a, b rankedMiss) int { return cmp.Or(a.rank-b.rank, b.size-a.size) })
	c.More = max(0, len(missed)-missedMax)
	for _, m := range missed[:len(missed)-c.More] {
		c.Missed = append(c.Missed, m.Missed)
	}
	return c
}

// countIn counts a function, and returns what the runs have missed of it.
func (f function) countIn(c *summary.Code, seen signals) rankedMiss {
	ran := func(block signal) bool { return seen[block] }
	called := slices.ContainsFunc(f.blocks, ran)
	c.Functions.Add(called)
	for _, b := range f.blocks {
		c.Blocks.Add(ran(b))
	}

	m := rankedMiss{Place: f.place, Function: f.name, rank: returningHandler}
	for _, h := range f.handlers {
		entered := slices.ContainsFunc(h.blocks, ran)
		c.Handlers.Add(entered)
		if entered || !called {
			continue
		}

		m.Handlers = append(m.Handlers, h.line)
		m.size += len(h.blocks)
		if !h.returns {
			m.rank = workingHandler
		}
	}

	if !called {
		m.size = len(f.blocks)
		m.rank = unusedFunction
		if f.recovers {
			m.rank = unusedRecovery
		}
	}
	return m
}
