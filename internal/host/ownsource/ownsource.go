// Package ownsource finds the source of this module, and compiles programs from it, such as raftd and the agent.
package ownsource

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"
	"unicode"

	"raftlab/internal/host/version"
)

// Source is a folder with this module.
type Source struct {
	Dir     string
	version string // empty unless Go has fetched the folder
}

// modulePath is derived, because a release may rename the module.
var modulePath, _, _ = strings.Cut(reflect.TypeFor[Source]().PkgPath(), "/internal/")

// Fetched returns this module as Go has fetched it for the running program, as for `go tool` and `go install`. It returns nil if the
// program was built from a local folder. After a build from a folder vendor, the module has no checksum.
func Fetched() *debug.Module {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return nil
	}
	return fetchedFor(info)
}

func fetchedFor(info *debug.BuildInfo) *debug.Module {
	// Go derives a version from the commit of a clone, but nobody may have published that commit.
	isStamped := slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool { return s.Key == "vcs" })
	if isStamped && info.Main.Path == modulePath {
		return nil
	}

	for _, module := range append([]*debug.Module{&info.Main}, info.Deps...) {
		origin := cmp.Or(module.Replace, module)
		if module.Path == modulePath && isRelease(origin) {
			return origin
		}
	}
	return nil
}

// isRelease is false for a module in a local folder, whose version is empty or "(devel)".
func isRelease(module *debug.Module) bool { return strings.HasPrefix(module.Version, "v") }

// ErrNotFound means that a program was copied out of the clone in which it was built.
var ErrNotFound = errors.New("this raftlab was built in a clone that it cannot find; run it there, or install it with `make install`")

// CloneAround returns the clone that contains a directory.
func CloneAround(dir string) (_ Source, found bool) {
	absolute, _ := filepath.Abs(dir) // without a working directory, there is no clone around it either
	root := cloneAround(absolute)
	return Source{Dir: root}, root != ""
}

func (s Source) String() string {
	if s.version != "" {
		return "raftlab " + s.version
	}
	return "the working tree in " + s.Dir
}

// Find returns the module that Go has fetched. For a program from a local folder, and for a test, it tries a clone around the working
// directory, the copy that the module of the working directory requires, and the clone in which the program was built.
func Find(ctx context.Context) (Source, error) {
	working, _ := os.Getwd()
	fetched := Fetched()
	dir := cloneAround(working)
	if fetched == nil && dir == "" {
		fetched, dir = required(ctx)
	}

	if fetched != nil {
		dir, err := download(ctx, fetched)
		if err != nil {
			return Source{}, fmt.Errorf("find the source of raftlab, %s@%s: %w", fetched.Path, fetched.Version, err)
		}
		return Source{Dir: dir, version: fetched.Version}, nil
	}

	_, file, _, _ := runtime.Caller(0) // relative after -trimpath
	program, _ := os.Executable()
	dir = cmp.Or(dir, cloneAround(file), cloneAround(program))
	if dir == "" {
		return Source{}, ErrNotFound
	}
	return Source{Dir: dir}, nil
}

// required returns the release or the local folder of this module that the module of the working directory requires, or neither.
func required(ctx context.Context) (release *debug.Module, dir string) {
	const format = "{{with or .Replace .}}{{.Path}}\n{{.Version}}\n{{.Dir}}{{end}}"
	reply, err := runGo(ctx, "", nil, "list", "-mod=readonly", "-m", "-f", format, modulePath) // this mode ignores a folder vendor
	if err != nil {
		return nil, ""
	}

	var module debug.Module
	module.Path, reply, _ = strings.Cut(reply, "\n")
	module.Version, dir, _ = strings.Cut(reply, "\n")
	if isRelease(&module) {
		return &module, ""
	}
	return nil, dir
}

var moduleLine = regexp.MustCompile(`(?m)^module\s+` + regexp.QuoteMeta(modulePath) + `\s`)

// cloneAround returns the root of this module above an absolute path, or an empty string.
func cloneAround(path string) string {
	for filepath.IsAbs(path) && path != filepath.Dir(path) {
		text, _ := os.ReadFile(filepath.Join(path, "go.mod"))
		if moduleLine.Match(text) {
			return path
		}
		path = filepath.Dir(path)
	}
	return ""
}

