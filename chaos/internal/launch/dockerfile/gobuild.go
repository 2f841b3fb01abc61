package dockerfile

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/shell"
	"mvdan.cc/sh/v3/syntax"
)

// GoBuild is a package that a RUN step compiles with `go build` or `go install`.
type GoBuild struct {
	Package string // a directory of this machine, or an import path
	Program string // the name of the binary
	File    string // in Package, if the command names one
}

// GoBuildsIn returns the packages that a shell command compiles in a directory of this machine.
func GoBuildsIn(dir, command string) []GoBuild {
	r := &reader{lex: shell.NewLex('\\')}
	machine := &Image{WorkDir: dir, copies: []copied{{target: "/", origin: "/"}}, context: &buildContext{dir: dir}}
	line := instructions.ShellDependantCmdLine{CmdLine: []string{command}, PrependShell: true}
	r.noteGoBuilds(machine, &instructions.RunCommand{ShellDependantCmdLine: line})
	return r.goBuilds
}

// valueFlags are the flags in `go help build` whose value can be the next word.
var valueFlags = []string{"C", "o", "p", "asmflags", "buildmode", "compiler", "covermode", "coverpkg", "gccgoflags", "gcflags",
	"installsuffix", "ldflags", "mod", "modfile", "overlay", "pgo", "pkgdir", "tags", "toolexec"}

func (r *reader) noteGoBuilds(i *Image, run *instructions.RunCommand) {
	dir := i.Path(".")
	for _, words := range r.commandsOf(i, run) {
		switch {
		case len(words) < 2:
		case words[0] == "cd":
			dir = resolve(dir, words[1])
		case path.Base(words[0]) == "go" && (words[1] == "build" || words[1] == "install"):
			r.goBuilds = append(r.goBuilds, i.goBuildsOf(dir, words[2:])...)
		}
	}
}

// commandsOf returns the words of each simple command in a RUN step.
func (r *reader) commandsOf(i *Image, run *instructions.RunCommand) (commands [][]string) {
	if !run.PrependShell {
		return [][]string{run.CmdLine}
	}

	text := strings.Join(run.CmdLine, " ")
	if len(run.Files) > 0 { // a here-document
		text = run.Files[0].Data
	}
	script, err := syntax.NewParser().Parse(strings.NewReader(text), "")
	if err != nil { // the image may have another shell
		return nil
	}

	expand := r.expander(i)
	syntax.Walk(script, func(node syntax.Node) bool {
		call, isCall := node.(*syntax.CallExpr)
		if !isCall {
			return true
		}

		var words []string
		for _, arg := range call.Args {
			word, _ := expand(text[arg.Pos().Offset():arg.End().Offset()]) // what only a shell can expand names no package
			words = append(words, word)
		}
		commands = append(commands, words)
		return false
	})
	return commands
}

// goBuildsOf reads the arguments of a `go build` that runs in dir.
func (i *Image) goBuildsOf(dir string, args []string) (builds []GoBuild) {
	flags := map[string]string{}
	for len(args) > 0 && strings.HasPrefix(args[0], "-") {
		name, value, hasValue := strings.Cut(strings.TrimLeft(args[0], "-"), "=")
		args = args[1:]
		if !hasValue && slices.Contains(valueFlags, name) && len(args) > 0 {
			value, args = args[0], args[1:]
		}
		flags[name] = value
	}
	if len(args) == 0 {
		args = []string{"."}
	}

	for _, pkg := range args {
		isFile := path.Ext(pkg) == ".go"
		file := ""
		if isFile {
			file = path.Base(pkg)
			pkg = path.Dir(pkg)
		}
		if isFile || strings.HasPrefix(pkg, ".") || path.IsAbs(pkg) {
			pkg = i.sourceOf(resolve(resolve(dir, flags["C"]), pkg))
		}

		build := GoBuild{Package: pkg, Program: path.Base(pkg), File: file}
		if flags["o"] != "" && !strings.HasSuffix(flags["o"], "/") {
			build.Program = path.Base(flags["o"])
		}
		builds = append(builds, build)
	}
	return builds
}

// sourceOf returns the directory of this machine that is at a path of the image. If no COPY has brought the whole directory, the step
// probably has single files of the context in its working directory, or mounts the context there.
func (i *Image) sourceOf(dir string) string {
	origins := i.origins(dir)
	if len(origins) > 0 {
		return origins[0]
	}
	return path.Join(i.context.dir, strings.TrimPrefix(dir, i.WorkDir))
}

func resolve(dir, name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return path.Join(dir, name)
}
