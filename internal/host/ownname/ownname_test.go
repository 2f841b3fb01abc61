package ownname

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

func TestEachWayToStartTheLabHasACommandThatStartsItAgain(t *testing.T) {
	const temporary = "/tmp/go-build123/b001/exe/raftlab"
	cached := "/any/cache/0a/" + strings.Repeat("0a", 32) + "-d/raftlab"
	withTool := "module user\n\ntool (\n\t" + labPackage + "\n)\n"
	release := debug.Module{Version: "v0.1.0", Sum: "h1:sum"}

	for _, c := range []struct {
		way   string
		start start
		want  string
	}{
		{"from PATH", start{main: labPackage, path: "raftlab", goMod: withTool}, "raftlab"},
		{"by its path", start{main: labPackage, path: "bin/raftlab"}, "bin/raftlab"},
		{"by a path with a space", start{main: labPackage, path: "my tools/lab"}, "'my tools/lab'"},
		{"from a folder with a similar name", start{main: labPackage, path: "/go-builds/raftlab"}, "/go-builds/raftlab"},
		{"the first go run", start{main: labPackage, path: temporary}, "go run " + labPackage},
		{"a later go run", start{main: labPackage, path: cached}, "go run " + labPackage},
		{"go run of a release", start{main: labPackage, path: cached, module: release}, "go run " + labPackage + "@v0.1.0"},
		{"go tool", start{main: labPackage, path: cached, goMod: withTool, dir: "/a", shellDir: "/a"}, "go tool raftlab"},
		{"go -C", start{main: labPackage, path: cached, goMod: withTool, dir: "/a/b c", shellDir: "/a"}, "go -C '/a/b c' tool raftlab"},
		{"a test in a module with the tool", start{main: "user.test", path: "user.test", goMod: withTool}, "go tool raftlab"},
		{"a test in another module", start{main: "user.test", path: "user.test"}, "raftlab"},
	} {
		got := c.start.command()
		if got != c.want {
			t.Errorf("%s: the command is %q, want %q", c.way, got, c.want)
		}
	}
}

// fixedCommand matches a command of the lab that begins with the name in PATH.
var fixedCommand = regexp.MustCompile(`(^|[^-/\w]|\\n)raftlab ` +
	`(bugs|campaign|check|clean|client-test|doctor|fault|help|hunt|init|list|replay|report|reproduce|run|serve|shrink|sim)\b`)

// forOthers are the folders and files whose text is saved for other people and machines, such as a comment in a compose file.
var forOthers = []string{
	"chaos/internal/launch/survey/section.go", "chaos/internal/page/parcel", "chaos/internal/reference", "chaos/mutants/detect.go",
	"chaos/mutants/layers.go", "chaos/mutants/virtual.go", "harness/starter", "internal/compose/xraftlab",
}

// isHelp reports whether a node is the help of a command or a flag. It is a man page too, so it has the name in PATH.
func isHelp(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.KeyValueExpr:
		key, isName := node.Key.(*ast.Ident)
		return isName && slices.Contains([]string{"Short", "Long", "Example"}, key.Name)
	case *ast.ValueSpec:
		return slices.Contains([]string{"rootExamples", "shortHelps", "drawnFlags"}, node.Names[0].Name)
	case *ast.CallExpr:
		function, isMethod := node.Fun.(*ast.SelectorExpr)
		return isMethod && definesFlag.MatchString(function.Sel.Name)
	}
	return false
}

var definesFlag = regexp.MustCompile(`^(NewFlagSet|String|\w*VarP?)$`)

func TestNoMessageOfTheLabAssumesThatRaftlabIsInPath(t *testing.T) {
	const root = "../../.."
	files := token.NewFileSet()
	inspect := func(node ast.Node) bool {
		text, isLiteral := node.(*ast.BasicLit)
		if isLiteral && fixedCommand.MatchString(text.Value[1:]) {
			t.Errorf("%v: begin the command with ownname.Command(): %s", files.Position(text.Pos()), text.Value)
		}
		return !isHelp(node)
	}

	visit := func(name string, entry fs.DirEntry, err error) error {
		isSaved := slices.ContainsFunc(forOthers, func(other string) bool { return strings.HasPrefix(name, other) })
		isSource := path.Ext(name) == ".go" && !strings.HasSuffix(name, "_test.go") && !strings.Contains(name, "/testdata/")
		if err != nil || isSaved || !isSource {
			return err
		}

		file, err := parser.ParseFile(files, path.Join(root, name), nil, parser.SkipObjectResolution)
		if err == nil {
			ast.Inspect(file, inspect)
		}
		return err
	}

	for _, folder := range []string{"chaos", "harness/cluster", "harness/systems", "internal"} {
		err := fs.WalkDir(os.DirFS(root), folder, visit)
		if err != nil {
			t.Fatal(err)
		}
	}
}
