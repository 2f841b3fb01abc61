package folder

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"mvdan.cc/sh/v3/syntax"

	"raftlab/internal/sorted"
)

// CheckScripts returns an error if the load or an invariant starts a script of the folder that cannot run in its container. The shell
// would only say "not found" or "Permission denied".
func (f *Folder) CheckScripts(project *types.Project) error {
	for _, placed := range f.placed() {
		service := project.Services[placed.Service]

		if f.isCommandLine(service, placed.Command[0]) {
			return fmt.Errorf("a command of %s is a list whose first item has several words, but %s", service.Name, listAdvice)
		}
		for _, call := range placed.Command.calls() {
			err := cmp.Or(f.checkScript(service, call), f.checkSecondScript(service, call))
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// placed returns the commands of an application, in a fixed order.
func (d Description) placed() (all []Placed) {
	all = slices.Clone(d.Setup)
	for service, load := range sorted.All(d.Load) {
		all = append(all, Placed{service, load})
	}
	for _, rules := range []map[string]Placed{d.Requests, d.Always, d.Eventually} {
		all = append(all, sorted.Values(rules)...)
	}
	return all
}

// calls returns the words of each program that the command starts.
func (c Command) calls() (calls [][]string) {
	i := scriptIndex(c)
	if i < 0 {
		return [][]string{c}
	}

	file, err := syntax.NewParser().Parse(strings.NewReader(c[i]), "")
	if err != nil { // the shell will report it
		return nil
	}
	syntax.Walk(file, func(node syntax.Node) bool {
		if call, isCall := node.(*syntax.CallExpr); isCall && len(call.Args) > 0 {
			calls = append(calls, literalWords(call))
		}
		return true
	})
	return calls
}

func (f *Folder) checkScript(service types.ServiceConfig, call []string) error {
	name := call[0]
	byShell := shellProgram.MatchString(name) && len(call) > 1
	if byShell {
		name = call[1]
	} else if !strings.Contains(name, "/") { // a program in PATH
		return nil
	}

	file, mounted := f.sourceOf(service, name)
	info, err := os.Stat(file)
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}

	if (mounted || !mendsLineEnds(service)) && hasCRLF(file, byShell) {
		return fmt.Errorf("the script %s has Windows line endings (CRLF), so it cannot run in %s; save it with LF", file, service.Name)
	}
	if mounted && !byShell && info.Mode()&0o111 == 0 { // the lab sets this bit in its own copies
		return fmt.Errorf("the script %s is not executable, and %s mounts it as it is; run chmod +x %[1]s", file, service.Name)
	}
	return nil
}

const listAdvice = "a list is one program and its arguments; write a string and join commands with &&, " +
	"or give each a name, as in buy: {api: ./buy.sh}"

// isCommandLine reports whether the name of a program is a whole command, and no path with a space.
func (f *Folder) isCommandLine(service types.ServiceConfig, name string) bool {
	program, _, hasArguments := strings.Cut(name, " ")
	return hasArguments && (!strings.Contains(program, "/") || f.scriptText(service, program) != nil)
}

// readsArguments matches a script that may be a wrapper: by the parameters of a shell, a file that it includes, or the usual words of
// other languages.
var readsArguments = regexp.MustCompile(`(?im)\$\{?[1-9@*#]|^\s*(\.|source) |\bfor \w+\s*;?\s*do|shift|getopt|arg[vsp]|click|typer|commander`)

// checkSecondScript refuses a script as the argument of one that ignores its arguments. YAML makes this of a list, and of two lines.
func (f *Folder) checkSecondScript(service types.ServiceConfig, call []string) error {
	if len(call) < 2 || !strings.Contains(call[0], "/") {
		return nil
	}

	first := f.scriptText(service, call[0])
	second, _, _ := strings.Cut(call[1], " ")
	if first == nil || readsArguments.Match(first) || f.scriptText(service, second) == nil {
		return nil
	}
	return fmt.Errorf("the script %s would never run, because it is only an argument of %s: %s", second, call[0], listAdvice)
}

// scriptText returns nil unless a path in a container means a script of this machine.
func (f *Folder) scriptText(service types.ServiceConfig, name string) []byte {
	const sizeMax = 1 << 20

	file, _ := f.sourceOf(service, name)
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || info.Size() > sizeMax {
		return nil
	}

	text, _ := os.ReadFile(file) // the shell will report it
	if !bytes.HasPrefix(text, []byte("#!")) && filepath.Ext(file) != ".sh" {
		return nil
	}
	return text
}

// sourceOf returns the file of this machine that a path in a container means. If only the image knows the working directory, sourceOf
// assumes that it is where the service mounts the folder, as with .:/app.
func (f *Folder) sourceOf(service types.ServiceConfig, name string) (file string, mounted bool) {
	dir, _ := filepath.Abs(f.Dir) // the folder was read, so the working directory exists
	binds := slices.DeleteFunc(slices.Clone(service.Volumes), func(v types.ServiceVolumeConfig) bool { return v.Type != types.VolumeTypeBind })

	workDir := service.WorkingDir
	for _, bind := range binds {
		if bind.Source == dir {
			workDir = cmp.Or(workDir, bind.Target)
		}
	}
	target := name
	if !path.IsAbs(name) {
		target = path.Join(workDir, name)
	}

	slices.SortFunc(binds, func(a, b types.ServiceVolumeConfig) int { return len(b.Target) - len(a.Target) }) // the innermost wins
	for _, bind := range binds {
		below, err := filepath.Rel(bind.Target, target)
		if err == nil && filepath.IsLocal(below) {
			return filepath.Join(bind.Source, below), true
		}
	}

	if path.IsAbs(name) {
		return "", false
	}
	return filepath.Join(f.Dir, name), false
}

// hasCRLF looks at the first line. Linux takes its carriage return for a part of the interpreter's name.
func hasCRLF(file string, byShell bool) bool {
	script, err := os.Open(file)
	if err != nil {
		return false
	}
	defer script.Close()

	head, _ := io.ReadAll(io.LimitReader(script, 4096))
	line, _, _ := bytes.Cut(head, []byte("\n"))
	isScript := byShell || bytes.HasPrefix(line, []byte("#!")) || filepath.Ext(file) == ".sh"
	return isScript && bytes.HasSuffix(line, []byte("\r"))
}

var lineEndTool = regexp.MustCompile(`dos2unix|\\r`)

// mendsLineEnds reports whether the Dockerfile of a service may convert the scripts that it copies.
func mendsLineEnds(service types.ServiceConfig) bool {
	if service.Build == nil {
		return false
	}

	file := service.Build.Dockerfile
	if !filepath.IsAbs(file) {
		file = filepath.Join(service.Build.Context, file)
	}
	text, _ := os.ReadFile(file) // the build reports a missing file
	return lineEndTool.MatchString(string(text) + service.Build.DockerfileInline)
}
