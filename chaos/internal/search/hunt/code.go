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
	"strconv"
	"strings"

	"raftlab/chaos/internal/humanize"
)

// Code says how much of a program's own module the runs have executed. It leaves out generated files.
type Code struct {
	Blocks    Share `json:"blocks"`
	Functions Share `json:"functions"`
	Handlers  Share `json:"error_handlers"` // without those that end the process, which then loses its counters
	// Missed lists up to missedMax functions with code that no run has reached, the most telling first. More is the number of the others.
	Missed []Missed `json:"missed,omitempty"`
	More   int      `json:"more,omitempty"`
}

// Share is a number of things, and how many of them some run has reached.
type Share struct {
	Reached int `json:"reached"`
	Of      int `json:"of"`
}

func (s Share) String() string {
	return humanize.Thousands(s.Reached) + " of " + humanize.Thousands(s.Of)
}

func (s *Share) add(reached bool) {
	s.Of++
	if reached {
		s.Reached++
	}
}

// Missed is a function that no run has called, or that has handlers of errors that no run has entered.
type Missed struct {
	Place    string `json:"place"` // import path, file and line
	Function string `json:"function"`
	Handlers []int  `json:"handlers,omitempty"` // their lines; empty if no run has called the function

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

const coverageFile = "coverage.txt"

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
		return nil, fmt.Errorf("the first run has written no %s", coverageFile)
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
	eachLine(filepath.Join(run, coverageFile), func(line []byte) {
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
func codeOf(functions []function, seen signals) *Code {
	if len(functions) == 0 {
		return nil
	}

	c := &Code{}
	for _, f := range functions {
		if len(f.blocks) > 0 { // otherwise it has no counters, as a function with the name _
			c.add(f, seen)
		}
	}

	slices.SortStableFunc(c.Missed, func(a, b Missed) int { return cmp.Or(a.rank-b.rank, b.size-a.size) })
	c.More = max(0, len(c.Missed)-missedMax)
	c.Missed = c.Missed[:len(c.Missed)-c.More]
	return c
}

// add counts a function, and lists it if the runs have missed it or one of its handlers.
func (c *Code) add(f function, seen signals) {
	ran := func(block signal) bool { return seen[block] }
	called := slices.ContainsFunc(f.blocks, ran)
	c.Functions.add(called)
	for _, b := range f.blocks {
		c.Blocks.add(ran(b))
	}

	m := Missed{Place: f.place, Function: f.name, rank: returningHandler}
	for _, h := range f.handlers {
		entered := slices.ContainsFunc(h.blocks, ran)
		c.Handlers.add(entered)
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
	if m.size > 0 {
		c.Missed = append(c.Missed, m)
	}
}

func (c *Code) counts() string {
	return fmt.Sprintf("%s functions, %s blocks, and %s handlers of errors", c.Functions, c.Blocks, c.Handlers)
}

// section returns the part of the page about the code.
func (c *Code) section() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n## Code that no run has reached\n\nThe runs reached %s. Generated files do not count. ", c.counts())
	b.WriteString("A process that exits by itself loses its counters, so what only such processes have executed is listed too.\n")

	if len(c.Missed) > 0 {
		b.WriteString("\n| function | place | not reached |\n|---|---|---|\n")
	}
	for _, m := range c.Missed {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", humanize.Markdown(m.Function), humanize.Markdown(m.Place), m.what())
	}

	if c.More > 0 {
		fmt.Fprintf(&b, "\nThe table begins with code for recovery and errors, and leaves out %s.\n",
			humanize.Count(c.More, "further function"))
	}
	return b.String()
}

func (m Missed) what() string {
	if len(m.Handlers) == 0 {
		return "all of it"
	}

	var lines []string
	for _, line := range m.Handlers {
		lines = append(lines, strconv.Itoa(line))
	}
	return "the handling of errors at line " + humanize.List(lines)
}