// download returns the folder of a module in the module cache. It asks the network only if the cache lacks the module, as after a build from a
// folder vendor, which has only the imported packages.
func download(ctx context.Context, module *debug.Module) (string, error) {
	const outsideOfModules = "/"
	cache, err := runGo(ctx, outsideOfModules, nil, "env", "GOMODCACHE")
	if err != nil {
		return "", err
	}

	name := module.Path + "@" + module.Version
	dir := filepath.Join(cache, escapeCase(name))
	_, err = os.Stat(filepath.Join(dir, "go.mod"))
	if err == nil {
		return dir, nil
	}

	// If the program knows the checksum, the public database need not learn the name of a private module. Otherwise Go checks the module,
	// by the go.sum of the working directory or by that database.
	knowsSum := module.Sum != ""
	var where string
	var env []string
	if knowsSum {
		where = outsideOfModules
		env = []string{"GONOSUMDB=" + module.Path}
	}

	reply, err := runGo(ctx, where, env, "mod", "download", "-json", name)
	var found struct{ Dir, Sum, Error string }
	unreadable := json.Unmarshal([]byte(reply), &found)
	switch {
	case found.Error != "":
		return "", errors.New(found.Error)
	case err != nil || unreadable != nil:
		return "", cmp.Or(err, unreadable)
	case knowsSum && found.Sum != module.Sum:
		return "", fmt.Errorf("it has the checksum %s, but this program was built from %s; install raftlab again", found.Sum, module.Sum)
	}
	return found.Dir, nil
}

// escapeCase follows https://go.dev/ref/mod#module-cache: a capital letter becomes an exclamation mark and the small letter.
func escapeCase(name string) string {
	var escaped strings.Builder
	for _, r := range name {
		if unicode.IsUpper(r) {
			escaped.WriteByte('!')
		}
		escaped.WriteRune(unicode.ToLower(r))
	}
	return escaped.String()
}

// CompilerFlags are those of the Makefile, so that the lab reuses the packages that make has compiled.
var CompilerFlags = []string{"-trimpath", "-gcflags=all=-dwarf=false", "-gcflags=" + modulePath + "/chaos/...=-l -dwarf=false"}

// Compile returns the binary of a package such as ./chaos/agent for a platform, with the hooks for the lab. It builds in this module,
// because the go.sum of a user's module may lack what only that package imports.
//
// Unlike `go build`, `go run` keeps the linked binary in the build cache, so unchanged source costs no link. It also records no commit, so
// equal source gives an equal binary.
func (s Source) Compile(ctx context.Context, pkg, goos, goarch string, linkerFlags ...string) ([]byte, error) {
	dir, err := os.MkdirTemp("", "raftlab-build-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	binary := filepath.Join(dir, "binary")
	args := slices.Concat([]string{"run", "-exec", "cp", "-mod=readonly", "-tags", "lab"}, CompilerFlags)
	if s.version != "" {
		linkerFlags = append(linkerFlags, version.LinkerFlag(s.version))
	}
	args = append(args, "-ldflags="+strings.Join(linkerFlags, " "))

	_, err = runGo(ctx, s.Dir, environment(goos, goarch), append(args, pkg, binary)...)
	if err != nil {
		return nil, fmt.Errorf("compile %s from %s: %w", pkg, s, err)
	}
	return os.ReadFile(binary)
}

// Update writes a binary of a package to path, brings it up to date, and returns it. Go leaves it as it is if `make` has built it from the
// same source.
func (s Source) Update(ctx context.Context, pkg, path string, binary []byte) ([]byte, error) {
	err := os.WriteFile(path, binary, 0o755)
	if err != nil {
		return nil, err
	}

	args := slices.Concat([]string{"build", "-ldflags=-s", "-o", path}, CompilerFlags, []string{pkg})
	_, err = runGo(ctx, s.Dir, environment(runtime.GOOS, runtime.GOARCH), args...)
	if err != nil {
		return nil, fmt.Errorf("compile %s from %s: %w", pkg, s, err)
	}
	return os.ReadFile(path)
}

func environment(goos, goarch string) []string {
	return []string{"CGO_ENABLED=0", "GOOS=" + goos, "GOARCH=" + goarch, "GOWORK=off", "GOGC=400"}
}

// runGo returns the output of the go command, also after an error.
func runGo(ctx context.Context, dir string, env []string, args ...string) (string, error) {
	var complaint bytes.Buffer
	command := exec.CommandContext(ctx, "go", args...)
	command.Dir = dir
	command.Env = append(command.Environ(), env...)
	command.Stderr = &complaint
	command.Cancel = func() error { return command.Process.Signal(os.Interrupt) } // go then ends its compilers
	command.WaitDelay = 5 * time.Second

	output, err := command.Output()
	switch {
	case errors.Is(err, exec.ErrNotFound):
		err = errors.New("go is not in PATH, but is needed to compile raftd and the agent; a raftlab from `make install` works without it")
	case err != nil:
		err = fmt.Errorf("go %s: %w: %s", args[0], err, bytes.TrimSpace(complaint.Bytes()))
	}
	return strings.TrimSpace(string(output)), err
}
